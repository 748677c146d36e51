// Estimates how much of a store flushes have killed, from the sizes of ranges of keys. It reads no row.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>

#include "storage/keyspace/shared_state.h"

namespace syntropy {

/// About how many bytes all rows take, as they are stored.
uint64_t stored_row_bytes(const Engine& engine);

/// Whether a compaction of the whole store would free as much as DeadSpace asks for. The flushes are
/// settled. A database with few keys in each slot counts too little, if another one has keys.
bool flushes_pay_for_compaction(const SharedState& shared, const FlushedKeys& flushed);

}  // namespace syntropy

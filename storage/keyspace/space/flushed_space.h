// What flushes kill: how much of a store, and which rows of a small database.
//
// Thread safety: any thread that may wait for the disk, unless a function says otherwise.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "storage/keyspace/shared_state.h"

namespace syntropy {

/// About how many bytes all rows take, as they are stored.
uint64_t stored_row_bytes(const Engine& engine);

/// Whether a compaction of the whole store would free as much as DeadSpace asks for. The flushes are
/// settled. It looks only into the slots in which they have killed rows.
bool flushes_pay_for_compaction(const SharedState& shared, const FlushedKeys& flushed);

/// For a commit whose flushes leave no committed row of their databases. `flush_stamps` is by physical
/// database, and 0 where there is no flush. Adds the covered rows and the keys that die to `changes`, so
/// that listeners need not read all other rows again. `kept` gets the blocks of those rows.
/// False, and no change: the rows are too many, or can't be read. Needs the keyspace's lock.
bool name_flushed_rows(const SharedState& shared, std::span<const HlcStamp> flush_stamps,
                       RowChanges* changes, std::vector<RowRef>* kept);

}  // namespace syntropy

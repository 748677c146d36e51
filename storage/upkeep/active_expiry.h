// Active expiry: takes expired keys out of the counts, and settles what a clock that was ahead has left.
// storage/keyspace/keyspace.h explains the watermark and the overrun.
//
// Thread safety: any thread that may wait for the disk and doesn't hold the keyspace's lock.
#pragma once

#include <cstdint>

#include "storage/base/status.h"

namespace syntropy {

class Keyspace;

/// Drains at most `limit` keys and fields that are due at `now_ms` (Unix time), in a tick of its own, and
/// returns how many. Also settles a part of an overrun, and takes a step of the census of FieldCounts and of
/// dead_row_change.h.
/// A follower drains nothing. Errors are those of reading and of Tick::commit(). The caller makes it durable.
Result<uint64_t> expire_due(Keyspace& keyspace, uint64_t now_ms, uint64_t limit);

}  // namespace syntropy

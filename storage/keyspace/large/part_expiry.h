// The expiry of parts: fields of a large hash. A field reads as absent once its time has come. It leaves
// the directory and the counts when the expiry records are drained past it. If
// the clock is set back, so is the watermark, and the fields are there again, as in a small hash. A store
// that is no site removes what it drains.
//
// Thread safety: as storage/keyspace/large/parts.h. All of these read the disk whatever the tier.
#pragma once

#include <cstdint>

#include "storage/keyspace/large/parts.h"

namespace syntropy {

/// Drains at most `limit` parts that are due, and returns how many.
uint64_t drain_parts(TickStore& store, uint64_t limit);

/// If the clock is behind the watermark, moves that back: a field that is written now must live.
void rewind_part_expiry(TickStore& store);

/// How many listed parts of the owner have expired, and wait to be drained.
uint64_t count_due_parts(TickStore& store, const PartOwner& owner);

}  // namespace syntropy

// A flush also removes the keys of slots that have arrived and that the shard doesn't serve yet. Its entry in
// a feed can't name those slots, because they may stay with their source. So the flush notes all slots that
// its shard doesn't serve. A move that begins later takes its slots out of that note. A slot that comes while
// it is in the note has lost its keys, and the feeds say so before any other change of it.
//
// The note is a row beside those of the feeds, so it survives restarts and failovers:
//
//   payload := (db:u16 slots)*          the clients' number, little-endian; storage/base/slot_ranges.h
//
// Thread safety: as the tick, which holds the keyspace's lock exclusively. Errors go to the tick.
#pragma once

#include <cstdint>
#include <map>

#include "storage/base/slot_ranges.h"

namespace syntropy {

class TickStore;

/// Notes that a flush of the database has not named these slots.
void note_unreported_flush(TickStore& store, uint16_t db, const SlotRanges& slots);
/// Takes `slots` out of the note. Returns those that were in it, by database.
std::map<uint16_t, SlotRanges> take_unreported_flushes(TickStore& store, const SlotRanges& slots);

}  // namespace syntropy

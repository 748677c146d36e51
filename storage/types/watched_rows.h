// What the rows tell WATCH about a key. All copies of a shard tell the same, so a key that was watched at
// one node can be checked at another.
//
// Reads that fail or miss are handled as in CollectionReader.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <string_view>

#include "storage/base/hlc.h"
#include "storage/keyspace/space/dropped_keys.h"

namespace syntropy {

class Tick;

/// A number that changes whenever the key's live row does. For an absent key it is 0, and changes each time
/// that the key comes and goes after the stamp `since` (Tick::watch_stamp()).
uint64_t row_fingerprint(Tick& tick, uint16_t db, std::string_view key, HlcStamp since);

/// row_fingerprint(), without what is no change to a client that watches: the groups, producers and last
/// id of a stream, as in Redis, and the purge's notes in the head of a large collection.
uint64_t watch_fingerprint(Tick& tick, uint16_t db, std::string_view key, HlcStamp since);

/// Whether a fingerprint is that of an absent key.
constexpr bool is_of_absent_key(uint64_t fingerprint) { return (fingerprint & 2) == 0; }

/// Whether the key has a first row, alive or dead. If not, it may have come and gone, and its dead row too.
bool has_first_row(Tick& tick, uint16_t db, std::string_view key);

/// DroppedKeys::fate() of a key that has no first row.
DroppedKeys::Fate fate_of_absent_key(Tick& tick, uint16_t db, std::string_view key, HlcStamp since,
                                     bool has_seen_own_writes);

/// Keyspace::purged_keys_up_to(), as the tick sees it.
HlcStamp purged_keys_up_to(Tick& tick);

/// The stamp of the last SWAPDB in a shard. 0: none is known.
HlcStamp last_swap_stamp(Tick& tick);

}  // namespace syntropy

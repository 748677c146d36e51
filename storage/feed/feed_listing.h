// Listing: a feed's entries for the keys that were there before it, written step by step in the background.
//
// Each step shows its keys as they are in its own commit, so it fits between the entries of changes. Its
// position is a replicated row, and the next primary goes on there. A shard also lists the slots that it
// gains later, because their former owner may not have come so far.
//
// A listing fills at most half of a feed with unread entries. So it trims no entry that a group still needs.
//
// Thread safety: list_feed_keys() on any thread that may wait for the disk, and doesn't hold the keyspace's
// lock. The others as the tick, to which they report errors.
#pragma once

#include <cstdint>

#include "storage/keyspace/tick.h"

namespace syntropy {

/// Has the feed list all keys, also if it has done so before.
void begin_feed_listing(Tick& tick, const Feed& feed);

struct ListingProgress {
  enum class State : uint8_t {
    kNone,  // the feed has never listed keys
    kRunning,
    kWaiting,  // for readers
    kDone,
  };
  State state = State::kNone;
  uint32_t slots_left = 0;
};
ListingProgress feed_listing_progress(Tick& tick, const FeedTable::Entry& feed);

/// At most one commit for each feed. True: call it again. `now_ms` is Unix time. Errors are those of
/// reading and of Tick::commit().
Result<bool> list_feed_keys(Keyspace& keyspace, uint64_t now_ms);

}  // namespace syntropy

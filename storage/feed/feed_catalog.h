// Making and removing feeds, and how far their readers are.
//
// Thread safety: as the tick, to which errors of the store go. check_feeds_are_read() on any thread that may
// wait for the disk, and doesn't hold the keyspace's lock.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "storage/keyspace/tick.h"

namespace syntropy {

// These two need the lock exclusively. They take effect with the commit, so no command may follow them.

/// Makes each feed, unless there is an equal one. Its stream is empty; with `adopts_streams`, a stream that
/// clients have under its name becomes the feed's. kInvalidArgument, with a text for the client and nothing
/// written: a name is taken, a database is missing, or there would be too many feeds.
Status create_feeds(Tick& tick, std::span<const Feed> feeds, bool adopts_streams = false);

/// Removes the feed with its stream, in constant time. False: there is none, or the tick has failed
/// because the name is locked.
bool drop_feed(Tick& tick, uint16_t db, std::string_view name);

/// Whether a long command has the feed's name locked (storage/keyspace/spool/spool_table.h). The feed may
/// then add entries, but must change nothing else of its stream.
bool is_feed_locked(Tick& tick, const Feed& feed);

/// How many long writes to keys of the feed have happened, and have yet to make some of their entries.
size_t count_unrecorded_writes(Tick& tick, const Feed& feed);

/// The most entries that one consumer group has yet to get or to acknowledge. Unset: there is no group.
std::optional<uint64_t> max_unread_entries(Tick& tick, const FeedTable::Entry& feed);

/// For a shard that is about to end, and its feeds with it. kUnavailable names a feed with unread entries.
Status check_feeds_are_read(Keyspace& keyspace);

}  // namespace syntropy

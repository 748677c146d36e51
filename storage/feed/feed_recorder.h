// Recording: a tick's notes become entries, and entries go to their streams. These are steps 2 and 3 of
// storage/keyspace/feeds/tick_feeds.h.
//
// Invariants:
//   1. An entry is in the commit of its change.
//   2. The entries of one transaction are neighbours in each stream, and have one version.
//   3. A later change of a key has a greater version, also at the next owner of its slot.
//   4. Outside of commands, a shard records only the slots that it serves. So rows that a slot move copies
//      or removes make no entries.
//
// Thread safety: as the tick, which holds the lock exclusively. Errors go to the tick.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/feed/key_change.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

/// Lets the keyspace record. Call it before the first tick that writes.
void install_feed_recorder(Keyspace& keyspace);

/// Has the feeds tell of flushes that have removed keys of slots which the shard has got since
/// (storage/merge/moves/unreported_flushes.h). Any recorded change does that too. May read the disk. Errors
/// are those of Tick::commit().
Status report_flushes_of_new_slots(Keyspace& keyspace);

/// The entries of one transaction in one feed.
class FeedTransaction {
 public:
  /// `version` is from next_feed_version(). All arguments must outlive this.
  FeedTransaction(const FeedTable::Entry& feed, std::string_view version)
      : feed_(feed), version_(version) {}

  void add(const KeyChange& change) { change.encode(feed_.feed, version_, &entries_); }
  /// An entry about all keys of these slots.
  void add(std::string_view event, const SlotRanges& slots);
  /// Hands the entries to the tick.
  void finish(TickFeeds& feeds);

 private:
  const FeedTable::Entry& feed_;
  const std::string_view version_;
  std::vector<std::string> entries_;
};

/// The shard's epoch and a new stamp. Versions sort as texts.
std::string next_feed_version(Tick& tick);

}  // namespace syntropy

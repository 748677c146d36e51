#include "storage/feed/feed_catalog.h"

#include <algorithm>
#include <string>
#include <vector>

#include "storage/feed/feed_listing.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/types/streams/stream.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

void erase_feed_rows(Tick& tick, uint16_t db, std::string_view name) {
  for (const FeedRow row : {FeedRow::kDefinition, FeedRow::kListing, FeedRow::kStream})
    write_feed_row(tick.store_to_write(), feed_key(row, db, name), std::nullopt);
}

// Behind its last id there must be room for all entries to come.
bool may_be_adopted(Tick& tick, const Feed& feed) {
  const StreamReader stream(tick, feed.db, feed.name);
  return stream.exists() && stream.last_id().ms <= kHlcMaxMs;
}

void write_new_feed(Tick& tick, const Feed& feed) {
  // Entries of a feed that was dropped may be left in a store of an older version.
  erase_feed_rows(tick, feed.db, feed.name);
  std::string definition;
  encode_feed(feed, &definition);
  write_feed_row(tick.store_to_write(), feed_key(FeedRow::kDefinition, feed.db, feed.name),
                 definition);
  const std::string stream_key = feed_key(FeedRow::kStream, feed.db, feed.name);
  if (const std::optional<StoredValue> adopted = find_value(tick, feed.db, feed.name)) {
    if (Status copied = copy_value(tick, *adopted, kLibraryDb, stream_key); !copied.ok())
      tick.fail(std::move(copied));
    tick.erase(feed.db, feed.name);
  } else {
    Stream(tick, kLibraryDb, stream_key).set_counts({}, 0, {});
  }
  if (feed.has_snapshot) begin_feed_listing(tick, feed);
}

}  // namespace

Status create_feeds(Tick& tick, std::span<const Feed> feeds, bool adopts_streams) {
  const uint32_t databases = tick.store().shared().databases.count;
  if (databases > kLibraryDb) {
    return Status::invalid_argument("feeds need 'databases' to be at most " +
                                    std::to_string(kLibraryDb));
  }
  FeedTable table = tick.feeds().table();
  const size_t existing = table.entries.size();
  for (const Feed& feed : feeds) {
    if (feed.db >= databases) return Status::invalid_argument("DB index is out of range");
    if (const FeedTable::Entry* const same_name = table.find(feed.db, feed.name)) {
      if (same_name->feed == feed) continue;
      return Status::invalid_argument("a feed of that name exists with other options");
    }
    if (tick.get(feed.db, feed.name) && !(adopts_streams && may_be_adopted(tick, feed)))
      return Status::invalid_argument(
          "a key of that name exists: delete it, or choose another name");
    if (table.entries.size() >= kMaxFeeds)
      return Status::invalid_argument("a shard can have " + std::to_string(kMaxFeeds) + " feeds");
    table.entries.push_back({feed, {}});
  }
  for (const FeedTable::Entry& entry : std::span(table.entries).subspan(existing))
    write_new_feed(tick, entry.feed);
  return {};
}

bool drop_feed(Tick& tick, uint16_t db, std::string_view name) {
  if (tick.feeds().named(db, name) == nullptr || !tick.key_locks().allows(name)) return false;
  erase_feed_rows(tick, db, name);
  return true;
}

bool is_feed_locked(Tick& tick, const Feed& feed) {
  const SharedState& shared = tick.store().shared();
  return shared.parts.has_locks && shared.spools->is_locked(feed.name, /*for_writing=*/true);
}

size_t count_unrecorded_writes(Tick& tick, const Feed& feed) {
  const std::vector<std::string> keys = tick.store().shared().spools->pending_keys();
  return static_cast<size_t>(
      std::ranges::count_if(keys, [&](const std::string& key) { return feed.matches(key); }));
}

std::optional<uint64_t> max_unread_entries(Tick& tick, const FeedTable::Entry& feed) {
  const StreamReader stream(tick, kLibraryDb, feed.stream_key);
  std::optional<uint64_t> most;
  for (const auto& [name, group] : stream.groups()) {
    const uint64_t unread = stream.length(IdRange::after(group.last_id));
    most = std::max(most.value_or(0), unread + stream.pending_count(name));
  }
  return most;
}

Status check_feeds_are_read(Keyspace& keyspace) {
  Tick tick(keyspace);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_shared();
  for (const FeedTable::Entry& entry : tick.feeds().table().entries) {
    if (max_unread_entries(tick, entry).value_or(0) == 0) continue;
    return Status::unavailable(
        "these are the shard's last slots, and a consumer group of the feed '" + entry.feed.name +
        "' has unread entries: let its reader catch up, or destroy the group");
  }
  return tick.error();
}

}  // namespace syntropy

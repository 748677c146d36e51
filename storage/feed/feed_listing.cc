#include "storage/feed/feed_listing.h"

#include <algorithm>
#include <cassert>
#include <optional>
#include <string>
#include <vector>

#include "storage/feed/feed_catalog.h"
#include "storage/feed/feed_recorder.h"
#include "storage/types/streams/stream_reader.h"

namespace syntropy {
namespace {

constexpr uint64_t kListedKeysPerStep = 256;  // the writers' lock is held that long

std::string listing_key(const Feed& feed) {
  return feed_key(FeedRow::kListing, feed.db, feed.name);
}

// Unset: the feed lists nothing.
std::optional<FeedListing> read_listing(Tick& tick, const Feed& feed) {
  const std::optional<RowView> row = read_feed_row(tick.store().rows(), listing_key(feed));
  if (!row || feed.db >= tick.store().shared().databases.count) return std::nullopt;
  Result<FeedListing> listing = decode_feed_listing(row->payload);
  if (listing.ok()) return *std::move(listing);
  tick.fail(listing.status());
  return std::nullopt;
}

SlotRanges unlisted_slots(Tick& tick, const FeedListing& listing) {
  return tick.feeds().table().slots.difference(listing.listed);
}

bool has_keys_to_list(Tick& tick, const std::optional<FeedListing>& listing) {
  return listing && (listing->is_open || !unlisted_slots(tick, *listing).empty());
}

// How many entries a step may add. Without a group, no entry is known to be read.
uint64_t room_for_listing(Tick& tick, const FeedTable::Entry& feed) {
  if (is_feed_locked(tick, feed.feed)) return 0;  // a spool may have changed only a part of a group
  const uint64_t unread = max_unread_entries(tick, feed)
                              .value_or(StreamReader(tick, kLibraryDb, feed.stream_key).length());
  const uint64_t half = std::max<uint64_t>(feed.feed.max_length / 2, 1);
  return half - std::min(half, unread);
}

class ListingStep {
 public:
  ListingStep(Tick& tick, const FeedTable::Entry& feed, FeedListing listing)
      : tick_(tick), entry_(feed), listing_(std::move(listing)) {}

  void run(uint64_t room) {
    const SlotRanges unlisted = unlisted_slots(tick_, listing_);
    listing_.is_open = !listing_.large_keys.empty() || !unlisted.empty();
    if (!listing_.large_keys.empty()) {
      list_large_key();
    } else if (!unlisted.empty()) {
      scan(unlisted.ranges().front(), std::min(room, kListedKeysPerStep));
    } else {
      FeedTransaction transaction(entry_, version_);
      transaction.add("snapshot-end", tick_.feeds().table().slots);
      transaction.finish(tick_.feeds());
    }
    write_feed_row(tick_.store_to_write(), listing_key(feed_), encode_feed_listing(listing_));
  }

 private:
  void add(KeyChange change) {
    change.cause = "snapshot";
    FeedTransaction transaction(entry_, version_);
    transaction.add(change);
    transaction.finish(tick_.feeds());
  }

  void scan(SlotRange slots, uint64_t budget) {
    const ScanPosition from{slots.first, listing_.slot == slots.first ? listing_.hash : 0};
    std::vector<std::string> keys;
    const auto collect = [&](std::string_view key, const RowView& row) {
      if (feed_.matches(key)) (is_spread(row) ? listing_.large_keys : keys).emplace_back(key);
      return true;
    };
    const auto end_slot = static_cast<uint16_t>(slots.last + 1);
    const Result<std::optional<ScanPosition>> next =
        tick_.scan(feed_.db, from, budget, collect, end_slot);
    if (!next.ok()) return tick_.fail(next.status());
    for (const std::string& key : keys) {
      const std::optional<StoredValue> value = find_key(key);
      if (!value) continue;
      KeyChange change = KeyChange::of(FeedEvent::kSet, *value, feed_.has_values);
      change.add_whole_value(tick_, *value);
      add(std::move(change));
    }
    const ScanPosition to = next->value_or(ScanPosition{end_slot, 0});
    assert(to.slot >= slots.first);
    if (to.slot > slots.first)
      listing_.listed.add(SlotRange{slots.first, static_cast<uint16_t>(to.slot - 1)});
    listing_.slot = to.slot % kSlotCount;
    listing_.hash = to.hash;
  }

  void list_large_key() {
    const std::string key = listing_.large_keys.front();
    const std::optional<StoredValue> value = find_key(key);
    if (value) {
      const bool is_first = listing_.cursor == 0 && listing_.next_name.empty();
      KeyChange change =
          KeyChange::of(is_first ? FeedEvent::kSet : FeedEvent::kUpdate, *value, feed_.has_values);
      change.add_text(tick_, *value);
      const bool has_more =
          change.add_elements(tick_, *value, kMaxFeedEntryElements / 2, &listing_);
      add(std::move(change));
      if (has_more) return;
    }
    listing_.large_keys.erase(listing_.large_keys.begin());
    listing_.cursor = 0;
    listing_.next_name.clear();
  }

  // Unset also if the slot has gone, or a feed's stream hides the key.
  std::optional<StoredValue> find_key(const std::string& key) {
    const FeedTable& table = tick_.feeds().table();
    if (!table.slots.contains(slot_of(key)) || table.find(feed_.db, key) != nullptr)
      return std::nullopt;
    return find_value(tick_, feed_.db, key);
  }

  Tick& tick_;
  const FeedTable::Entry& entry_;
  const Feed& feed_ = entry_.feed;
  FeedListing listing_;
  const std::string version_ = next_feed_version(tick_);
};

Result<bool> list_some_keys(Keyspace& keyspace, const Feed& feed, uint64_t now_ms) {
  Tick tick(keyspace);
  tick.begin_command(now_ms, ReadTier::kDisk);
  // Nearly always there is nothing to do, and that must cost no lock.
  if (!tick.feeds().may_append() || !has_keys_to_list(tick, read_listing(tick, feed)))
    return tick.error().ok() ? Result<bool>(false) : tick.error();
  tick.begin_background_write();
  const FeedTable::Entry* const entry = tick.feeds().named(feed.db, feed.name);
  std::optional<FeedListing> listing = read_listing(tick, feed);
  const uint64_t room =
      entry != nullptr && has_keys_to_list(tick, listing) ? room_for_listing(tick, *entry) : 0;
  if (room != 0) ListingStep(tick, *entry, *std::move(listing)).run(room);
  const Status done = tick.error().ok() ? tick.commit() : tick.error();
  return done.ok() ? Result<bool>(room != 0) : done;
}

}  // namespace

void begin_feed_listing(Tick& tick, const Feed& feed) {
  write_feed_row(tick.store_to_write(), listing_key(feed), encode_feed_listing({}));
}

ListingProgress feed_listing_progress(Tick& tick, const FeedTable::Entry& feed) {
  using State = ListingProgress::State;
  const std::optional<FeedListing> listing = read_listing(tick, feed.feed);
  if (!has_keys_to_list(tick, listing)) return {listing ? State::kDone : State::kNone};
  return {room_for_listing(tick, feed) == 0 ? State::kWaiting : State::kRunning,
          unlisted_slots(tick, *listing).count()};
}

Result<bool> list_feed_keys(Keyspace& keyspace, uint64_t now_ms) {
  if (!keyspace.feeds().has_feeds()) return false;
  bool has_listed = false;
  const std::shared_ptr<const FeedTable> table = keyspace.feeds().table();
  for (const FeedTable::Entry& entry : table->entries) {
    const Result<bool> listed = list_some_keys(keyspace, entry.feed, now_ms);
    if (!listed.ok()) return listed;
    has_listed = has_listed || *listed;
  }
  return has_listed;
}

}  // namespace syntropy

#include "tests/simulation/feed_clients.h"

#include <algorithm>
#include <iterator>
#include <ranges>
#include <utility>

#include "storage/feed/feed_catalog.h"
#include "storage/feed/feed_listing.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "storage/types/streams/stream.h"
#include "storage/upkeep/active_expiry.h"

namespace syntropy::testing {
namespace {

constexpr const char* kShortFeed = "recent";
constexpr const char* kReaderGroup = "reader";
constexpr const char* kCounterPrefix = "{k3}fed";
constexpr std::string_view kLeasePrefix = "{k2}lease";
constexpr uint64_t kMaxLeaseMs = 1500;

bool flushes(const FeedItem& entry, uint16_t slot) {
  return field_of(entry, "event") == "flush" &&
         SlotRanges::parse(field_of(entry, "slots"))->contains(slot);
}

// An entry that only lists a key is none.
bool is_change_of(const FeedItem& entry, std::string_view key) {
  return field_of(entry, "key") == key && field_of(entry, "cause") != "snapshot";
}

}  // namespace

void create_simulated_feeds(Tick& tick) {
  const std::vector<Feed> feeds = {
      {.name = kWholeFeed,
       .prefixes = {""},
       .has_values = true,
       .has_snapshot = true,
       .max_length = UINT32_MAX},
      {.name = kShortFeed, .prefixes = {"k1", "{k3}"}, .max_length = 12}};
  if (Status created = create_feeds(tick, feeds); !created.ok()) tick.fail(std::move(created));
}

void FeedClients::create() {
  for (const auto& node : world_.nodes()) {
    if (node->membership().primary()) continue;
    Status created = node->write(node->generation(), create_simulated_feeds);
    if (created.ok()) {
      created = node->write(node->generation(), [](Tick& tick) {
        Stream(tick, 0, kWholeFeed).set_group(kReaderGroup, {}, kUnknownReads);
      });
    }
    if (!created.ok()) world_.fail("the feeds can't be made: " + std::string(created.message()));
  }
}

void FeedClients::begin_reading() {
  constexpr TimeMs kMaxPauseMs = 120;
  if (world_.over()) return;
  world_.in(1 + random_.below(kMaxPauseMs), [this] { begin_reading(); });
  for (const auto& node : world_.nodes()) read_whole_feed(*node);
}

// Tells the group how far it has come, and asks for the entries behind that.
void FeedClients::read_whole_feed(SimNode& node) {
  if (!node.running() || !node.keyspace().feeds().names_feed(0, kWholeFeed)) return;
  const std::optional<Admitted> admitted = admit_at(node, kWholeFeed, {.only_deletes = true});
  if (!admitted) return;
  std::vector<FeedItem>& known = streams_[node.membership().shard()];
  const EntryId last = known.empty() ? EntryId() : known.back().id;
  bool wrote = false;
  const Status done = execute_admitted(*admitted, [&](Tick& tick) {
    Stream stream(tick, 0, kWholeFeed);
    const std::optional<StreamGroup> group = stream.group(kReaderGroup);
    wrote = !group || group->last_id != last;
    if (wrote) stream.set_group(kReaderGroup, last, kUnknownReads);
  });
  if (!done.ok()) return;
  when_released(node, wrote, admitted->guarantee,
                [&known, entries = read_feed(node.keyspace(), 0, kWholeFeed, *last.next())] {
                  for (const FeedItem& entry : entries) {
                    if (known.empty() || known.back().id < entry.id) known.push_back(entry);
                  }
                });
}

void FeedClients::request() {
  if (random_.one_in(3)) return read_short_feed();
  random_.one_in(3) ? take_lease() : increment();
}

void FeedClients::increment() {
  const TimeMs rollback_end = world_.excuses().last_rollback_end();
  if (counters_.empty() || (counters_.back().began <= rollback_end && rollback_end < world_.now()))
    counters_.push_back({kCounterPrefix + std::to_string(counters_.size()), world_.now()});
  const size_t number = counters_.size() - 1;
  const std::string& key = counters_[number].key;
  const std::optional<Admitted> admitted = admit_anywhere(world_, key);
  if (!admitted) return;
  std::vector<std::string> sums;
  const Status done = execute_admitted(*admitted, [&](Tick& tick) {
    // Two commands of one tick are two changes.
    for (uint64_t left = 1 + random_.below(2); left != 0; --left) {
      const Result<int64_t> sum = tick.increment(0, key, 1);
      if (sum.ok()) sums.push_back(std::to_string(*sum));
      tick.end_command();
    }
  });
  if (!done.ok()) return;
  world_.observer().served(*admitted->node, slot_of(key));
  when_released(*admitted->node, /*wrote=*/true, admitted->guarantee,
                [this, number, sums] { counters_[number].acknowledged.insert_range(sums); });
}

void FeedClients::take_lease() {
  const std::string key = std::string(kLeasePrefix) + std::to_string(leases_.size());
  const std::optional<Admitted> admitted = admit_anywhere(world_, key);
  if (!admitted) return;
  const TimeMs lease_ms = 1 + random_.below(kMaxLeaseMs);
  Lease& lease = leases_[key] = {world_.now(), world_.now() + lease_ms};
  const Status done = execute_admitted(*admitted, [&](Tick& tick) {
    tick.put(0, key, RowKind::kString, "x", tick.now_ms() + lease_ms);
  });
  if (!done.ok()) return;
  world_.observer().served(*admitted->node, slot_of(key));
  when_released(*admitted->node, /*wrote=*/true, admitted->guarantee,
                [&lease] { lease.is_acknowledged = true; });
}

void FeedClients::read_short_feed() {
  const std::optional<Admitted> admitted = admit_anywhere(world_, kShortFeed);
  if (!admitted || !admitted->node->keyspace().feeds().names_feed(0, kShortFeed)) return;
  (void)execute_admitted(*admitted, [&](Tick& tick) {
    Stream stream(tick, 0, kShortFeed);
    if (!stream.group("g")) return stream.set_group("g", {}, 0);
    if (random_.one_in(8)) return stream.remove_group("g");
    std::vector<EntryId> ids;
    stream.deliver({"g", "c", tick.now_ms()}, 5, /*needs_ack=*/true,
                   [&](TaggedId entry, std::string_view) { ids.push_back(entry.id); });
    if (random_.one_in(2)) stream.acknowledge("g", ids);
  });
}

std::string FeedClients::unrest(SimNode& primary) {
  if (!primary.keyspace().feeds().has_feeds()) return {};
  // The checks drain keys too, and the replicas would lack those entries.
  const uint64_t end = primary.log_end();
  const Result<uint64_t> drained = expire_due(primary.keyspace(), primary.clock().wall_ms(), 1);
  if (!drained.ok() || primary.log_end() != end) return primary.name() + " has expiries to report";
  // The short feed's group has no reader any more, and would keep the shard from giving its last slots away.
  if (!check_feeds_are_read(primary.keyspace()).ok()) {
    (void)primary.write(kSpoolGeneration,
                        [](Tick& tick) { Stream(tick, 0, kShortFeed).remove_group("g"); });
    return primary.name() + " has unread entries";
  }
  Tick tick(primary.keyspace());
  tick.begin_command(primary.clock().wall_ms(), ReadTier::kDisk);
  tick.begin_shared();
  const FeedTable::Entry* const feed = tick.feeds().named(0, kWholeFeed);
  if (feed == nullptr) return {};
  const ListingProgress::State state = feed_listing_progress(tick, *feed).state;
  return state == ListingProgress::State::kRunning ? primary.name() + " lists keys for a feed" : "";
}

void FeedClients::check() {
  const bool has_ended_shard = complete_streams();
  const std::vector<FeedItem> entries =
      in_order_of_tail(streams_ | std::views::values | std::ranges::to<std::vector>());
  for (const FeedItem& entry : entries) {
    if (!world_.options().trace || world_.options().trace_key.empty()) break;
    if (field_of(entry, "key") != world_.options().trace_key && field_of(entry, "event") != "flush")
      continue;
    std::string line = "entry " + entry.id.text();
    for (const std::string& text : entry.fields) line += " " + text.substr(0, 40);
    world_.trace(line);
  }
  check_copy(entries);
  for (const Counter& counter : counters_) check_counter(entries, counter);
  check_leases(entries);
  world_.reach(has_ended_shard ? RareState::kCopyFromEndedFeed : RareState::kCopyFromFeed);
}

// Takes the streams of the shards that are left from their primaries. Returns whether a shard has ended.
bool FeedClients::complete_streams() {
  size_t left = 0;
  for (const auto& node : world_.nodes()) {
    if (node->membership().primary()) continue;
    ++left;
    const NodeId& shard = node->membership().shard();
    const std::vector<FeedItem> known =
        std::exchange(streams_[shard], read_feed(node->keyspace(), 0, kWholeFeed));
    const auto changed =
        std::ranges::mismatch(known, streams_[shard], {}, &FeedItem::fields, &FeedItem::fields).in1;
    if (changed != known.end() && !world_.excuses().allow_feed_gap_in(shard))
      world_.fail("the feed of " + node->name() + " has taken back entry " + changed->id.text());
  }
  return left < streams_.size();
}

void FeedClients::check_copy(const std::vector<FeedItem>& entries) {
  Excuses& excuses = world_.excuses();
  FeedCopy copy;
  std::set<std::string, std::less<>> expired;  // by the feed's last word
  for (const FeedItem& entry : entries) {
    copy.apply(entry);
    const std::string key = field_of(entry, "key");
    field_of(entry, "event") == "expired" ? (void)expired.insert(key) : (void)expired.erase(key);
  }
  for (const auto& node : world_.nodes()) {
    if (node->membership().primary()) continue;
    // Each round finds the first key that differs behind those that were excused.
    for (std::string key;;) {
      const std::string after = key;
      const std::string difference =
          copy.difference(node->keyspace(), 0, [&](std::string_view candidate) {
            if (candidate <= after ||
                !node->membership().epochs().slots.contains(slot_of(candidate)))
              return false;
            key = candidate;
            return true;
          });
      if (difference.empty()) break;
      if (excuses.allow_feed_gap(slot_of(key), 0)) continue;
      if (expired.contains(key) && excuses.allow_false_expiry(world_.now())) continue;
      return world_.fail(difference);
    }
  }
}

void FeedClients::check_counter(const std::vector<FeedItem>& entries, Counter counter) {
  const uint16_t slot = slot_of(counter.key);
  std::string wrong;
  int64_t count = 0;
  for (const FeedItem& entry : entries) {
    if (flushes(entry, slot)) count = 0;
    if (!is_change_of(entry, counter.key) || !wrong.empty()) continue;
    const std::string sum = field_of(entry, "value");
    if (sum != std::to_string(++count))
      wrong = "has the count " + sum + " for " + std::to_string(count);
    if (const auto reply = counter.acknowledged.find(sum); reply != counter.acknowledged.end())
      counter.acknowledged.erase(reply);
  }
  if (wrong.empty() && !counter.acknowledged.empty())
    wrong = "lacks the acknowledged count " + *counter.acknowledged.begin();
  if (!wrong.empty() && !world_.excuses().allow_feed_gap(slot, counter.began))
    world_.fail("of " + counter.key + ", the feed " + wrong);
}

void FeedClients::check_leases(const std::vector<FeedItem>& entries) {
  // A fault may keep the primary from draining a key for as long as a spell lasts.
  const TimeMs max_drain_ms = 6 * world_.mix().node_timeout_ms;
  Excuses& excuses = world_.excuses();
  const uint16_t slot = slot_of(kLeasePrefix);
  const uint64_t drained_ms = world_.owner_of(slot).keyspace().coverage().watermark.expires_at_ms;
  const auto is_excused = [&](const Lease& lease) {
    return excuses.allow_feed_gap(slot, lease.written_at) ||
           excuses.allow_false_expiry(lease.due_at + max_drain_ms);
  };
  std::set<std::string> due;
  std::set<std::string> ended;
  for (const FeedItem& entry : entries) {
    if (flushes(entry, slot)) due.clear();
    const std::string key = field_of(entry, "key");
    if (!key.starts_with(kLeasePrefix) || !is_change_of(entry, key)) continue;
    if (field_of(entry, "event") == "set") {
      if (std::stoull(field_of(entry, "expires")) < drained_ms) due.insert(key);
      continue;
    }
    due.erase(key);
    const bool is_right = ended.insert(key).second && field_of(entry, "event") == "expired";
    if (!is_right && !is_excused(leases_.at(key)))
      world_.fail("the feed ends " + key + " twice, or not by its expiry");
  }
  for (const std::string& key : due) {
    const Lease& lease = leases_.at(key);
    if (lease.is_acknowledged && !excuses.allow_missing_expiry(slot, lease.due_at) &&
        !is_excused(lease))
      world_.fail("the feed lacks the expiry of " + key);
  }
}

}  // namespace syntropy::testing

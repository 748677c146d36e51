#include "tests/simulation/feed_clients.h"

#include <algorithm>
#include <map>

#include "storage/feed/feed_catalog.h"
#include "storage/feed/feed_listing.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "storage/types/streams/stream.h"
#include "storage/upkeep/active_expiry.h"

namespace syntropy::testing {
namespace {

constexpr const char* kShortFeed = "recent";
constexpr const char* kFedCounter = "{k3}fed";
constexpr std::string_view kLeasePrefix = "{k2}lease";
constexpr uint64_t kMaxLeaseMs = 1500;

bool has_wrong_clocks(const Mix& mix) {
  return std::ranges::any_of(mix.troubles, [](Trouble trouble) {
    return trouble == Trouble::kSetClocks || trouble == Trouble::kGlitchClock;
  });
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
    const Status created = node->write(node->generation(), create_simulated_feeds);
    if (!created.ok()) world_.fail("the feeds can't be made: " + std::string(created.message()));
  }
}

void FeedClients::request() {
  if (random_.one_in(3)) return read_with_group();
  const bool is_lease = random_.one_in(3);
  const std::string key =
      is_lease ? std::string(kLeasePrefix) + std::to_string(++leases_) : kFedCounter;
  const std::optional<Admitted> admitted = admit_anywhere(world_, key);
  if (!admitted) return;
  int64_t count = 0;
  const Status done = execute_admitted(*admitted, [&](Tick& tick) {
    if (is_lease)
      return tick.put(0, key, RowKind::kString, "x",
                      tick.now_ms() + 1 + random_.below(kMaxLeaseMs));
    // Two commands of one tick are two changes.
    for (uint64_t left = 1 + random_.below(2); left != 0; --left) {
      if (const Result<int64_t> sum = tick.increment(0, key, 1); sum.ok()) count = *sum;
      tick.end_command();
    }
  });
  if (!done.ok()) return;
  world_.observer().served(*admitted->node, slot_of(key), world_.past().forced);
  when_released(*admitted->node, /*wrote=*/true, admitted->guarantee, [this, count, is_lease, key] {
    acknowledged_count_ = std::max(acknowledged_count_, count);
    if (is_lease) acknowledged_leases_.insert(key);
  });
}

void FeedClients::read_with_group() {
  const std::optional<Admitted> admitted = admit_anywhere(world_, kFedCounter);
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
  const Result<uint64_t> drained = expire_due(primary.keyspace(), primary.clock().wall_ms(), 1);
  if (!drained.ok() || *drained != 0) return primary.name() + " has expiries to report";
  // The group has no reader any more, and would keep the shard from giving its last slots away.
  if (!check_feeds_are_read(primary.keyspace()).ok()) {
    (void)primary.write(kSpoolGeneration,
                        [](Tick& tick) { Stream(tick, 0, kShortFeed).remove_group("g"); });
    return primary.name() + " has had a group";
  }
  Tick tick(primary.keyspace());
  tick.begin_command(primary.clock().wall_ms(), ReadTier::kDisk);
  tick.begin_shared();
  const FeedTable::Entry* const feed = tick.feeds().named(0, kWholeFeed);
  if (feed == nullptr) return {};
  const ListingProgress::State state = feed_listing_progress(tick, *feed).state;
  return state == ListingProgress::State::kRunning ? primary.name() + " lists keys for a feed" : "";
}

std::string FeedClients::check() const {
  if (world_.may_have_lost()) return {};
  std::vector<SimNode*> primaries;
  std::vector<std::vector<FeedItem>> streams;
  for (const auto& node : world_.nodes()) {
    if (node->membership().primary()) continue;
    primaries.push_back(node.get());
    streams.push_back(read_feed(node->keyspace(), 0, kWholeFeed));
  }
  // The stream of a shard ends with the shard, and these clients have not read it in time.
  if (primaries.size() != world_.mix().primaries) return {};
  const std::vector<FeedItem> entries = in_order_of_tail(streams);
  FeedCopy copy;
  std::map<std::string, bool> may_have_returned;
  for (const FeedItem& entry : entries) {
    copy.apply(entry);
    may_have_returned[field_of(entry, "key")] =
        field_of(entry, "event") == "expired" && has_wrong_clocks(world_.mix());
    if (!world_.options().trace || field_of(entry, "key") != world_.options().trace_key) continue;
    std::string line = "entry " + entry.id.text();
    for (const std::string& text : entry.fields) line += " " + text.substr(0, 40);
    world_.trace(line);
  }
  for (SimNode* const primary : primaries) {
    std::string difference = copy.difference(primary->keyspace(), 0, [&](std::string_view key) {
      return primary->membership().epochs().slots.contains(slot_of(key)) &&
             !may_have_returned[std::string(key)];
    });
    if (!difference.empty()) return difference;
  }
  world_.reach(RareState::kCopyFromFeed);
  if (!world_.is_linearizable() || world_.figures().flushes != 0) return {};
  std::string wrong = check_counter(entries);
  return wrong.empty() ? check_leases(entries) : wrong;
}

std::string FeedClients::check_counter(const std::vector<FeedItem>& entries) const {
  int64_t count = 0;
  for (const FeedItem& entry : entries) {
    if (field_of(entry, "key") != kFedCounter || field_of(entry, "cause") == "snapshot") continue;
    if (field_of(entry, "value") != std::to_string(++count))
      return "the feed has the count " + field_of(entry, "value") + " for " + std::to_string(count);
  }
  return count < acknowledged_count_ ? "the feed lacks an acknowledged increment" : "";
}

std::string FeedClients::check_leases(const std::vector<FeedItem>& entries) const {
  if (world_.figures().moves != 0 || has_wrong_clocks(world_.mix())) return {};
  const uint64_t drained_ms =
      world_.owner_of(slot_of(kLeasePrefix)).keyspace().coverage().watermark.expires_at_ms;
  std::map<std::string, int> unreported;
  for (const FeedItem& entry : entries) {
    const std::string key = field_of(entry, "key");
    if (!key.starts_with(kLeasePrefix) || field_of(entry, "cause") == "snapshot") continue;
    if (field_of(entry, "event") != "set") {
      if (--unreported[key] < -1 || field_of(entry, "event") != "expired")
        return "the feed ends " + key + " twice, or not by its expiry";
    } else if (std::stoull(field_of(entry, "expires")) < drained_ms) {
      unreported[key] = 1;
    }
  }
  for (const std::string& key : acknowledged_leases_) {
    if (unreported[key] > 0) return "the feed lacks the expiry of " + key;
  }
  return {};
}

}  // namespace syntropy::testing

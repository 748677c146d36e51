#include "tests/simulation/clients.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "storage/base/slot.h"
#include "storage/row/score.h"
#include "storage/types/list.h"
#include "tests/simulation/recorded_writes.h"
#include "tests/simulation/replica_reads.h"

namespace syntropy::testing {
namespace {

constexpr uint64_t kKeys = 40;     // of each kind
constexpr uint64_t kCounters = 9;  // that are only ever incremented
constexpr TimeMs kFlushMs = 4000;  // between two flushes, at most
constexpr int kRequestsAtOnce = 40;
constexpr TimeMs kTurnMs = 5;
constexpr TimeMs kLongTurnMs = 400;
// Strings, strings that are incremented too, counters, and collections.
constexpr const char* kKinds[] = {"k", "m", "n", "h"};
constexpr RowKind kCollections[] = {RowKind::kHash,      RowKind::kHash, RowKind::kSet,
                                    RowKind::kSortedSet, RowKind::kList, RowKind::kSet};
constexpr uint64_t kCollectionKeys = std::size(kCollections);
constexpr uint64_t kElements = 7;  // of each collection

std::string draw_key(Random& random) {
  constexpr uint64_t kCounts[] = {kKeys, kKeys, kCounters, kCollectionKeys};
  const uint64_t kind = random.below(std::size(kKinds));
  return kKinds[kind] + std::to_string(random.below(kCounts[kind]));
}

// A push, a pop, LSET or LINSERT.
void change_list(Tick& tick, const std::string& key, Random& random) {
  List list(tick, 0, key);
  if (random.below(kElements) < list.size()) return (void)list.pop(1, random.one_in(4));
  const std::string value = std::to_string(random.next());
  const uint64_t rank = random.below(list.size() + 1);
  if (rank < list.size() && random.one_in(4)) {
    list.set(rank, value);
  } else {
    list.insert(rank, value);
  }
}

}  // namespace

Clients::Clients(World& world)
    : world_(world),
      expiring_keys_(world, [&world](std::string what) { world.fail(std::move(what)); }),
      streams_(world),
      long_writes_(world),
      reshaping_(world),
      banks_(world) {
  world.on_resume([this](SimNode& node) { ask_at_once(node); });
}

void Clients::begin() {
  const Mix& mix = world_.mix();
  const TimeMs factor = mix.pause_factor;
  repeat(20 * factor, [this] { request(); });
  repeat(40 * factor, [this] { request_expiring_key(); });
  repeat(80 * factor, [this] { streams_.request(); });
  repeat(15 * factor, [this] { banks_.request(); });
  repeat(30 * factor, [this] { read_at_replicas(world_, draw_key(world_.random())); });
  if (mix.early_replies) repeat(30 * factor, [this] { early_.request(); });
  if (mix.has_long_writes()) repeat(300, [this] { long_writes_.request(); });
  if (mix.patches) repeat(30 * factor, [this] { reshaping_.request(); });
  if (mix.patches) repeat(60 * factor, [this] { documents_.request(); });
  if (mix.feeds) repeat(60 * factor, [this] { feeds_.request(); });
  if (mix.was_standalone) repeat(80 * factor, [this] { inherited_.request(); });
  if (mix.flushes) repeat(kFlushMs, [this] { flush(); });
}

void Clients::repeat(TimeMs max_pause_ms, std::function<void()> request) {
  world_.in(1 + world_.random().below(max_pause_ms), [this, max_pause_ms, request] {
    if (!world_.troubled() || world_.over()) return;
    repeat(max_pause_ms, request);
    request();
  });
}

void Clients::check() {
  check_recorded_writes(world_);
  banks_.check();
  early_.check();
  streams_.check();
  long_writes_.check();
  documents_.check();
  if (world_.mix().was_standalone) inherited_.check();
  if (world_.mix().feeds) feeds_.check();
}

void Clients::request() {
  const std::string key = draw_key(world_.random());
  // In some runs most shards have no writes.
  if (world_.mix().quiet_shards && slot_of(key) >= kSlotCount / 4) return;
  std::optional<Admitted> request;
  if (world_.random().one_in(4)) request = admit_anywhere(world_, key, {WriteAcks::kAll});
  if (!request) request = admit_anywhere(world_, key);
  if (!request) {
    ++world_.figures().refused;
    return;
  }
  // A request is executed some time after it was judged; when that is long, not without a lease.
  if (world_.random().one_in(2)) return execute(*request, key);
  const TimeMs longest = world_.random().one_in(4) ? kLongTurnMs : kTurnMs;
  world_.in(1 + world_.random().below(longest), [this, request, key] {
    if (may_still_execute(*request)) execute(*request, key);
  });
}

void Clients::request_expiring_key() {
  const std::string key = expiring_keys_.choose_key();
  const std::optional<Admitted> request = admit_anywhere(world_, key);
  if (request && expiring_keys_.request(*request, key))
    world_.observer().served(*request->node, slot_of(key));
}

// What clients have sent while a node stood still lies in its sockets, and comes before anything that
// the others have to tell it.
void Clients::ask_at_once(SimNode& node) {
  if (!world_.troubled()) return;
  banks_.read_at(node);
  for (int i = 0; i < kRequestsAtOnce && !world_.over(); ++i) {
    const std::string key = draw_key(world_.random());
    if (const auto request = admit_at(node, key)) return execute(*request, key);
  }
}

void Clients::execute(const Admitted& request, const std::string& key) {
  execute_recorded(world_, request, key, [&](Tick& tick) {
    key.front() == 'h' ? change_element(tick, key) : change_string(tick, key);
  });
  world_.observer().look(*request.node);
}

void Clients::change_string(Tick& tick, const std::string& key) {
  SeededRandom& random = world_.random();
  if (key.front() == 'n' || (key.front() == 'm' && random.one_in(2))) {
    // What is taken away makes the sum of a writer smaller than it was.
    constexpr int64_t kDeltas[] = {1, 1, 1, 7, -1, -20};
    return (void)tick.increment(0, key, kDeltas[random.below(std::size(kDeltas))]);
  }
  if (random.one_in(3)) return delete_key(tick, key);
  std::string value = std::to_string(random.below(1'000'000));
  if (key.front() == 'k') value.resize(1 + random.below(world_.mix().max_value_bytes), 'v');
  tick.put(0, key, RowKind::kString, value, 0);
}

// Writes or removes an element. The first field of a hash is only ever incremented.
void Clients::change_element(Tick& tick, const std::string& key) {
  const RowKind kind = kCollections[key.back() - '0'];
  if (kind == RowKind::kList) return change_list(tick, key, world_.random());
  const std::string name(1, static_cast<char>('a' + world_.random().below(kElements)));
  const uint64_t number = 1 + world_.random().below(60);
  const size_t padding = world_.mix().long_rows ? 900 : 0;
  const std::string value = kind == RowKind::kHash ? std::string(padding + number, 'v')
                                                   : encode_score(static_cast<double>(number));
  ElementChange change;
  change.name = name;
  const bool is_set = kind == RowKind::kSet;
  change.what = is_set ? ElementChange::What::kAdd : ElementChange::What::kPut;
  if (!is_set) change.value = value;
  if (kind == RowKind::kHash && name == "a") {
    change.what = ElementChange::What::kCount;
    change.delta = world_.random().one_in(3) ? -5 : 2;
  } else if (world_.random().one_in(3)) {
    change.what = ElementChange::What::kRemove;
  }
  tick.change_elements(0, key, kind, {&change, 1});
}

// --- deletions: of keys that are there or not, and of all keys -----------------------------------

// DEL, and what has the same effect: a key that is written, or told, to have expired long ago.
void Clients::delete_key(Tick& tick, const std::string& key) {
  switch (world_.deletions_random().below(4)) {
    case 0:
      return tick.put(0, key, RowKind::kString, "late", /*expires_at_ms=*/1);
    case 1:
      (void)tick.set_expiry(0, key, /*expires_at_ms=*/1);
      return;
    default:
      (void)tick.erase(0, key);
  }
}

// Slots that a shard has stopped serving, for another one to take them. A flush at either end may count
// as before or after that moment.
SlotRanges Clients::moving_slots() {
  world_.watch_faults();
  SlotRanges moving;
  for (const auto& [id, shard] : world_.shards().all()) moving.add(shard.config.slots.leaving);
  for (const auto& node : world_.nodes()) {
    if (!node->up()) continue;
    moving.add(node->cluster().gate().routing()->held);
    moving.add(node->cluster().gate().routing()->given);
  }
  return moving;
}

// FLUSHDB, in a transaction that opens the banks again.
void Clients::flush() {
  std::vector<Admitted> admitted;
  for (const auto& node : world_.nodes()) {
    if (const std::optional<Admitted> request = admit_flush_at(*node)) admitted.push_back(*request);
  }
  if (admitted.empty()) return;
  const Admitted& request = admitted[world_.deletions_random().below(admitted.size())];
  SimNode& node = *request.node;
  const SlotRanges served =
      node.membership().slots().slots_of(node.id()).difference(request.routing->given);
  const SlotRanges moving = moving_slots().difference(served);
  world_.trace(node.name() + " is flushed");
  ++world_.figures().flushes;
  if (std::ranges::any_of(world_.nodes(), [](const auto& any) {
        return any->up() && !any->cluster().mover().leaving().empty();
      }))
    world_.reach(RareState::kFlushDuringMove);
  SlotRanges all = served;
  all.add(moving);
  world_.past().flushes.push_back({all, world_.now()});
  const Status done = banks_.flush(request, served, moving);
  // A commit that has failed may have been stored.
  done.ok() ? record_flush(world_, request, served, moving)
            : record_flush(world_, request, {}, all);
}

}  // namespace syntropy::testing

#include "tests/simulation/clients.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "storage/base/slot.h"
#include "storage/row/local_records.h"
#include "storage/row/score.h"
#include "storage/types/list.h"
#include "tests/simulation/liveness.h"

namespace syntropy::testing {
namespace {

constexpr uint64_t kKeys = 40;     // of each kind
constexpr uint64_t kCounters = 9;  // that are only ever incremented
constexpr TimeMs kFlushMs = 4000;  // between two flushes, at most
constexpr int kRequestsAtOnce = 40;
constexpr TimeMs kTurnMs = 5;
constexpr TimeMs kLongTurnMs = 400;
constexpr const char* kKinds[] = {"k", "m", "n"};
constexpr RowKind kCollections[] = {RowKind::kHash,      RowKind::kHash, RowKind::kSet,
                                    RowKind::kSortedSet, RowKind::kList, RowKind::kSet};
constexpr uint64_t kCollectionKeys = std::size(kCollections);
constexpr uint64_t kElements = 7;  // of each hash

uint64_t keys_of(uint64_t kind) { return kind == 2 ? kCounters : kKeys; }

// The slot is that of the hash.
std::string element_key(uint64_t hash, uint64_t element) {
  return "{h" + std::to_string(hash) + "}" + kElementBorder +
         std::string(1, static_cast<char>('a' + element));
}

// A push, a pop, LSET or LINSERT. Returns the place of the element.
std::string change_list(Tick& tick, const std::string& key, std::string_view value, Random& random,
                        Write* write) {
  List list(tick, 0, key);
  if (random.below(kElements) < list.size()) {
    write->kind = Write::Kind::kErase;
    return list.pop(1, random.one_in(4)).at(0).name;
  }
  const uint64_t rank = random.below(list.size() + 1);
  if (rank < list.size() && random.one_in(4)) {
    list.set(rank, value);
  } else {
    list.insert(rank, value);
  }
  // Elements that came ahead of their head may have shifted the ranks.
  const List after(tick, 0, key);
  std::string place;
  after.walk(after.all(), false, [&](std::string_view name, std::string_view element) {
    if (element == value) place = name;
    return true;
  });
  return place;
}

const std::vector<std::string>& keys_of_clients() {
  static const std::vector<std::string> kAll = [] {
    std::vector<std::string> keys;
    for (size_t kind = 0; kind < std::size(kKinds); ++kind) {
      for (uint64_t i = 0; i < keys_of(kind); ++i) {
        keys.push_back(kKinds[kind] + std::to_string(i));
      }
    }
    for (uint64_t hash = 0; hash < kCollectionKeys; ++hash) {
      for (uint64_t i = 0; i < kElements; ++i) keys.push_back(element_key(hash, i));
    }
    return keys;
  }();
  return kAll;
}

}  // namespace

Clients::Clients(World& world)
    : world_(world),
      expiring_keys_(world.network(), world.random(),
                     [&world](std::string what) { world.fail(std::move(what)); }),
      streams_(world.options().seed),
      long_writes_(world),
      reshaping_(world),
      majorities_(world),
      banks_(world) {
  world.on_resume([this](SimNode& node) { ask_at_once(node); });
}

void Clients::begin() {
  client();
  client_of_expiring_keys();
  client_of_streams();
  client_of_banks();
  if (!world_.mix().strict) client_of_majorities();
  if (world_.mix().has_long_writes()) client_of_long_writes();
  if (world_.mix().patches) client_of_reshaped_keys();
  if (world_.mix().patches) client_of_documents();
  if (world_.mix().feeds) client_of_feeds();
  if (world_.mix().was_standalone) client_of_inherited_values();
  if (world_.mix().flushes) flush_some();
}

const std::set<uint16_t>& Clients::slots() {
  static const std::set<uint16_t> kSlots = [] {
    std::set<uint16_t> slots;
    for (const std::string& key : keys_of_clients()) slots.insert(slot_of(key));
    ExpiringKeys::add_slots(&slots);
    MajorityClients::add_slots(&slots);
    BankClients::add_slots(&slots);
    LivenessCheck::add_slots(&slots);
    return slots;
  }();
  return kSlots;
}

TimeMs Clients::pause_ms(TimeMs max_ms) {
  return 1 + world_.random().below(max_ms * world_.mix().pause_factor);
}

void Clients::client() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(pause_ms(20), [this] { client(); });
  const uint64_t kind = world_.random().below(4);
  const std::string key =
      kind == 3
          ? element_key(world_.random().below(kCollectionKeys), world_.random().below(kElements))
          : kKinds[kind] + std::to_string(world_.random().below(keys_of(kind)));
  // In some runs most shards have no writes.
  if (world_.mix().quiet_shards && slot_of(key) >= kSlotCount / 4) return;
  constexpr WriteAcks kLevels[] = {WriteAcks::kMajority, WriteAcks::kAll, WriteAcks::kOne,
                                   WriteAcks::kOne};
  const WriteAcks acks = kLevels[world_.random().below(std::size(kLevels))];
  std::optional<Admitted> request = admit_anywhere(world_, key, {acks});
  if (!request && acks != WriteAcks::kOne) request = admit_anywhere(world_, key);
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

void Clients::client_of_expiring_keys() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(pause_ms(40), [this] { client_of_expiring_keys(); });
  const std::string key = expiring_keys_.choose_key();
  const std::optional<Admitted> request = admit_anywhere(world_, key);
  if (!request || !expiring_keys_.request(*request, key)) return;
  world_.observer().served(*request->node, slot_of(key), world_.past().forced);
}

void Clients::client_of_streams() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(pause_ms(80), [this] { client_of_streams(); });
  const std::string key =
      StreamClients::kKeys[world_.random().below(std::size(StreamClients::kKeys))];
  const std::optional<Admitted> request = admit_anywhere(world_, key);
  if (!request || !streams_.request(*request, key)) return;
  world_.observer().served(*request->node, slot_of(key), world_.past().forced);
}

void Clients::client_of_inherited_values() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(pause_ms(80), [this] { client_of_inherited_values(); });
  inherited_.request();
}

void Clients::client_of_long_writes() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(1 + world_.random().below(300), [this] { client_of_long_writes(); });
  long_writes_.request();
}

void Clients::client_of_reshaped_keys() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(pause_ms(30), [this] { client_of_reshaped_keys(); });
  reshaping_.request();
}

void Clients::client_of_documents() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(pause_ms(60), [this] { client_of_documents(); });
  documents_.request();
}

void Clients::client_of_feeds() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(pause_ms(60), [this] { client_of_feeds(); });
  feeds_.request();
}

void Clients::client_of_majorities() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(pause_ms(50), [this] { client_of_majorities(); });
  majorities_.request();
}

void Clients::client_of_banks() {
  if (!world_.troubled() || world_.over()) return;
  const TimeMs max_pause_ms = world_.mix().strict ? 15 : 60;
  world_.in(pause_ms(max_pause_ms), [this] { client_of_banks(); });
  banks_.request();
}

// What clients have sent while a node stood still lies in its sockets, and comes before anything that
// the others have to tell it.
void Clients::ask_at_once(SimNode& node) {
  if (world_.mix().strict) banks_.read_at(node);
  for (int i = 0; i < kRequestsAtOnce && !world_.over(); ++i) {
    const std::string& key = keys_of_clients()[world_.random().below(keys_of_clients().size())];
    if (const auto request = admit_at(node, key)) return execute(*request, key);
  }
}

void Clients::execute(const Admitted& request, const std::string& key) {
  SimNode& node = *request.node;
  world_.note_purges(node);  // the write would hide that its row was purged since the last look
  Write write = world_.write_at(node, key);
  bool wrote = true;
  const Status done = execute_admitted(request, [&](Tick& tick) {
    const bool counter = key.front() == 'n';
    if (key.front() == '{') {
      change_element(tick, key, &write);
      write.may_be_traceless = write.kind == Write::Kind::kErase && !tick.store().shared().merges();
      wrote = tick.pending_bytes() != 0;
    } else if (counter || (key.front() == 'm' && world_.random().one_in(2))) {
      write.kind = Write::Kind::kIncrement;
      // What is taken away makes the sum of a writer smaller than it was.
      constexpr int64_t kDeltas[] = {1, 1, 1, 7, -1, -20};
      wrote = tick.increment(0, key, kDeltas[world_.random().below(std::size(kDeltas))]).ok();
    } else if (world_.random().one_in(3)) {
      write.kind = Write::Kind::kErase;
      delete_key(tick, key);
      wrote = tick.pending_bytes() != 0;
    } else if (key.front() == 'm') {
      tick.put(0, key, RowKind::kString, std::to_string(world_.random().below(1000)), 0);
    } else {
      tick.put(0, key, RowKind::kString,
               std::string(1 + world_.random().below(world_.mix().max_value_bytes), 'v'), 0);
    }
  });
  if (done.ok() && !wrote && write.kind == Write::Kind::kErase) found_nothing(request, write);
  if (!done.ok() || !wrote) return;
  world_.observer().served(node, slot_of(key), world_.past().forced);
  world_.observer().look(node, world_.past().took_over);
  Ledger::Number number = 0;
  const std::string trouble =
      world_.ledger().add(std::move(write), node.writer(), node.engine(), &number);
  if (!trouble.empty()) return world_.fail(trouble);
  ++world_.figures().writes;
  if (request.guarantee.acks != WriteAcks::kOne) {
    return await_copies(node, number, request.guarantee);
  }
  when_released(node, /*wrote=*/true, Guarantee(), [this, number] { acknowledge(number); });
}

// Writes or removes an element. The first field of a hash is only ever incremented.
void Clients::change_element(Tick& tick, const std::string& key, Write* write) {
  const size_t border = key.find(kElementBorder);
  const std::string name = key.substr(border + 1);
  const RowKind kind = kCollections[key[border - 2] - '0'];
  if (kind == RowKind::kList) {
    const std::string list = key.substr(0, border);
    write->key =
        list + kElementBorder +
        change_list(tick, list, std::to_string(world_.random().next()), world_.random(), write);
    return;
  }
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
    write->kind = Write::Kind::kIncrement;
    change.what = ElementChange::What::kCount;
    change.delta = world_.random().one_in(3) ? -5 : 2;
  } else if (world_.random().one_in(3)) {
    write->kind = Write::Kind::kErase;
    change.what = ElementChange::What::kRemove;
  }
  tick.change_elements(0, key.substr(0, border), kind, {&change, 1});
}

void Clients::acknowledge(Ledger::Number number) {
  world_.ledger().acknowledge(number, world_.now());
  ++world_.figures().acknowledged;
}

// A shard keeps the size that it was set up with, whoever is down, until an operator changes it or its
// nodes forget it with their disks.
size_t Clients::copies_needed(SimNode& node, WriteAcks acks) {
  size_t members = world_.nodes().size() / world_.mix().primaries;
  const Past& past = world_.past();
  // The first config after an upgrade has the replicas that have caught up by then.
  const bool has_late_config = !world_.mix().reads(FormatLevel::kTerms) &&
                               !node.membership().group().leadership().config.empty();
  if (has_late_config || past.took_over || !past.forgotten.empty() || past.changed_disks != 0 ||
      world_.figures().moves != 0) {
    members = std::max<size_t>(1, node.membership().group().leadership().config.members.size());
  }
  const size_t nodes = acks == WriteAcks::kAll ? members : members / 2 + 1;
  if (!world_.mix().witness) return nodes;
  // A witness has no copy. It may stand in for the replica until the last strict write is committed.
  const bool stands_in =
      acks == WriteAcks::kAll || node.membership().group().lineage_term() != Term{0};
  return std::clamp<size_t>(stands_in ? nodes - 1 : std::min(nodes, members - 1), 1, 2);
}

void Clients::await_copies(SimNode& node, Ledger::Number number, const Guarantee& guarantee) {
  const WriteAcks acks = guarantee.acks;
  const size_t asked = copies_needed(node, acks);
  const bool durable = node.syncs_writes();
  when_released(node, /*wrote=*/true, guarantee, [this, &node, number, acks, asked, durable] {
    // A replica may have been forgotten meanwhile.
    const size_t needed = std::min(asked, copies_needed(node, acks));
    acknowledge(number);
    ++world_.figures().guaranteed;
    size_t have = 0;
    // The node's own shard first: a durable read replays the log, and most often the others need none.
    for (const bool own_shard : {true, false}) {
      for (auto& other : world_.nodes()) {
        if (own_shard != (other->up() && other->membership().shard() == node.membership().shard()))
          continue;
        // What it had may have been taken from it since.
        const bool had = world_.past().lost_at[other->index()] >= world_.ledger().write(number).at;
        have += had || world_.ledger().has(other->disk(), number, durable) ? 1 : 0;
        if (have >= needed) return;
      }
    }
    world_.fail(std::to_string(needed) + " nodes should have a write of node " +
                std::to_string(world_.ledger().write(number).node) + ", and " +
                std::to_string(have) + " have" +
                world_.ledger().state_of(world_.ledger().write(number).row_key, node.engine()));
  });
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

// The client is answered that there was no such key, and the node has written nothing.
void Clients::found_nothing(const Admitted& request, const Write& write) {
  if (!admit_at(*request.node, write.key)) return;  // a read that came too late
  ++world_.figures().absent;
  acknowledge_when_durable(request, /*wrote=*/false,
                           {world_.ledger().add_rowless(write, Version())});
}

void Clients::acknowledge_when_durable(const Admitted& request, bool wrote,
                                       std::vector<Ledger::Number> numbers) {
  when_released(*request.node, wrote, request.guarantee, [this, numbers = std::move(numbers)] {
    for (const Ledger::Number number : numbers) world_.ledger().acknowledge(number, world_.now());
  });
}

void Clients::flush_some() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(1 + world_.deletions_random().below(kFlushMs), [this] { flush_some(); });
  SimNode& node = *world_.nodes()[world_.deletions_random().below(world_.nodes().size())];
  if (node.running() && !node.membership().primary()) flush(node);
}

// FLUSHDB: of the keys that the node owns, as far as clients are served there.
void Clients::flush(SimNode& node) {
  std::vector<std::string> keys;
  std::optional<Admitted> request;
  for (const std::string& key : keys_of_clients()) {
    if (const std::optional<Admitted> admitted = admit_at(node, key)) {
      request = admitted;
      keys.push_back(key);
    }
  }
  if (!request) return;
  const Status done = execute_admitted(*request, [](Tick& tick) { tick.flush_db(0); });
  std::string record;
  if (!done.ok() || !node.engine().get(flush_record_key(0), ReadTier::kDisk, &record).ok()) return;
  const Result<uint64_t> stamp = decode_u64(record);
  if (!stamp.ok()) return world_.fail("a flush stamp is ill-formed");
  world_.trace(node.name() + " is flushed");
  ++world_.figures().flushes;
  std::vector<Ledger::Number> numbers;
  for (const std::string& key : keys) {
    Write write = world_.write_at(node, key);
    write.kind = Write::Kind::kErase;
    numbers.push_back(world_.ledger().add_rowless(std::move(write), Version{*stamp, UINT64_MAX}));
  }
  request->guarantee.slot.reset();
  acknowledge_when_durable(*request, /*wrote=*/true, std::move(numbers));
}

}  // namespace syntropy::testing

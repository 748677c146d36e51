// The clients of the simulation: they write where they find a node that would serve them, the old
// primary as gladly as the new one.
#include <algorithm>
#include <iterator>
#include <utility>

#include "storage/base/slot.h"
#include "storage/row/score.h"
#include "storage/types/list.h"
#include "tests/simulation/simulation.h"

namespace syntropy::testing {
namespace {

constexpr uint64_t kKeys = 40;     // of each kind
constexpr uint64_t kCounters = 9;  // that are only ever incremented
constexpr TimeMs kAcksTimeoutMs = 800;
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

}  // namespace

const std::vector<std::string>& Simulation::keys_of_clients() {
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

const std::set<uint16_t>& Simulation::slots_of_clients() {
  static const std::set<uint16_t> kSlots = [] {
    std::set<uint16_t> slots;
    for (const std::string& key : keys_of_clients()) slots.insert(slot_of(key));
    ExpiringKeys::add_slots(&slots);
    return slots;
  }();
  return kSlots;
}

void Simulation::client() {
  if (!troubled_ || over()) return;
  in(1 + random_.below(20), [this] { client(); });
  const uint64_t kind = random_.below(4);
  const std::string key =
      kind == 3 ? element_key(random_.below(kCollectionKeys), random_.below(kElements))
                : kKinds[kind] + std::to_string(random_.below(keys_of(kind)));
  // In some runs most shards have no writes.
  if (options_.seed % 7 == 0 && slot_of(key) >= kSlotCount / 4) return;
  SimNode* server = choose_server(slot_of(key));
  if (server == nullptr) {
    ++figures_.refused;
    return;
  }
  // A request is executed some time after it was judged; when that is long, not without a lease.
  const uint64_t generation = server->generation();
  if (random_.one_in(2)) return execute(*server, generation, key);
  const TimeMs longest = random_.one_in(4) ? kLongTurnMs : kTurnMs;
  in(1 + random_.below(longest), [this, server, generation, key, began = server->began()] {
    if (server->running() && server->began() == began && server->may_serve()) {
      execute(*server, generation, key);
    }
  });
}

void Simulation::client_of_streams() {
  if (!troubled_ || over()) return;
  in(1 + random_.below(80), [this] { client_of_streams(); });
  const std::string key = StreamClients::kKeys[random_.below(std::size(StreamClients::kKeys))];
  SimNode* const server = choose_server(slot_of(key));
  if (server != nullptr && streams_.request(*server, key))
    observer_.served(*server, slot_of(key), forced_);
}

// All that believe the slot to be theirs are asked.
SimNode* Simulation::choose_server(uint16_t slot) {
  std::vector<SimNode*> servers;
  for (auto& node : nodes_) {
    if (node->serves(slot)) servers.push_back(node.get());
  }
  return servers.empty() ? nullptr : servers[random_.below(servers.size())];
}

// A write of that key, executed by that node now.
Write Simulation::write_at(SimNode& node, const std::string& key) const {
  Write write;
  write.key = key;
  write.node = node.index();
  write.began = node.began();
  write.clock_set = node.clock().set_at();
  write.slow = slow_.count(node.index()) != 0;
  write.history = node.log().position().history;
  if (const auto at = skewed_at_.find(node.log().position().lineage()); at != skewed_at_.end())
    write.skewed_at = at->second;
  write.at = network_.now();
  write.as_outsider =
      took_over_ && forgotten_.contains(node.index()) &&
      std::any_of(nodes_.begin(), nodes_.end(), [&](const auto& other) {
        return other->up() && other->membership().members().find(node.id()) == nullptr;
      });
  return write;
}

void Simulation::execute(SimNode& node, uint64_t generation, const std::string& key) {
  Write write = write_at(node, key);
  bool wrote = true;
  const Status done = node.write(generation, [&](Tick& tick) {
    const bool counter = key.front() == 'n';
    if (key.front() == '{') {
      change_element(tick, key, &write);
      wrote = tick.pending_bytes() != 0;
    } else if (counter || (key.front() == 'm' && random_.one_in(2))) {
      write.kind = Write::Kind::kIncrement;
      // What is taken away makes the sum of a writer smaller than it was.
      constexpr int64_t kDeltas[] = {1, 1, 1, 7, -1, -20};
      wrote = tick.increment(0, key, kDeltas[random_.below(std::size(kDeltas))]).ok();
    } else if (random_.one_in(3)) {
      write.kind = Write::Kind::kErase;
      delete_key(tick, key);
      wrote = tick.pending_bytes() != 0;
    } else if (key.front() == 'm') {
      tick.put(0, key, RowKind::kString, std::to_string(random_.below(1000)), 0);
    } else {
      tick.put(0, key, RowKind::kString, std::string(1 + random_.below(150), 'v'), 0);
    }
  });
  if (done.ok() && !wrote && write.kind == Write::Kind::kErase) found_nothing(node, write);
  if (!done.ok() || !wrote) return;
  observer_.served(node, slot_of(key), forced_);
  observer_.look(node, took_over_);
  Ledger::Number number = 0;
  const std::string trouble = ledger_.add(std::move(write), node.writer(), node.engine(), &number);
  if (!trouble.empty()) return fail(trouble);
  ++figures_.writes;
  const uint64_t guarantee = random_.below(4);
  node.work().when_durable([this, &node, number, guarantee](const Status& durable) {
    if (!durable.ok()) return;
    if (guarantee > 1) return acknowledge(number);
    await_copies(node, number, guarantee == 0 ? WriteAcks::kMajority : WriteAcks::kAll);
  });
}

// Writes or removes an element. The first field of a hash is only ever incremented.
void Simulation::change_element(Tick& tick, const std::string& key, Write* write) {
  const size_t border = key.find(kElementBorder);
  const std::string name = key.substr(border + 1);
  const RowKind kind = kCollections[key[border - 2] - '0'];
  if (kind == RowKind::kList) {
    const std::string list = key.substr(0, border);
    write->key = list + kElementBorder +
                 change_list(tick, list, std::to_string(random_.next()), random_, write);
    return;
  }
  const uint64_t number = 1 + random_.below(60);
  const std::string value =
      kind == RowKind::kHash ? std::string(number, 'v') : encode_score(static_cast<double>(number));
  ElementChange change;
  change.name = name;
  const bool is_set = kind == RowKind::kSet;
  change.what = is_set ? ElementChange::What::kAdd : ElementChange::What::kPut;
  if (!is_set) change.value = value;
  if (kind == RowKind::kHash && name == "a") {
    write->kind = Write::Kind::kIncrement;
    change.what = ElementChange::What::kCount;
    change.delta = random_.one_in(3) ? -5 : 2;
  } else if (random_.one_in(3)) {
    write->kind = Write::Kind::kErase;
    change.what = ElementChange::What::kRemove;
  }
  tick.change_elements(0, key.substr(0, border), kind, {&change, 1});
}

void Simulation::acknowledge(Ledger::Number number) {
  ledger_.acknowledge(number, network_.now());
  ++figures_.acknowledged;
}

// It may have been away for a moment in which somebody counted.
bool Simulation::was_forgotten(const NodeId& id) {
  const SimNode* const node = find(id);
  return node != nullptr && forgotten_.contains(node->index());
}

size_t Simulation::copies_needed(SimNode& node, WriteAcks acks) {
  size_t replicas = 0;
  for (const MemberRecordPtr& member : node.membership().members()) {
    const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (role.ok() && role->primary == node.id() && !was_forgotten(member->id)) ++replicas;
  }
  return 1 + replicas_needed(acks, replicas);
}

void Simulation::await_copies(SimNode& node, Ledger::Number number, WriteAcks acks) {
  const size_t asked = copies_needed(node, acks);
  node.cluster().await(
      acks, kAcksTimeoutMs, [this, &node, number, acks, asked](const Status& held) {
        if (!held.ok()) return;
        // A replica may have been forgotten meanwhile.
        const size_t needed = std::min(asked, copies_needed(node, acks));
        acknowledge(number);
        ++figures_.guaranteed;
        const bool durable = settings_.sync == SyncPolicy::kAlways;
        size_t have = 0;
        for (auto& other : nodes_) {
          // What it had may have been taken from it since.
          const bool had = lost_at_[other->index()] >= ledger_.write(number).at;
          have += had || ledger_.has(other->engine(), number, durable) ? 1 : 0;
        }
        if (have >= needed) return;
        fail(std::to_string(needed) + " nodes should have a write of node " +
             std::to_string(ledger_.write(number).node) + ", and " + std::to_string(have) +
             " have" + ledger_.state_of(ledger_.write(number).row_key, node.engine()));
      });
}

}  // namespace syntropy::testing

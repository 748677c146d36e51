#include "tests/simulation/recorded_writes.h"

#include <xxhash.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "storage/base/slot.h"
#include "storage/types/types.h"

namespace syntropy::testing {
namespace {

Write write_at(World& world, SimNode& node, const std::string& key) {
  // A request that has waited may find its node emptied, as a replica of another shard.
  const History history = node.log().position().history;
  return {.key = key,
          .node = node.index(),
          .shard = node.membership().shard(),
          .lineage = history.empty() ? LineageId() : history.back().id,
          .at = world.now()};
}

NodeBits keepers_of(World& world, const LogPoint& point) {
  NodeBits keepers = 0;
  for (const auto& node : world.nodes()) {
    if (!node->up() || node->is_witness()) continue;
    if (!node->is_installing() && node->log().position().contains(point))
      keepers |= bit_of(node->index());
  }
  return keepers;
}

bool has_synced(SimNode& node, const LogPoint& point) {
  const Result<LogPosition> position = node.disk().durable_position();
  return position.ok() && position->contains(point);
}

// Whether that member of the primary's shard has no copy. It stays a member when its node has lost its folder.
bool is_witness_of(World& world, SimNode& primary, const NodeId& member) {
  if (const SimNode* const node = world.find(member)) return node->is_witness();
  const NodeId host = host_of_witness(member, primary.membership().shard());
  if (world.find(host) != nullptr || std::ranges::contains(world.past().former_ids, host))
    return true;
  const KnownShard::Node* const known = primary.membership().group().known().find(member);
  return known != nullptr && (known->is_witness || known->host);
}

// A shard keeps the size that it was set up with, whoever is down, until an operator changes it or its
// nodes forget it with their disks. A witness has no copy, and may stand in for the replica.
// The members are those under which this primary writes. After a takeover, another node may have newer ones.
size_t copies_needed(World& world, SimNode& primary, WriteAcks acks) {
  const ShardGroup& group = primary.membership().group();
  const ShardConfig& config = group.leadership().config;
  const auto is_witness = [&](const NodeId& member) {
    return is_witness_of(world, primary, member);
  };
  // While the primary asks for a term, it leads no members.
  const std::vector<NodeId> members = (config.empty() ? group.state().config : config).nodes();
  const size_t witnesses = std::ranges::any_of(members, is_witness) ? 1 : 0;
  size_t data_nodes = world.mix().data_nodes_beside(primary.index());
  if (world.past().has_changed_members)
    data_nodes = std::max<size_t>(config.members.size(), 1 + witnesses) - witnesses;
  if (acks == WriteAcks::kAll) return data_nodes;
  return std::max<size_t>(1, (data_nodes + witnesses) / 2 + 1 - witnesses);
}

void check_copies(World& world, const Write& write, const LogPoint& point, size_t needed) {
  // What a node had may have been taken from it since.
  const NodeBits robbed = world.past().lost_disk.since(write.at);
  size_t copies = 0;
  // The write's own shard first: a durable read replays the log, and most often the others need none.
  const NodeBits own = world.shards().all().at(write.shard).nodes;
  for (const NodeBits among : {own, ~own}) {
    for (const auto& node : world.nodes()) {
      if (!has_node(among, node->index()) || node->is_witness()) continue;
      copies += has_node(robbed, node->index()) || has_synced(*node, point) ? 1 : 0;
      if (copies >= needed) return;
    }
  }
  world.fail(std::to_string(needed) + " nodes should have synced the write of " + write.key +
             " on node " + std::to_string(write.node) + " at " + std::to_string(write.at) +
             " ms, and " + std::to_string(copies) + " have");
}

void check_set_aside(World& world, const Ledger::Gap& gap, const Loss& loss) {
  // A compaction may have taken a deletion, and then the node has no row to set aside.
  if (gap.may_be_absent) return;
  if (world.past().set_aside_keys.contains(gap.key))
    return world.reach(RareState::kCommittedWriteSetAside);
  const Write& write = *gap.lost;
  // The ledger doesn't know which nodes of another shard have got the write by a move.
  if (!world.excuses().has_rolled_back(write.shard, loss)) return;
  const NodeBits keepers = write.keepers & ~world.past().given_up_since(write.at);
  for (size_t node = 0; node < world.nodes().size(); ++node) {
    if (!has_node(keepers, node)) continue;
    const TimeMs kept_at = world.ledger().last_kept_at(node, write.lineage);
    const TimeMs known_for_ms = kept_at - std::min(kept_at, *write.acknowledged_at);
    if (world.excuses().allow_discard(loss, node, known_for_ms)) continue;
    world.fail("node " + std::to_string(node) +
               " has not set aside what was rolled back: " + gap.what);
  }
}

}  // namespace

std::string value_at(SimNode& node, const std::string& key) {
  constexpr size_t kShownBytes = 24;
  Tick tick(node.keyspace());
  tick.begin_command(node.clock().wall_ms(), ReadTier::kDisk);
  const std::optional<StoredValue> stored = find_value(tick, 0, key);
  if (!stored) return {};
  const ValueContent content = export_value(tick, *stored);
  std::vector<std::string> elements;
  for (const ValueElement& element : content.elements) {
    const bool has_score = content.type == ValueShape::kSortedSet;
    elements.push_back(element.name + "=" +
                       (has_score ? std::to_string(element.score) : element.value));
  }
  if (content.type != ValueShape::kList) std::ranges::sort(elements);
  std::string text = content.text;
  for (const std::string& element : elements) text += element + " ";
  if (text.size() <= kShownBytes) return text;
  return text.substr(0, kShownBytes) + "#" + std::to_string(XXH3_64bits(text.data(), text.size()));
}

void execute_recorded(World& world, const Admitted& request, const std::string& key,
                      const std::function<void(Tick&)>& command,
                      const std::function<void()>& replied, TimeMs timeout_ms) {
  SimNode& node = *request.node;
  Write write = write_at(world, node, key);
  // A look brings the row into the cache, so some writes go without one.
  if (!world.random().one_in(4)) write.found = value_at(node, key);
  bool wrote = false;
  const Status done = execute_admitted(request, [&](Tick& tick) {
    command(tick);
    wrote = tick.pending_bytes() != 0;
  });
  if (!done.ok()) {
    if (!node.engine().health().ok()) world.ledger().add(std::move(write));
    return;
  }
  // A request that changes nothing is a read. It counts as of its admission, which may be long ago.
  if (!wrote && !admit_at(node, key, {.writes = false})) return;
  write.left = value_at(node, key);
  if (wrote) world.observer().served(node, slot_of(key));
  ++(wrote ? world.figures().writes : world.figures().unchanged);
  const LogPoint point{write.lineage, node.last_write_end()};
  const WriteAcks acks = request.guarantee.acks;
  const size_t asked = wrote && world.random().one_in(2) ? copies_needed(world, node, acks) : 0;
  const auto reply = [=, &world, &node, number = world.ledger().add(write)] {
    world.ledger().acknowledge(number, world.now(), keepers_of(world, point));
    world.figures().acknowledged += wrote ? 1 : 0;
    // A replica may have been forgotten meanwhile.
    if (asked != 0)
      check_copies(world, write, point, std::min(asked, copies_needed(world, node, acks)));
    if (replied) replied();
  };
  when_released(node, wrote, request.guarantee, reply, timeout_ms);
}

void record_flush(World& world, const Admitted& request, const SlotRanges& served,
                  const SlotRanges& moving) {
  std::vector<Ledger::Number> certain;
  for (const std::string& key : world.ledger().keys()) {
    const uint16_t slot = slot_of(key);
    if (!served.contains(slot) && !moving.contains(slot)) continue;
    Write write = write_at(world, *request.node, key);
    write.left = "";
    const Ledger::Number number = world.ledger().add(std::move(write));
    if (served.contains(slot)) certain.push_back(number);
  }
  when_released(*request.node, /*wrote=*/true, request.guarantee, [&world, certain] {
    for (const Ledger::Number number : certain) world.ledger().acknowledge(number, world.now(), 0);
  });
}

void check_recorded_writes(World& world) {
  const auto at_owner = [&world](const std::string& key) {
    return value_at(world.owner_of(slot_of(key)), key);
  };
  for (const Ledger::Gap& gap : world.ledger().find_gaps(at_owner, world.now())) {
    const Loss loss{slot_of(gap.key), gap.lost != nullptr ? gap.lost->at : 0, gap.seen_at};
    if (!world.excuses().allow(loss)) {
      world.fail(gap.what);
    } else {
      check_set_aside(world, gap, loss);
    }
  }
}

}  // namespace syntropy::testing

#include "membership/machines/layout.h"

#include <algorithm>
#include <set>

namespace syntropy {

const MachineLayout::Machine* MachineLayout::find_machine(const NodeId& id) const {
  const auto found = std::ranges::find(machines, id, &Machine::id);
  return found != machines.end() ? &*found : nullptr;
}

const MachineLayout::Shard* MachineLayout::find_shard(const NodeId& id) const {
  for (const std::vector<Shard>* const list : {&shards, &spares}) {
    const auto found = std::ranges::find(*list, id, &Shard::id);
    if (found != list->end()) return &*found;
  }
  return nullptr;
}

const MachineLayout::Node* MachineLayout::find_node(const NodeId& id) const {
  for (const std::vector<Shard>* const list : {&shards, &spares}) {
    for (const Shard& shard : *list) {
      const auto found = std::ranges::find(shard.members, id, &Node::id);
      if (found != shard.members.end()) return &*found;
    }
  }
  return nullptr;
}

std::vector<size_t> MachineLayout::count_members() const {
  std::vector<size_t> counts(machines.size());
  for (const Shard& shard : shards) {
    for (const Node& member : shard.members) ++counts[member.machine];
  }
  return counts;
}

std::vector<size_t> MachineLayout::count_primaries() const {
  std::vector<size_t> counts(machines.size());
  for (const Shard& shard : shards) {
    if (shard.has_primary && !shard.slots.empty()) ++counts[shard.primary().machine];
  }
  return counts;
}

size_t MachineLayout::count_copies(const Shard& shard) {
  std::set<size_t> machines;
  for (const Node& member : shard.members) {
    // A primary without replicas doesn't vote, but it has the rows.
    if (member.is_complete() || (shard.has_primary && &member == &shard.primary()))
      machines.insert(member.machine);
  }
  return machines.size();
}

}  // namespace syntropy

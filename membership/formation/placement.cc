#include "membership/formation/placement.h"

#include <algorithm>
#include <utility>

#include "storage/base/slot.h"

namespace syntropy {
namespace {

using NodeGroup = std::vector<PlacedNode*>;

// How much `node` shares with the others of the group, without `leaving`.
size_t overlap(const PlacedNode& node, const NodeGroup& group,
               const PlacedNode* leaving = nullptr) {
  constexpr size_t kZoneWeight = 1000;
  size_t sum = 0;
  for (const PlacedNode* const other : group) {
    if (other == &node || other == leaving) continue;
    if (!node.zone.empty() && node.zone == other->zone) sum += kZoneWeight;
    if (node.host == other->host) ++sum;
  }
  return sum;
}

bool swap_if_better(PlacedNode* a, PlacedNode* b, std::vector<NodeGroup>* shards) {
  NodeGroup& of_a = (*shards)[*a->shard];
  NodeGroup& of_b = (*shards)[*b->shard];
  if (&of_a == &of_b ||
      overlap(*a, of_b, b) + overlap(*b, of_a, a) >= overlap(*a, of_a) + overlap(*b, of_b)) {
    return false;
  }
  std::swap(*std::ranges::find(of_a, a), *std::ranges::find(of_b, b));
  std::swap(a->shard, b->shard);
  return true;
}

void spread(const NodeGroup& replicas, std::vector<NodeGroup>* shards) {
  for (bool has_swapped = true; std::exchange(has_swapped, false);) {
    for (PlacedNode* const a : replicas) {
      for (PlacedNode* const b : replicas)
        has_swapped = swap_if_better(a, b, shards) || has_swapped;
    }
  }
}

}  // namespace

void place_nodes(size_t shards, size_t max_nodes, std::vector<PlacedNode>* nodes) {
  std::vector<NodeGroup> groups(shards);
  NodeGroup primaries;
  NodeGroup waiting;
  for (PlacedNode& node : *nodes) {
    (node.shard ? groups[*node.shard] : waiting).push_back(&node);
    if (node.is_primary) primaries.push_back(&node);
  }
  for (size_t shard = 0; shard < shards && !waiting.empty(); ++shard) {
    if (!groups[shard].empty()) continue;
    const auto best = std::ranges::min_element(
        waiting, {}, [&](const PlacedNode* node) { return overlap(*node, primaries); });
    (*best)->shard = shard;
    (*best)->is_primary = true;
    groups[shard].push_back(primaries.emplace_back(*best));
    waiting.erase(best);
  }
  NodeGroup replicas;
  for (PlacedNode* const node : waiting) {
    const auto best = std::ranges::min_element(groups, {}, [&](const NodeGroup& group) {
      return std::pair(group.size(), overlap(*node, group));
    });
    if (best == groups.end() || best->size() >= max_nodes) break;
    node->shard = static_cast<size_t>(best - groups.begin());
    best->push_back(replicas.emplace_back(node));
  }
  spread(replicas, &groups);
}

SlotRange even_share(size_t shard, size_t shards) {
  return {static_cast<uint16_t>(shard * kSlotCount / shards),
          static_cast<uint16_t>((shard + 1) * kSlotCount / shards - 1)};
}

}  // namespace syntropy

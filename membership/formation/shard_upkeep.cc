#include "membership/formation/shard_upkeep.h"

#include <algorithm>
#include <vector>

#include "membership/formation/placement.h"

namespace syntropy {
namespace {

std::vector<MemberView> living_members(const Membership& membership) {
  std::vector<MemberView> living;
  for (const MemberRecordPtr& record : membership.members()) {
    MemberView view = *membership.member(record->id);
    if (view.role.shard && view.liveness == Liveness::kAlive) living.push_back(std::move(view));
  }
  return living;
}

// After CLUSTER FORGET, slots without an owner may have had data. Only an operator gives those up.
bool is_being_founded(const Membership& membership) {
  const MemberList& members = membership.members();
  return !membership.slots().complete() &&
         std::all_of(members.begin(), members.end(),
                     [](const MemberRecordPtr& member) { return forgotten_by(*member).empty(); });
}

// The primary of each shard. No node: a shard of a new cluster has none yet.
std::vector<NodeId> primaries_of_shards(const Membership& membership, const DeclaredShape& shape,
                                        const std::map<NodeId, Assignment>& given) {
  if (!is_being_founded(membership)) return membership.slots().owners();
  std::vector<NodeId> primaries;
  for (size_t shard = 0; shard < shape.shards; ++shard) {
    const uint16_t slot = even_share(shard, shape.shards).first;
    NodeId& primary = primaries.emplace_back(membership.slots().owner(slot));
    for (const auto& [node, assignment] : given) {
      if (!primary && assignment.slots.contains(slot)) primary = node;
    }
  }
  return primaries;
}

}  // namespace

std::map<NodeId, Assignment> assign_members(const Membership& membership,
                                            const DeclaredShape& shape,
                                            const std::map<NodeId, Assignment>& given) {
  const std::vector<MemberView> living = living_members(membership);
  const size_t shard_size = size_t{shape.replicas} + 1;
  if (is_being_founded(membership) && living.size() < shape.shards * shard_size) return {};
  std::vector<NodeId> primaries = primaries_of_shards(membership, shape, given);
  std::vector<PlacedNode> nodes;
  std::vector<size_t> waiting;
  for (const MemberView& member : living) {
    NodeId leader = member.role.primary;
    if (!leader && given.contains(member.id)) leader = given.at(member.id).primary;
    const auto shard = std::ranges::find(primaries, leader ? leader : member.id);
    PlacedNode& node = nodes.emplace_back(PlacedNode{member.place.zone, member.address.host});
    if (shard != primaries.end()) {
      node.shard = static_cast<size_t>(shard - primaries.begin());
      node.is_primary = !leader;
    } else if (member.role.primary || !member.claim.slots.empty()) {
      return {};  // a failover is under way
    } else {
      waiting.push_back(nodes.size() - 1);
    }
  }
  const auto is_down = [&](const NodeId& id) {
    return id && membership.liveness(id) != Liveness::kAlive;
  };
  if (std::ranges::any_of(primaries, is_down)) return {};
  place_nodes(primaries.size(), shape.is_set() ? SIZE_MAX : shard_size, &nodes);
  std::map<NodeId, Assignment> assigned;
  for (const size_t i : waiting) {
    if (!nodes[i].is_primary) continue;
    primaries[*nodes[i].shard] = living[i].id;
    assigned[living[i].id].slots.add(even_share(*nodes[i].shard, primaries.size()));
  }
  for (const size_t i : waiting) {
    if (nodes[i].shard && !nodes[i].is_primary)
      assigned[living[i].id].primary = primaries[*nodes[i].shard];
  }
  return assigned;
}

NodeId find_replaced_member(const Membership& membership, const DeclaredShape& shape) {
  const ShardGroup& group = membership.group();
  const Leadership& leadership = group.leadership();
  const size_t shard_size = size_t{shape.replicas} + 1;
  // A shard that becomes strict commits nothing until all its nodes follow, which an old id never does.
  const bool awaits_all = leadership.mode == Consistency::kSwitching && leadership.term != 0;
  if (!(leadership.has_commits || awaits_all) || group.known().nodes.size() <= shard_size)
    return {};
  std::vector<MemberView> complete = living_members(membership);
  std::erase_if(complete, [&](const MemberView& member) {
    return member.role.shard != membership.shard() || !member.replication.complete;
  });
  if (complete.size() < shard_size) return {};
  for (const KnownShard::Node& node : group.known().nodes) {
    if (membership.liveness(node.id) != Liveness::kFailed) continue;
    for (const NodeId& other : group.known().others_in_seat_of(node.id)) {
      if (std::ranges::count(complete, other, &MemberView::id) != 0) return node.id;
    }
  }
  return {};
}

NodeId find_orphaned_primary(const Membership& membership, size_t barrier) {
  const std::vector<NodeId> owners = membership.slots().owners();
  // These shards need three nodes for their own majority.
  if (membership.group().is_strict() || owners.size() < 3) barrier = std::max<size_t>(barrier, 2);
  if (owners.size() < 2 || membership.group().known().nodes.size() <= barrier + 1) return {};
  std::map<NodeId, std::vector<MemberView>> replicas;  // by primary
  for (MemberView& member : living_members(membership)) {
    replicas[member.role.primary].push_back(std::move(member));
  }
  const auto count = [&](const NodeId& owner) { return replicas[owner].size(); };
  const NodeId orphan = *std::ranges::min_element(owners, {}, count);
  const std::vector<MemberView>& spare = replicas[*std::ranges::max_element(owners, {}, count)];
  const auto is_complete = [](const MemberView& member) { return member.replication.complete; };
  const bool moves = count(orphan) == 0 && membership.liveness(orphan) == Liveness::kAlive &&
                     spare.size() > barrier && spare.front().id == membership.self() &&
                     std::ranges::all_of(spare, is_complete);
  return moves ? orphan : NodeId();
}

}  // namespace syntropy

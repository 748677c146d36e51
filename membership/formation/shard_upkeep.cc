#include "membership/formation/shard_upkeep.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "membership/formation/placement.h"

namespace syntropy {
namespace {

std::vector<MemberView> members_that_are(bool alive, const Membership& membership) {
  std::vector<MemberView> found;
  for (const MemberRecordPtr& record : membership.members()) {
    if ((membership.liveness(record->id) == Liveness::kAlive) != alive) continue;
    MemberView view = *membership.member(record->id);
    if (view.role.shard) found.push_back(std::move(view));
  }
  return found;
}

std::vector<MemberView> living_members(const Membership& membership) {
  return members_that_are(/*alive=*/true, membership);
}

std::vector<MemberView> silent_members(const Membership& membership) {
  return members_that_are(/*alive=*/false, membership);
}

// No node: the member is unknown.
NodeId shard_id_of(const Membership& membership, const NodeId& node) {
  const std::optional<MemberView> member = membership.member(node);
  return member ? member->role.shard : NodeId();
}

bool share_seat(const MemberView& a, const MemberView& b) {
  return Seat{a.place.seed, a.address.host, a.address.bus_port}.is_shared_with(
      {b.place.seed, b.address.host, b.address.bus_port});
}

// The primary that the member follows, or has been told to follow. No node: there is none.
NodeId assigned_primary(const MemberView& member, const std::map<NodeId, Assignment>& given) {
  if (member.role.primary || !given.contains(member.id)) return member.role.primary;
  return given.at(member.id).primary;
}

// The owners of slots, and then the primaries of the shards that have replicas and no slots yet.
std::vector<NodeId> primaries_of_formed_shards(const Membership& membership,
                                               const std::vector<MemberView>& living,
                                               const std::map<NodeId, Assignment>& given) {
  std::vector<NodeId> primaries = membership.slots().owners();
  std::set<NodeId> shards;
  for (const NodeId& owner : primaries) shards.insert(shard_id_of(membership, owner));
  // A living primary stays one while its replicas are silent. A node that joins may suspect them for a moment.
  std::vector<MemberView> members = living;
  for (MemberView& silent : silent_members(membership)) {
    if (membership.liveness(assigned_primary(silent, given)) == Liveness::kAlive)
      members.push_back(std::move(silent));
  }
  for (const MemberView& member : members) {
    const std::optional<MemberView> primary = membership.member(assigned_primary(member, given));
    if (!primary || primary->role.primary || !primary->claim.slots.empty()) continue;
    // A primary that has just been replaced has the shard id of its successor.
    if (shards.insert(primary->role.shard).second) primaries.push_back(primary->id);
  }
  return primaries;
}

// After CLUSTER FORGET, slots without an owner may have had data. Only an operator gives those up.
bool is_being_founded(const Membership& membership) {
  const MemberList& members = membership.members();
  return !membership.slots().complete() &&
         std::all_of(members.begin(), members.end(),
                     [](const MemberRecordPtr& member) { return forgotten_by(*member).empty(); });
}

// The primary of each shard of a new cluster. No node: that shard has none yet.
std::vector<NodeId> primaries_of_new_cluster(const Membership& membership,
                                             const DeclaredShape& shape,
                                             const std::map<NodeId, Assignment>& given) {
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

// `nodes` begins with an entry for each of `living`. Gives the place of each silent member to the waiting
// node that replaces it. If there is none, adds the member itself, unless it is gone.
void keep_places_of_silent(const Membership& membership, const std::vector<MemberView>& living,
                           const std::vector<NodeId>& primaries, const std::set<NodeId>& gone,
                           std::vector<PlacedNode>* nodes) {
  for (const MemberView& silent : silent_members(membership)) {
    const auto primary = std::ranges::find_if(primaries, [&](const NodeId& node) {
      return shard_id_of(membership, node) == silent.role.shard;
    });
    if (primary == primaries.end()) continue;
    const auto shard = static_cast<size_t>(primary - primaries.begin());
    const auto heir = std::ranges::find_if(
        living, [&silent](const MemberView& member) { return share_seat(member, silent); });
    if (heir != living.end()) {
      PlacedNode& node = (*nodes)[static_cast<size_t>(heir - living.begin())];
      if (!node.shard) node.shard = shard;
    } else if (!gone.contains(silent.id)) {
      nodes->push_back({silent.place.zone, silent.address.host, shard});
    }
  }
}

// How many whole shards the nodes without a place make, after they have filled the present ones.
size_t whole_shards_waiting(const std::vector<PlacedNode>& nodes, size_t shards,
                            size_t shard_size) {
  std::vector<size_t> sizes(shards);
  size_t waiting = 0;
  for (const PlacedNode& node : nodes) ++(node.shard ? sizes[*node.shard] : waiting);
  for (const size_t size : sizes)
    waiting -= std::min(waiting, shard_size - std::min(shard_size, size));
  return waiting / shard_size;
}

using ReplicasByPrimary = std::map<NodeId, std::vector<MemberView>>;

ReplicasByPrimary living_replicas(const Membership& membership) {
  ReplicasByPrimary replicas;
  for (MemberView& member : living_members(membership)) {
    const NodeId primary = member.role.primary;
    if (primary) replicas[primary].push_back(std::move(member));
  }
  return replicas;
}

bool all_have_copies(const std::vector<MemberView>& replicas) {
  return std::ranges::all_of(replicas,
                             [](const MemberView& member) { return member.replication.complete; });
}

// Of this node's shard, without hosted witnesses.
size_t count_nodes(const Membership& membership) {
  return static_cast<size_t>(
      std::ranges::count(membership.group().known().nodes, NodeId(), &KnownShard::Node::host));
}

// The members that failed before they had joined a shard, as far as they have told.
std::vector<MemberView> failed_newcomers(const Membership& membership) {
  std::vector<MemberView> failed = silent_members(membership);
  std::erase_if(failed, [&](const MemberView& member) {
    const auto is_in_its_shard = [&](const MemberRecordPtr& other) {
      return other->id != member.id && shard_id_of(membership, other->id) == member.role.shard;
    };
    const MemberList& all = membership.members();
    return member.liveness != Liveness::kFailed || !member.claim.slots.empty() ||
           std::any_of(all.begin(), all.end(), is_in_its_shard);
  });
  return failed;
}

}  // namespace

std::map<NodeId, Assignment> assign_members(const Membership& membership,
                                            const DeclaredShape& shape,
                                            const std::map<NodeId, Assignment>& given,
                                            const std::set<NodeId>& gone) {
  const std::vector<MemberView> living = living_members(membership);
  const size_t shard_size = size_t{shape.replicas} + 1;
  const bool is_new = is_being_founded(membership);
  if (is_new && living.size() < shape.shards * shard_size) return {};
  std::vector<NodeId> primaries = is_new ? primaries_of_new_cluster(membership, shape, given)
                                         : primaries_of_formed_shards(membership, living, given);
  std::vector<PlacedNode> nodes;
  std::vector<size_t> waiting;
  for (const MemberView& member : living) {
    const NodeId leader = assigned_primary(member, given);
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
  keep_places_of_silent(membership, living, primaries, gone, &nodes);
  if (membership.slots().complete() && primaries.size() < shape.shards) {
    const size_t added = whole_shards_waiting(nodes, primaries.size(), shard_size);
    primaries.resize(std::min<size_t>(shape.shards, primaries.size() + added));
  }
  place_nodes(primaries.size(), shape.is_set() ? SIZE_MAX : shard_size, &nodes);
  std::map<NodeId, Assignment> assigned;
  for (const size_t i : waiting) {
    if (!nodes[i].is_primary) continue;
    primaries[*nodes[i].shard] = living[i].id;
    if (is_new) assigned[living[i].id].slots.add(even_share(*nodes[i].shard, primaries.size()));
  }
  for (const size_t i : waiting) {
    if (nodes[i].shard && !nodes[i].is_primary)
      assigned[living[i].id].primary = primaries[*nodes[i].shard];
  }
  return assigned;
}

NodeId find_replaced_member(const Membership& membership, const DeclaredShape& shape) {
  const ShardGroup& group = membership.group();
  const size_t shard_size = size_t{shape.replicas} + 1;
  if (group.leadership().term == 0) return {};
  const bool has_surplus = count_nodes(membership) > shard_size;
  const std::vector<MemberView> newcomers = failed_newcomers(membership);
  if (!has_surplus && newcomers.empty()) return {};
  std::vector<MemberView> complete = living_members(membership);
  std::erase_if(complete, [&](const MemberView& member) {
    return member.role.shard != membership.shard() || !member.replication.complete;
  });
  if (complete.size() < shard_size) return {};
  // A newcomer is in no shard, so the shard of the node that has its seat forgets it.
  for (const MemberView& newcomer : newcomers) {
    const auto has_its_seat = [&](const MemberView& member) {
      return share_seat(member, newcomer);
    };
    if (std::ranges::any_of(complete, has_its_seat)) return newcomer.id;
  }
  for (const KnownShard::Node& node : group.known().nodes) {
    if (membership.liveness(node.id) != Liveness::kFailed) continue;
    for (const NodeId& other : group.known().others_in_seat_of(node.id)) {
      if (std::ranges::count(complete, other, &MemberView::id) != 0) return node.id;
    }
  }
  return {};
}

NodeId find_needy_primary(const Membership& membership, const DeclaredShape& shape, size_t barrier,
                          const std::set<NodeId>& gone) {
  const std::vector<NodeId> owners = membership.slots().owners();
  const size_t wanted = shape.shards != 0 ? std::max<size_t>(shape.replicas, 1) : 1;
  if (shape.shards != 0) barrier = std::max<size_t>(barrier, shape.replicas);
  if (owners.size() < 2 || count_nodes(membership) <= barrier + 1) return {};
  ReplicasByPrimary replicas = living_replicas(membership);
  std::map<NodeId, size_t> awaited;  // by shard id
  for (const MemberView& silent : silent_members(membership)) {
    if (!gone.contains(silent.id)) ++awaited[silent.role.shard];
  }
  const auto living = [&](const NodeId& owner) { return replicas[owner].size(); };
  const auto expected = [&](const NodeId& owner) {
    return living(owner) + (awaited.empty() ? 0 : awaited[shard_id_of(membership, owner)]);
  };
  const NodeId needy = *std::ranges::min_element(owners, {}, expected);
  const std::vector<MemberView>& spare = replicas[*std::ranges::max_element(owners, {}, living)];
  if (expected(needy) >= wanted || membership.liveness(needy) != Liveness::kAlive ||
      spare.size() <= barrier || !all_have_copies(spare)) {
    return {};
  }
  const auto is_in_covered_zone = [&](const MemberView& member) {
    const auto shares_zone = [&](const MemberView& other) {
      return other.place.zone == member.place.zone;
    };
    return membership.place_of(needy).zone == member.place.zone ||
           std::ranges::any_of(replicas[needy], shares_zone);
  };
  const NodeId mover = std::ranges::min_element(spare, {}, is_in_covered_zone)->id;
  return mover == membership.self() ? needy : NodeId();
}

NodeId find_primary_to_return_to(const Membership& membership, const NodeId& former) {
  if (std::ranges::any_of(membership.group().known().nodes, &KnownShard::Node::silent)) return {};
  ReplicasByPrimary replicas = living_replicas(membership);
  const std::vector<MemberView>& own = replicas[membership.primary()];
  if (own.size() <= 1 || !all_have_copies(own)) return {};
  for (const NodeId& owner : membership.slots().owners()) {
    if (shard_id_of(membership, owner) != former) continue;
    const bool is_alive = membership.liveness(owner) == Liveness::kAlive;
    return is_alive && replicas[owner].size() < own.size() ? owner : NodeId();
  }
  return {};
}

}  // namespace syntropy

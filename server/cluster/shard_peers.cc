#include "server/cluster/shard_peers.h"

namespace syntropy {

std::optional<std::vector<NodeId>> others_of_shard(const Membership& membership, TimeMs now) {
  if (membership.health(now) != ClusterHealth::kOk) return std::nullopt;
  RoleFact own;
  own.shard = membership.shard();
  std::vector<NodeId> others;
  for (const MemberRecordPtr& member : membership.members()) {
    if (member->id == membership.self() || membership.place_of(member->id).is_witness) continue;
    const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (!role.ok()) return std::nullopt;
    if (is_in_shard(membership.self(), own, member->id, *role)) {
      others.push_back(member->id);
    }
  }
  return others;
}

// Nobody copies from a node that has lost its data. A node that is no member of the cluster doesn't follow, because what
// is acknowledged would depend on a node that doesn't count.
std::string refusal_of(const Membership& membership, const NodeId& replica) {
  if (membership.has_lost_data()) return "the primary has lost its data";
  if (membership.members().find(replica) != nullptr) return {};
  if (membership.has_forgotten(replica)) {
    return "CLUSTER FORGET has removed it from the cluster; use CLUSTER MEET to add it again";
  }
  return "the primary doesn't know it as a member of the cluster: use CLUSTER MEET to add it";
}

}  // namespace syntropy

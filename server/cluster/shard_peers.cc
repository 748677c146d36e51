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

}  // namespace syntropy

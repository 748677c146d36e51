#include "server/cluster/shard_peers.h"

#include <algorithm>
#include <utility>

namespace syntropy {

std::optional<std::vector<NodeId>> others_of_shard(const Membership& membership, TimeMs now) {
  if (membership.health(now) != ClusterHealth::kOk) return std::nullopt;
  RoleFact own;
  own.shard = membership.shard();
  const ShardConfig& config = membership.group().state().config;
  std::vector<NodeId> others;
  for (const MemberRecordPtr& member : membership.members()) {
    if (member->id == membership.self() || membership.place_of(member->id).is_witness) continue;
    const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (!role.ok()) return std::nullopt;
    if (is_in_shard(membership.self(), own, member->id, *role, config, membership.slots())) {
      others.push_back(member->id);
    }
  }
  return others;
}

bool has_outsiders(const Membership& membership) {
  const std::vector<NodeId>& members = membership.group().leadership().config.members;
  return std::ranges::any_of(membership.group().known().nodes, [&](const KnownShard::Node& node) {
    return !std::ranges::binary_search(members, node.id);
  });
}

bool ShardPeers::may_bring_rows(const Membership& membership, const MembershipReady& ready,
                                TimeMs now, const std::function<bool(const NodeId&)>& is_proved) {
  if (membership.primary()) {
    known_.clear();
    return false;
  }
  const auto arrives = [&](const SlotMove& move) {
    return move.to == membership.self() && move.from;
  };
  const bool has_gained = ready.kept_epoch != 0 || std::ranges::any_of(ready.moves, arrives);
  std::optional<std::vector<NodeId>> others;
  if (ready.routing_changed) others = others_of_shard(membership, now);
  if (!others) return has_gained;
  const bool has_newcomer = std::ranges::any_of(*others, [&](const NodeId& node) {
    return std::ranges::find(known_, node) == known_.end() && !is_proved(node);
  });
  known_ = std::move(*others);
  return has_gained || has_newcomer;
}

}  // namespace syntropy

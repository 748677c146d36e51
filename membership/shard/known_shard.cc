#include "membership/shard/known_shard.h"

#include <algorithm>
#include <map>

#include "membership/base/announced_formats.h"

namespace syntropy {
namespace {

struct ShardCount {
  size_t nodes = 0;
  size_t in_reach = 0;
  bool has_silent_claimant = false;
  NodeId owner;

  bool is_mostly_silent() const { return 2 * in_reach < nodes; }
};

std::map<NodeId, ShardCount> count_shards(const MemberList& members, const SlotMap& slots,
                                          const std::function<bool(const NodeId&)>& is_silent) {
  std::map<NodeId, ShardCount> shards;
  for (const MemberRecordPtr& member : members) {
    const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (!role.ok()) continue;
    ShardCount& count = shards[role->shard];
    ++count.nodes;
    if (!is_silent(member->id)) {
      ++count.in_reach;
    } else if (slots.owns_slots(member->id) || slots.is_superseded(member->id)) {
      count.has_silent_claimant = true;
    }
    if (slots.owns_slots(member->id)) count.owner = member->id;
  }
  return shards;
}

bool shards_must_elect_alone(const MemberList& members, const SlotMap& slots,
                             const std::function<bool(const NodeId&)>& is_silent) {
  const std::vector<NodeId> owners = slots.owners();
  const auto silent_owners = static_cast<size_t>(std::ranges::count_if(owners, is_silent));
  if (2 * silent_owners < owners.size()) return false;
  size_t able = owners.size() - silent_owners;
  for (const auto& [shard, count] : count_shards(members, slots, is_silent)) {
    if (count.owner && is_silent(count.owner) && 2 * count.in_reach > count.nodes) ++able;
  }
  return 2 * able > owners.size();
}

}  // namespace

const KnownShard::Node* KnownShard::find(const NodeId& node) const {
  const auto at = std::ranges::lower_bound(nodes, node, {}, &Node::id);
  return at != nodes.end() && at->id == node ? &*at : nullptr;
}

// A primary may be replaced by a node that doesn't know all of its slots, and so own the rest of them. A
// member then gives these to its successor (membership/given_slots.h). Any other primary goes on apart,
// with those that follow it. Not so one that has yet to hear of its successor: its old claim holds for a
// moment whenever a slot passes from that successor to another shard.
bool is_in_shard(const NodeId& self, const RoleFact& own, const NodeId& node, const RoleFact& other,
                 const ShardConfig& config, const SlotMap& slots) {
  const NodeId& leader = other.is_primary() ? node : other.primary;
  const NodeId& own_leader = own.primary ? own.primary : self;
  if (leader == own_leader) return true;
  if (other.shard != own.shard) return false;
  return config.mode == Consistency::kStrict ||  // its slots are in its config
         !slots.owns_slots(leader) || slots.is_superseded(leader) ||
         (config.contains(leader) && config.contains(own_leader));
}

bool are_most_shards_silent(const MemberList& members, const SlotMap& slots,
                            const std::function<bool(const NodeId&)>& is_silent) {
  size_t silent = 0;
  for (const auto& [shard, count] : count_shards(members, slots, is_silent)) {
    if (count.owner && count.is_mostly_silent()) ++silent;
  }
  return 2 * silent > slots.owner_count();
}

bool may_elect_unseen(const MemberList& members, const SlotMap& slots,
                      const std::function<bool(const NodeId&)>& is_silent) {
  size_t votes = 0;
  for (const auto& [shard, count] : count_shards(members, slots, is_silent)) {
    if (count.owner && (count.has_silent_claimant || count.is_mostly_silent())) ++votes;
  }
  return 2 * votes > slots.owner_count();
}

KnownShard known_shard(const NodeId& self, const RoleFact& role, const ShardConfig& config,
                       const MemberList& members, const SlotMap& slots,
                       const std::function<Presence(const NodeId&)>& presence_of) {
  const bool is_strict = config.mode == Consistency::kStrict;
  KnownShard shard{role.shard, role.primary};
  for (const MemberRecordPtr& member : members) {
    if (member->id == self) {
      shard.nodes.push_back({self, role.primary});
      continue;
    }
    const auto other = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (!other.ok() || !is_in_shard(self, role, member->id, *other, config, slots)) continue;
    Presence presence = presence_of(member->id);
    if (formats_read_by(*member) < FormatLevel::kTerms) {
      shard.reads_terms = is_strict;
      if (is_strict) presence = Presence::kSilent;
    }
    const auto place = fact_or_default<PlaceFact>(member->value(EntryKey::kPlace));
    shard.nodes.push_back({member->id, other->primary, presence != Presence::kInReach,
                           presence == Presence::kHollow, place.is_witness});
  }
  const auto is_silent = [&](const NodeId& node) {
    return presence_of(node) != Presence::kInReach;
  };
  shard.must_elect_alone =
      role.primary && is_silent(role.primary) && shards_must_elect_alone(members, slots, is_silent);
  return shard;
}

}  // namespace syntropy

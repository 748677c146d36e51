#include "membership/shard/known_shard.h"

#include <algorithm>
#include <map>

#include "membership/base/announced_formats.h"

namespace syntropy {
namespace {

bool shards_must_elect_alone(const MemberList& members, const SlotMap& slots,
                             const std::function<bool(const NodeId&)>& is_silent) {
  const std::vector<NodeId> owners = slots.owners();
  const auto silent_owners = static_cast<size_t>(std::ranges::count_if(owners, is_silent));
  if (2 * silent_owners < owners.size()) return false;
  struct Count {
    size_t nodes = 0;
    size_t in_reach = 0;
    NodeId owner;
  };
  std::map<NodeId, Count> shards;
  for (const MemberRecordPtr& member : members) {
    const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (!role.ok()) continue;
    Count& count = shards[role->shard];
    ++count.nodes;
    if (!is_silent(member->id)) ++count.in_reach;
    if (slots.owns_slots(member->id)) count.owner = member->id;
  }
  size_t able = owners.size() - silent_owners;
  for (const auto& [shard, count] : shards) {
    if (count.owner && is_silent(count.owner) && 2 * count.in_reach > count.nodes) ++able;
  }
  return 2 * able > owners.size();
}

}  // namespace

const KnownShard::Node* KnownShard::find(const NodeId& node) const {
  const auto at = std::ranges::lower_bound(nodes, node, {}, &Node::id);
  return at != nodes.end() && at->id == node ? &*at : nullptr;
}

// A primary that was replaced by one that didn't know all of its slots owns the rest of them, and goes
// on with those who follow it. Not so one that has yet to hear of its successor: its old claim holds for
// a moment whenever a slot passes from that successor to another shard.
bool is_in_shard(const NodeId& self, const RoleFact& own, const NodeId& node, const RoleFact& other,
                 const SlotMap& slots) {
  const NodeId& leader = other.is_primary() ? node : other.primary;
  if (leader == (own.primary ? own.primary : self)) return true;
  const bool is_apart = slots.owns_slots(leader) && !slots.is_superseded(leader);
  return other.shard == own.shard && !is_apart;
}

KnownShard known_shard(const NodeId& self, const RoleFact& role, bool is_strict,
                       const MemberList& members, const SlotMap& slots,
                       const std::function<Presence(const NodeId&)>& presence_of) {
  KnownShard shard{role.shard, role.primary};
  for (const MemberRecordPtr& member : members) {
    if (member->id == self) {
      shard.nodes.push_back({self, role.primary});
      continue;
    }
    const auto other = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (!other.ok()) continue;
    // The slots of a strict shard are in its config, so it never falls apart.
    const bool stays = is_strict && other->shard == role.shard;
    if (!stays && !is_in_shard(self, role, member->id, *other, slots)) continue;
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

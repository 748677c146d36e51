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

KnownShard known_shard(const NodeId& self, const RoleFact& role, const MemberList& members,
                       const SlotMap& slots, const std::function<bool(const NodeId&)>& is_silent) {
  KnownShard shard{role.shard, role.primary};
  const NodeId& own_leader = role.primary ? role.primary : self;
  for (const MemberRecordPtr& member : members) {
    if (member->id == self) {
      shard.nodes.push_back({self, role.primary});
      continue;
    }
    const auto other = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (!other.ok()) continue;
    // A primary that was replaced by one that didn't know all of its slots owns the rest of them, and
    // goes on with those who follow it. Not so one that has yet to hear of its successor: its old claim
    // holds for a moment whenever a slot passes from that successor to another shard.
    const NodeId& leader = other->is_primary() ? member->id : other->primary;
    const bool is_apart = slots.owns_slots(leader) && !slots.is_superseded(leader);
    if (leader != own_leader && (other->shard != role.shard || is_apart)) continue;
    shard.nodes.push_back({member->id, other->primary, is_silent(member->id)});
    if (formats_read_by(*member) < FormatLevel::kTerms) shard.reads_terms = false;
  }
  shard.must_elect_alone =
      role.primary && is_silent(role.primary) && shards_must_elect_alone(members, slots, is_silent);
  return shard;
}

}  // namespace syntropy

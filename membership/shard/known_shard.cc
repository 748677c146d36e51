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

// The own shard has the id `own`, and that config. Of the other shards only the nodes are known.
bool shards_must_elect_alone(const NodeId& own, const ShardConfig& config,
                             const MemberList& members, const SlotMap& slots,
                             const std::function<bool(const NodeId&)>& is_silent) {
  const std::vector<NodeId> owners = slots.owners();
  const auto silent_owners = static_cast<size_t>(std::ranges::count_if(owners, is_silent));
  if (2 * silent_owners < owners.size()) return false;
  size_t able = owners.size() - silent_owners;
  for (const auto& [shard, count] : count_shards(members, slots, is_silent)) {
    // A node that is no member, such as the old id of one, takes no part in the election.
    const bool has_members = shard == own && config.has_majority([&](const NodeId& node) {
      return members.find(node) != nullptr && !is_silent(node);
    });
    const bool has_majority = has_members || 2 * count.in_reach > count.nodes;
    if (count.owner && is_silent(count.owner) && has_majority) ++able;
  }
  return 2 * able > owners.size();
}

Seat seat_of(const MemberRecord& member) {
  const auto address = fact_or_default<AddressFact>(member.value(EntryKey::kAddress));
  return {fact_or_default<PlaceFact>(member.value(EntryKey::kPlace)).seed, address.host,
          address.bus_port};
}

}  // namespace

bool Seat::is_shared_with(const Seat& other) const {
  // The seed goes first, because a member that has moved may have the address of one that is down.
  if (seed != 0 && other.seed != 0) return seed == other.seed;
  return !host.empty() && host == other.host && bus_port == other.bus_port;
}

std::vector<NodeId> KnownShard::others_in_seat_of(const NodeId& node) const {
  std::vector<NodeId> others;
  const Node* const seated = find(node);
  if (seated == nullptr) return others;
  for (const Node& other : nodes) {
    if (other.id != node && other.seat.is_shared_with(seated->seat)) others.push_back(other.id);
  }
  return others;
}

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
      shard.nodes.push_back({.id = self, .primary = role.primary, .seat = seat_of(*member)});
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
                           presence == Presence::kHollow, place.is_witness, seat_of(*member)});
  }
  const auto is_silent = [&](const NodeId& node) {
    return presence_of(node) != Presence::kInReach;
  };
  if (!role.primary || !is_silent(role.primary)) return shard;
  // The other primaries may be alive, and still out of this node's reach. A strict shard needs their votes
  // only as proof that its primary is gone, and a hollow primary says that itself.
  const bool has_resigned = is_strict && presence_of(role.primary) == Presence::kHollow;
  shard.must_elect_alone =
      has_resigned || shards_must_elect_alone(role.shard, config, members, slots, is_silent);
  return shard;
}

}  // namespace syntropy

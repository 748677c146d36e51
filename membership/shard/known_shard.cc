#include "membership/shard/known_shard.h"

#include <algorithm>
#include <string>

namespace syntropy {
namespace {

bool are_too_few_primaries_left(const SlotMap& slots,
                                const std::function<bool(const NodeId&)>& is_silent) {
  const std::vector<NodeId> owners = slots.owners();
  return 2 * static_cast<size_t>(std::ranges::count_if(owners, is_silent)) >= owners.size();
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

NodeId witness_id(const NodeId& host, const NodeId& shard) {
  std::string bytes(host.bytes());
  std::ranges::transform(bytes, shard.bytes(), bytes.begin(), std::bit_xor<char>());
  return *NodeId::from_bytes(bytes);
}

// The shard's id alone won't do: a replica that has just been told its primary may not know that id yet.
bool is_in_shard(const NodeId& self, const RoleFact& own, const NodeId& node,
                 const RoleFact& other) {
  const NodeId& leader = other.is_primary() ? node : other.primary;
  const NodeId& own_leader = own.primary ? own.primary : self;
  return leader == own_leader || other.shard == own.shard;
}

KnownShard known_shard(const NodeId& self, const RoleFact& role, const ShardConfig& config,
                       const NodeId& witness_host, const MemberList& members, const SlotMap& slots,
                       const std::function<Presence(const NodeId&)>& presence_of) {
  KnownShard shard{role.shard, role.primary};
  for (const MemberRecordPtr& member : members) {
    if (member->id == self) {
      shard.nodes.push_back({.id = self, .primary = role.primary, .seat = seat_of(*member)});
      continue;
    }
    const auto other = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (!other.ok() || !is_in_shard(self, role, member->id, *other)) continue;
    const Presence presence = presence_of(member->id);
    const auto place = fact_or_default<PlaceFact>(member->value(EntryKey::kPlace));
    shard.nodes.push_back({member->id, other->primary, presence != Presence::kInReach,
                           presence == Presence::kHollow, place.is_witness, seat_of(*member)});
  }
  std::vector<NodeId> witnesses = config.nodes();
  if (const NodeId id = witness_id(witness_host, role.shard); witness_host && !config.contains(id))
    witnesses.push_back(id);
  for (const NodeId& witness : witnesses) {
    const NodeId host = host_of_witness(witness, role.shard);
    if (members.find(host) == nullptr) continue;
    shard.nodes.push_back({.id = witness,
                           .primary = role.primary ? role.primary : self,
                           .silent = presence_of(host) == Presence::kSilent,
                           .is_witness = true,
                           .host = host});
  }
  std::ranges::sort(shard.nodes, {}, &KnownShard::Node::id);
  const auto is_silent = [&](const NodeId& node) {
    return presence_of(node) != Presence::kInReach;
  };
  if (!role.primary || !is_silent(role.primary)) return shard;
  // The other primaries may be alive, and still out of this node's reach. The shard needs their votes
  // only as proof that its primary is gone, and a hollow primary says that itself.
  shard.must_elect_alone = presence_of(role.primary) == Presence::kHollow ||
                           are_too_few_primaries_left(slots, is_silent);
  return shard;
}

}  // namespace syntropy

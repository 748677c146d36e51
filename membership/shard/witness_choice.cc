#include "membership/shard/witness_choice.h"

#include <algorithm>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "membership/base/machine_fact.h"

namespace syntropy {
namespace {

std::string host_name_of(const MemberRecord& member) {
  return fact_or_default<AddressFact>(member.value(EntryKey::kAddress)).host;
}

PlaceFact told_place_of(const MemberRecord& member) {
  return fact_or_default<PlaceFact>(member.value(EntryKey::kPlace));
}

// Machines keep three copies of each shard, and their planner replaces a lost one.
bool can_host(const MemberRecord& member) {
  return decode_fact<RoleFact>(member.value(EntryKey::kRole)).ok() &&
         !told_place_of(member).is_witness && !machine_fact_of(member) &&
         member.value(EntryKey::kDiskFull) != "\1";
}

}  // namespace

void WitnessChoice::choose(const ShardGroup& group, const MemberList& members,
                           const std::function<Presence(const NodeId&)>& presence_of) {
  const KnownShard& known = group.known();
  NodeId present = std::exchange(host_, NodeId());
  std::set<std::string> hosts;
  std::set<std::string> zones;
  size_t with_data = 0;
  for (const NodeId& id : group.state().config.members) {
    if (const MemberRecordPtr* const member = members.find(id)) {
      // A set's own witness may be the first to join a lone data node, as after a recovery.
      if (told_place_of(**member).is_witness) return;
      ++with_data;
      hosts.insert(host_name_of(**member));
      zones.insert(told_place_of(**member).zone);
    } else if (!present) {
      present = host_of_witness(id, known.id);
    }
  }
  if (known.primary || with_data != kMembersWithHostedWitness) return;
  const auto rank = [&](const MemberRecord& member) {
    return std::tuple(member.id == shunned_, hosts.contains(host_name_of(member)),
                      zones.contains(told_place_of(member).zone), member.id != present,
                      witness_id(member.id, known.id).prefix());
  };
  const MemberRecord* best = nullptr;
  for (const MemberRecordPtr& member : members) {
    if (known.find(member->id) != nullptr || presence_of(member->id) != Presence::kInReach)
      continue;
    if (can_host(*member) && (best == nullptr || rank(*member) < rank(*best))) best = member.get();
  }
  if (best != nullptr) host_ = best->id;
  if (host_ != present) absent_since_.reset();
}

bool WitnessChoice::watch(const ShardGroup& group, TimeMs now) {
  const Leadership& leadership = group.leadership();
  const NodeId witness = witness_id(host_, group.known().id);
  const bool follows =
      leadership.config.contains(witness) && !std::ranges::contains(leadership.missing, witness);
  // Without a majority the members can't change, whatever the witness does.
  if (!host_ || follows || !leadership.has_majority) {
    absent_since_.reset();
    return false;
  }
  if (!absent_since_) absent_since_ = now;
  if (now < *absent_since_ + kMaxAbsenceLeases * leadership.config.lease_ms) return false;
  absent_since_.reset();
  shunned_ = host_;
  return true;
}

}  // namespace syntropy

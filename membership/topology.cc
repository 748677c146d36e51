#include "membership/topology.h"

namespace syntropy {

RoleFact told_role(const MemberList& members, const NodeId& node) {
  const MemberRecordPtr* const found = members.find(node);
  return found == nullptr ? RoleFact()
                          : fact_or_default<RoleFact>((*found)->value(EntryKey::kRole));
}

NodeId find_primary(const MemberList& members, const SlotMap& slots, const NodeId& shard) {
  NodeId found;
  for (const MemberRecordPtr& member : members) {
    const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (!role.ok() || role->shard != shard || !role->is_primary()) continue;
    // A primary that was replaced, and hasn't heard of it, owns nothing any more.
    if (!found || slots.owns_slots(member->id)) found = member->id;
  }
  return found;
}

NodeId end_of_chain(const MemberList& members, NodeId node, const NodeId& self,
                    const RoleFact& own) {
  for (size_t steps = 0; steps < members.size(); ++steps) {
    const NodeId next = node == self ? own.primary : told_role(members, node).primary;
    if (!next) return node;
    node = next;
  }
  return {};
}

bool is_hollow_primary(const MemberRecord& member, const SlotMap& slots) {
  if (!slots.owns_slots(member.id)) return false;
  const auto replication = decode_fact<ReplicationFact>(member.value(EntryKey::kReplication));
  return replication.ok() && !replication->complete &&
         fact_or_default<RoleFact>(member.value(EntryKey::kRole)).is_primary();
}

}  // namespace syntropy

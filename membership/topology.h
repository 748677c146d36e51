// What the gossiped roles and claims say about shards. A node's own record may lag behind its role.
//
// Thread safety: pure functions.
#pragma once

#include "membership/base/facts.h"
#include "membership/base/member_list.h"
#include "membership/slots/slot_map.h"

namespace syntropy {

/// The default if the node is unknown, or hasn't told its role.
RoleFact told_role(const MemberList& members, const NodeId& node);

/// The primary of that shard; of several, one that owns slots. No node: none is known. Takes time in
/// proportion to `members`.
NodeId find_primary(const MemberList& members, const SlotMap& slots, const NodeId& shard);

/// The primary that `node` follows, directly or through replicas. No node: the roles form a circle,
/// because this view has the new role of one node and the old role of another. `own` is the role of `self`.
NodeId end_of_chain(const MemberList& members, NodeId node, const NodeId& self,
                    const RoleFact& own);

/// Whether the member is a primary that tells that its copy isn't complete. It has lost its data, or its
/// disk is unfit.
bool is_hollow_primary(const MemberRecord& member, const SlotMap& slots);

}  // namespace syntropy

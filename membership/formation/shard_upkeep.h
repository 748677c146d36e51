// The rules by which shards get their nodes and keep their size, read from one node's view.
//
// A member is *replaced* if it is silent, and a living member has its seed or its address. That is a
// node which has come back with an empty disk, and so under a new id.
//
// Thread safety: as the Membership. The functions change nothing, and look at every member.
#pragma once

#include <map>

#include "membership/formation/declaration.h"
#include "membership/membership.h"

namespace syntropy {

/// Asked at the owner of slot 0: what becomes of the members with neither slots nor a primary. `given` are
/// the earlier assignments, which stay. A new cluster assigns nothing until all its nodes have come.
std::map<NodeId, Assignment> assign_members(const Membership& membership,
                                            const DeclaredShape& shape,
                                            const std::map<NodeId, Assignment>& given);

/// Asked at a primary: a replaced member without which its shard still has the declared size.
/// No node: there is none.
NodeId find_replaced_member(const Membership& membership, const DeclaredShape& shape);

/// Asked at a replica: a primary without a living replica, if this node is the one to move there. Its own
/// primary must keep `barrier` living replicas. No node: it stays.
NodeId find_orphaned_primary(const Membership& membership, size_t barrier);

}  // namespace syntropy

// The rules by which shards get their nodes and keep their size, read from one node's view.
//
// A member is *replaced* if it is silent, and a living member has its seed or its address. That is a
// node which has come back with an empty disk, and so under a new id.
//
// A member is *gone* if it has been FAIL for longer than a restart or a short cut takes (formation.cc). Any
// other silent member keeps its place in its shard, unless it is replaced.
//
// Thread safety: as the Membership. The functions change nothing, and look at every member.
#pragma once

#include <map>
#include <set>

#include "membership/formation/declaration.h"
#include "membership/membership.h"

namespace syntropy {

/// Asked at the owner of slot 0: what becomes of the members with neither slots nor a primary. `given` are
/// the earlier assignments, which stay. A new cluster assigns nothing until all its nodes have come. A
/// cluster with fewer shards than declared makes one without slots when enough nodes for it wait.
std::map<NodeId, Assignment> assign_members(const Membership& membership,
                                            const DeclaredShape& shape,
                                            const std::map<NodeId, Assignment>& given,
                                            const std::set<NodeId>& gone);

/// Asked at a primary: a member that a node of its shard has replaced, and without which the shard still has
/// the declared size. That member was in the shard, or had joined none yet. No node: there is none.
NodeId find_replaced_member(const Membership& membership, const DeclaredShape& shape);

/// Asked at a replica: a primary without a replica, or with fewer than declared, if this node is the one to
/// move there. Its own primary must keep `barrier` living replicas, and as many as declared. No node: it stays.
NodeId find_needy_primary(const Membership& membership, const DeclaredShape& shape, size_t barrier,
                          const std::set<NodeId>& gone);

/// Asked at a replica that has moved from the shard `former`: the primary of that shard, if the present shard
/// is whole again and has more replicas. No node: it stays.
NodeId find_primary_to_return_to(const Membership& membership, const NodeId& former);

}  // namespace syntropy

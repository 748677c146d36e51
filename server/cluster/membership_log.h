// The lines of the log about what has happened in a node's membership.
//
// Thread safety: the cluster's loop.
#pragma once

#include "membership/membership.h"
#include "server/cluster/routing.h"

namespace syntropy {

/// `routing` still has the addresses of nodes that were just forgotten. It may be null.
void log_membership(const MembershipReady& ready, const Membership& membership,
                    const Routing* routing);

}  // namespace syntropy

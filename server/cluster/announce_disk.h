// Tells the other nodes that this node's disk is down to its reserve, or no longer is. A primary then
// refuses writes that add data if it needs this replica for them (Quorum::has_room_for()).
//
// Thread safety: any thread.
#pragma once

#include <algorithm>
#include <memory>

#include "server/cluster/cluster.h"

namespace syntropy {

/// Call it with each measurement. It wakes the loop only while the node's record says otherwise.
inline void announce_disk(Cluster& cluster, bool is_full) {
  const std::shared_ptr<const Routing> routing = cluster.gate().routing();
  const auto self = std::ranges::find(routing->nodes, routing->self, &Routing::Node::id);
  if (self == routing->nodes.end() || self->is_disk_full == is_full) return;
  cluster.post([&cluster, is_full] {
    cluster.membership().set_disk_full(is_full, cluster.now());
    cluster.obey_membership();
  });
}

}  // namespace syntropy

// What a node's membership means for clients, as a Routing (server/cluster/routing.h).
//
// Thread safety: a pure function.
#pragma once

#include <memory>

#include "membership/membership.h"
#include "server/cluster/replication/replication_status.h"
#include "server/cluster/routing.h"

namespace syntropy {

struct RoutingOptions {
  bool full_coverage = false;      // cluster-require-full-coverage
  bool prefers_hostnames = false;  // cluster-preferred-endpoint-type
  bool forwards_requests = false;  // Routing::forwards_requests
};

/// `held`, `generation`, `quorum`: Routing's.
std::shared_ptr<Routing> make_routing(const Membership& membership, const RoutingOptions& options,
                                      const SlotRanges& held, uint64_t generation, Quorum quorum);

/// Fills in how clients reach the primary and the replicas.
void add_addresses(const Routing& routing, ReplicationStatus* status);

/// The other nodes of this node's shard, by their places. Without zones, each host is one.
struct ShardPlaces {
  std::vector<NodeId> witnesses;
  std::vector<NodeId> in_other_zones;  // with data
};
ShardPlaces shard_places(const Membership& membership);

}  // namespace syntropy

// Whether enough replicas are in good order for writes: min-replicas-to-write.
//
// Thread safety: any thread.
#pragma once

#include <string_view>

#include "server/cluster/cluster.h"
#include "server/config/config.h"

namespace syntropy {

/// What a write is told that is refused for want of replicas.
inline constexpr std::string_view kNoReplicasError =
    "NOREPLICAS Not enough good replicas to write.";

/// Replicas in good order; a node that isn't in a cluster (null) has none.
inline uint64_t good_replicas(const ReplicationConfig& config, const Cluster* cluster) {
  if (cluster == nullptr) return 0;
  return cluster->good_replicas(static_cast<uint64_t>(config.min_replicas_max_lag_s) * 1000);
}

/// Whether the options ask for any.
inline bool wants_replicas(const ReplicationConfig& config) {
  return config.min_replicas_to_write != 0 && config.min_replicas_max_lag_s != 0;
}

/// Whether writes are refused for want of them.
inline bool lacks_replicas(const ReplicationConfig& config, const Cluster* cluster) {
  return wants_replicas(config) && good_replicas(config, cluster) < config.min_replicas_to_write;
}

}  // namespace syntropy

// A shard none of whose nodes will return, and how an empty node takes its place.
//
// Thread safety: one thread. Calls block.
#pragma once

#include <string>
#include <vector>

#include "tools/cli/cluster_client.h"

namespace syntropy {

struct LostShard {
  SlotRanges slots;                  // not empty
  std::vector<ClusterMember> nodes;  // the primary and its replicas
};

/// The shard of the member with that name. kInvalidArgument: there is no such member, its shard owns
/// no slots, or a node of the shard is still there and so may have the data.
Result<LostShard> find_lost_shard(const ClusterClient& cluster,
                                  const std::vector<ClusterMember>& members,
                                  const std::string& name);

/// Gives the slots to `added`, a primary of the cluster, and has the cluster forget the lost nodes.
/// It needs no majority. Errors as in tools/cli/cluster_waits.h.
Status take_over_lost_shard(const LostShard& lost, const NodeAddress& added);

}  // namespace syntropy

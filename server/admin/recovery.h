// Plans the way back for the shards that have lost their majority: `syntropy cluster recover`.
//
// The most complete survivor becomes the primary, and forgets the lost members (CLUSTER RECOVER). The
// other survivors follow it. Writes that only they have are set aside.
//
// Errors and thread safety: as in operations.h.
#pragma once

#include <string>
#include <vector>

#include "server/admin/operations.h"
#include "server/services/health/lost_majority.h"

namespace syntropy {

/// Asks all members, also those that are said to be down. Never empty. kInvalidArgument, with the reason:
/// each majority is sound, or a shard can't be recovered now.
Result<std::vector<LostMajority>> find_recoverable_shards(NodeCaller& nodes,
                                                          const ClusterMembers& members);

/// Lines for people: what will be done with the shard, and what may be lost.
std::vector<std::string> describe_recovery(const LostMajority& shard);

OperationSteps recover_operation(const std::vector<LostMajority>& shards);

/// After the steps: lines that say what is still to do.
std::vector<std::string> work_after_recovery(NodeCaller& nodes, const LostMajority& shard);

}  // namespace syntropy

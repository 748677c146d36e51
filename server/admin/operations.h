// The operations on a cluster, each planned as steps. run_step() (step_runner.h) carries them out.
//
// Invariant: planning changes nothing. It may ask nodes, and it refuses what is known to fail.
//
// Errors are for people. kInvalidArgument: the operation is not possible. Others: a node is down,
// or can't be asked.
//
// Thread safety: values. A function that takes a NodeCaller blocks.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "server/admin/node_caller.h"

namespace syntropy {

struct OperationStep {
  enum class Kind : uint8_t {
    kNote,           // does nothing; `text` is for the user
    kTell,           // sends `words` to `node` once
    kInsist,         // sends `words` until `node` accepts them
    kMove,           // sends `words`, and waits until `slots` have moved to `peer`
    kFailover,       // sends `words`, and waits until `node` is a primary; with slots, if `slots`
    kSnapshot,       // sends `words`, and waits for the snapshot
    kCopySecret,     // from `peer` to `node`, if both store one
    kCopyFunctions,  // and the definitions of feeds, from `peer` to `node`
    kAwaitMembers,   // until `node` knows all ids in `words`; `peer` is the node that joins
    kAwaitServing,   // until `node` serves keys, and knows an owner of each of `slots`
    kAwaitLead,  // until the members of its shard have elected `node`, or a successor that it follows
    kAwaitCopy,    // until `node` has all that its primary, `peer`, had when the step began
    kAwaitVoters,  // until the shard of `node` counts the ids in `words`, its witness, and not `peer`
  };

  Kind kind = Kind::kTell;
  ClusterMember node = {};
  RespCommand words = {};
  ClusterMember peer = {};
  SlotRanges slots = {};
  std::string text = {};     // a sentence for people; empty: the step is part of the one before
  std::string awaited = {};  // completes "waiting until"
};

using OperationSteps = std::vector<OperationStep>;
using ClusterMembers = std::vector<ClusterMember>;

/// Differs if members, addresses, roles, slots or failures differ. A plan holds for one layout.
std::string layout_of(const ClusterMembers& members);

/// As find_member(), and the member must not be down.
Result<const ClusterMember*> live_member(const ClusterMembers& members, std::string_view name);
/// As live_member(), and the member must be a primary.
Result<const ClusterMember*> live_primary(const ClusterMembers& members, std::string_view name);

/// The node at that address, with its id and bus port. It must hold no keys and no slots, know no
/// other node, and be none of `members`. But a node with `seeds` may have joined `members` by
/// itself. Then the result has the primary that it follows, if any.
Result<ClusterMember> find_empty_node(NodeCaller& nodes, const ClusterMembers& members,
                                      const std::string& host, uint16_t port);

/// The nodes for a new cluster, by the keys of `addresses`. They must be empty, or as an earlier
/// attempt has left them: then they know no node but each other.
Result<std::map<std::string, ClusterMember>> find_founders(
    NodeCaller& nodes, const std::map<std::string, ClusterMember>& addresses);

/// The node's `availability-zone`; empty if it has none, or can't be asked.
std::string zone_of(NodeCaller& nodes, const ClusterMember& node);

/// The value of that option at the node; empty also if the node can't be asked.
std::string option_of(NodeCaller& nodes, const ClusterMember& node, const std::string& option);

/// Makes a cluster, or completes it. `founders` is the result of find_founders(). No steps: the
/// cluster exists already.
Result<OperationSteps> create_operation(NodeCaller& nodes, const PlannedCluster& plan,
                                        const std::map<std::string, ClusterMember>& founders);

/// The primary that needs `added` most as a replica (membership/formation/placement.h).
Result<const ClusterMember*> neediest_primary(NodeCaller& nodes, const ClusterMembers& members,
                                              const ClusterMember& added);

/// Adds an empty node as a replica of `primary`. If that is null, as a primary without slots. A node
/// that follows a primary already stays with it, and another `primary` is refused.
Result<OperationSteps> add_operation(NodeCaller& nodes, const ClusterMembers& members,
                                     const ClusterMember& added, const ClusterMember* primary);

/// A shard none of whose nodes will return.
struct LostShard {
  SlotRanges slots;      // not empty
  ClusterMembers nodes;  // the primary and its replicas
};

/// The shard of the member with that name. Refused if the shard owns no slots, or if one of its
/// nodes is still there and so may have the data.
Result<LostShard> find_lost_shard(NodeCaller& nodes, const ClusterMembers& members,
                                  const std::string& name);

/// Adds an empty node, gives it the lost slots, and forgets the lost nodes. It needs no majority.
Result<OperationSteps> replace_operation(const ClusterMembers& members, const ClusterMember& added,
                                         const LostShard& lost);

/// One step for each move. Both ends of each must be live primaries.
Result<OperationSteps> move_operation(const ClusterMembers& members,
                                      const Result<std::vector<PlannedMove>>& moves);

/// Whether the node has come by its seeds, and has neither slots nor the replicas that its options ask for.
/// False if it can't be asked.
bool waits_for_place(NodeCaller& nodes, const ClusterMember& node);
/// The members that may be given slots: all but fronts, and those that have come by their seeds and wait for a
/// place. An operator has added any other node on purpose.
ClusterMembers placed_members(NodeCaller& nodes, ClusterMembers members);

/// Evens out the load `by` over placed_members(); see plan_rebalance(). No steps: every primary has its share.
/// Refused while machines place their shards.
Result<OperationSteps> rebalance_operation(NodeCaller& nodes, const ClusterMembers& members,
                                           SlotLoad by,
                                           const std::map<std::string, double>& weights,
                                           double threshold_percent);

/// Moves the member's slots away, has the cluster forget it, and resets it unless it is down. The slots go
/// to `members`, which should be placed_members().
Result<OperationSteps> remove_operation(const ClusterMembers& members,
                                        const ClusterMember& leaving);

/// Promotes the replica. `how` is "safe", "force" or "takeover".
OperationSteps failover_operation(const ClusterMembers& members, const ClusterMember& replica,
                                  const std::string& how);

}  // namespace syntropy

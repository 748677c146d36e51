#include "tools/cli/lost_shard.h"

#include "tools/cli/cluster_waits.h"

namespace syntropy {
namespace {

std::vector<std::string> slot_command(const char* subcommand, const SlotRanges& slots) {
  std::vector<std::string> words = {"CLUSTER", subcommand};
  for (const SlotRange& range : slots.ranges()) {
    words.push_back(std::to_string(range.first));
    words.push_back(std::to_string(range.last));
  }
  return words;
}

// A new node may have the address of a lost one, so the id decides.
bool still_answers(const ClusterClient& cluster, const ClusterMember& node) {
  const Result<std::string> id = ClusterClient::ask(cluster.at(node), {"CLUSTER", "MYID"});
  return id.ok() && *id == node.id;
}

}  // namespace

Result<LostShard> find_lost_shard(const ClusterClient& cluster,
                                  const std::vector<ClusterMember>& members,
                                  const std::string& name) {
  Result<const ClusterMember*> primary = find_member(members, name);
  if (primary.ok() && !(*primary)->primary.empty())
    primary = find_member(members, (*primary)->primary);
  if (!primary.ok()) {
    return Status::invalid_argument(std::string(primary.status().message()) +
                                    ". If a new node has the lost node's address, give the id "
                                    "that 'syntropy cluster status' shows");
  }
  LostShard lost{(*primary)->slots, {}};
  if (lost.slots.empty()) {
    return Status::invalid_argument(
        name + " has no slots to take. Remove it with 'syntropy cluster remove'");
  }
  for (const ClusterMember& node : members) {
    if (&node != *primary && node.primary != (*primary)->id) continue;
    if (!node.failed || still_answers(cluster, node)) {
      return Status::invalid_argument(
          "the shard is not lost: " + node.address() +
          " is not down. If that is a replica, promote it with 'syntropy cluster failover'");
    }
    lost.nodes.push_back(node);
  }
  return lost;
}

Status take_over_lost_shard(const LostShard& lost, const NodeAddress& added) {
  // The node forgets the owner for a moment, and claims the slots under a higher epoch.
  Status done = ClusterClient::tell(added, slot_command("DELSLOTSRANGE", lost.slots));
  if (done.ok()) done = ClusterClient::tell(added, slot_command("ADDSLOTSRANGE", lost.slots));
  for (const ClusterMember& node : lost.nodes) {
    if (done.ok())
      done = insist("the lost nodes are forgotten", added, {"CLUSTER", "FORGET", node.id});
  }
  return done;
}

}  // namespace syntropy

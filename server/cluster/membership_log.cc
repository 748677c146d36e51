#include "server/cluster/membership_log.h"

#include "server/cluster/node_name.h"
#include "server/system/logger.h"

namespace syntropy {

void log_membership(const MembershipReady& ready, const Membership& membership,
                    const Routing* routing) {
  const auto name = [&](const NodeId& id) { return node_name(membership, id, routing); };
  for (const NodeId& node : ready.failed) logger().warn("cluster: node {} is down", name(node));
  for (const NodeId& node : ready.refuted) logger().warn("cluster: node {} is back", name(node));
  for (const NodeId& node : ready.removed)
    logger().warn("cluster: {} is no longer a member", name(node));
  if (ready.promoted_over) {
    logger().warn("cluster: this node has replaced {} as primary{}", name(ready.promoted_over),
                  ready.elected_by_shard ? ", by the votes of its shard" : "");
  } else if (ready.follow && *ready.follow) {
    logger().warn("cluster: this node is a replica of {}", name(*ready.follow));
  }
  if (ready.kept_epoch != 0) {
    logger().warn(
        "cluster: claiming this node's slots again under epoch {}, because the result of an "
        "election to replace it is unknown",
        ready.kept_epoch);
  }
  if (ready.members_reset) {
    logger().warn(
        "cluster: the shard goes on without a majority of its former members, so it may lack "
        "writes that only they hold; its members are now {}",
        node_names(membership, membership.group().state().config.members));
  }
  if (ready.manual_failed) logger().warn("cluster: the manual failover did not complete");
  if (ready.forgotten) logger().warn("cluster: this node was removed from its cluster or set");
}

}  // namespace syntropy

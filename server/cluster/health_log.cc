#include "server/cluster/health_log.h"

#include <string>

#include "server/cluster/redirect.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

std::string uncovered(const Routing& routing) {
  for (size_t slot = 0; slot < routing.owner.size(); ++slot) {
    const Routing::Node* const owner = routing.owner_of(static_cast<uint16_t>(slot));
    if (owner == nullptr) return fmt::format("slot {} has no owner", slot);
    if (owner->failed)
      return fmt::format("{}:{}, which owns slot {}, is FAIL", owner->host, owner->port, slot);
  }
  return "a slot had no live owner a moment ago";
}

std::string cut_off(const Membership& membership) {
  if (membership.yields_to_twin()) return "another process has the id of this node";
  if (membership.has_lost_data()) return "this node has lost its data";
  if (membership.is_unfit())
    return "this primary steps aside, because its disk hangs, is slow or fails, or because "
           "too few members answer it";
  return "this node's observers have not answered in time, so it may have been replaced";
}

}  // namespace

void HealthLog::note(const Membership& membership, ClusterHealth health, const Routing* routing,
                     TimeMs now, TimeMs patience_ms) {
  if (!began_) began_ = now;
  health = health_for_clients(health, routing, /*may_serve=*/true);
  if (health == written_) return;
  if (!written_ && health != ClusterHealth::kOk && now < *began_ + patience_ms) return;
  written_ = health;
  if (health == ClusterHealth::kOk) return logger().info("cluster: the state is ok");
  logger().warn("cluster: the state is fail, clients are refused: {}",
                health == ClusterHealth::kCutOff ? cut_off(membership)
                : routing == nullptr             ? "clients aren't served yet"
                                                 : uncovered(*routing));
}

}  // namespace syntropy

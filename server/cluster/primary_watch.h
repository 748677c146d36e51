// PrimaryWatch: tells clients of Redis Sentinel which node is primary, and when that changes. Every
// node answers as a Sentinel does (server/commands/cluster/sentinel.cc); no Sentinel runs.
//
// A Sentinel client asks for a primary by a name. sentinel-master-name is that of the shard with the
// lowest slot, which is the only one or, to a client that knows no cluster, as good as any; the
// others are known by their shard ids.
//
// Thread safety: changes() on the thread of the membership, all else on any thread.
// Source: Redis' documentation, "High availability with Redis Sentinel" and "Sentinel client spec".
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "membership/membership.h"
#include "server/cluster/routing.h"

namespace syntropy {

/// Where changes are published. Clients take their passwords to the address that they get here. So where
/// sentinel-master-name is set, only the node itself publishes on it.
inline constexpr std::string_view kSwitchMaster = "+switch-master";

/// What the primary of `shard` is called. `first`: it has the lowest slot.
std::string primary_name(const NodeId& shard, bool first, std::string_view master_name);

/// A shard whose primary is at another address.
struct PrimaryChange {
  std::string name;  // primary_name()
  Routing::Node before;
  Routing::Node after;

  /// "<name> <old host> <old port> <new host> <new port>", with the addresses that SENTINEL gives such a
  /// client. `uses_tls` as in port_for().
  std::string message(std::optional<bool> uses_tls) const;
};

class PrimaryWatch {
 public:
  /// The option sentinel-master-name. Empty: it is not set.
  void set_master_name(std::string name);
  std::string master_name() const;

  /// What there is to publish since the last call. `routing` was made of `membership`.
  std::vector<PrimaryChange> changes(const Membership& membership, const Routing& routing);

 private:
  std::map<NodeId, Routing::Node> primaries_;  // by shard
  mutable std::mutex mutex_;                   // guards master_name_
  std::string master_name_;
};

}  // namespace syntropy

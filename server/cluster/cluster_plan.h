// ClusterPlan: what `syntropy cluster` and the dashboard know of a cluster, and which slots they would move.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"

namespace syntropy {

struct ClusterMember {
  std::string id;
  std::string host;
  uint16_t port = 0;
  uint16_t bus_port = 0;
  bool myself = false;
  bool failed = false;     // FAIL, or suspected
  bool handshake = false;  // hasn't told who it is
  std::string primary;     // whom it replicates; empty: a primary
  SlotRanges slots;

  bool is_primary() const { return primary.empty() && !handshake; }
  /// False if another node has taken its address (Redis: noaddr).
  bool has_address() const { return port != 0 || myself || handshake; }
  /// "host:port", or else the beginning of its id. find_member() takes both.
  std::string address() const {
    return has_address() ? host + ":" + std::to_string(port) : id.substr(0, 8);
  }
};

/// A node's CLUSTER NODES. kCorruption: that isn't what it answers.
Result<std::vector<ClusterMember>> parse_cluster_nodes(std::string_view text);

/// The member with that id, or a beginning of it that no other has, or with that "host:port".
/// kInvalidArgument: none, or several.
Result<const ClusterMember*> find_member(const std::vector<ClusterMember>& members,
                                         std::string_view name);

struct PlannedMove {
  std::string from;  // ids
  std::string to;
  SlotRanges slots;

  bool operator==(const PlannedMove&) const = default;
};

/// Moves after which each primary has its share of the slots by weight (1 where `weights` says
/// nothing), give or take one, and as few as that takes. Nothing while no primary is further from
/// its share than `threshold_percent` of it. kInvalidArgument: all weights are 0.
Result<std::vector<PlannedMove>> plan_rebalance(const std::vector<ClusterMember>& members,
                                                const std::map<std::string, double>& weights,
                                                double threshold_percent);

/// What a slot weighs when shares are made even.
enum class SlotLoad : uint8_t { kCount, kKeys, kBytes, kTraffic };

/// Adds the loads of the slots that a node's CLUSTER SLOT-STATS names, its reply being flattened,
/// to `loads`, by slot. kCorruption: that isn't what it answers; kUnavailable: it doesn't count it.
Status add_slot_loads(const std::vector<std::string>& words, SlotLoad load,
                      std::vector<double>* loads);

/// Sends a command to a member, and returns the flattened reply.
using AskMember = std::function<Result<std::vector<std::string>>(const ClusterMember&,
                                                                 const std::vector<std::string>&)>;

/// Asks the primaries for the load of each slot. Traffic is the recent rate.
/// kUnavailable: a primary doesn't count traffic, or has only just got its slots.
Result<std::vector<double>> gather_slot_loads(const std::vector<ClusterMember>& members,
                                              SlotLoad load, const AskMember& ask);

/// A live primary other than `leaving`; null if there is none.
const ClusterMember* other_primary(const std::vector<ClusterMember>& members,
                                   const ClusterMember& leaving);

/// Moves that take all slots from `leaving` and none from others. Errors as plan_rebalance().
Result<std::vector<PlannedMove>> plan_removal(const std::vector<ClusterMember>& members,
                                              const ClusterMember& leaving);

/// As plan_rebalance(), of shares of the load, in contiguous ranges (slot_choice.h). `loads` is by slot.
Result<std::vector<PlannedMove>> plan_rebalance_of(const std::vector<double>& loads,
                                                   const std::vector<ClusterMember>& members,
                                                   const std::map<std::string, double>& weights,
                                                   double threshold_percent);

/// A new cluster: who owns which slots, and who replicates whom.
struct PlannedCluster {
  struct Primary {
    std::string address;
    SlotRanges slots;
    std::vector<std::string> replicas;  // addresses, on other hosts where there are any
  };
  std::vector<Primary> primaries;
};

/// Of nodes at these addresses (membership/formation/placement.h). `zones` is by address.
/// kInvalidArgument: too few.
Result<PlannedCluster> plan_cluster(const std::vector<std::string>& addresses, size_t replicas,
                                    const std::map<std::string, std::string>& zones = {});

}  // namespace syntropy

// NodeAgent: a node of a machine. It gossips how it stands, and carries out its part of the planner's order.
//
// An order may be old, or come from a second planner. So the node checks each one against what it knows itself.
//
// Invariant: a primary drops a member only if three others follow it, on three machines, or if its shard
// has no slots and gets none.
//
// Thread safety: the cluster's loop. No clock, no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "membership/base/machine_fact.h"
#include "server/cluster/cluster.h"

namespace syntropy {

class NodeAgent {
 public:
  static constexpr TimeMs kTickMs = 200;

  /// What only the process knows.
  struct Local {
    uint64_t store_bytes = 0;
    bool is_archived = false;  // NodeFact::is_archived
  };

  /// `cluster` outlives this, and is on a machine.
  explicit NodeAgent(Cluster& cluster) : cluster_(cluster) {}

  void tick(const Local& local);

 private:
  void publish(const Local& local);
  void take_first_slots();
  void end_stale_arrivals();
  void follow(const PlacementStep& order);
  void pause_retries();
  bool is_own_part(const PlacementStep& order) const;
  Status carry_out(const PlacementStep& order);
  Status drop(const NodeId& member);
  Status move(const PlacementStep& order);
  bool holds_slots() const;
  bool is_spare() const;

  Cluster& cluster_;
  PlacementStep tried_;  // the last order with a part for this node, until no planner has any
  unsigned attempts_ = 0;
  TimeMs retry_at_ = 0;
  std::string error_;  // of the last attempt
  TimeMs figures_at_ = 0;
};

}  // namespace syntropy

// FrontAgent: the front of a machine. It gossips how the machine stands, plans if it is the longest running
// front, and tells its process which nodes to start and to stop.
//
// A node that was forgotten is *retired*: it is stopped, and its folder is never started again. A front that
// was forgotten retires all its nodes, and joins again as a new machine unless it was itself told
// to leave.
//
// Invariants
//   1. The front has at most one node that belongs to no shard.
//   2. A retired folder is deleted only while all slots have three complete copies.
//   3. A new shard gets its first slots only after it has got the functions.
//
// Thread safety: the cluster's loop. No clock, no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "membership/machines/layout_watch.h"
#include "server/cluster/cluster.h"
#include "server/cluster/machines/machine_report.h"

namespace syntropy {

class FrontAgent {
 public:
  /// What only the process knows.
  struct Local {
    /// One for each folder that isn't retired. No node: that node has yet to tell its id.
    std::vector<NodeId> nodes = {};
    size_t retired = 0;  // folders
    /// The options, the disk, the time of its start, and whether it stops. The agent fills in the rest.
    FrontFact fact = {};
  };

  struct FunctionCopy {
    NodeId from;  // primaries
    NodeId to;
  };

  /// What the process is to do. It is told again until Local shows that it has.
  struct Ready {
    bool starts_node = false;
    std::vector<size_t> retire = {};  // indexes of Local::nodes, ascending
    bool deletes_retired = false;
    std::optional<FunctionCopy> copy = {};  // answer with note_functions_copied()
    TimeMs next_tick_ms = 0;
  };

  /// `cluster` outlives this, and is a front.
  explicit FrontAgent(Cluster& cluster) : cluster_(cluster) {}

  Ready tick(const Local& local);
  /// The last Ready::copy has succeeded.
  void note_functions_copied();
  /// Null before the first tick().
  std::shared_ptr<const MachineReport> report() const { return report_; }

 private:
  /// Functions that are loaded during a shard's first move reach only the shards with slots. So they are
  /// copied before that move, and once more after it.
  enum class Functions : uint8_t { kWanted, kCopied, kWantedAgain };
  struct NewShard {
    NodeId id;
    NodeId source;  // a shard
    Functions functions = Functions::kWanted;
  };

  void review(TimeMs now);
  void forget_silent_contacts(TimeMs now);
  bool was_forgotten() const;
  static Ready retire_all(const Local& local);
  Ready start_anew();
  PlacementStep plan(TimeMs now, Ready* ready);
  std::optional<FunctionCopy> copy_functions(const PlacementStep& order);
  bool needs_node(const Local& local) const;
  bool has_all_copies() const;

  Cluster& cluster_;
  LayoutWatch watch_;
  std::shared_ptr<const MachineReport> report_;
  TimeMs advanced_at_ = 0;
  std::optional<TimeMs> able_since_;  // it has been with the majority
  std::optional<NewShard> new_shard_;
  PlacementStep logged_;
  std::map<NodeId, TimeMs> contacts_;  // since when they have told nothing
  std::optional<TimeMs> reset_at_;
};

/// CLUSTER REMOVEMACHINE at a front: from now on the front says that the machine leaves, or no longer says
/// so. kInvalidArgument: too many machines are leaving, or this front doesn't say so.
Status set_machine_leaving(Membership& membership, const NodeId& machine, bool is_leaving,
                           TimeMs now);

}  // namespace syntropy

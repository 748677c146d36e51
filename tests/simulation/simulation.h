// Simulation: a cluster of whole nodes in virtual time, from its first CLUSTER MEET to rest after
// trouble. Everything is drawn from one seed (mix.h): the same seed gives the same run.
//
//   1. set up: nodes meet, primaries get slots, the others become replicas; a set forms by itself
//   2. trouble: clients write and delete (clients.h), while the network, the disks, the clocks and
//      the processes fail (troubles.h); a sound majority must go on (liveness.h)
//   3. rest: all is repaired; the cluster must become one again within a bounded time
//   4. check: nothing acknowledged is lost, nothing deleted is back, all replicas are equal
//
// During all of it the observer looks at every node (observer.h). What the parts share is
// in world.h, and what they let pass is in excuses.h.
//
// Thread safety: none.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "tests/simulation/clients.h"
#include "tests/simulation/liveness.h"
#include "tests/simulation/relay/relay_clients.h"
#include "tests/simulation/troubles.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class Simulation {
 public:
  explicit Simulation(const SimulationOptions& options) : world_(options) {}

  /// Runs to the end; the first violation in words, or nothing.
  std::string run();
  const Mix& mix() const { return world_.mix(); }
  const SimulationFigures& figures() const { return world_.figures(); }

 private:
  /// Of a node, when it was looked at last.
  struct Role {
    NodeId primary;        // that it followed
    TimeMs copied_at = 0;  // when it last installed a snapshot; 0: never
    NodeId witness_host;   // of its shard, when that last had one
    uint64_t set_aside_entries = 0;
    uint64_t log_begin = 0;
    LogPoint log_end;
    NodeId shard;
    TimeMs began = 0;        // its life
    LogPoint readable;       // up to which a replica's clients could read; offset 0: they couldn't
    uint64_t lagged_at = 0;  // its log's end, if its primary had written back more; else 0
  };

  void look();
  void watch_faults();
  void look_at_comparisons(SimNode& node);
  void look_at_readers(SimNode& node);
  void note_set_aside(SimNode& node);
  void note_moves(SimNode& node);
  void note_rare_states(SimNode& node);
  void note_log(SimNode& node, Role* role);
  void note_promotion(SimNode& node, const Role& before);

  void set_up();
  void create_cluster();
  bool all_know_each_other();
  void begin_trouble();
  void rest();
  std::string unrest();  // why not; empty: at rest
  static bool has_strays(SimNode& node, SimNode& primary);
  void check();
  void check_replica(SimNode& node);
  static std::string compare_trees(SimNode& node, SimNode& primary);

  World world_;
  Clients clients_{world_};
  Troubles troubles_{world_};
  LivenessCheck liveness_{world_};
  RelayClients relay_{world_};
  std::vector<Role> roles_{world_.nodes().size()};  // by node
  std::set<std::string> moved_;                     // moves that came to their end
};

}  // namespace syntropy::testing

// ProcessTrouble: nodes of a simulation are killed, stand still or lose their power, and come back.
//
// Thread safety: none.
#pragma once

#include <vector>

#include "tests/simulation/network_trouble.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class ProcessTrouble {
 public:
  ProcessTrouble(World& world, NetworkTrouble& links) : world_(world), links_(links) {}

  // Kinds of trouble. Each draws the nodes that it hits.
  void kill();
  void lose_power();
  void lose_all_power();
  void stop_process();
  void die_unheard();
  /// Each in half of the cases. The others then have to dial nodes to which they had no connection.
  void restart_replica_and_kill_primary();

  void lose_power_of_shard(SimNode& primary);
  /// Kills the node, which is up, and starts it again after World::downtime_ms().
  void kill_for(SimNode& node, TimeMs max_ms);
  /// As SIGTERM does: the running node stops serving soon after its hand-over has ended, and then exits.
  void stop_after_hand_over(SimNode& node);
  void start_in(TimeMs ms, SimNode& node);
  /// Does nothing if the node is up. The node may get another address. If its disk hangs or is full, it
  /// starts when that is over.
  void start_again(SimNode& node);

 private:
  void lose_power_of(const std::vector<SimNode*>& nodes, TimeMs most_ms);

  World& world_;
  NetworkTrouble& links_;
};

}  // namespace syntropy::testing

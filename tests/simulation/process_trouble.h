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

  void lose_power_of_shard(SimNode& primary);
  /// Does nothing if the node is up. The node may get another address.
  void start_again(SimNode& node);

 private:
  void power_off(SimNode& node);
  void lose_power_of(const std::vector<SimNode*>& nodes, TimeMs most_ms);

  World& world_;
  NetworkTrouble& links_;
};

}  // namespace syntropy::testing

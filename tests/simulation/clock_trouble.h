// ClockTrouble: the dates of the nodes of a simulation are wrong, for a while or for good.
//
// Thread safety: none.
#pragma once

#include <cstdint>

#include "tests/simulation/world.h"

namespace syntropy::testing {

class ClockTrouble {
 public:
  explicit ClockTrouble(World& world) : world_(world) {}

  // Kinds of trouble. Each draws the node that it hits.
  void set_clocks();
  void glitch_clock();

  /// Sets all clocks a little apart.
  void skew_clocks();

 private:
  void set_clock_back(SimNode& node, int64_t right_ms);

  World& world_;
};

}  // namespace syntropy::testing

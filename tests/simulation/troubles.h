// Troubles: when the kinds of trouble of a run (mix.h) strike.
//
// Thread safety: none.
#pragma once

#include "tests/simulation/clock_trouble.h"
#include "tests/simulation/disk_trouble.h"
#include "tests/simulation/network_trouble.h"
#include "tests/simulation/operator.h"
#include "tests/simulation/process_trouble.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class Troubles {
 public:
  explicit Troubles(World& world) : world_(world) {}

  /// Causes one trouble now, and more for SimulationOptions::trouble_ms.
  void begin();
  /// Repairs everything.
  void end();

 private:
  void strike();
  void cause(Trouble trouble);
  void fail_resolver();
  void repair(bool is_complete);

  World& world_;
  NetworkTrouble links_{world_};
  ProcessTrouble processes_{world_, links_};
  DiskTrouble disks_{world_, processes_};
  ClockTrouble clocks_{world_};
  Operator operator_{world_, processes_, disks_};
  TimeMs until_ = 0;  // none begins later
};

}  // namespace syntropy::testing

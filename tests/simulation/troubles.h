// Troubles: which kinds of trouble a run of the simulation has, and when they strike.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <vector>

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

  /// Draws the kinds of this run.
  void choose();
  /// After choose(). Clients may flush: no slots are moved, whose new owner would write rows anew.
  bool allow_flushes() const { return flushes_; }
  /// Causes one trouble now, and more as long as the world is troubled.
  void strike();
  /// Repairs everything.
  void end();

 private:
  enum class Kind : uint8_t {
    kKill,
    kLosePower,
    kLoseAllPower,
    kStopProcess,
    kDieUnheard,
    kFailDisk,
    kOldDisk,
    kEmptyDisk,
    kLostFile,
    kSlowDisk,
    kPartition,
    kIsolate,
    kOneWay,
    kBridge,
    kHealNetwork,
    kSlowLinks,
    kMessageTrouble,
    kSetClocks,
    kGlitchClock,
    kFailOver,
    kForgetAndMeet,
    kMoveSlots,
    kSetSlot,
    kSwitchMode,
  };

  void cause(Kind kind);

  World& world_;
  NetworkTrouble links_{world_};
  ProcessTrouble processes_{world_, links_};
  DiskTrouble disks_{world_, processes_};
  ClockTrouble clocks_{world_};
  Operator operator_{world_, processes_};
  std::vector<Kind> kinds_;  // a kind that is listed twice strikes twice as often
  bool flushes_ = false;
};

}  // namespace syntropy::testing

// MachineView: the answer to CLUSTER MACHINES (server/commands/cluster/cluster_machines.cc), as the tool and
// the dashboard read it.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/services/health/info_fields.h"

namespace syntropy {

struct MachineView {
  std::vector<InfoFields> machines;  // by address; the parts of their lines
  InfoFields without;                // the machine that was named by WITHOUT; empty: none was
  bool is_paused = false;
  std::string step;       // that runs now; empty: none does
  std::string progress;   // of that step, for people; empty: there is none to tell
  int64_t stalled_s = 0;  // since that step has advanced
  std::vector<std::string> next_steps;
  bool has_more_steps = false;
  std::string obstacle;  // completes "the planner waits, because"; empty: it doesn't

  /// An empty text gives no machines.
  static MachineView read(std::string_view text);
  /// Null if no front has that id.
  const InfoFields* find(std::string_view id) const;
};

}  // namespace syntropy

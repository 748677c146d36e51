// The end of `syntropy follow`: from the source to the target, without the loss of a write.
//
//   1. While clients go on writing, all keys are compared. Those that differ are copied again.
//   2. The keys that have changed meanwhile are compared, until they are few.
//   3. The source's writers are paused, and the target catches up and makes that durable.
//   4. The keys that have changed since step 2 are compared.
//   5. The pause is made long, so that the clients can be pointed at the target.
//
// So the pause depends on the rate of writes, and not on the number of keys. After a break, or if the
// source has taken a write during the pause, the writers go on and all begins again. If the tool is
// killed, the pause ends by itself within half a minute.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "tools/cli/follow/live_move.h"

namespace syntropy {

struct SwitchReport {
  uint64_t compared = 0;                // keys, before the pause
  uint64_t compared_in_pause = 0;       // keys
  uint64_t pause_ms = 0;                // from its beginning until the target was verified
  LiveMove::Findings differences = {};  // that remain. If there are any, the writers go on
};

/// `hold_s`: for how long the writers stay paused afterwards. Errors are those of the move.
Result<SwitchReport> switch_over(LiveMove& move, MoveEnd& source, uint64_t hold_s,
                                 const std::function<void(const std::string&)>& tell);

}  // namespace syntropy

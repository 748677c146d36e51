// Carries out the steps of an operation (operations.h), one at a time.
//
// Invariants: 1. a step is done only when a node has confirmed its effect; 2. a wait goes on while
// a move, a copy or a snapshot is at work, and gives up after kStepTimeoutS without that.
//
// Thread safety: one thread. Calls block.
#pragma once

#include <chrono>
#include <functional>

#include "server/admin/operations.h"
#include "storage/base/clock.h"

namespace syntropy {

inline constexpr uint64_t kStepTimeoutS = 60;
inline constexpr std::chrono::milliseconds kStepPoll{100};

/// How a step ended. The command line tool and the dashboard put it into their own words.
struct StepOutcome {
  enum class End : uint8_t {
    kDone,
    kFailed,        // `reason` says why
    kTimedOut,      // `reason` is the last state, as for StepPause
    kMoveFailed,    // `reason` has the node's words
    kMoveCanceled,  // `reason` has the node's words
    kStopped,       // by StepPause
  };

  End end = End::kDone;
  Status reason = {};
};

/// Called between two checks: it sleeps for kStepPoll, and returns false to stop. `state` is
/// kIncomplete, with the progress, if the work advances; kNotFound if the effect is not there yet;
/// else a node's error.
using StepPause = std::function<bool(const Status& state)>;

StepOutcome run_step(const OperationStep& step, NodeCaller& nodes, const Clock& clock,
                     const StepPause& pause);

}  // namespace syntropy

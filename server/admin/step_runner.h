// StepRunner: carries out the steps of an operation (operations.h), one at a time.
//
// Invariants: 1. a step is done only when a node has confirmed its effect; 2. a wait goes on while
// a move, a copy or a snapshot is at work, and gives up after kStepTimeoutS without that.
//
// Thread safety: one thread. Calls block.
#pragma once

#include <chrono>
#include <functional>
#include <utility>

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
    kTimedOut,      // `reason` is the last state, as for StepRunner::Pause
    kMoveFailed,    // `reason` has the node's words
    kMoveCanceled,  // `reason` has the node's words
    kStopped,       // by StepRunner::Pause
  };

  End end = End::kDone;
  Status reason = {};
};

class StepRunner {
 public:
  /// Called between two checks: it sleeps for kStepPoll, and returns false to stop. `state` is
  /// kIncomplete, with the progress, if the work advances; kNotFound if the effect is not there
  /// yet; else a node's error.
  using Pause = std::function<bool(const Status& state)>;

  /// `nodes` and `clock` outlive the runner.
  StepRunner(NodeCaller& nodes, const Clock& clock, Pause pause)
      : nodes_(nodes), clock_(clock), pause_(std::move(pause)) {}

  StepOutcome run(const OperationStep& step);

 private:
  /// Repeats `check` until it is ok. Its other results are states, as for Pause.
  StepOutcome repeat(const std::function<Status()>& check);
  StepOutcome insist(const ClusterMember& node, const RespCommand& command);
  StepOutcome move_slots(const OperationStep& step);
  StepOutcome fail_over(const OperationStep& step);
  StepOutcome make_snapshot(const OperationStep& step);
  StepOutcome copy_functions(const OperationStep& step);
  StepOutcome await_copy(const OperationStep& step);

  NodeCaller& nodes_;
  const Clock& clock_;
  const Pause pause_;
};

}  // namespace syntropy

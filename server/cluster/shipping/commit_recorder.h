// CommitRecorder: says when a member has to store its commit point.
//
// By that point a member notices that its shard has rolled back (server/cluster/replication/tail/tail_verdict.h).
// Each commit of the log names the commit point of its time, so only the last point before a pause needs a sync of
// its own. No reply waits for that sync.
//
// Thread safety: one thread. No clock, no I/O.
#pragma once

#include <cstdint>
#include <utility>

#include "server/cluster/shipping/options.h"

namespace syntropy::shipping {

class CommitRecorder {
 public:
  static constexpr TimeMs kPauseMs = 50;

  /// Whether CommitLog::sync_committed() is to be called now. recorded() follows then.
  bool is_due(uint64_t committed, TimeMs now) {
    if (std::exchange(committed_, committed) != committed) due_at_ = now + kPauseMs;
    if (now < next_deadline()) return false;
    due_at_ = kNever;
    return is_recording_ = true;
  }
  /// `retry_at`: kNever if the sync has worked.
  void recorded(TimeMs retry_at) {
    is_recording_ = false;
    if (due_at_ == kNever) due_at_ = retry_at;
  }
  TimeMs next_deadline() const { return is_recording_ ? kNever : due_at_; }

 private:
  uint64_t committed_ = 0;
  TimeMs due_at_ = kNever;
  bool is_recording_ = false;
};

}  // namespace syntropy::shipping

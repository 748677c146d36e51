// ShippingPace: when a primary looks at its log, and how much of it may be sent.
//
// Each message costs both nodes several wake-ups, and the replica a commit. That is more than a few
// writes cost. So after it has sent some log, a primary *rests* until the next millisecond, and gathers
// what is written meanwhile. A write after a pause leaves at once. So does every write while clients
// wait for copies.
//
// Invariant: after each commit, release() is due: by note_commit(), or at next_deadline().
//
// Thread safety: note_commit() from any thread; all else from one. No clock inside.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

#include "membership/base/entry.h"

namespace syntropy {

class ShippingPace {
 public:
  static constexpr TimeMs kRestMs = 1;
  /// There is no rest for so long after a wait for copies has begun.
  static constexpr TimeMs kEagerMs = 1000;

  /// The log has grown. True: the caller must see to a call of release().
  bool note_commit() { return !is_due_.exchange(true); }
  /// Somebody waits for copies. True: release() may have held back log, and should be called now.
  bool note_wait(TimeMs now) {
    eager_until_ = now + kEagerMs;
    return is_resting_;
  }
  TimeMs next_deadline() const { return is_resting_ ? rest_until_ : UINT64_MAX; }

  /// Up to which offset the log may be sent. `log_end()` gives the log's present end.
  template <class LogEnd>
  uint64_t release(TimeMs now, bool may_rest, const LogEnd& log_end) {
    may_rest = may_rest && now >= eager_until_;
    if (is_resting_ && may_rest && now < rest_until_) return released_;
    // First, so that log_end() sees each commit that has not asked for another call.
    is_due_.exchange(false);
    const uint64_t end = log_end();
    is_resting_ = std::exchange(released_, end) != end && may_rest;
    rest_until_ = now + kRestMs;
    if (is_resting_) is_due_ = true;
    return end;
  }

 private:
  std::atomic<bool> is_due_{false};  // release() will be called anyway
  bool is_resting_ = false;
  TimeMs rest_until_ = 0;
  TimeMs eager_until_ = 0;
  uint64_t released_ = 0;
};

}  // namespace syntropy

// PendingMeets: the nodes that CLUSTER MEET has named, and that haven't answered yet.
//
// Thread safety: belongs to one thread. No clock, no I/O.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "membership/base/entry.h"
#include "storage/base/random.h"

namespace syntropy {

/// A node that was asked to introduce itself and hasn't answered.
struct PendingMeet {
  std::string host;
  uint16_t port = 0;  // for clients, as the operator says; 0: unknown
  uint16_t bus_port = 0;
  uint64_t token = 0;  // random, and not 0
  TimeMs next_at = 0;  // asked again
  TimeMs until = 0;    // given up
};

class PendingMeets {
 public:
  static constexpr TimeMs kRetryMs = 200;
  static constexpr TimeMs kMinTimeoutMs = 1000;

  const std::vector<PendingMeet>& all() const { return meets_; }

  void add(std::string host, uint16_t port, uint16_t bus_port, TimeMs node_timeout_ms,
           Random& random, TimeMs now) {
    uint64_t token = 0;
    while (token == 0) token = random.next();
    const TimeMs until = now + std::max(kMinTimeoutMs, node_timeout_ms);
    meets_.push_back({std::move(host), port, bus_port, token, now, until});
  }
  void note_answer(uint64_t token) {
    std::erase_if(meets_, [token](const PendingMeet& meet) { return meet.token == token; });
  }
  /// Gives up the meetings that have timed out, and returns those to ask for now.
  std::vector<PendingMeet> take_due(TimeMs now) {
    std::erase_if(meets_, [now](const PendingMeet& meet) { return meet.until <= now; });
    std::vector<PendingMeet> due;
    for (PendingMeet& meet : meets_) {
      if (meet.next_at > now) continue;
      meet.next_at = now + kRetryMs;
      due.push_back(meet);
    }
    return due;
  }
  /// UINT64_MAX: no meeting is pending.
  TimeMs next_deadline() const {
    TimeMs next = UINT64_MAX;
    for (const PendingMeet& meet : meets_) next = std::min(next, meet.next_at);
    return next;
  }

 private:
  std::vector<PendingMeet> meets_;
};

}  // namespace syntropy

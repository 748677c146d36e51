// LeaseDoubt: whether the other nodes have heard this owner of slots for a node timeout, and have withheld
// their leases all that time (ElectionView::doubted).
//
// Thread safety: belongs to one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "membership/base/entry.h"

namespace syntropy {

class LeaseDoubt {
 public:
  bool is_doubted() const { return is_doubted_; }

  /// `lacks_leases` is the state at `now`. Returns whether is_doubted() has changed.
  bool update(bool lacks_leases, TimeMs node_timeout_ms, TimeMs now) {
    since_ = lacks_leases ? std::optional(since_.value_or(now)) : std::nullopt;
    const bool is_doubted = since_ && now >= *since_ + node_timeout_ms;
    return std::exchange(is_doubted_, is_doubted) != is_doubted;
  }
  /// When update() must be called at the latest. UINT64_MAX: there is nothing to wait for.
  TimeMs next_deadline(TimeMs node_timeout_ms) const {
    return since_ && !is_doubted_ ? *since_ + node_timeout_ms : UINT64_MAX;
  }

 private:
  std::optional<TimeMs> since_;  // unset: the node lacks no lease
  bool is_doubted_ = false;
};

}  // namespace syntropy

// WalkPlan: which of the peer's rows an empty side has yet to ask for (reconciler.h).
//
// Only a reply says where its walk goes on, so one walk has one request under way. A long walk is
// therefore cut into *stretches* of positions, which are walked side by side.
// A request names no end, so a stretch's last reply has rows of the next stretch too.
//
// Invariant: the stretches don't overlap, so no row is taken twice.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <deque>

#include "storage/base/slot_ranges.h"

namespace syntropy {

class WalkPlan {
 public:
  static constexpr uint64_t kStretches = 3;
  /// A walk is cut if about so many replies are left. Each cut wastes up to one reply.
  static constexpr uint64_t kMinRepliesToCut = 32;

  /// The positions from `from` on, before `end`.
  struct Stretch {
    uint64_t from = 0;
    uint64_t end = 0;
  };

  /// The peer has so many rows.
  void begin(uint64_t rows);
  bool has_next() const { return !waiting_.empty(); }
  /// What to ask for. has_next() must be true, and heard() follows.
  Stretch take_next();
  /// The reply for `asked` had so many rows, and goes on at `next`. `slots` are those of the session.
  void heard(Stretch asked, uint64_t rows, uint64_t next, const SlotRanges& slots);

 private:
  std::deque<Stretch> waiting_;
  uint64_t rows_ = 0;
};

}  // namespace syntropy

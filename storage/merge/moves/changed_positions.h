// ChangedPositions: where rows of some slots have been written or erased, as the engine's log tells it.
//
// It keeps positions and no keys. When it has too many, it keeps wider ranges in their place. So its
// memory is bounded, and it names too much rather than too little.
//
// Thread safety: any thread.
#pragma once

#include <bitset>
#include <cstddef>
#include <deque>
#include <mutex>
#include <unordered_set>

#include "storage/base/slot_ranges.h"
#include "storage/engine/commit_log.h"
#include "storage/merge/moves/row_batch.h"

namespace syntropy {

class ChangedPositions final : public LogListener {
 public:
  /// It keeps at most `max_ranges` ranges, of some 40 bytes each, or else one for each slot.
  ChangedPositions(const SlotRanges& slots, size_t max_ranges);

  void applied(const AppliedCommit& commit) override;

  /// Whether take() should come soon, so that the ranges stay narrow.
  bool is_half_full() const;
  /// Ascending ranges that hold every row that has changed since the last call. Libraries don't count.
  std::deque<PositionRange> take();

 private:
  void widen();

  std::bitset<kSlotCount> slots_;
  const size_t max_ranges_;

  mutable std::mutex mutex_;  // guards the two below
  unsigned shift_ = 0;        // a range holds the positions that differ only in so many low bits
  std::unordered_set<uint64_t> ranges_;  // the other bits
};

}  // namespace syntropy

#include "storage/merge/moves/changed_positions.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/row/library_row.h"
#include "storage/row/local_keys.h"

namespace syntropy {

ChangedPositions::ChangedPositions(const SlotRanges& slots, size_t max_ranges)
    : max_ranges_(max_ranges) {
  for (const SlotRange& range : slots.ranges()) {
    for (size_t slot = range.first; slot <= range.last; ++slot) slots_.set(slot);
  }
}

void ChangedPositions::applied(const AppliedCommit& commit) {
  const std::lock_guard lock(mutex_);
  for (const CommitChange& change : commit.changes) {
    // A drain erases only the key's expiry record. The target must drop the key, or it would expire there again.
    const std::optional<ExpiryKeyView> drained =
        change.erases ? decode_expiry_key(change.key) : std::nullopt;
    const std::string_view row_key = drained ? drained->row_key : change.key;
    if (!is_row_key(row_key) || row_key.size() < sizeof(RowPosition)) continue;
    const RowPosition position = position_of_row(row_key);
    if (!slots_[slot_at(position)] || is_library_row(row_key)) continue;
    ranges_.insert(position >> shift_);
    if (ranges_.size() > max_ranges_ && shift_ < kBitsBelowSlot) widen();
  }
}

// Writers wait for this. So it frees half of the room at once, and is seldom needed.
void ChangedPositions::widen() {
  std::vector<uint64_t> ranges(ranges_.begin(), ranges_.end());
  std::ranges::sort(ranges);
  for (; ranges.size() > max_ranges_ / 2 && shift_ < kBitsBelowSlot; ++shift_) {
    for (uint64_t& range : ranges) range >>= 1;
    ranges.erase(std::ranges::unique(ranges).begin(), ranges.end());
  }
  ranges_.clear();
  ranges_.insert(ranges.begin(), ranges.end());
}

bool ChangedPositions::is_half_full() const {
  const std::lock_guard lock(mutex_);
  return shift_ != 0 || ranges_.size() > max_ranges_ / 2;
}

std::deque<PositionRange> ChangedPositions::take() {
  std::unordered_set<uint64_t> taken;
  unsigned shift = 0;
  {
    const std::lock_guard lock(mutex_);
    taken.swap(ranges_);
    shift = std::exchange(shift_, 0);
  }
  std::deque<PositionRange> ranges;
  for (const uint64_t range : taken) ranges.push_back({range << shift, (range + 1) << shift});
  std::ranges::sort(ranges, {}, &PositionRange::begin);
  return ranges;
}

}  // namespace syntropy

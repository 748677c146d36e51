#include "storage/engine/memory_divider.h"

#include <algorithm>

namespace syntropy {
namespace {

// Each cache keeps this share. Without indexes and filters in memory each read of a row would read
// them first; without rows each would search blocks.
constexpr double kLeastShare = 1.0 / 16;
// So much of all goes to the other cache in a step, if that helps so many reads more.
constexpr double kStepShare = 1.0 / 64;
constexpr double kClearly = 1.25;
constexpr double kFewReads = 100;

// The caches keep so much of the total whatever the machine lacks, and grow back by so much a step.
constexpr uint64_t kLeastGiven = 8;
constexpr uint64_t kGrowth = 32;

}  // namespace

MemoryDivider::MemoryDivider(CacheSizes sizes)
    : total_(std::max<uint64_t>(1, sizes.rows + sizes.blocks)),
      given_(total_),
      rows_share_(static_cast<double>(sizes.rows) / static_cast<double>(total_)) {}

void MemoryDivider::set_total(uint64_t bytes) {
  if (bytes == total_) return;
  total_ = std::max<uint64_t>(1, bytes);
  given_ = total_;
}

CacheSizes MemoryDivider::sizes() const {
  const uint64_t both = std::min(given_, total_ - std::min(others_, total_ / 4 * 3));
  const auto rows = static_cast<uint64_t>(static_cast<double>(both) * rows_share_);
  return {rows, both - std::min(both, rows)};
}

CacheSizes MemoryDivider::step(const CacheUse& rows, const CacheUse& blocks,
                               uint64_t available_bytes, uint64_t reserve_bytes) {
  if (available_bytes < reserve_bytes) {
    const uint64_t held = std::min(given_, rows.held_bytes + blocks.held_bytes);
    given_ = std::max(total_ / kLeastGiven, held - std::min(held, reserve_bytes - available_bytes));
  } else if (available_bytes - reserve_bytes > reserve_bytes) {
    given_ = std::min(total_, given_ + total_ / kGrowth + 1);
  }

  // Reads that one more byte would have answered.
  const auto gain = [](const CacheUse& use, uint64_t before) {
    return static_cast<double>(use.near_misses - before) / static_cast<double>(use.window_bytes);
  };
  const double for_rows = gain(rows, row_near_misses_);
  const double for_blocks = gain(blocks, block_near_misses_);
  const uint64_t reads =
      rows.near_misses - row_near_misses_ + blocks.near_misses - block_near_misses_;
  row_near_misses_ = rows.near_misses;
  block_near_misses_ = blocks.near_misses;
  if (static_cast<double>(reads) < kFewReads) return sizes();
  if (for_rows > for_blocks * kClearly) rows_share_ += kStepShare;
  if (for_blocks > for_rows * kClearly) rows_share_ -= kStepShare;
  rows_share_ = std::clamp(rows_share_, kLeastShare, 1 - kLeastShare);
  return sizes();
}

}  // namespace syntropy

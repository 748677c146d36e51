// CacheSets: the hash table of one shard of the row cache (row_cache.h). A row's hash chooses a set, and
// the row is in any of that set's ways.
//
// The table doubles a few sets at a time, by linear hashing (Litwin, 1980). So adding a row splits
// only those few, however many rows are cached. Sets never move: each doubling adds a *segment*, and
// each halving frees one.
//
// Invariant: each held row is in set_of() its hash.
//
// Thread safety: one thread at a time, except for prefetch().
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "storage/base/prefetch.h"
#include "storage/base/row_block.h"

namespace syntropy {

/// One row held, with a reference to its block; or none.
class CacheWay {
 public:
  CacheWay() = default;
  CacheWay(uint64_t hash, RowRef row) : word_(hash & kTag) {
    // A reader of a row with a memo needs the memo, and at first little of the value.
    const size_t start = reinterpret_cast<uintptr_t>(row.get()) % kLine;
    set(kHasMemo, row->memo_room() != 0);
    const size_t bytes =
        has_memo() ? row->memo_room() : start + row->footprint() - row->front_bytes();
    word_ |= std::min<size_t>((bytes - 1) / (2 * kLine), kLinePairs >> 1) << 1;
    row->set_cached(RowBlock::Cached::kShown);
    word_ |= reinterpret_cast<uintptr_t>(row.detach());
  }

  bool empty() const { return word_ == 0; }
  // The tag comes first: the processor can't foresee which ways are empty.
  bool may_hold(uint64_t hash) const { return ((word_ ^ hash) & kTag) == 0 && word_ != 0; }
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the address shares its word with the tag and the flags
  RowBlock* block() const { return reinterpret_cast<RowBlock*>(word_ & kAddress); }
  bool holds(const RowRef& row) const { return block() == row.get(); }
  RowRef take() {
    RowRef row = RowRef::adopt(block());
    if (row) row->set_cached(RowBlock::Cached::kNo);
    word_ = 0;
    return row;
  }

  bool has_memo() const { return (word_ & kHasMemo) != 0; }
  void prefetch() const {
    const size_t lines = (word_ & kLinePairs) + 2;
    const uintptr_t address = word_ & kAddress;
    const uintptr_t end = address + (has_memo() ? kLinesBehindMemo : lines) * kLine;
    for (uintptr_t at = address - (has_memo() ? lines * kLine : 0); at < end; at += kLine) {
      // NOLINTNEXTLINE(performance-no-int-to-ptr): the first line may lie before the block's memory
      prefetch_line(reinterpret_cast<const void*>(at));
    }
  }

  bool used() const { return (word_ & kUsed) != 0; }  // since the hand last came by
  void set_used(bool used) { set(kUsed, used); }

 private:
  static constexpr size_t kLine = kCacheLineBytes;
  static constexpr size_t kLinesBehindMemo = 3;  // hold the block, a short key and the value's head
  // Addresses have 48 bits, and blocks are aligned to 16 bytes.
  static constexpr uint64_t kTag = uint64_t{0xffff} << 48;
  static constexpr uint64_t kUsed = 1;
  // How many pairs of lines the block has beyond its first, up to three. With kHasMemo: its memo.
  static constexpr uint64_t kLinePairs = 6;
  static constexpr uint64_t kHasMemo = 8;
  static constexpr uint64_t kAddress = ~(kTag | kUsed | kLinePairs | kHasMemo);
  static_assert(RowBlock::kAlignment >= 16);

  void set(uint64_t flag, bool on) { word_ = on ? word_ | flag : word_ & ~flag; }

  uint64_t word_ = 0;
};

class CacheSets {
 public:
  static constexpr size_t kWays = 16;  // the second half, in a line of its own, is seldom used
  /// On average, before the table grows. Then one row in a thousand finds no room.
  static constexpr size_t kRowsPerSet = 7;
  static constexpr size_t kSplitsPerStep = 4;
  static constexpr size_t kMinSets = kSplitsPerStep;

  struct alignas(64) Set {
    std::array<CacheWay, kWays> ways;
  };

  CacheSets();
  /// Releases the rows.
  ~CacheSets();
  CacheSets(const CacheSets&) = delete;
  CacheSets& operator=(const CacheSets&) = delete;

  size_t size() const { return size_.load(std::memory_order_acquire); }
  /// The memory of the sets beyond the first kMinSets.
  size_t added_bytes() const { return (size() - kMinSets) * sizeof(Set); }
  Set& operator[](size_t index) { return *address_of(index); }
  Set& set_of(uint64_t hash) { return *address_of(index_of(hash)); }
  /// Asks the processor for both lines of the set: the search for a new key reads them. While the table
  /// grows or shrinks it may be the wrong set or a freed one, which does no harm.
  void prefetch(uint64_t hash) const {
    const Set* const set = address_of(index_of(hash));
    prefetch_line(&set->ways.front());
    prefetch_line(&set->ways.back());
  }

  /// Before a row is added to so many. Adds kSplitsPerStep sets, or none. Ways may move.
  void grow_for(size_t rows) {
    if (rows >= size() * kRowsPerSet || !std::has_single_bit(size())) split_some();
  }
  /// Halves the table as often as leaves it at most half full with so many rows. Ways may move.
  void shrink_for(size_t rows);

 private:
  // The low bits of a hash choose the shard, and the high ones are the tag.
  static constexpr int kIndexShift = 8;
  static constexpr size_t kSegments = 41;

  size_t index_of(uint64_t hash) const {
    const size_t sets = size();
    const size_t half = std::bit_floor(sets - 1);
    const size_t index = (hash >> kIndexShift) & (2 * half - 1);
    return index < sets ? index : index - half;
  }
  // Segment 0 has the set 0. Segment n has the sets from 2^(n-1) on, before 2^n.
  static size_t first_of_segment(size_t segment) { return size_t{1} << segment >> 1; }
  Set* address_of(size_t index) const {
    const auto segment = static_cast<size_t>(std::bit_width(index));
    return segments_[segment].load(std::memory_order_relaxed) + (index - first_of_segment(segment));
  }

  Set& make_set(size_t index);
  void split_some();
  bool halve();
  void free_segment(size_t segment);

  std::atomic<size_t> size_{0};  // its release publishes the segments
  // Those behind the last set are null, or have been freed.
  std::array<std::atomic<Set*>, kSegments> segments_{};
};

}  // namespace syntropy

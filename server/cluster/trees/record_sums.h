// The values of which the trees of a store consist (row_trees.h): sums, totals, and changes of both.
//
// Thread safety: plain values.
#pragma once

#include <bitset>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "merkle/tree.h"
#include "storage/base/log_point.h"

namespace syntropy {

using TreeSlots = std::bitset<kSlotCount>;
inline constexpr SlotRange kAllTreeSlots{0, kSlotCount - 1};

/// The sums over marks (slot_marks.h). A mark may be removed before it is added. An empty mark is none.
struct RecordSums {
  std::unique_ptr<Tree> tree = std::make_unique<Tree>();
  std::vector<uint64_t> index_sums = std::vector<uint64_t>(kSlotCount);  // by slot

  void add(std::span<const RowMark> marks);
  void remove(std::span<const RowMark> marks);
};

/// What is known of a store without hashing a row.
struct TreeTotals {
  bool dead_rows = false;  // are covered (storage/keyspace/commit/row_changes.h)
  uint64_t databases = 0;  // that have, or had, covered rows: by database_bit()
  std::vector<int64_t> keys = std::vector<int64_t>(kSlotCount);  // by slot; how many
  TreeSlots stale = {};  // their sums and their counts of keys mean nothing
};

/// What the commits of one segment of the log do to the trees.
struct TreeChanges {
  LogPoint from = {};
  LogPoint to = {};
  bool clears = false;     // all rows died, before the changes below
  bool dead_rows = false;  // are covered at its end
  uint64_t databases = 0;
  std::vector<int32_t> keys = {};  // by slot: how many more there are; empty: no change
  TreeSlots stale = {};            // their changes are not all known
  std::vector<RowMark> removed = {};
  std::vector<RowMark> added = {};
};

/// The trees as of a point of the log at which a segment begins.
struct StoredTree {
  LogPoint point = {};
  TreeTotals totals = {};
  RecordSums sums = {};

  /// `changes` begin at `point`.
  void apply(const TreeChanges& changes);
};

}  // namespace syntropy

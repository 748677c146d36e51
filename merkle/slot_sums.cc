#include "merkle/slot_sums.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy {

Summary& SlotSums::leaf_of(const RowMark& row) {
  if (leaves_.empty()) leaves_.resize(nodes_of_level(depth_));
  return leaves_[node_of(kSlotLevel + depth_, position_of(row.element)) & (leaves_.size() - 1)];
}

void SlotSums::shrink_to_fit() {
  const unsigned depth = depth_for(rows_of_leaves(leaves_));
  if (depth >= depth_) return;
  std::vector<Summary> joined(nodes_of_level(depth));
  for (size_t i = 0; i < leaves_.size(); ++i) joined[i >> (depth_ - depth)] += leaves_[i];
  leaves_ = std::move(joined);
  depth_ = depth;
}

void SlotSums::put_into(Tree& tree, uint16_t slot) {
  shrink_to_fit();
  [[maybe_unused]] const bool is_restored = tree.restore(slot, leaves());
  assert(is_restored);
}

std::span<const Summary> SlotSums::leaves() {
  leaves_.resize(nodes_of_level(depth_));
  return leaves_;
}

uint64_t rows_of_leaves(std::span<const Summary> leaves) {
  uint64_t rows = 0;
  for (const Summary& leaf : leaves) rows += leaf.rows;
  return static_cast<uint64_t>(std::max<int64_t>(static_cast<int64_t>(rows), 0));
}

}  // namespace syntropy

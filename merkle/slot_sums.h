// SlotSums: the leaves of one slot (merkle/tree.h), summed up from its rows apart from any tree. It keeps
// no row, so its memory follows only the depth: 48 bytes for each leaf.
//
// Sums commute. So a change of a row may come before the row itself.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "merkle/tree.h"

namespace syntropy {

class SlotSums {
 public:
  /// `depth`: levels below the slot; even. The leaves take no memory until they are used.
  explicit SlotSums(unsigned depth) : depth_(depth) {}

  // All rows are of one slot.
  void add(const RowMark& row) { leaf_of(row).add(row); }
  void remove(const RowMark& row) { leaf_of(row).remove(row); }

  /// Replaces all that `tree` knows of the slot, with no more depth than the rows ask for.
  void put_into(Tree& tree, uint16_t slot);
  /// As Tree::leaves(). Valid until the next change.
  std::span<const Summary> leaves();

 private:
  Summary& leaf_of(const RowMark& row);
  void shrink_to_fit();

  unsigned depth_;
  std::vector<Summary> leaves_;  // empty: all are zero
};

/// How many rows the leaves have. Where rows were lost, the sum may be negative; that counts as none.
uint64_t rows_of_leaves(std::span<const Summary> leaves);

}  // namespace syntropy

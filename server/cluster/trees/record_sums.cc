#include "server/cluster/trees/record_sums.h"

#include <cassert>

#include "server/cluster/trees/slot_marks.h"

namespace syntropy {
namespace {

void change_sums(RecordSums& sums, std::span<const RowMark> marks, bool adds) {
  // The memory of a mark's leaf lies elsewhere than that of the one before.
  constexpr size_t kAhead = 8;
  Tree& tree = *sums.tree;
  for (size_t i = 0; i < marks.size(); ++i) {
    if (i + 2 * kAhead < marks.size())
      tree.prefetch_slot(position_of(marks[i + 2 * kAhead].element));
    if (i + kAhead < marks.size()) tree.prefetch_leaf(position_of(marks[i + kAhead].element));
    const RowMark& mark = marks[i];
    if (mark.element == 0) continue;
    if (is_index_mark(mark)) {
      sums.index_sums[slot_of_mark(mark)] ^= mark.check;
    } else {
      adds ? tree.add(mark) : tree.remove(mark);
    }
  }
}

}  // namespace

void RecordSums::add(std::span<const RowMark> marks) { change_sums(*this, marks, true); }

void RecordSums::remove(std::span<const RowMark> marks) { change_sums(*this, marks, false); }

void StoredTree::apply(const TreeChanges& changes) {
  assert(changes.from == point);
  if (changes.clears) {
    sums = {};
    totals = {.databases = totals.databases};
  }
  sums.remove(changes.removed);
  sums.add(changes.added);
  totals.dead_rows = changes.dead_rows;
  totals.databases |= changes.databases;
  totals.stale |= changes.stale;
  for (size_t slot = 0; slot < changes.keys.size(); ++slot) totals.keys[slot] += changes.keys[slot];
  point = changes.to;
}

}  // namespace syntropy

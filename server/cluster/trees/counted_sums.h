// CountedSums: the half of a store's trees (row_trees.h) that holds the sums. They are those of the checkpoint,
// plus what readers have made them count of the later segments (pending_segments.h).
//
// catch_up() hashes the records that have changed since its last call, and no others. It remembers the marks that
// it has counted for each segment, 16 bytes each, and takes them back when the segment is truncated or finished.
// A finished segment brings the marks of its write-back instead. So the journal and the sums never disagree.
//
// Invariant: the sums, less the marks that are counted for the segments, are those of the checkpoint. That holds
// for a rebuilt slot too, unless one of these segments has lost track of it.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "merkle/slot_sums.h"
#include "server/cluster/trees/pending_segments.h"
#include "server/cluster/trees/record_sums.h"

namespace syntropy {

class CountedSums {
 public:
  /// Both outlive this. `log` null: the engine has none. `shrinks_at_once`: a slot that has lost most of its rows
  /// wants to be rebuilt without a call of note_shrunk_slots().
  CountedSums(PendingSegments& pending, CommitLog* log, MarkRecovery recover, bool shrinks_at_once)
      : pending_(pending),
        log_(log),
        recover_(std::move(recover)),
        shrinks_at_once_(shrinks_at_once) {}

  /// Takes `sums` for those of the checkpoint, and forgets all segments.
  void reset(RecordSums sums);
  /// After catch_up(): all slots have been found empty.
  void set_empty();

  struct CaughtUp {
    uint64_t hashed_bytes = 0;
    /// Stale slots, and those with a value that could not be read. The next call tries that value again.
    TreeSlots wrong = {};
    TreeSlots unreadable = {};  // only the latter
    Status failure = {};        // why
  };
  /// Counts all that was committed to these slots before. It may wait for the disk.
  CaughtUp catch_up(const SlotRange& slots = kAllTreeSlots);
  /// Counts the segments that are written back. It reads nothing.
  void add_finished();
  /// A copy that shares the nodes of the tree.
  StoredTree at_checkpoint();

  /// It is not settled (Tree::sum_up()).
  Tree& tree() { return *sums_.tree; }
  const std::vector<uint64_t>& index_sums() const { return sums_.index_sums; }
  /// How often all sums were replaced.
  uint64_t clears() const { return clears_; }
  /// About the memory of the tree.
  uint64_t count_bytes() const;

  // --- rebuilding slots ------------------------------------------------------------------------------

  /// Slots that want to be rebuilt though they may be right: mostly those that have outgrown their depth.
  const TreeSlots& wanted() const { return wanted_; }
  void want(uint16_t slot) { wanted_.set(slot); }
  void note_shrunk_slots();

  /// From here on, the changes of these slots' rows are collected. nullopt ends that.
  void watch(std::optional<SlotRange> range);
  /// Moves what has been collected into `slots`, which begin with the first slot of that range.
  void move_watched(std::span<SlotSums> slots);
  /// Replaces the leaves of the slot, and adds `index_difference` to its index sum.
  void replace_slot(uint16_t slot, SlotSums& leaves, uint64_t index_difference);

 private:
  // What the sums have of one segment.
  struct Counted {
    std::vector<RowMark> removed;
    std::vector<RowMark> added;
    std::vector<RowMark> owed;  // by number; empty where none is counted
  };

  void take_in(const PendingSegments::Taken& taken);
  bool count_news(const PendingSegments::News& news, CaughtUp* caught_up);
  void add(std::span<const RowMark> marks);
  void remove(std::span<const RowMark> marks);
  void note_changes(std::span<const RowMark> marks, std::vector<RowMark>* watched);
  void note_wanted_slots();

  PendingSegments& pending_;
  CommitLog* const log_;
  const MarkRecovery recover_;
  const bool shrinks_at_once_;
  RecordSums sums_;
  std::map<uint64_t, Counted> counted_;  // by PendingSegments::News::id
  uint64_t clears_ = 0;

  TreeSlots wanted_;
  TreeSlots is_changed_;
  std::vector<uint16_t> changed_;  // slots, since note_wanted_slots()
  std::optional<SlotRange> watched_;
  std::vector<RowMark> watched_removed_;
  std::vector<RowMark> watched_added_;
};

}  // namespace syntropy

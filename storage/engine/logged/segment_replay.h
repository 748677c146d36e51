// SegmentReplay: applies the commits of one segment to a DirtyTable. A start, a follower and a promotion all
// replay with it. It knows no type, key or feature. A reader of the log that needs values may replay into a
// table of its own.
//
// It changes a value in place unless a reader or a snapshot has it. So its memory follows the keys, and not
// the length of the segment.
//
// Thread safety: one thread at a time. DirtySet (dirty_set.h) says who may touch a table that readers see.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "storage/engine/engine.h"
#include "storage/engine/logged/dirty_table.h"
#include "storage/engine/wal/logged_changes.h"

namespace syntropy {

class SegmentReplay {
 public:
  /// `table` has the commits of the segment so far.
  explicit SegmentReplay(std::shared_ptr<DirtyTable> table = std::make_shared<DirtyTable>())
      : table_(std::move(table)) {}

  const std::shared_ptr<DirtyTable>& table() const { return table_; }
  /// How many keys the segment has named so far.
  size_t keys() const { return table_->entries(); }
  /// The key with that number, and its value or patch chain (DirtyEntry::newest).
  const DirtyEntry& entry(uint32_t number) const { return table_->entry(number); }

  /// Replaces `*out` by what apply() is going to do. False if a change names no key of the segment.
  bool describe(std::span<const LoggedChange> changes, std::vector<CommitChange>* out) const;
  /// Applies the changes of the next commit. `sequence` is above 0, and not below that of the commit before.
  /// `snapshots` as in DirtyTable::set(). False if a change doesn't fit; those before it are applied then.
  bool apply(std::span<const LoggedChange> changes, uint64_t sequence,
             std::span<const uint64_t> snapshots = {});
  /// `changes` are those of the restart commit behind this segment, which may have lost its end. A chain of the
  /// restart repeats the key's runs from their base on, so it would not fit what a part of them leaves. This gives
  /// the segment those chains. Nobody else may use the table.
  void complete_chains(std::span<const LoggedChange> changes);

 private:
  bool add_key(const LoggedChange& change, uint64_t sequence);
  bool change_key(const LoggedChange& change, uint64_t sequence,
                  std::span<const uint64_t> snapshots);
  void prefetch(std::span<const LoggedChange> changes, size_t at) const;

  std::shared_ptr<DirtyTable> table_;
};

}  // namespace syntropy

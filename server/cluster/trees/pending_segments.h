// PendingSegments: the half of a store's trees (row_trees.h) that follows the log. It keeps what each segment
// that is not written back does to the trees, and hashes no value until that write-back.
//
//   applied commit ──> its segment: marks to remove, records that are owed (commit_marks.h)
//                                 │ take(): what a reader of the trees has to catch up with
//   write-back ──> the marks of the owed records ──> finish(): the segment's TreeChanges
//
// The counts of keys and the stale slots need no hashing, so they are always up to date here.
//
// A commit costs some bytes for each record, and no copy of its key: 4 bytes for what is owed, 4 until a reader
// has seen it, and 16 for the mark that it replaces. The write-back takes 20 more.
//
// Invariants
//   1. The segments follow each other from the checkpoint on. Only the last one changes.
//   2. Which records are owed follows from the log alone, so a writer and its followers agree on it.
//   3. A slot that is not in a segment's `stale` has all of its changes in that segment.
//
// Thread safety: any thread. Functions that match those of a LogListener are called as these are. The lock is
// held for no I/O, and is the last that anybody takes.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/cluster/trees/commit_marks.h"
#include "server/cluster/trees/record_sums.h"
#include "storage/base/slot_ranges.h"
#include "storage/engine/commit_log.h"

namespace syntropy {

/// The marks of the last values that the segment at an offset has given the keys with these numbers, which the
/// engine can't read. A mark is empty if nobody knows it.
using MarkRecovery =
    std::function<std::vector<RowMark>(uint64_t segment, std::span<const uint32_t> numbers)>;

class PendingSegments {
 public:
  /// `has_log` false: the engine has none. All commits then count as written back.
  explicit PendingSegments(bool has_log) : has_log_(has_log) {}

  /// Forgets all segments. The store is at `checkpoint`, and its tree has `rows` rows.
  void reset(const LogPoint& checkpoint, TreeTotals totals, uint64_t rows);

  // --- commits -------------------------------------------------------------------------------------

  /// The Attacher of a writer's commit.
  void attach(const RowChanges& rows, bool dead_rows, std::span<const CommitChange> changes,
              std::string* out) const;
  void apply(const AppliedCommit& commit);
  /// For a commit that no log shows: `marks` has those of all its covered records, and no `records`.
  void apply_unlogged(const CommitMarks& marks);
  /// `offset` is where the first void segment begins.
  void rewind(uint64_t offset);
  /// The readers of the engine see the log up to there. If that is news, all slots become stale.
  void expect_end(uint64_t offset);
  /// If that is a change, all slots become stale.
  void set_dead_rows(bool dead_rows);
  /// Rows have changed, or have all died, without a commit that says so.
  void kill(KilledRows killed);

  // --- the write-back ------------------------------------------------------------------------------

  void write_back(uint64_t segment, uint32_t number, std::string_view key,
                  std::optional<std::string_view> value);
  /// Returns all that the segment at `offset` has changed. Null: it was finished before.
  std::shared_ptr<const TreeChanges> finish(uint64_t offset, const LogPoint& end,
                                            const MarkRecovery& recover);

  // --- for the sums (counted_sums.h), by one thread at a time ----------------------------------------

  struct ChangedRecord {
    uint32_t number = 0;  // in its segment
    uint16_t slot = 0;
    bool is_owed = false;
  };
  /// A segment that is not written back, with what is new since the last take().
  struct News {
    uint64_t id = 0;  // never used again, also if the offset is
    uint64_t offset = 0;
    std::vector<RowMark> removed = {};
    std::vector<RowMark> added = {};
    std::vector<ChangedRecord> records = {};
  };
  struct Taken {
    bool clears = false;  // the sums are to forget all, first
    std::vector<std::shared_ptr<const TreeChanges>> finished;
    std::vector<News>
        pending;        // all segments that count; those that are left out are void or finished
    uint64_t rows = 0;  // as Stats::rows
    LogPoint checkpoint;
    /// As of `checkpoint`, with Scope::kCheckpoint. Slots are stale in it if their past is not known.
    std::optional<TreeTotals> totals;
  };
  enum class Scope : uint8_t {
    kFinished,    // `pending` has no news
    kCheckpoint,  // the same, with `totals`
    kAll,
  };
  /// The news of other slots than `slots` are left for a later call.
  Taken take(Scope scope, const SlotRange& slots = kAllTreeSlots);
  /// The record's value could not be read. The next take() has it again.
  void put_back(uint64_t id, uint32_t number);
  /// The sums have so many more rows than commits account for.
  void correct_rows(int64_t more);
  /// All slots have been found empty.
  void set_empty();

  void begin_rebuild(const SlotRange& range);
  /// The slots are not stale any more, and get `more_keys`. False, and no change: one of them has become
  /// stale since begin_rebuild().
  bool end_rebuild(std::span<const int64_t> more_keys, uint64_t databases);

  // --- as of the last commit -----------------------------------------------------------------------

  /// Of the slots, in their order. `*stale` gets how many of them are stale.
  std::vector<int64_t> keys(const SlotRanges& slots, uint64_t* stale) const;
  TreeSlots stale() const;
  uint64_t databases() const;
  bool covers_dead_rows() const;

  struct Stats {
    uint64_t rows = 0;  // that the tree has when it has caught up
    uint64_t stale_slots = 0;
    uint64_t untaken = 0;   // marks and records; 0: the sums are up to date
    uint64_t finished = 0;  // segments that wait for take()
    uint64_t changes = 0;   // grows with each change of a row
    /// Segments have lost track of slots or have cleared them, so that their sums at the checkpoint are
    /// not known; and whether the last segment is among those.
    bool hides_checkpoint = false;
    bool last_hides_checkpoint = false;
  };
  Stats stats() const;

 private:
  struct Record {
    uint16_t slot = 0;
    bool is_owed = false;
    bool is_untaken = false;
  };
  struct Segment {
    uint64_t id = 0;
    uint64_t offset = 0;
    uint64_t end = 0;
    bool is_superseded = false;  // a later one has cleared all, so the sums have nothing of it
    int64_t rows = 0;            // by how many it changes rows_
    TreeChanges changes = {};    // `added` lacks the owed records
    std::vector<Record> records = {};    // by number
    std::vector<uint32_t> untaken = {};  // numbers
    size_t taken_removed = 0;
    size_t taken_added = 0;

    bool hides_checkpoint() const { return is_superseded || changes.clears || changes.stale.any(); }
  };
  // Of the segment that is being written back.
  struct LastValues {
    uint64_t offset = 0;
    uint64_t id = 0;              // 0: the segment is not pending
    std::vector<Record> records;  // a copy, so that the write-back needs no lock
    std::vector<RowMark> marks;   // by number
  };

  LastValues& last_values_of(uint64_t segment);

  // With mutex_.
  Segment& last_segment();
  Segment& segment_of(const AppliedCommit& commit);
  void apply_marks(Segment& segment, const CommitMarks& marks);
  void apply_record(Segment& segment, const CommitMarks::Record& change);
  void apply_unmarked(Segment& segment, std::span<const CommitChange> changes);
  void note_databases(Segment& segment, uint64_t databases);
  void count_rows(Segment& segment, int64_t more);
  void make_stale(Segment& segment, uint16_t slot);
  void make_stale(const TreeSlots& slots);
  void make_all_stale(Segment& segment);
  void clear(Segment& segment);
  void clear_sums();
  static void mark_untaken(Segment& segment, uint32_t number);
  static News take_news(Segment& segment, const SlotRange& slots);
  TreeTotals totals_at_checkpoint() const;

  const bool has_log_;
  std::optional<LastValues> last_values_;  // of the write-back alone

  mutable std::mutex mutex_;  // guards all below
  LogPoint checkpoint_;       // where the last finished segment ends
  bool dead_rows_at_checkpoint_ = false;
  std::deque<Segment> segments_;
  std::vector<std::shared_ptr<const TreeChanges>> finished_;
  uint64_t last_id_ = 0;
  uint64_t end_ = 0;  // of the last commit
  TreeTotals totals_;
  int64_t rows_ = 0;
  uint64_t changes_ = 0;
  bool clears_ = false;       // Taken::clears
  bool has_rewound_ = false;  // since the last take()
  std::optional<SlotRange> rebuilding_;
  bool is_rebuild_spoiled_ = false;
  CommitMarks decoded_;  // only its memory is kept
};

}  // namespace syntropy

// RowTrees: the tree of sums over a store's rows (merkle/tree.h), always ready: kept up to date as
// rows change, kept over restarts, crashes and the loss of power. Beside the tree, each slot has the number of
// its keys and one sum over its index records (slot_marks.h).
//
// The trees follow the engine's log, so a writer and a follower keep them with the same code.
//
//   a commit      carries the marks of the rows that it is the first in its segment to replace (commit_marks.h)
//   a write-back  hashes the last value of each row, and syncs the segment's changes to the journal
//                 (pending_segments.h, tree_journal.h) before the checkpoint moves
//   a reader      hashes what has changed since the last reader (counted_sums.h)
//   now and then  the trees as of the checkpoint go to a file (tree_file.h), and the journal begins anew
//
// A start reads the file and the journal, and goes on from the log. Where that isn't all (the files are lost, the
// disk was full, commits were made without trees) slots are *stale*: their rows are read in the background, a
// range of slots at a time, while the node serves. The same is done with slots that have outgrown their depth,
// and after the flush of a large database.
//
// If no log shows the commits, as in a tool that must not change a directory, each is hashed at once.
//
// TreeVerifier (tree_verifier.h) checks the rows against the tree.
//
// Locks, in the order in which they are taken: read_mutex_, the keyspace's, tree_mutex_. The calls of the log
// wait for none of them.
//
// Invariants
//   1. After catching up, the sums of a slot that isn't stale are those of its covered rows and index records
//      (storage/keyspace/commit/row_changes.h).
//   2. The file is never ahead of the engine's checkpoint.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "merkle/slot_sums.h"
#include "merkle/tree.h"
#include "server/cluster/trees/counted_sums.h"
#include "server/cluster/trees/pending_segments.h"
#include "server/cluster/trees/slot_marks.h"
#include "server/cluster/trees/tree_journal.h"
#include "server/cluster/trees/tree_verifier.h"
#include "storage/engine/commit_log.h"
#include "storage/keyspace/commit/commit_listener.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

struct RowTreesOptions {
  /// Of the file and the journal; made if it isn't there. Nothing is kept over restarts if it is
  /// empty, or if the engine has no log.
  std::string dir;
  /// Changes after which the file is written: so many, or a quarter of the rows if that is more.
  uint64_t save_after_changes = 1'000'000;
  /// False: nothing runs in the background. Whoever asks for the tree waits for what is missing.
  bool background = true;
  /// How often, in the background, slots whose rows have become far fewer give memory back.
  std::chrono::milliseconds shrink_interval = std::chrono::minutes(10);
};

struct RowTreesStats {
  uint64_t rows = 0;  // in the tree
  uint64_t stale_slots = 0;
  uint64_t noted = 0;              // changes on their way to the tree
  uint64_t rebuilt_slots = 0;      // since the start
  uint64_t rows_read = 0;          // for that
  uint64_t session_rows_read = 0;  // by reconcile sessions
  uint64_t saves = 0;
  uint64_t journal_bytes = 0;
  std::string journal_error;  // empty: it takes what it is given
};

class RowTrees final : private CommitListener, private LogListener {
 public:
  /// `keyspace` outlives this, and commits nothing during the call. The files are of use only if the engine has
  /// written nothing back since its start (LoggedEngineOptions::awaits_listener). Errors are the
  /// engine's; files that can't be used are only logged.
  static Result<std::unique_ptr<RowTrees>> open(Keyspace& keyspace, const RowTreesOptions& options);
  /// Nothing may be committed any more. Engine::close() must come first, or the next start rebuilds the trees.
  ~RowTrees() override;

  /// Gives the tree with all that was committed before, settled. Holds off its upkeep while it
  /// lives; who has it must not wait for the keyspace's lock.
  class Access {
   public:
    const Tree& tree() const { return trees_->sums_.tree(); }
    /// Lets go of the tree, so that the keyspace may be written to; and has it anew.
    void release();
    void acquire();

   private:
    friend class RowTrees;
    explicit Access(RowTrees& trees) : trees_(&trees) { acquire(); }
    RowTrees* trees_;
    std::unique_lock<std::mutex> lock_;
    TreeSlots stale_;
  };
  /// kUnavailable while slots among `slots` are stale: how many.
  Result<Access> access(const SlotRanges& slots);
  /// Whether access() would have it within some ten microseconds: nobody holds it now, and no row
  /// has to be hashed.
  bool at_hand() const;
  /// The tree and the rows as of one moment. Writers wait for about a millisecond; what is frozen
  /// holds back the engine from removing what is replaced, and should not live for hours.
  struct Frozen {
    std::unique_ptr<const Tree> tree;
    FrozenRows rows;
    std::vector<uint16_t> databases;  // as databases()
    std::vector<int64_t> keys;         // by slot; how many
    std::vector<uint64_t> index_sums;  // by slot
  };
  /// `at_that_moment`, if given, is called while nothing is committed. It may call CommitLog::begin_segment().
  /// kUnavailable as access().
  Result<Frozen> freeze(const SlotRanges& slots, const std::function<void()>& at_that_moment);
  /// Reads the rows of stale slots now, until none is left. kUnavailable while the store is installing.
  Status make_ready();

  /// The sums may not be those of the rows: all slots become stale. The caller doesn't hold the keyspace's lock.
  void distrust();

  /// How many keys each of the slots has, in their order, over all databases: as
  /// Keyspace::key_count() counts them, so with those expired that aren't drained. It hashes
  /// nothing, and waits for no reader. kUnavailable as access().
  Result<std::vector<uint64_t>> key_counts(const SlotRanges& slots);

  /// Those that have rows. kUnavailable as access().
  Result<SlotRanges> occupied_slots();

  /// Databases that have, or had, covered rows, by physical number, ascending.
  std::vector<uint16_t> databases() const;

  /// Writes the file now, so that the next start needs no journal, and has all that was rebuilt.
  /// It may flush the engine for that.
  Status save();
  /// Does not wait for the tree's lock, which a save or a comparison may hold for long.
  RowTreesStats stats() const;

  /// About the memory of the tree, without that of frozen copies. Takes no lock.
  uint64_t bytes() const { return tree_bytes_; }

  /// Counts rows that a session has read.
  void note_session_reads(uint64_t rows) { session_rows_read_ += rows; }

  // --- for a follower that installs a snapshot -------------------------------------------------------

  /// After CommitLog::begin_install(): all slots are stale, and none is rebuilt while the store is installing.
  void begin_install();
  /// The members are those of Frozen.
  struct Installed {
    std::unique_ptr<Tree> tree;
    std::vector<int64_t> keys;
    std::vector<uint64_t> index_sums;
    std::vector<uint16_t> databases;
  };
  /// After CommitLog::finish_install() and the keyspace's reload, and before the next commit is applied: takes
  /// these for the trees of the store, and saves them. After an error they are still taken.
  Status finish_install(Installed installed);

  // --- for TreeVerifier --------------------------------------------------------------------------

  /// How many rows the trees of an older version had, if this start has found and replaced them
  /// (migrate/old_tree_file.h).
  std::optional<uint64_t> rows_of_old_trees() const { return rows_of_old_trees_; }

  Keyspace& keyspace() { return keyspace_; }
  /// While the lock is held, no slot is rebuilt, nothing is saved and no other verifier works.
  std::unique_lock<std::mutex> pause_upkeep() { return std::unique_lock(read_mutex_); }
  /// The rows, and what the tree says of them, as of one moment.
  struct FrozenLeaves {
    FrozenRows rows;
    std::vector<std::vector<Summary>> slots;  // the leaves of each slot
    std::vector<int64_t> keys;                // how many each slot has
    std::vector<uint64_t> index_sums;         // of each slot
  };
  struct FrozenLeaf {
    FrozenRows rows;
    Summary sum;
  };
  /// kUnavailable if a slot is stale, or if the slot no longer has such a leaf.
  Result<FrozenLeaves> freeze_leaves(const SlotRange& range);
  Result<FrozenLeaf> freeze_leaf(const TreeLeaf& leaf);
  /// Has the slot rebuilt from its rows in the background.
  void rebuild_later(uint16_t slot);
  /// Rebuilds the slots from their rows now. Errors are the engine's.
  Status read_slots(const SlotRange& range);

 private:
  RowTrees(Keyspace& keyspace, const RowTreesOptions& options);

  void committing(const CommitView& commit) override;
  void committed(const CommitView& commit, bool written) override;
  void rows_reset(KilledRows killed) override;

  void applied(const AppliedCommit& commit) override;
  void rewound(uint64_t segment) override;
  void writing_back(uint64_t segment, uint32_t number, std::string_view key,
                    std::optional<std::string_view> value) override;
  void checkpointing(uint64_t segment, const LogPoint& end) override;

  bool keeps_files() const { return log_ != nullptr && !options_.dir.empty(); }
  bool is_installing() const { return log_ != nullptr && log_->state().is_installing; }
  std::string file() const { return options_.dir + "/sums"; }
  LogPoint point_at(uint64_t offset) const;
  LogPoint checkpoint() const;
  Status load();
  std::optional<StoredTree> load_files();
  void forget_all();
  void start_from(StoredTree stored);

  /// Keyspace::freeze(). `with_sums` is called at that moment with tree_mutex_, when the sums of `range`
  /// have caught up.
  FrozenRows freeze_rows(const SlotRange& range,
                         const std::function<void(const CountedSums::CaughtUp&)>& with_sums,
                         const std::function<void()>& at_that_moment = {});
  TreeSlots slots_to_read();
  Status read_next_slots();
  std::vector<SlotSums> begin_new_slots(const SlotRange& range);
  Status rebuild_slots(const SlotRange& range);

  Result<bool> try_save();
  Status save_now();
  Status save_if_due();
  void wake();
  void run();
  bool may_still_lose_dead_rows();
  std::chrono::milliseconds upkeep();

  Keyspace& keyspace_;
  CommitLog* const log_;  // null: the engine has none
  const RowTreesOptions options_;
  bool is_listening_ = false;  // to log_
  std::optional<uint64_t> rows_of_old_trees_;
  PendingSegments pending_;
  const MarkRecovery recover_;
  TreeJournal journal_;

  // Of the commit that is under way; guarded by the keyspace's lock.
  const RowChanges* unattached_ = nullptr;  // null: its marks are made
  std::optional<CommitMarks> unlogged_;

  mutable std::mutex tree_mutex_;  // guards sums_
  mutable CountedSums sums_;
  std::atomic<uint64_t> tree_bytes_{0};

  std::mutex read_mutex_;  // one reads slots, verifies or saves at a time; guards the next line
  size_t read_from_ = 0;   // the slot at which read_next_slots() looks first

  std::atomic<uint64_t> rebuilt_slots_{0};
  std::atomic<uint64_t> rows_read_{0};
  std::atomic<uint64_t> session_rows_read_{0};
  std::atomic<uint64_t> saves_{0};
  std::atomic<bool> wants_save_{false};  // the file and the journal lack something that the sums have

  // Of the thread alone.
  uint64_t changes_at_upkeep_ = 0;
  int idle_rounds_ = 0;
  uint64_t clears_at_upkeep_ = 0;
  bool dead_rows_at_upkeep_ = keyspace_.covers_dead_rows();
  /// Set while the rebuild waits for compactions that are older than the store's change to a site.
  std::optional<std::chrono::steady_clock::time_point> compactions_awaited_until_;
  std::chrono::steady_clock::time_point shrunk_at_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point next_wanted_save_;
  std::chrono::steady_clock::time_point next_segment_cut_;

  std::mutex thread_mutex_;
  std::condition_variable wake_;
  std::atomic<bool> is_resting_{false};  // the thread pauses long, and a commit wakes it
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace syntropy

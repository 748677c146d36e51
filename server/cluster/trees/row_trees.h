// RowTrees: the tree of sums over a store's rows (merkle/tree.h), always ready: kept up to date as
// rows change, kept over restarts and crashes.
//
//   a commit ──> marks of its rows, before and after ──> journal (tree_journal.h)
//                                                    └─> noted ──> the tree, behind the writers
//   now and then: the tree ──> a file (tree_file.h); the journal begins anew
//
// Writers pay two hashes a row and a copy; what the tree costs is paid by a thread of its own, or
// by whoever asks for the tree, which is up to date for him. A long row that changes again and again is
// hashed only now and then (unhashed_rows.h). After a crash, the leaves of such rows are read anew.
//
// After a start the tree is what the file says and the journal has since. Where that isn't all (the
// loss of power took the end of the journal, the disk was full, it is the first start with trees)
// slots are *stale*: their rows are read in the background, a range of slots at a time, while the
// node serves. The same is done with slots that have outgrown their depth, and after FLUSHDB.
//
// TreeVerifier (tree_verifier.h) checks the rows against the tree.
//
// Locks, in the order in which they are taken: read_mutex_, hashing_mutex_, the keyspace's,
// tree_mutex_, noted_mutex_.
//
// Invariants
//   1. The tree with what is noted is the sum over the covered rows (storage/keyspace/commit/row_changes.h) of all
//      slots that aren't stale. An unhashed row counts with its listed mark.
//   2. A file stands for a commit that is durable, and has no unhashed row.
//
// Thread safety: any thread.
#pragma once

#include <array>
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
#include "server/cluster/trees/slot_marks.h"
#include "server/cluster/trees/tree_journal.h"
#include "server/cluster/trees/tree_verifier.h"
#include "server/cluster/trees/unhashed_rows.h"
#include "storage/keyspace/commit/commit_listener.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

struct RowTreesOptions {
  /// Of the file and the journal; made if it isn't there. Empty: nothing is kept over restarts.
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
  uint64_t unhashed_rows = 0;
  uint64_t rebuilt_slots = 0;      // since the start
  uint64_t rows_read = 0;          // for that
  uint64_t session_rows_read = 0;  // by reconcile sessions
  uint64_t saves = 0;
  uint64_t journal_bytes = 0;
  std::string journal_error;  // empty: it takes what it is given
};

class RowTrees final : private CommitListener {
 public:
  /// `keyspace` outlives this, and has committed nothing since it was opened. Errors are the
  /// engine's; files that can't be used are only logged.
  static Result<std::unique_ptr<RowTrees>> open(Keyspace& keyspace, const RowTreesOptions& options);
  /// Nothing may be committed any more.
  ~RowTrees() override;

  /// Gives the tree with all that was committed before, settled. Holds off its upkeep while it
  /// lives; who has it must not wait for the keyspace's lock.
  class Access {
   public:
    const Tree& tree() const { return *trees_->tree_; }
    /// Lets go of the tree, so that the keyspace may be written to; and has it anew.
    void release();
    void acquire();

   private:
    friend class RowTrees;
    explicit Access(RowTrees& trees) : trees_(&trees) { acquire(); }
    RowTrees* trees_;
    std::unique_lock<std::mutex> lock_;
  };
  /// kUnavailable while slots among `slots` are stale: how many.
  Result<Access> access(const SlotRanges& slots);
  /// Whether access() would have it within some ten microseconds: nobody holds it now, and what is
  /// on its way to it is little.
  bool at_hand() const;
  /// The tree and the rows as of one moment. Writers wait for about a millisecond; what is frozen
  /// holds back the engine from removing what is replaced, and should not live for hours.
  struct Frozen {
    std::unique_ptr<const Tree> tree;
    FrozenRows rows;
    std::vector<uint16_t> databases;  // as databases()
  };
  /// `at_that_moment`, if given, is called while nothing is committed. kUnavailable as access().
  Result<Frozen> freeze(const SlotRanges& slots, const std::function<void()>& at_that_moment);
  /// Reads the rows of stale slots now, until none is left.
  Status make_ready();

  /// How many keys each of the slots has, in their order, over all databases: as
  /// Keyspace::key_count() counts them, so with those expired that aren't drained. kUnavailable as
  /// access().
  Result<std::vector<uint64_t>> key_counts(const SlotRanges& slots);

  /// Those that have rows. kUnavailable as access().
  Result<SlotRanges> occupied_slots();

  /// Databases that have, or had, covered rows, by physical number, ascending.
  std::vector<uint16_t> databases() const;

  /// Writes the file now, so that the next start has nothing to do.
  Status save();
  /// Does not wait for the tree's lock, which a save or a comparison may hold for long.
  RowTreesStats stats() const;

  /// About the memory of the tree, without that of frozen copies. Takes no lock.
  uint64_t bytes() const { return tree_bytes_; }

  /// Counts rows that a session has read.
  void note_session_reads(uint64_t rows) { session_rows_read_ += rows; }

  // --- for TreeVerifier --------------------------------------------------------------------------

  Keyspace& keyspace() { return keyspace_; }
  /// While the lock is held, no slot is rebuilt, nothing is saved and no other verifier works.
  std::unique_lock<std::mutex> pause_upkeep() { return std::unique_lock(read_mutex_); }
  /// The rows, and what the tree says of them, as of one moment.
  struct FrozenLeaves {
    FrozenRows rows;
    std::vector<std::vector<Summary>> slots;  // the leaves of each slot
    std::vector<int64_t> keys;                // how many each slot has
  };
  struct FrozenLeaf {
    FrozenRows rows;
    Summary sum;
    uint64_t clears = 0;  // for correct_leaf()
  };
  /// kUnavailable if a slot is stale, or if the slot no longer has such a leaf.
  Result<FrozenLeaves> freeze_leaves(const SlotRange& range);
  Result<FrozenLeaf> freeze_leaf(const TreeLeaf& leaf);
  /// Adds `difference` to the leaf at the position. False, and no change, if the tree was cleared
  /// since `frozen`. Upkeep must have been paused since then.
  bool correct_leaf(const FrozenLeaf& frozen, uint64_t position, const Summary& difference);
  /// Has the slot rebuilt from its rows in the background.
  void rebuild_later(uint16_t slot);
  /// Rebuilds the slots from their rows now. Errors are the engine's.
  Status read_slots(const SlotRange& range);

 private:
  // What was committed and isn't in the tree yet.
  struct Noted {
    KilledRows killed = KilledRows::kNone;  // before `changes`
    std::vector<MarkChange> changes;
    uint64_t commit = 0;  // the last one; 0: none
  };
  // A range of slots whose rows are being read, and their changes that the reader has yet to take.
  struct Reading {
    SlotRange range;
    bool spoiled = false;  // rows died meanwhile that weren't named
    std::vector<MarkChange> changes;
  };

  // What is to replace the leaves and the count of a slot that is being read.
  struct NewSlot {
    SlotSums sums;
    int64_t keys = 0;
  };

  // While it lives, no row is unhashed. Its maker must not hold the keyspace's lock.
  class AllHashed {
   public:
    explicit AllHashed(RowTrees& trees);
    ~AllHashed() { --trees_.hashers_; }
    AllHashed(const AllHashed&) = delete;
    AllHashed& operator=(const AllHashed&) = delete;

   private:
    RowTrees& trees_;
  };

  RowTrees(Keyspace& keyspace, const RowTreesOptions& options);

  void committing(const CommitView& commit) override;
  void committed(const CommitView& commit, bool stored) override;
  void rows_reset(KilledRows killed) override;

  std::string file() const { return options_.dir + "/sums"; }
  Status load();
  bool load_file(uint64_t stored);
  void correct_leaves(const std::vector<uint64_t>& positions);
  void note(std::span<const MarkChange> changes);
  void hash_rows();
  void note_hashed(const std::string& row_key, const Result<RowMark>& mark);
  /// Keyspace::freeze(), at a moment at which no row is unhashed.
  FrozenRows freeze_rows(const std::function<void()>& at_that_moment);
  void make_stale(uint16_t slot);
  /// The tree's lock, with all in it that was committed before; not settled.
  std::unique_lock<std::mutex> catch_up();
  void catch_up(Noted noted);
  Noted take_noted();
  void clear(bool stale);
  void count_bytes();
  Status check_ready(const SlotRanges& slots) const;
  void apply(std::span<const MarkChange> changes);
  void apply(const MarkChange& change);
  void note_outgrown(uint16_t slot);
  void note_shrunk_slots();
  bool has_wanted_slots() const { return stale_slots_ + outgrown_slots_ != 0; }
  std::optional<SlotRange> next_to_read();
  Status read_next_slots();
  Status rebuild_slots(const SlotRange& range);
  std::vector<NewSlot> begin_new_slots(const SlotRange& range);
  static void add_changes(const Reading& since, std::span<NewSlot> slots);
  void keep_up(std::span<NewSlot> slots);
  void replace_slot(uint16_t slot, NewSlot& with);
  bool save_due();
  void run();
  std::chrono::milliseconds upkeep();

  Keyspace& keyspace_;
  const RowTreesOptions options_;

  mutable std::mutex tree_mutex_;  // guards the tree and all down to noted_mutex_
  std::unique_ptr<Tree> tree_;
  uint64_t clears_ = 0;   // how often tree_ was replaced by an empty one
  uint64_t applied_ = 0;  // the last commit in the tree
  uint64_t changes_since_save_ = 0;
  std::vector<int64_t> keys_;   // by slot; how many
  std::vector<bool> stale_;     // by slot
  std::vector<bool> outgrown_;  // the same
  std::atomic<uint64_t> stale_slots_{0};  // stats() reads this and the next one without the lock
  std::atomic<uint64_t> tree_rows_{0};    // Tree::rows()
  std::atomic<uint64_t> tree_bytes_{0};
  uint64_t outgrown_slots_ = 0;
  std::chrono::steady_clock::time_point shrunk_at_ = std::chrono::steady_clock::now();
  std::vector<MarkChange> spare_changes_;  // empty; its memory is for noted_
  size_t read_from_ = 0;                   // where next_to_read() looks first

  mutable std::mutex noted_mutex_;  // guards down to read_mutex_
  Noted noted_;
  TreeJournal journal_;
  std::optional<Reading> reading_;
  uint64_t databases_ = 0;  // that have, or had, covered rows: by database_bit()

  // Of the commit that is under way; guarded by the keyspace's lock.
  KilledRows killed_ = KilledRows::kNone;
  std::vector<MarkChange> marks_;

  UnhashedRows unhashed_;
  std::atomic<uint32_t> hashers_{0};  // how many AllHashed there are
  std::mutex hashing_mutex_;          // one hashes rows at a time

  std::mutex read_mutex_;  // one reads slots, verifies or saves at a time; taken before the others

  std::atomic<uint64_t> rebuilt_slots_{0};
  std::atomic<uint64_t> rows_read_{0};
  std::atomic<uint64_t> session_rows_read_{0};
  std::atomic<uint64_t> saves_{0};
  std::atomic<bool> has_file_{false};  // that the journal continues

  // Of the thread alone.
  uint64_t applied_at_upkeep_ = 0;
  std::chrono::steady_clock::time_point hashed_at_ = std::chrono::steady_clock::now();
  std::chrono::milliseconds upkeep_interval_{1};  // grows while nothing changes

  std::mutex thread_mutex_;
  std::condition_variable wake_;
  std::atomic<bool> is_resting_{false};  // the thread pauses long, and a commit wakes it
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace syntropy

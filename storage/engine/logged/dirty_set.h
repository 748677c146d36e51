// DirtySet: all that the log holds and the tables may lack, as readers see it. It is a stack of
// DirtyTables, one for each segment. Commits change the *active* one on top. The others are *frozen*,
// and wait for their write-back.
//
// The rule for readers: a commit stages its keys, appends itself to the log, and only then applies
// its values, all in one moment. So a reader sees whole commits, and only those that a sync covers.
//
// A key that the active table has already is changed in place, if no reader and no snapshot has its
// block (row_block.h). The block knows the key's number, so the table isn't touched. A row for which the
// table has a patch chain (chain_writer.h) is changed in place too, though only the row cache holds it.
//
// Invariants
//   1. A frozen table never changes.
//   2. A frozen table leaves the stack only when the tables hold all of it, or the log has lost it.
//   3. A block whose log sequence is above `active_since_` is the newest value of its key in the
//      active table. The table holds that block, unless its number is kChainedNumber.
//
// Thread safety: one thread at a time stages, applies and pushes; it may read the entries of the
// active table without the lock. All other functions are for any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/engine/engine.h"
#include "storage/engine/logged/dirty_table.h"
#include "storage/engine/logged/dirty_value.h"
#include "storage/engine/logged/segment_replay.h"
#include "storage/engine/wal/value_patch.h"

namespace syntropy {

/// The log number of a block for which a table has a patch chain.
inline constexpr uint32_t kChainedNumber = UINT32_MAX;

inline PatchSearch patch_search_for(PriorValue prior) {
  return prior == PriorValue::kSimilar ? PatchSearch::kThorough : PatchSearch::kQuick;
}

struct DirtyChange {
  RowRef block;  // the key, and the value unless it is erased
  bool erases = false;
  PriorValue prior = PriorValue::kUnknown;
  DirtyEntry* entry = nullptr;  // set by DirtySet::stage()
  /// Not null: it stands in for `block` and `entry`. After stage(), it may be made in place.
  BlockChange* replacement = nullptr;
  RowRef partial = {};  // set by DirtySet::stage() if it has made `block` of a partial block
  /// Set by ChainWriter in place of `replacement`: `block` is a chain that ends with this change.
  BlockChange* chained = nullptr;
};

struct DirtyRead {
  const DirtyEntry* entry = nullptr;  // of the view's tables()[layer]
  size_t layer = 0;
  // Set by DirtySet::View::read(), from that entry alone.
  std::optional<RowRef> value = {};  // nullopt: the key was not dirty yet; empty: it is erased
  bool is_chain = false;
};

class DirtySet {
 public:
  using Tables = std::vector<std::shared_ptr<DirtyTable>>;  // the newest first

  /// The dirty keys as of one commit. While it lives, it keeps its tables and their versions in memory.
  class View {
   public:
    View(DirtySet& set, Tables tables, uint64_t sequence)
        : set_(set), tables_(std::move(tables)), sequence_(sequence) {}
    ~View();
    View(const View&) = delete;
    View& operator=(const View&) = delete;

    const Tables& tables() const { return tables_; }
    /// As DirtySet::find().
    DirtyValue find(std::string_view key) const;
    /// Reads several entries, whose waits for memory overlap. Commits wait meanwhile.
    void read(std::span<DirtyRead> reads) const;
    /// As EngineSnapshot::has(). It also knows the blocks of tables that have been written back.
    bool has(const RowBlock& current) const;

   private:
    DirtySet& set_;
    const Tables tables_;
    const uint64_t sequence_;
  };

  /// `table` becomes the active one. It has the outcome of the commits up to `sequence`.
  DirtySet(std::shared_ptr<DirtyTable> table, uint64_t sequence)
      : tables_{std::move(table)}, sequence_(sequence), active_since_(sequence) {}

  DirtyValue find(std::string_view key) const;
  /// The key with that number in the table of a segment, and its value as of that table. nullopt: there is none.
  std::optional<DirtyValue> find_in(uint64_t segment, uint32_t number, std::string* key) const;
  /// Whether a table other than `except` has the key. Retired tables count until they are freed.
  bool names(std::string_view key, const DirtyTable* except) const;
  /// Whether a commit of the active table has written the block. For the thread that stages.
  bool is_of_active_table(const RowBlock& block) const {
    return block.log_sequence() > active_since_;
  }
  /// Whether the active table has the block's key.
  bool is_active(const RowBlock& block) const;
  /// No table leaves the stack while `at_that_moment` runs: it may take a snapshot of the tables that
  /// fits the view. The view must be gone before this set is.
  std::shared_ptr<const View> view(const std::function<void()>& at_that_moment);
  Tables tables() const;

  /// Finds or makes the entry of each change in the active table, except of those that may be made in
  /// place. Readers see nothing of that.
  void stage(std::span<DirtyChange> changes);
  /// Shows the staged changes to readers, as the commit `sequence`.
  void apply(std::span<DirtyChange> changes, uint64_t sequence);
  /// The same for a commit of the log. `segment` has the active table. False as in SegmentReplay::apply().
  bool replay(SegmentReplay& segment, std::span<const LoggedChange> changes, uint64_t sequence);
  /// Takes the `count` newest tables off the stack, and puts `table` in their place, as push() does.
  void rewind(size_t count, std::shared_ptr<DirtyTable> table, uint64_t sequence);
  /// Freezes the active table. `table` takes its place, and has the commits up to `sequence`.
  void push(std::shared_ptr<DirtyTable> table, uint64_t sequence);

  /// Takes the oldest table, which is frozen, off the stack.
  void retire_oldest();
  /// Frees the retired tables that no view uses any more. That takes long, so readers leave it to this.
  void free_retired();
  /// Adds the memory of the keys between each two of `bounds`, as in Engine::sizes().
  void add_sizes(const std::vector<std::string>& bounds, std::span<uint64_t> sizes) const;
  /// The memory of all tables, also of the retired ones that views still use.
  size_t bytes() const;

 private:
  bool suits_in_place(const BlockChange& change) const;
  bool try_in_place(BlockChange& change, uint64_t sequence, bool is_in_table) const;
  void apply_to_cached_row(BlockChange& change, uint64_t sequence) const;

  mutable std::mutex mutex_;  // guards all below, and the active table
  Tables tables_;
  Tables retired_;
  uint64_t sequence_;                // the last commit that readers see
  uint64_t active_since_;            // the last commit before those of the active table
  std::vector<uint64_t> snapshots_;  // the sequence number of each view, ascending
};

}  // namespace syntropy

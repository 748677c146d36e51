// UnhashedRows: long rows whose newest value the tree has no mark of yet.
//
// Hashing a long row costs more than a small change of it. So if a commit splices a row that an earlier
// commit has written, the tree keeps the old mark, and the row is listed here with that mark. Further
// changes then cost the trees nothing. RowTrees hashes the listed rows before anybody reads the tree.
//
// Invariants
//   1. A listed row is covered, and has at least RowBlock::kMinPartialBytes.
//   2. If a block's tag is the present epoch, its row is listed. That saves a search of the list.
//
// Thread safety: size() from any thread. All else under the keyspace's lock. The functions for a
// commit need it exclusively; the others need it shared, and one thread at a time.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/cluster/trees/tree_journal.h"
#include "storage/keyspace/commit/row_changes.h"

namespace syntropy {

class UnhashedRows {
 public:
  // Whoever reads the tree waits until all are hashed: for some tenths of a second at these limits.
  static constexpr size_t kMaxRows = size_t{1} << 17;
  static constexpr size_t kMaxBytes = size_t{1} << 30;

  size_t size() const { return size_.load(std::memory_order_acquire); }

  // --- for a commit: stage() each of its rows, then commit() or abort() ----------------------------

  /// What the tree and the journal are to get of the change; nullopt: nothing. Unless `may_defer`,
  /// the row is hashed now, and is not listed afterwards.
  std::optional<MarkChange> stage(const RowChange& change, bool may_defer);
  void commit();
  void abort();
  /// The tree has been cleared.
  void clear();

  // --- for hashing ---------------------------------------------------------------------------------

  /// The keys of at most `count` listed rows. Empty: none is listed.
  std::vector<std::string> some_keys(size_t count) const;
  /// Takes the row off the list, and returns the mark that the tree has of it. nullopt: it isn't listed.
  std::optional<RowMark> remove(std::string_view row_key);

 private:
  struct Row {
    std::string key;
    RowMark mark;      // that the tree has
    size_t bytes = 0;  // of its value, when it was listed
  };
  using Rows = std::unordered_multimap<uint64_t, Row>;  // by RowBlock::hash()

  Rows::iterator find(uint64_t hash, std::string_view key);
  MarkChange stage_leaving(Rows::iterator listed, const RowBlock* after);
  void erase(Rows::iterator row);

  Rows rows_;
  uint64_t epoch_ = 1;  // ends whenever a row leaves the list
  size_t bytes_ = 0;
  std::atomic<size_t> size_{0};
  // Of the commit that is under way.
  std::vector<std::pair<uint64_t, Row>> entering_;
  std::vector<Rows::iterator> leaving_;
};

}  // namespace syntropy

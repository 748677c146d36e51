// TreeVerifier: checks a store's rows against its trees, and mends what the disk has changed or lost
// (docs/internals/merkle.md). The trees know every row that was written, so they can name the wrong rows, and
// recognize the right ones among those of another node.
//
// Invariant: no row gets in that the trees don't stand for.
//
// Errors are the engine's, or kUnavailable while the slots are stale, unless a function names others.
// Mended records go to the tables, in every role, and Engine::flush() makes them durable.
//
// Thread safety: one thread, which may wait for the disk and doesn't hold the keyspace's lock. Several
// verifiers may work on the same trees; they take turns.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "merkle/reconcile_message.h"
#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"

namespace syntropy {

class Engine;
class RowTrees;

/// A node of the tree that has no others below it (merkle/tree.h).
struct TreeLeaf {
  unsigned level = 0;
  uint64_t index = 0;
};

/// Where the trees and the rows of some slots disagree.
struct TreeVerdict {
  uint64_t rows = 0;                   // read
  std::vector<uint16_t> wrong_slots;   // also those where only a count was wrong; it is recounted
  std::vector<std::string> rotten;     // the encoded keys of rows that aren't what was written
  std::vector<uint64_t> lost;          // the positions of rows that were written and aren't there
  uint64_t unnamed_leaves = 0;         // in which too many rows are wrong to name them
  std::vector<TreeLeaf> wrong_leaves;  // all, ascending
  /// Of the wrong slots: those whose rows are right, and whose index records are still wrong (mend_index.h).
  std::vector<uint16_t> wrong_indexes;
};

struct MendedLeaf {
  uint64_t rows = 0;  // that are right again
  uint64_t left = 0;  // that are still wrong, as far as they are known; 0: none
};

class TreeVerifier {
 public:
  /// `trees` must outlive this.
  explicit TreeVerifier(RowTrees& trees) : trees_(trees) {}

  /// Reads all rows and index records of the slots. On a writer without a damaged file, it rebuilds the
  /// index of a slot whose rows are right and whose index is wrong.
  Result<TreeVerdict> verify(const SlotRange& range);
  /// Takes another node's row in place of one that is rotten or lost here. kInvalidArgument: it is
  /// not the very row that the trees miss. kUnavailable also if the row was written to meanwhile.
  Status mend(const std::string& row_key, std::string_view row_value);
  /// `theirs` are all rows that another node has in a wrong leaf. Takes those that the disk has lost
  /// or changed here, and removes rows that have come back. kInvalidArgument: there is no such leaf.
  Result<MendedLeaf> mend_leaf(const TreeLeaf& leaf, std::span<const ReconcileRow> theirs);

 private:
  RowTrees& trees_;
};

/// Calls `read` under a ReadAroundDamage. A read learns of a damaged block by failing at it, so `read` is
/// called again as long as its failures make more damaged places known. Returns its last result.
Status read_around_damage(const Engine& engine, const std::function<Status()>& read);

}  // namespace syntropy

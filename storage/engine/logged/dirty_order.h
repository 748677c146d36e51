// DirtyOrder: dirty entries in the order of their keys, for iterators and the write-back.
//
// A writer only appends new entries to a list; changing an entry again costs nothing here. Whoever
// needs the order sorts that list into a *run*. Runs never change, so a reader walks them without a
// lock. Short runs are merged, so there are few of them.
//
// Thread safety: any thread. A DirtyCursor belongs to one thread.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "storage/engine/logged/dirty_entry.h"

namespace syntropy {

struct OrderedEntry {
  std::array<uint64_t, 2> prefix;  // the first 16 bytes of the key: they decide most comparisons
  const DirtyEntry* entry;
};
using DirtyRun = std::vector<OrderedEntry>;
using DirtyRuns = std::vector<std::shared_ptr<const DirtyRun>>;

/// How many entries of the run have a key below `key`.
size_t rank_in_run(const DirtyRun& run, std::string_view key);

class DirtyOrder {
 public:
  /// The entry has a key that no other one has, and outlives all runs.
  void add(const DirtyEntry* entry);
  /// Sorts what was added since the last call. The result has every entry once.
  DirtyRuns runs();

 private:
  std::mutex runs_mutex_;  // taken before unsorted_mutex_
  DirtyRuns runs_;
  std::mutex unsorted_mutex_;
  std::vector<const DirtyEntry*> unsorted_;
};

/// Walks several runs as one. It is past the end until seek() is called.
class DirtyCursor {
 public:
  /// Of entries with the same key, the one with the lowest `layer` comes first.
  void add(const DirtyRuns& runs, size_t layer);

  /// To the first entry whose key is not below `key`.
  void seek(std::string_view key);
  void next();
  bool valid() const { return !heap_.empty(); }
  const DirtyEntry& entry() const { return *heap_.front().at->entry; }
  size_t layer() const { return heap_.front().layer; }

 private:
  struct Source {
    std::shared_ptr<const DirtyRun> run;
    size_t layer = 0;
  };
  struct Position {
    const OrderedEntry* at = nullptr;
    const OrderedEntry* end = nullptr;
    size_t layer = 0;
  };
  static bool comes_after(const Position& a, const Position& b);

  std::vector<Source> sources_;
  std::vector<Position> heap_;  // of the runs that have entries left; the first key is in front
};

}  // namespace syntropy

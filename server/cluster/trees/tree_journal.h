// TreeJournal: what has changed since the trees were saved (tree_file.h), up to the engine's checkpoint. It has
// one file for each segment of the log, which is durable before the checkpoint moves behind that segment. What
// follows the checkpoint is in the log itself. So no crash and no loss of power takes anything from the trees.
//
// Files `journal-<offset of the segment, 16 hexadecimal digits>`, each with one TreeChanges (record_sums.h):
//
//   file  := "SYNJOUR1" from:point to:point flags:u8 databases:u64 stale keys removed added check:u64
//   flags := 1 if it clears the trees, + 2 if dead rows are covered                  (little-endian)
//   stale := n:varint slot:u16*n
//   keys  := n:varint (slot:u16 delta:i32)*n
//   removed, added := n:varint (element:u64 check:u64)*n
//
// `point` is in storage/base/log_point.h. `check` is XXH3, 64 bits, of all before it.
//
// A file that can't be written (no room, mostly) stops no write-back. It leaves a gap, so the next start
// rebuilds the trees, unless they are saved before.
//
// Thread safety: append() by one thread at a time; all else by any thread.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "server/cluster/trees/record_sums.h"
#include "storage/base/status.h"

namespace syntropy {

std::string encode_tree_changes(const TreeChanges& changes);
/// kCorruption when the bytes are not exactly one file.
Result<TreeChanges> decode_tree_changes(std::string_view bytes);

class TreeJournal {
 public:
  /// `dir` exists.
  explicit TreeJournal(std::string dir) : dir_(std::move(dir)) {}

  /// Brings `tree` from its point to `checkpoint`, and removes the files that are not on that way.
  /// kIncomplete: they don't lead there. Other errors are those of a file.
  Status replay(const LogPoint& checkpoint, StoredTree* tree);
  /// Durable when it returns, unless Stats::status says otherwise.
  void append(const TreeChanges& changes);
  /// Removes the files of the segments before `offset`, and those that this object has not written or replayed.
  void forget(uint64_t offset);

  struct Stats {
    uint64_t files = 0;
    uint64_t bytes = 0;
    Status status = {};  // why there is a gap
  };
  Stats stats() const;

 private:
  std::string path_of(uint64_t offset) const;

  const std::string dir_;
  mutable std::mutex mutex_;            // guards all below; it is held for no I/O
  std::map<uint64_t, uint64_t> files_;  // their bytes, by their offsets
  Status status_;
  uint64_t failed_offset_ = 0;  // of the last file that could not be written
};

}  // namespace syntropy

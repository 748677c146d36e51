// CommitRecord: the commits that a node keeps for an archiver, as backup items (docs/internals/backup-format.md).
//
// Invariant: all commits of one chunk were made while the node had the same slots.
//
// Thread safety: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "storage/base/slot_ranges.h"

namespace syntropy {

class CommitRecord {
 public:
  struct Chunk {
    std::string items;
    uint64_t offset = 0;              // of the replication log, behind these commits
    SlotRanges slots;                 // of these commits
    std::optional<uint64_t> next_ms;  // the time of the next commit; nullopt: there is none yet
  };

  /// Begins anew, at that offset of the replication log.
  void reset(SlotRanges slots, uint64_t offset);
  /// Notes a commit at that Unix time, after which the log is at `offset`. `items` may be empty.
  void add(uint64_t time_ms, uint64_t offset, std::string items);
  /// Later commits are of these slots.
  void change_slots(uint64_t time_ms, const SlotRanges& slots);
  /// Forgets the commits that end at or before `offset`.
  void discard_up_to(uint64_t offset);
  /// The oldest commits, about 8 MiB at most.
  Chunk take();

  /// After the last commit.
  uint64_t offset() const { return offset_; }
  /// About the memory that the commits take.
  size_t bytes() const { return bytes_; }

 private:
  struct Commit {
    uint64_t time_ms = 0;
    uint64_t offset = 0;
    std::string items;
    std::optional<SlotRanges> new_slots = {};

    size_t bytes() const { return sizeof(Commit) + items.size(); }
  };

  void push(Commit commit);
  void pop();

  std::deque<Commit> commits_;
  SlotRanges taken_slots_;  // of the last chunk
  uint64_t offset_ = 0;
  size_t bytes_ = 0;
};

}  // namespace syntropy

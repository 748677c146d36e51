// LogIndex: which offsets of the write-ahead log lie in which file, which lineages wrote them, and which
// segments must stay on disk.
//
// Invariants
//   1. The segments ascend by their files and by their offsets, and none ends beyond the log.
//   2. Offsets lie between two segments only before a restart of the log (log_format.h).
//   3. No lineage of the history starts beyond the log.
//
// Thread safety: any thread. No call waits for the disk.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "storage/engine/commit_log.h"
#include "storage/engine/lineage.h"

namespace syntropy {

/// The file has the log from `begin` up to `end`, from its first byte on.
struct SegmentSpan {
  uint64_t file = 0;
  uint64_t begin = 0;
  uint64_t end = 0;
};

class LogIndex {
 public:
  /// The log has no segment from here on, and ends at `end`.
  void reset(History history, uint64_t end);
  /// Puts a segment before all others.
  void add_older_segment(const SegmentSpan& segment);
  /// An empty segment follows. `begin` is not below the log's end.
  void add_segment(uint64_t file, uint64_t begin, const LineageId& lineage);
  /// The newest segment has grown.
  void extend(uint64_t end);
  /// The files hold nothing from `offset` on that can be trusted. The log's end stays.
  void distrust(uint64_t offset);
  /// The log ends at `offset`, which is not below begin(). A segment that begins there goes.
  void truncate(uint64_t offset);

  uint64_t begin() const;
  LogPosition position() const;
  /// The last kMaxLineages lineages that start at `offset` or before.
  History history_up_to(uint64_t offset) const;
  /// The first segment that ends beyond `offset`. It begins beyond `offset` if no file has that byte.
  std::optional<SegmentSpan> find(uint64_t offset) const;
  /// The last segment that begins at `offset` or before.
  std::optional<SegmentSpan> last_from(uint64_t offset) const;
  /// Those that end beyond `offset`.
  std::vector<SegmentSpan> segments_after(uint64_t offset) const;

  // As in CommitLog.
  void set_backlog_bytes(uint64_t bytes);
  std::unique_ptr<LogHold> hold(uint64_t offset, uint64_t max_bytes);
  /// Forgets the oldest segments before `first_needed_file`, as far as the backlog and the holds let them go.
  /// Returns the first file that has to stay.
  uint64_t drop_obsolete(uint64_t first_needed_file);

 private:
  class Hold;
  struct Held {
    uint64_t offset = 0;
    uint64_t max_bytes = 0;
  };

  bool is_kept(const SegmentSpan& segment) const;

  mutable std::mutex mutex_;  // guards all below
  std::deque<SegmentSpan> segments_;
  History history_;  // may be longer than kMaxLineages, so that a truncation finds the older ones
  uint64_t begin_ = 0;
  uint64_t end_ = 0;
  uint64_t backlog_bytes_ = 0;
  std::list<Held> holds_;
};

}  // namespace syntropy

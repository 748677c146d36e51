// CommitCursor: reads a CommitLog commit by commit, and checks each one. It keeps about a megabyte of the log
// in memory, or one longer commit. It doesn't keep the log on disk: its owner needs a LogHold for that.
//
// Thread safety: one thread at a time. It may wait for the disk.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/engine/commit_log.h"
#include "storage/engine/wal/log_format.h"

namespace syntropy {

class CommitCursor {
 public:
  /// A commit begins at `offset`. `log` must outlive the cursor, and must not be truncated below what it has read.
  CommitCursor(CommitLog& log, uint64_t offset) : log_(log), offset_(offset) {}

  /// Where the next commit begins.
  uint64_t offset() const { return offset_; }
  /// The next commit, which is valid until the next call. nullopt: none ends at or before `limit`.
  /// Errors are those of CommitLog::read(), and kCorruption; the cursor then stays where it is.
  Result<std::optional<LogCommit>> next(uint64_t limit);

 private:
  Status fill(uint64_t bytes, uint64_t limit);

  CommitLog& log_;
  uint64_t offset_;
  std::string held_;  // the log from offset_ - used_ on
  size_t used_ = 0;
};

/// Shows `visit` the commits from `begin` up to `end`, until it returns an error. Other errors are those of
/// CommitCursor::next(), and kInvalidArgument if no commit ends at `end`.
Status for_each_commit(CommitLog& log, uint64_t begin, uint64_t end,
                       const std::function<Status(const LogCommit&)>& visit);

}  // namespace syntropy

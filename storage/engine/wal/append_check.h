// AppendCheck: whether a follower may append what its leader has sent. The bytes must be whole, intact commits
// that continue the log, and each must fit its segment (segment_check.h).
//
// Thread safety: one thread at a time: the one that appends.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "storage/base/status.h"
#include "storage/engine/commit_log.h"
#include "storage/engine/wal/logged_changes.h"
#include "storage/engine/wal/segment_check.h"

namespace syntropy {

class AppendCheck {
 public:
  /// `log` outlives this.
  explicit AppendCheck(CommitLog& log) : log_(log) {}

  /// Ok: the caller appends the commits. Errors as CommitLog::append(), and those of reading the log.
  Status admit(std::string_view commits);
  /// The log has changed in another way. `begin`: where the segment begins that the next commit may continue.
  /// nullopt: the next commit must begin one.
  void reset(std::optional<uint64_t> begin);

 private:
  Status admit(const LogCommit& commit, uint64_t end);
  Status load_segment(uint64_t end);
  Status add_changes(const LogCommit& commit);

  CommitLog& log_;
  std::optional<uint64_t> segment_begin_;  // nullopt: no segment is open
  std::optional<SegmentCheck> segment_;    // nullopt: it has to be read from the log
  LoggedChanges decoded_;
};

}  // namespace syntropy

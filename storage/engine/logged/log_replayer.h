// LogReplayer: takes the commits of the log that readers have yet to see into the dirty set, and tells the
// listeners. A start, a follower and a promotion all go through it.
//
// Thread safety: one thread at a time: the one that may change the dirty set.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "storage/engine/commit_log.h"
#include "storage/engine/logged/active_segment.h"
#include "storage/engine/logged/dirty_set.h"
#include "storage/engine/logged/segment_replay.h"
#include "storage/engine/wal/commit_cursor.h"
#include "storage/engine/wal/logged_changes.h"

namespace syntropy {

class LogReplayer {
 public:
  /// How much may wait for its write-back when the replay begins another segment.
  struct Room {
    uint64_t bytes = UINT64_MAX;
    size_t segments = SIZE_MAX;
  };

  /// All of them outlive this. `index` is that of `log`.
  LogReplayer(CommitLog& log, const LogIndex& index, DirtySet& dirty, ActiveSegment& active,
              const Checkpointer& checkpointer, const std::vector<LogListener*>& listeners)
      : log_(log),
        index_(index),
        dirty_(dirty),
        active_(active),
        checkpointer_(checkpointer),
        listeners_(listeners) {}

  /// As CommitLog::apply(), up to `limit`. Errors are those of reading the log, and kCorruption if a commit
  /// doesn't fit its segment.
  Result<CommitLog::Applied> replay(uint64_t limit, uint64_t max_bytes, Room room);
  /// The log is about to be cut at `offset`, and readers must see nothing beyond it. `begin` is where the segment
  /// of the cut begins, or `offset` if that segment is closed. kInvalidArgument: no commit ends at `offset`.
  /// After that error nothing has changed.
  Status rewind(uint64_t begin, uint64_t offset);
  /// Frees its memory.
  void release();

  /// Calls LogListener::applied() for each commit from `begin`, where a segment begins, up to `end`.
  Status repeat(uint64_t begin, uint64_t end, std::span<LogListener* const> listeners);

 private:
  Status apply(const LogCommit& commit);

  CommitLog& log_;
  const LogIndex& index_;
  DirtySet& dirty_;
  ActiveSegment& active_;
  const Checkpointer& checkpointer_;
  const std::vector<LogListener*>& listeners_;
  std::optional<CommitCursor> cursor_;
  // Of the commit under way.
  LoggedChanges decoded_;
  std::vector<CommitChange> described_;
};

/// What listeners are told of a commit.
AppliedCommit applied_commit(uint64_t segment, const CommitHeader& header,
                             std::span<const CommitChange> changes, std::string_view attachments);

}  // namespace syntropy

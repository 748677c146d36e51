// Replay: reads the write-ahead log from the tables' checkpoint on, and gives the outcome of its commits.
//
//   1. Each segment is read up to its first commit that is cut off, damaged, or doesn't continue the
//      commits that were applied. So the outcome is always that of a prefix of the commits.
//   2. A later segment may continue that prefix: a node that restarts, or that recovers from a
//      failed write, leaves the old tail as it is and begins a new segment.
//   3. Every intact header says how far the log was durable, also one that lies behind a hole. If the
//      prefix ends before that, the disk has lost what it had promised to keep: that is damage.
//      Otherwise the power went before a sync, and nothing that was lost had been promised.
//
// Damage to the very last commits has no later header to show it. Two signs tell it from a torn write
// (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018):
//
//   4. After each sync, and before anybody is told of it, the log writes the *synced mark*. The mark is not
//      synced itself. So it is exact after the end of a process, and may be too low after a power loss.
//   5. A torn write ends the file within a commit, or leaves only zeros. Any other commit that fails its
//      check may have been synced.
//
// Thread safety: changes nothing; any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "storage/base/status.h"
#include "storage/engine/logged/dirty_table.h"
#include "storage/engine/wal/log_format.h"
#include "storage/engine/wal/segment_files.h"

namespace syntropy {

/// A replay reads so many bytes of a segment at a time, or one longer commit.
inline constexpr uint64_t kReplayWindowBytes = uint64_t{1} << 20;

enum class ReplayScope {
  kPrefix,       // as above
  kAllSegments,  // the beginning of every segment, whatever is lost before it: for a salvage
};

struct LogSurvey {
  uint64_t segments = 0;
  uint64_t commits = 0;    // that were applied
  bool lost_tail = false;  // what is lost had never been synced: no damage
  /// The last commits are lost, and were synced or may have been. No intact commit follows them, so a
  /// start has nothing to give up and need not ask the operator.
  bool damaged_tail = false;
  Status damage = {};  // ok, or kCorruption: which segment is missing or has lost synced commits
  /// A write-back was under way, and the commits that would complete it are lost. So the tables with
  /// the replayed commits are no prefix of the writes.
  bool breaks_tables = false;
};

struct ReplayedLog {
  std::shared_ptr<DirtyTable> table;
  uint64_t sequence = 0;  // of the last commit that was applied, or the checkpoint's
  LogSurvey survey = {};
};

/// Errors: those of reading the files, and kCorruption if an intact commit is ill-formed.
Result<ReplayedLog> replay_log(SegmentFiles& files, const LogCheckpoint& checkpoint,
                               ReplayScope scope);

}  // namespace syntropy

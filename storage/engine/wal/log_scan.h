// A scan reads the files of the write-ahead log from the tables' checkpoint on. It finds where the log ends,
// and whether the disk has lost anything.
//
//   1. Each segment is read up to its first commit that is cut off, damaged, or doesn't continue the
//      commits before it. So a scan always finds a prefix of the commits. Zeros up to the end of a file
//      are preallocated (segment_files.h).
//   2. A later segment may continue that prefix: a store that recovers from a failed write
//      leaves the old tail as it is and begins a new segment.
//   3. Every intact header says how far the log was durable, also one that lies behind a hole. If the
//      prefix ends before that, the disk has lost what it had promised to keep: that is damage.
//      Otherwise the power went before a sync, and nothing that was lost had been promised.
//
// Damage to the very last commits has no later header to show it. Two signs tell it from a torn write
// (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018):
//
//   4. After each sync, and before anybody is told of it, the log writes the *synced mark*. The mark is not
//      synced itself. So it is exact after the end of a process, and may be too low after a power loss.
//   5. A torn write ends the file within a commit, or leaves a sector of the commit as it was
//      preallocated: the commit has only zeros in it. Such a sector proves nothing if the header says that the
//      commit was written with one. Any other commit that fails its check may have been synced.
//
// Thread safety: changes nothing; any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "storage/base/status.h"
#include "storage/engine/wal/log_format.h"
#include "storage/engine/wal/segment_files.h"

namespace syntropy {

/// A scan reads so many bytes of a segment at a time, or one longer commit.
inline constexpr uint64_t kScanWindowBytes = uint64_t{1} << 20;

enum class ScanScope : uint8_t {
  kPrefix,       // as above
  kAllSegments,  // the beginning of every segment, whatever is lost before it: for a salvage
};

struct LogSurvey {
  uint64_t segments = 0;
  uint64_t commits = 0;    // that were found, and have changes
  bool lost_tail = false;  // what is lost had never been synced: no damage
  /// The last commits are lost, and were synced or may have been. No intact commit follows them, so a
  /// start has nothing to give up and need not ask the operator.
  bool damaged_tail = false;
  Status damage = {};  // ok, or kCorruption: which segment is missing or has lost synced commits
  /// A write-back was under way, and the commits that would complete it are lost. So the tables with
  /// the replayed commits are no prefix of the writes.
  bool breaks_tables = false;
};

/// What a scan has to know of a format of the log.
struct LogGrammar {
  /// Offsets in the log, in the format's own unit.
  struct Header {
    uint64_t begin = 0;
    uint64_t end = 0;
    uint64_t continues = 0;  // CommitHeader::continues()
    uint64_t durable = 0;
    uint64_t bytes = 0;  // of the whole commit
    bool may_begin_file = false;
    bool may_continue_file = false;
    bool may_have_blank_sector = true;  // as it was written
  };

  size_t header_bytes;
  char first_byte;
  /// nullopt: no intact header begins there.
  std::optional<Header> (*read_header)(std::string_view bytes, LogPlace place);
  /// Of bytes with an intact header. nullopt: the commit is cut off or damaged.
  std::optional<LogCommit> (*read_commit)(std::string_view bytes);
  /// How far the mark says that the log was synced. 0: it is ill-formed.
  uint64_t (*read_mark)(std::string_view bytes);
};

/// That of log_format.h.
extern const LogGrammar kLogGrammar;

struct ScannedLog {
  uint64_t end = 0;        // of the last commit that was found, or the checkpoint's offset
  uint64_t last_file = 0;  // the last one that has bytes or should exist; at least first_file - 1
  LogSurvey survey = {};
};

/// Shows each commit to `visit`. Errors: those of reading the files, and those of `visit`.
Result<ScannedLog> scan_log(SegmentFiles& files, const LogCheckpoint& checkpoint, ScanScope scope,
                            const LogGrammar& grammar,
                            const std::function<Status(LogPlace, const LogCommit&)>& visit);

}  // namespace syntropy

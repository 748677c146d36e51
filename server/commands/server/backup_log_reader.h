// ArchiveReader: turns the commits of the write-ahead log into backup items (docs/internals/backup-format.md). The
// node's own archiver and the sessions of the tool both read with it.
//
//   change of the log                  item
//   a row, with a patch in the note    that patch (storage/keyspace/commit/archive_note.h)
//   any other row                      the row without its histories, or its removal
//   a header or a chunk of a spool     the record
//   the records flush/ and databases   a flush, and the numbers of the databases
//
// It replays the segment that it reads into a table of its own. So it takes up to the memory of one write buffer.
// It keeps nothing on disk: its owner needs a KeptLog (backup_kept_log.h).
//
// Invariants
//   1. The rows as of the start, and the items so far, give the rows at offset(). If a commit can't be
//      expressed, read() fails from then on.
//   2. The times of the items never fall, and none is at or below a Chunk::complete_ms that was given.
//
// Thread safety: one thread at a time, beside commits on any thread. It may wait for the disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/slot_ranges.h"
#include "storage/engine/commit_log.h"
#include "storage/engine/logged/segment_replay.h"
#include "storage/engine/wal/commit_cursor.h"
#include "storage/engine/wal/logged_changes.h"
#include "storage/keyspace/commit/archive_note.h"

namespace syntropy {

/// Appends the item that has the number of each database. `physical`: as Keyspace::database_mapping().
void put_database_numbers(const std::vector<uint16_t>& physical, std::string* out);
/// Whether the row belongs to the stream of a feed, and a backup of a shard with these slots has it. The
/// streams of several shards can't be told apart, so only that of a sole shard is saved.
bool saves_feed_row(std::string_view row_key, const SlotRanges& slots);
/// A backup holds no part of a site's group, and so no histories. Unset: the row has none.
std::optional<std::string> plain_backup_row(std::string_view row);

class ArchiveReader {
 public:
  struct Start {
    LogPoint point = {};    // of the store's log
    SlotRanges slots = {};  // whose rows are archived
    uint64_t floor_ms = 0;  // no commit is given an earlier Unix time
  };
  struct Bounds {
    uint64_t now_ms = 0;  // Unix time
    /// An offset that was read after `now_ms`: no commit beyond it was answered by then.
    uint64_t end = 0;
    uint64_t max_offset = UINT64_MAX;  // no commit that ends beyond it is read
  };
  struct Chunk {
    std::string items = {};
    uint64_t complete_ms = 0;  // all commits up to this Unix time were given
    bool has_more = false;     // within the bounds
  };

  /// `engine` has a log, and must outlive this.
  ArchiveReader(Engine& engine, Start start);

  /// The next commits, about 8 MiB of items at most. The error says why the archive can't go on.
  Result<Chunk> read(const Bounds& bounds);
  /// Later commits are of these slots. Returns the items that say so, as of that Unix time.
  std::string change_slots(SlotRanges slots, uint64_t time_ms);

  /// Behind the commits that were given.
  uint64_t offset() const { return offset_; }
  /// The point of offset().
  const LogPoint& point() const { return point_; }
  const SlotRanges& slots() const { return slots_; }

 private:
  Status read_commits(const Bounds& bounds, Chunk* chunk);
  Status replay(const LogCommit& commit);
  Status add_commit(const LogCommit& commit, std::string* items);
  Status add_records(std::string* items) const;
  Status add_rows(const ArchiveNote* note, std::string* items) const;
  bool is_archived_row(std::string_view key) const;
  Status name_point();

  const Engine& engine_;
  CommitLog& log_;
  SlotRanges slots_;
  Status failure_;  // ok while the archive can go on

  uint64_t offset_;
  LogPoint point_;  // of offset_, as of the last read()

  uint64_t floor_ms_;
  uint64_t last_now_ms_ = 0;     // the greatest Bounds::now_ms so far
  uint64_t last_commit_ms_ = 0;  // the greatest time in the log, less some skew for each lineage
  LineageId last_lineage_;

  std::optional<CommitCursor> cursor_;  // made by the first read of a commit
  SegmentReplay segment_;
  // Of the commit at hand.
  LoggedChanges logged_;
  std::vector<CommitChange> changes_;
};

}  // namespace syntropy

// WriteAheadLog: the files of the log. It appends commits to the newest segment, knows how far they are
// synced and committed, reads them back, and cuts them off.
//
// Failure. After an append or a sync has failed, nothing more is written through those open files, and they are
// never synced again: the kernel may have dropped their pages, and would report success. There are two ways on:
//
//   restart()  A store that is alone may have many unsynced commits, and has no copy of their bytes. It repeats
//              their outcome in a new segment.
//   rewrite()  A member may have sent those commits to others, so the same bytes must stay at the same offsets.
//              It cuts its files at the synced offset, and writes the rest again from memory.
//
// Invariants
//   1. synced() <= end(), and committed() <= end(). Only truncate() and start_over() lower them.
//   2. A segment's name is durable before anything is appended to it.
//   3. The synced mark (log_scan.h) is written before synced() rises, and never names a later offset.
//   4. The files behind the newest segment are empty.
//
// Thread safety: the caller serializes the functions for the writer. All else from any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "storage/base/status.h"
#include "storage/engine/commit_log.h"
#include "storage/engine/engine.h"
#include "storage/engine/wal/disk_timer.h"
#include "storage/engine/wal/log_format.h"
#include "storage/engine/wal/log_index.h"
#include "storage/engine/wal/log_scan.h"
#include "storage/engine/wal/log_tail.h"
#include "storage/engine/wal/segment_files.h"

namespace syntropy {

class WriteAheadLog {
 public:
  /// `files` outlive the log.
  explicit WriteAheadLog(SegmentFiles& files) : files_(files) {}

  /// Scans the files from the checkpoint on, finds the segments that were kept before it, and changes nothing.
  /// What it finds counts as synced, which open() makes true.
  Result<LogSurvey> load(const LogCheckpoint& checkpoint);
  /// Cuts off all that load() has not taken, and syncs the rest.
  Status open();
  /// The store is a member from here on: the log keeps its newest bytes in memory, and is committed only as far
  /// as set_committed() says. At the first call, all of it must be synced.
  void share();

  uint64_t end() const { return end_.load(std::memory_order_acquire); }
  uint64_t synced() const { return synced_.load(std::memory_order_acquire); }
  uint64_t committed() const { return committed_.load(std::memory_order_acquire); }
  /// As CommitLog::set_committed().
  void set_committed(uint64_t offset);
  bool is_shared() const { return is_shared_; }
  LogIndex& index() { return index_; }
  const LogIndex& index() const { return index_; }
  /// Ok, or the failure that only restart() or rewrite() ends.
  Status health() const;
  DiskActivity activity() const;
  Result<CommitLog::Piece> read(uint64_t offset, size_t max_bytes, ReadTier tier);

  /// Makes every commit durable that was appended before the call. Concurrent calls share a sync.
  Status sync();
  /// The same up to `offset`, where a segment ends. It doesn't sync the segment behind that one.
  Status sync_up_to(uint64_t offset);
  /// SegmentFile::prepare_sync() of the newest segment. Not at the same time as rewrite() or truncate().
  void prepare_sync();
  /// Removes the files before `first_needed_file` that nobody keeps. One call at a time.
  void remove_obsolete(uint64_t first_needed_file);

  // --- for the writer ------------------------------------------------------------------------------

  /// The file that the next segment gets.
  uint64_t next_file() const { return next_file_; }
  struct Appended {
    Status status;
    CommitHeader header = {};
    std::string_view attachments = {};  // as they were given, or the lineage
  };
  /// The commit counts as appended, also if the result is an error. `time_ms` 0: that of the commit before.
  Appended append(CommitBuilder& commit, std::string_view attachments, uint64_t time_ms);
  /// The same for whole, sound commits of another log, which continue this one.
  Status append_copies(std::string_view commits);

  /// Makes the file of the next segment, unless that is done. It may run beside append().
  Status prepare_segment();
  /// Before append_copies(), which makes its own files.
  void drop_prepared_segment() { spare_.reset(); }
  /// After prepare_segment(): appends the first commit of that segment. `lineage` none: the present one.
  Appended begin_segment(const LineageId& lineage);

  /// `commit` repeats the outcome of all commits after synced(). It is synced; on an error nothing has changed.
  Appended restart(CommitBuilder& commit);
  Status rewrite();
  /// A commit ends at `offset`. After an error the log ends there all the same, and needs rewrite().
  Status truncate(uint64_t offset);
  /// Forgets all segments. The log goes on at `offset`, in a file that is not next to the old ones, so that no
  /// start takes those for its past. They stay until remove_obsolete().
  void start_over(History history, uint64_t offset, uint64_t committed);
  /// Stores how far the log is synced and committed, durably. With `offset`: not beyond that.
  void save_mark(uint64_t offset = UINT64_MAX);
  /// After a store that is alone has written all back: leaves only the segments that are kept.
  void close();

 private:
  using Files = std::vector<std::shared_ptr<SegmentFile>>;

  Status load_kept_segments(const LogCheckpoint& checkpoint, uint64_t end);
  Status fail(Status failure);
  Status sync_files(const Files& files, uint64_t covered, bool has_newest);
  void write_mark(uint64_t synced, bool is_durable);
  Status empty_files_after(uint64_t file);
  Status rewrite_unsynced();
  void switch_to(std::shared_ptr<SegmentFile> file, const LineageId& lineage);
  Appended append(CommitKind kind, CommitBuilder& commit, std::string_view attachments);
  Status append_bytes(std::string_view bytes);
  void set_lineage(const LineageId& lineage);

  SegmentFiles& files_;
  LogIndex index_;
  LogTail tail_;
  std::atomic<bool> is_shared_{false};
  std::atomic<uint64_t> end_{0};
  std::atomic<uint64_t> synced_{0};
  std::atomic<uint64_t> committed_{0};
  uint64_t removed_below_ = 0;  // of remove_obsolete()

  DiskTimer append_timer_;
  DiskTimer sync_timer_;
  std::atomic<uint64_t> unsynced_bytes_{0};
  std::atomic<uint64_t> syncs_{0};
  std::atomic<uint64_t> last_sync_ms_{0};

  // Of the writer.
  std::shared_ptr<SegmentFile> newest_;  // null: no segment is open, or the log has failed
  SegmentSpan newest_segment_;           // its `end` is not kept up to date
  std::unique_ptr<SegmentFile> spare_;   // of next_file_, if it was made in advance
  uint64_t first_loaded_file_ = 0;       // the checkpoint's, at load()
  uint64_t next_file_ = 0;
  uint64_t last_used_file_ = 0;     // no later file has bytes
  uint64_t time_ms_ = 0;            // of the last commit
  LineageId lineage_;               // of the newest segment that this process has begun...
  std::string lineage_attachment_;  // ...and its attachment
  std::string copies_;              // room for append_copies()

  std::mutex sync_mutex_;       // one sync at a time; taken before mutex_
  mutable std::mutex mutex_;    // guards all below
  Files unsynced_;              // oldest first; the last is newest_
  uint64_t before_newest_ = 0;  // where the others end
  Status failure_;
};

}  // namespace syntropy

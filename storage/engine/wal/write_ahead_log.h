// WriteAheadLog: numbers commits, appends them to the newest segment, and knows how far they are durable.
//
// Failure. After an append or a sync has failed, nothing more is written to those files, and they are
// never synced again: the kernel may have dropped their pages, and would report success. restart()
// goes on in a new segment.
//
// Invariants
//   1. durable() <= sequence(), and neither falls.
//   2. A segment's name is durable before anything is appended to it.
//   3. The synced mark (log_replay.h) is written before durable() rises, and never names a later commit.
//
// Thread safety: the caller serializes append(), switch_segment() and restart(). All else from any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/engine/wal/disk_timer.h"
#include "storage/engine/wal/log_format.h"
#include "storage/engine/wal/segment_files.h"

namespace syntropy {

class WriteAheadLog {
 public:
  /// Continues the commit `sequence`, which is durable, in `file`: the empty segment of that number.
  /// `files` outlive the log.
  WriteAheadLog(SegmentFiles& files, uint64_t sequence, uint64_t segment,
                std::unique_ptr<SegmentFile> file);

  /// The last commit, whether or not the file took it.
  uint64_t sequence() const { return sequence_.load(std::memory_order_acquire); }
  /// The last commit that is known to survive the loss of power.
  uint64_t durable() const { return durable_.load(std::memory_order_acquire); }
  /// The newest segment.
  uint64_t segment() const { return segment_.load(std::memory_order_acquire); }
  /// Ok, or the failure that only restart() ends.
  Status health() const;
  DiskActivity activity() const;

  struct Appended {
    Status status;
    size_t bytes = 0;
  };
  /// The commit gets the next sequence number, also if the result is an error.
  Appended append(CommitBuilder& commit);
  /// Makes every commit durable that was appended before the call. Concurrent calls share a sync.
  Status sync();
  /// The same for the commits of all segments but the newest.
  Status sync_older_segments();
  /// SegmentFile::prepare_sync() of the newest segment.
  void prepare_sync();

  /// Goes on in `file`: the empty segment with the next number.
  void switch_segment(std::unique_ptr<SegmentFile> file);
  /// The same after a failure. `commit` repeats the outcome of all commits after durable(). It is
  /// synced; on an error nothing has changed.
  Appended restart(std::unique_ptr<SegmentFile> file, CommitBuilder& commit);

 private:
  using Files = std::vector<std::shared_ptr<SegmentFile>>;

  Status fail(Status failure);
  Status sync_files(const Files& files, uint64_t covered, bool has_newest);

  SegmentFiles& files_;
  std::atomic<uint64_t> sequence_;
  std::atomic<uint64_t> durable_;
  std::atomic<uint64_t> segment_;

  DiskTimer append_timer_;
  DiskTimer sync_timer_;
  std::atomic<uint64_t> unsynced_bytes_{0};
  std::atomic<uint64_t> syncs_{0};
  std::atomic<uint64_t> last_sync_ms_{0};
  // Of the thread that appends.
  std::shared_ptr<SegmentFile> newest_;
  uint64_t newest_bytes_ = 0;

  std::mutex sync_mutex_;       // one sync at a time; taken before mutex_
  mutable std::mutex mutex_;    // guards all below
  Files unsynced_;              // oldest first; the last is newest_
  uint64_t before_newest_ = 0;  // the last commit of the others
  Status failure_;
};

}  // namespace syntropy

// Checkpointer: the segments that are closed and not yet in the tables, and the tables' checkpoint. It writes
// these segments back, the oldest first (write_back.h), and removes the files that nobody needs any more.
//
// Invariants
//   1. The tables get no part of a segment before the whole segment is durable.
//   2. In a shard they get no part of it before the commit behind it is committed. A follower may have to go on
//      with the segment until then, if another leader's log does. Only a store that installs a snapshot writes
//      back whatever it has.
//   3. A file is removed only after the tables have durably moved their checkpoint behind it.
//
// Thread safety: the caller serializes the functions that say so. All others are for any thread, and wait for
// no disk.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "storage/engine/commit_log.h"
#include "storage/engine/logged/dirty_set.h"
#include "storage/engine/logged/write_back.h"
#include "storage/engine/wal/write_ahead_log.h"

namespace syntropy {

/// Writes the checkpoint record and syncs the tables.
Status store_checkpoint(Engine& tables, const LogCheckpoint& checkpoint);

class Checkpointer {
 public:
  struct Segment {
    std::shared_ptr<DirtyTable> table;
    uint64_t begin = 0;
    uint64_t end = 0;
    uint64_t next_file = 0;             // with which the replay begins afterwards
    const PurgeGuard* purge = nullptr;  // null at a start: the owner has yet to set it up
    /// Set if no segment follows: the checkpoint behind this one.
    std::optional<LogCheckpoint> last = {};
  };

  /// `checkpoint` is the one that the tables have. All references outlive this. `listeners` doesn't change
  /// during a serialized call.
  Checkpointer(Engine& tables, WriteAheadLog& log, DirtySet& dirty,
               const std::vector<LogListener*>& listeners, uint64_t buffer_bytes,
               LogCheckpoint checkpoint);

  /// The dirty set has frozen the table.
  void push(Segment segment);
  size_t segments() const { return count_; }
  /// The memory of their tables.
  uint64_t bytes() const;
  /// Whether there is a segment, and step() may work on it.
  bool has_work() const;
  /// Whether there is one, and it waits until more of the log is committed.
  bool waits_for_commit() const { return count_ != 0 && !has_work(); }
  /// How many buffers the write-back of that table fills.
  uint64_t buffers_of(const DirtyTable& table) const;

  // As in LogState.
  uint64_t written_back() const { return written_back_; }
  uint64_t min_truncation() const { return min_truncation_; }
  // Since the start.
  uint64_t write_backs() const { return write_backs_; }
  uint64_t unapplied_chains() const { return unapplied_chains_; }

  // --- serialized ------------------------------------------------------------------------------------

  const LogCheckpoint& checkpoint() const { return checkpoint_; }
  /// Whether the next step waits for the tables' sync.
  bool syncs_next() const { return write_back_ && write_back_->syncs_next(); }
  /// Does a small part of the oldest segment's write-back. Returns its table if that has ended it, and else
  /// null. After an error it may be called again.
  Result<std::shared_ptr<DirtyTable>> step();
  /// Whether the segment that begins at that offset is in the tables, or on its way there.
  bool has_taken(uint64_t begin) const { return begin < min_truncation(); }
  /// Forgets the segments from `begin` on, none of which it has taken, and returns how many they were.
  size_t drop_from(uint64_t begin);
  /// Gives the tables another checkpoint, durably. No write-back is under way. After an error the checkpoint
  /// counts all the same, and nothing may be written before recover() has succeeded.
  Status store(LogCheckpoint checkpoint);
  Status recover() { return is_stored_ ? Status() : store(checkpoint_); }
  void remove_obsolete_files();

 private:
  Status begin_write_back();
  LogCheckpoint checkpoint_behind(const Segment& segment) const;
  void set_checkpoint(LogCheckpoint checkpoint);

  Engine& tables_;
  WriteAheadLog& log_;
  DirtySet& dirty_;
  const std::vector<LogListener*>& listeners_;
  const uint64_t buffer_bytes_;

  bool is_stored_ = true;     // false: the tables may have the checkpoint before this one
  LogCheckpoint checkpoint_;  // the last one that is durable
  std::optional<WriteBack> write_back_;  // of segments_.front()...
  LogCheckpoint next_checkpoint_;        // ...and where it leads

  mutable std::mutex mutex_;      // guards segments_
  std::deque<Segment> segments_;  // oldest first
  std::atomic<size_t> count_{0};  // of segments_
  std::atomic<uint64_t> written_back_{0};
  std::atomic<uint64_t> min_truncation_{0};
  std::atomic<uint64_t> write_backs_{0};
  std::atomic<uint64_t> unapplied_chains_{0};
};

}  // namespace syntropy

// CommitWriter: makes the commits of a store that is alone or leads, and knows how full their segment is.
//
// A segment is full when its dirty keys take `buffer_bytes` of memory, when it has twice as many bytes before
// compression, or when its replay would take about a second. Small changes of
// long rows may become patch chains (chain_writer.h). A segment is also full when the rows of its chains have
// kChainedBuffers times `buffer_bytes`.
//
// Invariant: all of the log is applied, and the active table belongs to the log's newest segment.
//
// Thread safety: one thread at a time calls the functions that say so. All others are for any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/engine/commit_log.h"
#include "storage/engine/logged/active_segment.h"
#include "storage/engine/logged/chain_writer.h"
#include "storage/engine/logged/commit_encoder.h"
#include "storage/engine/logged/dirty_set.h"
#include "storage/engine/logged/logged_batch.h"
#include "storage/engine/wal/write_ahead_log.h"

namespace syntropy {

class CommitWriter {
 public:
  /// The rows of a segment's chains fill at most so many buffers. That bounds the time of its write-back.
  static constexpr uint64_t kChainedBuffers = 32;

  /// All references outlive this. `compresses` as in CommitEncoder.
  CommitWriter(WriteAheadLog& log, DirtySet& dirty, ActiveSegment& active,
               const std::vector<LogListener*>& listeners, uint64_t buffer_bytes, bool compresses)
      : log_(log),
        dirty_(dirty),
        active_(active),
        listeners_(listeners),
        encoder_(compresses),
        buffer_bytes_(buffer_bytes) {}

  /// Of the segment: 0 at first, and 1 when it is full.
  double fill() const { return fill_; }
  /// Of the segment's commits that have changes.
  uint64_t segment_bytes() const { return segment_bytes_; }
  /// Of the bases of the segment's chains.
  uint64_t chained_bytes() const { return chained_bytes_; }
  uint64_t buffer_bytes() const { return buffer_bytes_; }
  void set_buffer_bytes(uint64_t bytes) { buffer_bytes_ = bytes; }
  /// Whether the tables have a damaged file.
  void set_has_damage(bool has_damage) { has_damage_ = has_damage; }
  /// As Engine::is_costly_to_change().
  bool is_costly_to_change(const RowBlock& stored) const;
  /// The commits up to this ActiveSegment::sequence() are synced.
  void note_synced(uint64_t sequence) { synced_sequence_ = sequence; }

  // --- one thread at a time --------------------------------------------------------------------------

  /// Appends the batch and shows it to readers, also if the result is an error of the log.
  Status commit(LoggedBatch& batch);
  /// Begins a segment as WriteAheadLog::begin_segment() does, with the same errors. `next` is empty.
  Status begin_segment(std::shared_ptr<DirtyTable> next, const LineageId& lineage);
  /// After a failure of the log: repeats what is not synced in a new segment. On an error nothing has changed.
  Status restart_log();
  /// The segment gets no more commits of this store.
  void leave_segment();

 private:
  uint64_t share_for_whole_rows() const { return buffer_bytes_ / (was_crowded_ ? 16 : 2); }
  std::optional<uint64_t> room_for_whole_rows() const;
  void note_applied(const WriteAheadLog::Appended& appended);

  WriteAheadLog& log_;
  DirtySet& dirty_;
  ActiveSegment& active_;
  const std::vector<LogListener*>& listeners_;
  ChainWriter chain_writer_;
  CommitEncoder encoder_;
  // Of the commit under way.
  std::vector<CommitChange> described_;
  std::string attachments_;
  std::string attachment_;

  std::atomic<uint64_t> buffer_bytes_;
  std::atomic<double> fill_{0};
  std::atomic<uint64_t> segment_bytes_{0};
  std::atomic<uint64_t> chained_bytes_{0};
  std::atomic<uint64_t> synced_sequence_{0};  // may be too low
  std::atomic<bool> was_crowded_{false};      // the last segment's whole rows fill a buffer
  std::atomic<bool> has_damage_{false};
};

}  // namespace syntropy

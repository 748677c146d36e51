// LogSpill: the part of this node's log that a core site has yet to merge, on disk. It is written only while
// such a site is further behind than half the backlog. So a link resumes after a long cut, and its
// transactions stay whole.
//
//   file := one Zstandard frame, with its checksum, of:  records:text n:varint echo*n
//   echo := offset:varint origin:u64 origin_writer:u64 is_sent_by_origin:u8 n:varint hash:u64*n   (echo_table.h)
//
// The files are never synced. They are removed at a start, when the log begins another lineage, and at
// any error of the disk. A peer that needs them then compares.
//
// Invariant: the segments are adjacent, and the backlog goes on where the last one ends.
//
// Thread safety: the loop of the bus between sites.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "server/sites/link_context.h"
#include "server/sites/log_shipper.h"
#include "storage/engine/wal/segment_files.h"

namespace syntropy {

class LogSpill {
 public:
  /// `context` outlives this. Nothing else uses `files`.
  LogSpill(const LinkContext& context, std::shared_ptr<SegmentFiles> files)
      : context_(context), files_(std::move(files)) {}

  /// For these slots, the core site needs the log only from that offset on.
  void note_need(SiteId site, const SlotRanges& slots, uint64_t offset);
  /// Writes what is due, and removes what no site needs. `list` is null if the store isn't linked.
  void pump(const SiteList* list, const Reign& reign);
  /// Whether pump() should not wait for the next regular tick.
  bool is_due() const;

  /// Whether the log from that offset on is on disk or in the backlog.
  bool covers(uint64_t offset) const;
  /// A job that reads the segment with that offset, off the loop. Empty: no segment has it.
  std::function<Result<LogSegment>()> reading(uint64_t offset) const;
  /// Of the log that is on disk, before compression.
  uint64_t bytes() const { return spans_.empty() ? 0 : spans_.back().end - spans_.front().begin; }

 private:
  struct Span {
    uint64_t file = 0;
    uint64_t begin = 0;
    uint64_t end = 0;
  };

  std::optional<uint64_t> oldest_need(const SiteList& list);
  void write_next();
  void remove_oldest();
  void clear();

  const LinkContext& context_;
  const std::shared_ptr<SegmentFiles> files_;
  LoopCalls calls_{context_};
  LineageId lineage_;
  SlotRanges slots_;                    // that this node has led last
  std::map<SiteId, SlotStamps> needs_;  // offsets, and not stamps
  std::deque<Span> spans_;
  std::unique_ptr<SiteLogReader>
      unwritten_;  // holds the backlog from where the next segment begins
  uint64_t next_file_ = 1;
  bool is_writing_ = false;
  bool has_files_ = true;  // maybe of an earlier process
  std::string logged_error_;
};

}  // namespace syntropy

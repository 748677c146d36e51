#include "storage/engine/logged/log_replay.h"

#include <algorithm>
#include <cassert>
#include <string>
#include <utility>
#include <vector>

#include "storage/engine/logged/segment_keys.h"

namespace syntropy {
namespace {

// The part of a segment that a replay has in memory. A whole segment may have a gigabyte.
class SegmentWindow {
 public:
  SegmentWindow(SegmentFiles& files, uint64_t segment) : files_(files), segment_(segment) {}

  /// The segment from `offset` on: at least `bytes`, unless it ends before, or status() is an error.
  /// Offsets don't go back. The result is valid until the next call.
  std::string_view from(uint64_t offset, uint64_t bytes) {
    assert(offset >= begin_ && offset - begin_ <= held_.size());
    if (!holds_end_ && held_.size() - (offset - begin_) < bytes) {
      bytes = std::max(bytes, kReplayWindowBytes);
      Result<std::string> read = files_.read_part(segment_, offset, bytes);
      status_ = read.status();
      held_ = read.ok() ? *std::move(read) : std::string();
      begin_ = offset;
      holds_end_ = held_.size() < bytes;
    }
    return std::string_view(held_).substr(offset - begin_);
  }
  const Status& status() const { return status_; }

 private:
  SegmentFiles& files_;
  const uint64_t segment_;
  std::string held_;
  uint64_t begin_ = 0;  // of held_, in the segment
  bool holds_end_ = false;
  Status status_;
};

class Replay {
 public:
  Replay(SegmentFiles& files, const LogCheckpoint& checkpoint, ReplayScope scope)
      : files_(files),
        checkpoint_(checkpoint),
        scope_(scope),
        promised_(checkpoint.begun_sequence),
        replayed_{.table = std::make_shared<DirtyTable>(), .sequence = checkpoint.sequence} {}

  Result<ReplayedLog> run() {
    Result<std::vector<uint64_t>> segments = files_.list();
    if (!segments.ok()) return segments.status();
    std::erase_if(*segments, [&](uint64_t segment) { return segment < checkpoint_.first_segment; });
    uint64_t expected = checkpoint_.first_segment;
    for (const uint64_t segment : *segments) {
      if (segment != expected && missing_ == 0) missing_ = expected;
      expected = segment + 1;
      if (const Status read = read_segment(segment); !read.ok()) return read;
    }
    if (expected <= checkpoint_.last_segment && missing_ == 0) missing_ = expected;
    replayed_.survey.segments = segments->size();
    conclude(expected - 1);
    return std::move(replayed_);
  }

 private:
  Status read_segment(uint64_t segment) {
    SegmentWindow window(files_, segment);
    SegmentKeys keys;
    size_t offset = 0;
    while (true) {
      std::string_view rest = window.from(offset, CommitHeader::kBytes);
      if (rest.empty()) break;
      const std::optional<CommitHeader> header = read_commit_header(rest, {segment, offset});
      if (header && !continues(*header, offset)) {
        note_hole(offset == 0 && last_applied_ != 0 ? last_applied_ : segment);
        break;
      }
      if (header) rest = window.from(offset, CommitHeader::kBytes + header->body_bytes);
      if (!window.status().ok()) break;
      const auto body = header ? read_commit_body(rest, *header) : std::nullopt;
      if (!header || !body) {
        note_hole(segment);
        const size_t whole_bytes = CommitHeader::kBytes + (header ? header->body_bytes : 0);
        const bool is_torn = rest.size() < whole_bytes || rest.find_first_not_of('\0') == rest.npos;
        has_doubtful_hole_ = has_doubtful_hole_ || !is_torn;
        break;
      }
      const std::optional<std::string_view> changes = changes_of_body(*body, &decompressed_);
      if (!changes || !keys.apply(*changes)) {
        return Status::corruption(files_.path(segment) + " has an ill-formed commit at byte " +
                                  std::to_string(offset));
      }
      note_applied(segment, *header);
      offset += CommitHeader::kBytes + body->size();
    }
    read_promises(window, {segment, offset});
    if (!keys.move_to(*replayed_.table, replayed_.sequence))
      return Status::corruption(files_.path(segment) + " has an ill-formed patch chain");
    return window.status();
  }

  bool continues(const CommitHeader& header, size_t offset) const {
    if (scope_ == ReplayScope::kAllSegments) return true;
    if (missing_ != 0 || header.sequence <= replayed_.sequence) return false;
    return header.continues() <= replayed_.sequence &&
           (offset == 0 || header.kind == CommitKind::kNext);
  }

  void note_applied(uint64_t segment, const CommitHeader& header) {
    replayed_.sequence = std::max(replayed_.sequence, header.sequence);
    ++replayed_.survey.commits;
    last_applied_ = segment;
    hole_ = 0;
    has_doubtful_hole_ = false;
  }

  void note_hole(uint64_t segment) {
    if (hole_ == 0) hole_ = segment;
  }

  // Looks for intact headers among the bytes that were not applied.
  void read_promises(SegmentWindow& window, LogPlace place) {
    while (true) {
      const std::string_view rest = window.from(place.offset, CommitHeader::kBytes);
      if (rest.size() < CommitHeader::kBytes) return;
      const auto header = read_commit_header(rest, place);
      if (header) promised_ = std::max(promised_, header->durable);
      place.offset += std::min(rest.find(CommitHeader::kFirstByte, 1), rest.size());
    }
  }

  void conclude(uint64_t last_segment) {
    LogSurvey& survey = replayed_.survey;
    survey.breaks_tables = checkpoint_.begun_sequence > replayed_.sequence;
    if (missing_ != 0) {
      survey.damage =
          Status::corruption("the write-ahead log " + files_.path(missing_) + " is missing");
    } else if (promised_ > replayed_.sequence) {
      const uint64_t segment = hole_ != 0           ? hole_
                               : last_applied_ != 0 ? last_applied_
                                                    : last_segment;
      survey.damage = Status::corruption("the write-ahead log " + files_.path(segment) +
                                         " is damaged: writes that had been synced cannot be read");
    } else if (has_doubtful_hole_ || decode_synced_mark(files_.read_mark()) > replayed_.sequence) {
      survey.damaged_tail = true;
    } else {
      survey.lost_tail = hole_ != 0;
    }
  }

  SegmentFiles& files_;
  const LogCheckpoint checkpoint_;
  const ReplayScope scope_;
  uint64_t promised_;  // the last commit that is known to have been durable
  ReplayedLog replayed_;
  std::string decompressed_;  // room for the changes of one commit
  // Segments; 0: none.
  uint64_t missing_ = 0;            // the first that should exist and doesn't
  uint64_t last_applied_ = 0;       // of the last commit that was applied
  uint64_t hole_ = 0;               // where the commits behind that one were lost
  bool has_doubtful_hole_ = false;  // one of these commits doesn't look like a torn write
};

}  // namespace

Result<ReplayedLog> replay_log(SegmentFiles& files, const LogCheckpoint& checkpoint,
                               ReplayScope scope) {
  return Replay(files, checkpoint, scope).run();
}

}  // namespace syntropy

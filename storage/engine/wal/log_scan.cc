#include "storage/engine/wal/log_scan.h"

#include <algorithm>
#include <cassert>
#include <string>
#include <utility>
#include <vector>

namespace syntropy {
namespace {

// The part of a segment that a scan has in memory. A whole segment may have a gigabyte.
class SegmentWindow {
 public:
  SegmentWindow(SegmentFiles& files, uint64_t segment) : files_(files), segment_(segment) {}

  /// The segment from `offset` on: at least `bytes`, unless it ends before, or status() is an error.
  /// Offsets don't go back. The result is valid until the next call.
  std::string_view from(uint64_t offset, uint64_t bytes) {
    assert(offset >= begin_ && offset - begin_ <= held_.size());
    if (!holds_end_ && held_.size() - (offset - begin_) < bytes) {
      bytes = std::max(bytes, kScanWindowBytes);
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

bool is_blank(std::string_view bytes) { return bytes.find_first_not_of('\0') == bytes.npos; }

class LogScan {
 public:
  using Visit = std::function<Status(LogPlace, const LogCommit&)>;

  LogScan(SegmentFiles& files, const LogCheckpoint& checkpoint, ScanScope scope,
          const LogGrammar& grammar, const Visit& visit)
      : files_(files),
        checkpoint_(checkpoint),
        scope_(scope),
        grammar_(grammar),
        visit_(visit),
        promised_(checkpoint.begun_offset),
        log_{.end = checkpoint.offset} {}

  Result<ScannedLog> run() {
    Result<std::vector<uint64_t>> files = files_.list();
    if (!files.ok()) return files.status();
    std::erase_if(*files, [&](uint64_t file) { return file < checkpoint_.first_file; });
    log_.survey.segments = files->size();
    if (Status dropped = drop_unused(&*files); !dropped.ok()) return dropped;
    uint64_t expected = checkpoint_.first_file;
    for (const uint64_t file : *files) {
      if (file != expected && missing_ == 0) missing_ = expected;
      expected = file + 1;
      if (const Status read = read_file(file); !read.ok()) return read;
    }
    if (expected <= checkpoint_.last_file && missing_ == 0) missing_ = expected;
    log_.last_file = std::max(expected - 1, checkpoint_.last_file);
    conclude(expected - 1);
    return std::move(log_);
  }

 private:
  // Empty files at the end were made in advance, or were cut off. A gap among them says nothing.
  Status drop_unused(std::vector<uint64_t>* files) {
    for (; !files->empty() && files->back() > checkpoint_.last_file; files->pop_back()) {
      const Result<std::string> first = files_.read_part(files->back(), 0, 1);
      if (!first.ok() || !first->empty()) return first.status();
    }
    return {};
  }

  Status read_file(uint64_t file) {
    SegmentWindow window(files_, file);
    LogPlace place{file, 0};
    // The file that has lost commits, if this one has bytes that are not taken.
    uint64_t lacking_file = file;
    while (true) {
      std::string_view rest = window.from(place.position, grammar_.header_bytes);
      if (rest.empty()) break;
      const std::optional<LogGrammar::Header> header = grammar_.read_header(rest, place);
      if (header && !continues(*header, place.position)) {
        if (place.position == 0 && last_found_ != 0) lacking_file = last_found_;
        break;
      }
      if (header) rest = window.from(place.position, header->bytes);
      if (!window.status().ok()) break;
      const std::optional<LogCommit> commit = header ? grammar_.read_commit(rest) : std::nullopt;
      if (!header || !commit) {
        const bool is_torn = is_torn_write(window, place.position, header);
        has_doubtful_hole_ = has_doubtful_hole_ || !is_torn;
        break;
      }
      if (Status visited = visit_(place, *commit); !visited.ok()) return visited;
      if (!commit->changes.empty()) ++log_.survey.commits;
      note_found(file, *header);
      place.position += header->bytes;
    }
    const bool has_lost_bytes = read_promises(window, place);
    if (has_lost_bytes && hole_ == 0) hole_ = lacking_file;
    return window.status();
  }

  // Rule 5, of a commit that has failed its check. `header` is nullopt if that has failed too.
  bool is_torn_write(SegmentWindow& window, uint64_t position,
                     const std::optional<LogGrammar::Header>& header) const {
    const uint64_t bytes = header ? header->bytes : grammar_.header_bytes;
    const std::string_view rest = window.from(position, bytes + kSectorBytes);
    if (rest.size() < bytes) return true;
    if (header && header->may_have_blank_sector) return false;
    // A header ends with zeros of its own, so the rest of the last sector has to be blank as well.
    const uint64_t to_sector_end =
        (kSectorBytes - (position + bytes) % kSectorBytes) % kSectorBytes;
    return has_blank_sector(rest.substr(0, bytes + to_sector_end), position);
  }

  bool continues(const LogGrammar::Header& header, uint64_t position) const {
    if (scope_ == ScanScope::kAllSegments) return true;
    if (missing_ != 0 || header.begin < log_.end || header.continues > log_.end) return false;
    return position == 0 ? header.may_begin_file : header.may_continue_file;
  }

  void note_found(uint64_t file, const LogGrammar::Header& header) {
    log_.end = std::max(log_.end, header.end);
    last_found_ = file;
    hole_ = 0;
    has_doubtful_hole_ = false;
  }

  // Looks for intact headers among the bytes behind the last commit of a file. Returns whether there is more
  // than preallocated zeros.
  bool read_promises(SegmentWindow& window, LogPlace place) {
    for (bool has_bytes = false;;) {
      const std::string_view rest = window.from(place.position, grammar_.header_bytes);
      has_bytes = has_bytes || !is_blank(rest);
      if (rest.size() < grammar_.header_bytes) return has_bytes;
      const auto header = grammar_.read_header(rest, place);
      if (header) promised_ = std::max(promised_, header->durable);
      place.position += std::min(rest.find(grammar_.first_byte, 1), rest.size());
    }
  }

  void conclude(uint64_t last_file) {
    LogSurvey& survey = log_.survey;
    survey.breaks_tables = checkpoint_.begun_offset > log_.end;
    if (missing_ != 0) {
      survey.damage =
          Status::corruption("the write-ahead log " + files_.path(missing_) + " is missing");
    } else if (promised_ > log_.end) {
      const uint64_t found = last_found_ != 0 ? last_found_ : last_file;
      survey.damage =
          Status::corruption("the write-ahead log " + files_.path(hole_ != 0 ? hole_ : found) +
                             " is damaged: writes that had been synced cannot be read");
    } else if (has_doubtful_hole_ || grammar_.read_mark(files_.read_mark()) > log_.end) {
      survey.damaged_tail = true;
    } else {
      survey.lost_tail = hole_ != 0;
    }
  }

  SegmentFiles& files_;
  const LogCheckpoint& checkpoint_;
  const ScanScope scope_;
  const LogGrammar& grammar_;
  const Visit& visit_;
  uint64_t promised_;  // how far the log is known to have been durable
  ScannedLog log_;
  // Files; 0: none.
  uint64_t missing_ = 0;            // the first that should exist and doesn't
  uint64_t last_found_ = 0;         // of the last commit that was found
  uint64_t hole_ = 0;               // where the commits behind that one were lost
  bool has_doubtful_hole_ = false;  // one of these commits doesn't look like a torn write
};

std::optional<LogGrammar::Header> read_scanned_header(std::string_view bytes, LogPlace place) {
  return read_sealed_header(bytes, place).transform([](const CommitHeader& header) {
    return LogGrammar::Header{.begin = header.offset,
                              .end = header.end(),
                              .continues = header.continues(),
                              .durable = header.durable,
                              .bytes = header.bytes(),
                              .may_begin_file = header.begins_segment(),
                              .may_continue_file = !header.begins_segment(),
                              .may_have_blank_sector = header.has_blank_sector};
  });
}

}  // namespace

constexpr LogGrammar kLogGrammar{
    .header_bytes = CommitHeader::kBytes,
    .first_byte = CommitHeader::kFirstByte,
    .read_header = read_scanned_header,
    .read_commit = read_commit,
    .read_mark = [](std::string_view bytes) { return decode_synced_mark(bytes).synced; }};

Result<ScannedLog> scan_log(SegmentFiles& files, const LogCheckpoint& checkpoint, ScanScope scope,
                            const LogGrammar& grammar,
                            const std::function<Status(LogPlace, const LogCommit&)>& visit) {
  return LogScan(files, checkpoint, scope, grammar, visit).run();
}

}  // namespace syntropy

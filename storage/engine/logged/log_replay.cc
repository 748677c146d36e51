#include "storage/engine/logged/log_replay.h"

#include <xxhash.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace syntropy {
namespace {

// The keys that a segment has named so far, with their values.
class SegmentKeys {
 public:
  /// `changes` must outlive this. False if they are ill-formed.
  bool apply(std::string_view changes) {
    ByteReader reader(changes);
    while (!reader.at_end()) {
      uint64_t head = 0;
      if (!reader.read_varint64(&head)) return false;
      const auto kind = static_cast<ChangeKind>(head & ((1U << kChangeKindBits) - 1));
      if (!apply(kind, head >> kChangeKindBits, &reader)) return false;
    }
    return true;
  }

  void move_to(DirtyTable& table, uint64_t sequence) {
    constexpr size_t kAhead = 8;
    for (size_t i = 0; i < keys_.size(); ++i) {
      if (i + kAhead < keys_.size()) table.prefetch_slot(keys_[i + kAhead].hash);
      const Key key = std::move(keys_[i]);
      RowRef row = key.is_erased ? RowRef() : RowBlock::make(key.hash, key.name, key.value());
      table.set(table.find_or_add(key.hash, key.name), std::move(row), sequence, {});
    }
  }

 private:
  struct Key {
    std::string_view name;
    uint64_t hash = 0;
    bool is_erased = false;
    std::string_view logged = {};               // the value as it lies in the segment...
    std::unique_ptr<std::string> patched = {};  // ...unless it has been patched since

    std::string_view value() const { return patched ? std::string_view(*patched) : logged; }
  };

  bool apply(ChangeKind kind, uint64_t operand, ByteReader* reader) {
    if (kind == ChangeKind::kPutNew || kind == ChangeKind::kEraseNew) {
      std::string_view name;
      if (!reader->read_bytes(operand, &name)) return false;
      operand = keys_.size();
      keys_.push_back({.name = name, .hash = XXH3_64bits(name.data(), name.size())});
    }
    if (operand >= keys_.size()) return false;
    Key& key = keys_[operand];
    switch (kind) {
      case ChangeKind::kPutNew:
      case ChangeKind::kPut: {
        uint32_t bytes = 0;
        key.is_erased = false;
        key.patched.reset();
        return reader->read_varint32(&bytes) && reader->read_bytes(bytes, &key.logged);
      }
      case ChangeKind::kEraseNew:
      case ChangeKind::kErase:
        key.is_erased = true;
        key.patched.reset();
        return true;
      case ChangeKind::kPatch:
        if (!key.patched) key.patched = std::make_unique<std::string>(key.logged);
        return !key.is_erased && apply_patch(reader, key.patched.get());
    }
    return false;
  }

  std::vector<Key> keys_;  // by their numbers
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
    const Result<std::string> bytes = files_.read(segment);
    if (!bytes.ok()) return bytes.status();
    SegmentKeys keys;
    size_t offset = 0;
    while (offset < bytes->size()) {
      const std::string_view rest = std::string_view(*bytes).substr(offset);
      const std::optional<CommitHeader> header = read_commit_header(rest, {segment, offset});
      if (header && !continues(*header, offset)) {
        note_hole(offset == 0 && last_applied_ != 0 ? last_applied_ : segment);
        break;
      }
      const auto body = header ? read_commit_body(rest, *header) : std::nullopt;
      if (!header || !body) {
        note_hole(segment);
        break;
      }
      if (!keys.apply(*body)) {
        return Status::corruption(files_.path(segment) + " has an ill-formed commit at byte " +
                                  std::to_string(offset));
      }
      note_applied(segment, *header);
      offset += CommitHeader::kBytes + body->size();
    }
    read_promises(*bytes, {segment, offset});
    keys.move_to(*replayed_.table, replayed_.sequence);
    return {};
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
  }

  void note_hole(uint64_t segment) {
    if (hole_ == 0) hole_ = segment;
  }

  // Looks for intact headers among the bytes that were not applied.
  void read_promises(std::string_view bytes, LogPlace place) {
    while ((place.offset = bytes.find(CommitHeader::kFirstByte, place.offset)) != bytes.npos) {
      const auto header = read_commit_header(bytes.substr(place.offset), place);
      if (header) promised_ = std::max(promised_, header->durable);
      ++place.offset;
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
    } else {
      survey.lost_tail = hole_ != 0;
    }
  }

  SegmentFiles& files_;
  const LogCheckpoint checkpoint_;
  const ReplayScope scope_;
  uint64_t promised_;  // the last commit that is known to have been durable
  ReplayedLog replayed_;
  // Segments; 0: none.
  uint64_t missing_ = 0;       // the first that should exist and doesn't
  uint64_t last_applied_ = 0;  // of the last commit that was applied
  uint64_t hole_ = 0;          // where the commits behind that one were lost
};

}  // namespace

Result<ReplayedLog> replay_log(SegmentFiles& files, const LogCheckpoint& checkpoint,
                               ReplayScope scope) {
  return Replay(files, checkpoint, scope).run();
}

}  // namespace syntropy

#include "storage/log/replication_log.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <utility>

#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

Result<std::optional<std::string>> read_record(Engine& engine, const EngineSnapshot* snapshot,
                                               const std::string& key) {
  auto at = engine.iterate(key, key + '\0', snapshot);
  at->seek(key);
  if (at->valid()) return std::optional(std::string(at->value()));
  if (!at->status().ok()) return at->status();
  return std::optional<std::string>();
}

}  // namespace

Result<LogPosition> ReplicationLog::position_in(Engine& engine, const EngineSnapshot* snapshot) {
  LogPosition position;
  Result<std::optional<std::string>> bytes =
      read_record(engine, snapshot, log_history_record_key());
  if (!bytes.ok()) return bytes.status();
  if (*bytes) {
    Result<History> history = decode_history(**bytes);
    if (!history.ok()) return history.status();
    position.history = std::move(*history);
  }
  bytes = read_record(engine, snapshot, log_offset_record_key());
  if (!bytes.ok()) return bytes.status();
  if (*bytes) {
    const Status decoded = decode_position(**bytes, &position);
    if (!decoded.ok()) return decoded;
  }
  return position;
}

Result<bool> ReplicationLog::exists(Engine& engine) {
  Result<std::optional<std::string>> history =
      read_record(engine, nullptr, log_history_record_key());
  if (!history.ok()) return history.status();
  Result<std::optional<std::string>> offset = read_record(engine, nullptr, log_offset_record_key());
  if (!offset.ok()) return offset.status();
  return history->has_value() || offset->has_value();
}

Result<std::unique_ptr<ReplicationLog>> ReplicationLog::open(Engine& engine, WriterRole& role,
                                                             const ReplicationLogOptions& options) {
  Result<LogPosition> position = position_in(engine, nullptr);
  if (!position.ok()) return position.status();
  Result<bool> existed = exists(engine);
  if (!existed.ok()) return existed.status();
  if (!*existed) {
    auto rows = engine.iterate({}, kRowKeysEnd, nullptr);
    rows->seek({});
    if (!rows->status().ok()) return rows->status();
    // Rows from before there was a log: no log has them.
    if (rows->valid()) position->owed = LogPoint{};
  }
  return std::unique_ptr<ReplicationLog>(new ReplicationLog(role, options, std::move(*position)));
}

ReplicationLog::ReplicationLog(WriterRole& role, const ReplicationLogOptions& options,
                               LogPosition position)
    : role_(role), offset_(position.offset), options_(options), position_(std::move(position)) {}

LogPosition ReplicationLog::position() const {
  const std::lock_guard lock(mutex_);
  return position_;
}

uint64_t ReplicationLog::begin_locked() const {
  return backlog_.empty() ? position_.offset : backlog_.front().begin;
}

uint64_t ReplicationLog::backlog_begin() const {
  const std::lock_guard lock(mutex_);
  return begin_locked();
}

bool ReplicationLog::covers(uint64_t offset) const {
  const std::lock_guard lock(mutex_);
  return offset >= begin_locked() && offset <= position_.offset;
}

Result<std::string> ReplicationLog::read(uint64_t offset, size_t max_bytes) const {
  const std::lock_guard lock(mutex_);
  if (offset < begin_locked() || offset > position_.offset) {
    return Status::not_found("the backlog doesn't reach that far");
  }
  auto at = std::upper_bound(backlog_.begin(), backlog_.end(), offset,
                             [](uint64_t value, const Segment& s) { return value < s.end(); });
  std::string bytes;
  bytes.reserve(std::min<uint64_t>(max_bytes, position_.offset - offset));
  for (; at != backlog_.end() && bytes.size() < max_bytes; ++at) {
    const size_t skip = offset > at->begin ? offset - at->begin : 0;
    bytes.append(at->bytes, skip, max_bytes - bytes.size());
  }
  return bytes;
}

bool ReplicationLog::has_patch_from(uint64_t offset) const {
  const std::lock_guard lock(mutex_);
  return offset < patches_end_;
}

void ReplicationLog::set_backlog_bytes(uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  options_.backlog_bytes = bytes;
  trim();
}

uint64_t ReplicationLog::backlog_bytes() const {
  const std::lock_guard lock(mutex_);
  return options_.backlog_bytes;
}

uint64_t ReplicationLog::held_bytes() const {
  const std::lock_guard lock(mutex_);
  return held_bytes_;
}

uint64_t ReplicationLog::unread_bytes() const {
  const std::lock_guard lock(mutex_);
  if (near_readers_.empty()) return 0;
  return position_.offset - std::min(position_.offset, *near_readers_.begin());
}

std::optional<uint64_t> ReplicationLog::least_applied() const {
  const std::lock_guard lock(mutex_);
  return applied_.empty() ? std::nullopt : std::optional(*applied_.begin());
}

void ReplicationLog::stage_records(std::string records, EngineBatch& batch) {
  // The position is changed by commits alone, so it holds still without the mutex.
  LogPosition end;
  end.offset = position_.offset + records.size();
  if (position_.owed) {
    end = position_;
    end.offset += records.size();
    end.drop_paid_debt();
    staged_.position = end;
  }
  batch.put(log_offset_record_key(), encode_position(end));
  staged_.records = std::move(records);
}

Status ReplicationLog::stage(LogChange* change, uint64_t generation, EngineBatch& batch) {
  staged_ = {};
  if (change == nullptr) {
    const Status role = check_writer(generation);
    if (!role.ok()) return role;
    Result<std::string> record = builder_.take();
    if (!record.ok()) return record.status();
    stage_records(std::move(*record), batch);
    return {};
  }
  if (change->kind == LogChange::Kind::kMove) {
    std::string history;
    encode_history(change->position.history, &history);
    batch.put(log_history_record_key(), history);
    batch.put(log_offset_record_key(), encode_position(change->position));
    staged_.position = change->position;
    staged_.moves = true;
    staged_.writer = change->writer;
    return {};
  }
  if (writer()) return Status::unavailable("this node is not a replica");
  if (change->kind == LogChange::Kind::kAppend) {
    if (change->offset != position_.offset) {
      return Status::invalid_argument("the records begin at " + std::to_string(change->offset) +
                                      ", the log ends at " + std::to_string(position_.offset));
    }
    stage_records(std::move(change->records), batch);
    return {};
  }
  if (change->kind == LogChange::Kind::kNone) return {};
  staged_.position = position_;
  // If any row may be owed, that stays so: a point of a log would account for fewer rows.
  if (!position_.owed || position_.owed->offset != kAnyRow) staged_.position->owed = change->owed;
  staged_.position->drop_paid_debt();
  batch.put(log_offset_record_key(), encode_position(*staged_.position));
  return {};
}

Status ReplicationLog::begin_writing(Engine& engine, const LogPosition& position) {
  LogChange change;
  change.kind = LogChange::Kind::kMove;
  change.position = position;
  change.writer = true;
  const std::unique_ptr<EngineBatch> batch = engine.new_batch();
  Status written = stage(&change, UINT64_MAX, *batch);
  if (written.ok()) written = engine.write(*batch);
  if (written.ok()) publish();
  return written;
}

void ReplicationLog::drop_backlog() {
  const std::lock_guard lock(mutex_);
  backlog_.clear();
  held_bytes_ = 0;
}

void ReplicationLog::publish() {
  Staged staged = std::exchange(staged_, {});
  const std::lock_guard lock(mutex_);
  if (staged.moves) {
    cut(*staged.position);
    patches_end_ = std::min(patches_end_, staged.position->offset);
    // A writer's own lineage is the last of its history, even before that lineage has bytes.
    const History& history = staged.position->history;
    const LineageId lineage = history.empty() ? LineageId() : history.back().id;
    staged.writer ? role_.begin_writing(lineage, staged.position->offset) : role_.stop_writing();
  }
  const uint64_t begin = position_.offset;
  position_.offset += staged.records.size();
  if (staged.position) position_ = std::move(*staged.position);
  if (!staged.records.empty()) {
    if (has_patch(staged.records)) patches_end_ = position_.offset;
    held_bytes_ += staged.records.size();
    append(begin, std::move(staged.records));
  }
  offset_.store(position_.offset, std::memory_order_release);
  trim();
}

// A record grows by doubling while it is built, and a segment has a fixed cost. Either would make the
// backlog take up to twice the memory that it counts.
void ReplicationLog::append(uint64_t begin, std::string records) {
  constexpr uint64_t kMaxSharedBytes = uint64_t{64} << 10;
  constexpr size_t kMaxCopiedBytes = size_t{1} << 20;  // beyond it, spare pages were never touched
  const uint64_t shared_bytes = std::min(kMaxSharedBytes, options_.backlog_bytes / 256);
  if (!backlog_.empty()) {
    std::string& last = backlog_.back().bytes;
    assert(backlog_.back().end() == begin);
    if (last.size() + records.size() <= shared_bytes) {
      last.append(records);
      return;
    }
    if (last.size() <= kMaxCopiedBytes) last.shrink_to_fit();
  }
  backlog_.push_back({begin, std::move(records)});
}

// Keeps of the bytes held those that are a part of the new position's log as well.
void ReplicationLog::cut(const LogPosition& to) {
  const uint64_t common = position_.common_offset(to).value_or(0);
  const uint64_t keep = common >= to.offset ? to.offset : 0;  // they must lead up to it
  while (!backlog_.empty() && backlog_.back().begin >= keep) {
    held_bytes_ -= backlog_.back().bytes.size();
    backlog_.pop_back();
  }
  if (backlog_.empty() || backlog_.back().end() <= keep) return;
  Segment& last = backlog_.back();
  held_bytes_ -= last.end() - keep;
  last.bytes.resize(keep - last.begin);
}

// Drops what neither the backlog nor, within its bound, the slowest reader needs.
void ReplicationLog::trim() {
  const uint64_t end = position_.offset;
  const uint64_t for_reader =
      readers_.empty() ? 0
                       : std::min(options_.reader_bytes, end - std::min(end, *readers_.begin()));
  const uint64_t wanted = std::max(options_.backlog_bytes, for_reader);
  while (backlog_.size() > 1 && held_bytes_ - backlog_.front().bytes.size() >= wanted) {
    held_bytes_ -= backlog_.front().bytes.size();
    backlog_.pop_front();
  }
}

WholeRows::WholeRows(ReplicationLog& log, HlcStamp up_to) : log_(log), up_to_(up_to) {
  const std::lock_guard lock(log_.mutex_);
  log_.whole_rows_.insert(up_to_);
  log_.whole_rows_up_to_ = *log_.whole_rows_.rbegin();
}

WholeRows::~WholeRows() {
  const std::lock_guard lock(log_.mutex_);
  log_.whole_rows_.erase(log_.whole_rows_.find(up_to_));
  log_.whole_rows_up_to_ = log_.whole_rows_.empty() ? 0 : *log_.whole_rows_.rbegin();
}

LogReader::LogReader(ReplicationLog& log, uint64_t offset, For whom)
    : log_(log), offset_(offset), whom_(whom) {
  const std::lock_guard lock(log_.mutex_);
  enter();
}

LogReader::~LogReader() {
  const std::lock_guard lock(log_.mutex_);
  leave();
  if (applied_) log_.applied_.erase(log_.applied_.find(*applied_));
  log_.trim();
}

void LogReader::note_applied(uint64_t offset) {
  const std::lock_guard lock(log_.mutex_);
  if (applied_) log_.applied_.erase(log_.applied_.find(*applied_));
  log_.applied_.insert(applied_.emplace(offset));
}

void LogReader::enter() {
  log_.readers_.insert(offset_);
  if (whom_ == For::kThisSite) log_.near_readers_.insert(offset_);
}

void LogReader::leave() {
  log_.readers_.erase(log_.readers_.find(offset_));
  if (whom_ == For::kThisSite) log_.near_readers_.erase(log_.near_readers_.find(offset_));
}

Result<std::string> LogReader::read(size_t max_bytes) {
  Result<std::string> bytes = log_.read(offset_, max_bytes);
  if (!bytes.ok() || bytes->empty()) return bytes;
  const std::lock_guard lock(log_.mutex_);
  leave();
  offset_ += bytes->size();
  enter();
  log_.trim();
  return bytes;
}

}  // namespace syntropy

#include "server/backup/commit_journal.h"

#include <algorithm>
#include <utility>

#include "server/services/upkeep/disk_reserve.h"
#include "storage/base/clock.h"
#include "storage/base/random.h"
#include "storage/keyspace/commit/commit_view.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/backup_item.h"

namespace syntropy {
namespace {

constexpr char kRowsOutsideLog[] = "this member has got rows outside the replication log";

LineageId random_lineage() {
  SeededRandom random(system_seed());
  return LineageId::random(random);
}

uint64_t log_offset(const Keyspace& keyspace, uint64_t without_log) {
  const ReplicationLog* const log = keyspace.replication_log();
  return log != nullptr ? log->offset() : without_log;
}

}  // namespace

CommitJournal::CommitJournal(const ServerContext& server, std::string folder)
    : server_(server),
      own_lineage_(random_lineage()),
      files_(std::move(folder), log_offset(server.keyspace, 0)) {}

LogPosition CommitJournal::position() const {
  if (const ReplicationLog* const log = server_.keyspace.replication_log()) return log->position();
  return {{{own_lineage_, 0}}, UINT64_MAX, {}};
}

void CommitJournal::begin_anew(uint64_t offset, std::string why) {
  files_.reset(offset);
  recorder_.keep_slots({});
  ++generation_;
  why_anew_ = std::move(why);
  items_.clear();
  carried_bytes_ = 0;
}

// The log moves without records when a replica has compared, or discards writes. Under the keyspace's lock.
void CommitJournal::catch_up() {
  const uint64_t offset = log_offset(server_.keyspace, files_.end());
  if (offset != files_.end()) begin_anew(offset, kRowsOutsideLog);
}

void CommitJournal::advance_clock() {
  constexpr uint64_t kMaxStepBackMs = 1000;
  const uint64_t wall_ms = server_.clock.wall_ms();
  // Otherwise all commits would have the former time, until the clock has reached it again.
  if (wall_ms + kMaxStepBackMs < now_ms_ && pending_ == Pending::kNothing) {
    begin_anew(files_.end(), "this node's clock was set back");
    now_ms_ = wall_ms;
  }
  now_ms_ = std::max(now_ms_, wall_ms);
}

// A record changes no row that has come ahead of it by comparison, so its entry would lack that row.
bool CommitJournal::has_rows_beyond_log() {
  const ReplicationLog* const log = server_.keyspace.replication_log();
  may_owe_rows_ = may_owe_rows_ && log != nullptr && !log->writer() && log->position().owed;
  return may_owe_rows_;
}

void CommitJournal::committing(const CommitView& commit) {
  static const SlotRanges kAllSlots = SlotRanges::all();
  const std::lock_guard lock(mutex_);
  catch_up();
  advance_clock();
  recorder_.span_backups(now_ms_);
  const bool fits = recorder_.add_commit(server_.keyspace, commit, kAllSlots, kMaxBytes, &items_);
  const ReplicationLog* const log = server_.keyspace.replication_log();
  const uint64_t logged_bytes =
      log != nullptr ? log->staged_records().size() : (items_.empty() ? 0 : 1);
  pending_end_ = files_.end() + logged_bytes;
  pending_ms_ = now_ms_;
  pending_ = Pending::kSkip;
  if (!fits) {
    has_hole_ = true;
    return begin_anew(files_.end(), "one commit was larger than the journal");
  }
  if (logged_bytes == 0 && log != nullptr && !log->writer() && !items_.empty()) {
    may_owe_rows_ = true;
    return begin_anew(files_.end(), kRowsOutsideLog);
  }
  if (logged_bytes == 0) {
    pending_ = Pending::kCarry;
    return;
  }
  if (std::exchange(has_hole_, false) || has_rows_beyond_log())
    return begin_anew(files_.end(), why_anew_);
  if (const Status written = files_.write({pending_end_, now_ms_, items_}); !written.ok())
    return begin_anew(files_.end(), std::string(written.message()));
  pending_ = Pending::kConfirm;
}

void CommitJournal::committed(const CommitView& commit, bool written) {
  constexpr size_t kKeptBufferBytes = size_t{1} << 20;
  if (!commit.has_writes()) return;
  const std::lock_guard lock(mutex_);
  switch (std::exchange(pending_, Pending::kNothing)) {
    case Pending::kNothing:
      return;
    case Pending::kSkip:
      if (written) begin_anew(pending_end_, why_anew_);
      return;
    case Pending::kCarry:
      if (written) carried_bytes_ = items_.size();
      break;
    case Pending::kConfirm:
      if (written) {
        files_.confirm();
        files_.trim(server_.disk->is_full() ? 0 : kMaxBytes);
        carried_bytes_ = 0;
      } else if (const Status undone = files_.take_back(); !undone.ok()) {
        begin_anew(files_.end(), std::string(undone.message()));
      }
      break;
  }
  items_.resize(carried_bytes_);
  if (items_.capacity() > kKeptBufferBytes) items_.shrink_to_fit();
}

void CommitJournal::rows_reset(KilledRows killed) {
  if (killed != KilledRows::kAll) return;
  const std::lock_guard lock(mutex_);
  has_hole_ = true;
  begin_anew(files_.end(), "this node has discarded its data");
}

CommitJournal::Cursor CommitJournal::cursor_at_end() {
  const std::lock_guard lock(mutex_);
  catch_up();
  advance_clock();
  // The rows that are frozen now have the effect of all that the journal lacks or carries.
  has_hole_ = false;
  items_.clear();
  carried_bytes_ = 0;
  LogPosition present = position();
  present.offset = files_.end();
  return {{present.lineage(), present.offset}, generation_};
}

Result<CommitJournal::Cursor> CommitJournal::cursor_at(const LogPoint& point) {
  Result<Cursor> cursor = Cursor{point};
  server_.keyspace.between_commits([&] {
    const std::lock_guard lock(mutex_);
    catch_up();
    cursor->generation = generation_;
    if (server_.keyspace.replication_log() == nullptr && point.lineage != own_lineage_) {
      cursor = Status::unavailable("a standalone node begins a new backup after each start");
    } else if (!position().contains(point)) {
      cursor = Status::unavailable("this node lacks archived writes of a former primary");
    } else if (point.offset < files_.begin() || has_hole_ || has_rows_beyond_log()) {
      cursor = Status::unavailable("this node's journal doesn't reach back to that moment");
    }
  });
  return cursor;
}

Result<CommitJournal::Chunk> CommitJournal::read(Cursor* cursor, uint64_t committed) {
  std::unique_lock lock(mutex_);
  advance_clock();
  if (cursor->generation != generation_) return Status::unavailable(why_anew_);
  uint64_t offset = cursor->point.offset;
  if (offset < files_.begin())
    return Status::unavailable("the changes that waited for the archive have outgrown the journal");
  const uint64_t end = files_.end();
  // A later commit may have the same millisecond.
  const uint64_t now_ms = pending_ == Pending::kNothing ? now_ms_ : pending_ms_;
  if (offset >= end) return Chunk{.complete_ms = now_ms - 1};
  const JournalFiles::File file = files_.file_behind(offset);
  const std::string path = files_.path_of(file);
  lock.unlock();

  if (std::exchange(cursor->file, file.begin) != file.begin) cursor->position = 0;
  const Result<std::string> bytes =
      read_journal_file(path, cursor->position, file.bytes - cursor->position);
  if (!bytes.ok()) return bytes.status();
  Chunk chunk{.has_more = true};
  for (std::string_view rest = *bytes; chunk.has_more && !rest.empty();) {
    const size_t unread_bytes = rest.size();
    const std::optional<JournalEntry> entry = take_journal_entry(&rest);
    if (!entry) return Status::corruption(path + " is damaged");
    const uint64_t time_ms = std::max(entry->time_ms, cursor->floor_ms);
    if (entry->end > offset) {
      chunk.complete_ms = time_ms - 1;
      chunk.has_more = entry->end <= committed;
      if (!chunk.has_more) break;
      if (!entry->items.empty()) put_backup_item(&chunk.items, {BackupItem::Kind::kTime, time_ms});
      chunk.items += entry->items;
      cursor->floor_ms = time_ms;
      offset = entry->end;
    }
    cursor->position += unread_bytes - rest.size();
  }
  if (chunk.has_more && offset == cursor->point.offset)
    return Status::corruption(path + " is cut short");
  if (offset == end) chunk = {std::move(chunk.items), now_ms - 1, false};
  // Only while this node writes the log is its history that of the entries.
  LogPosition present = position();
  if (!present.contains(cursor->point)) return Status::unavailable(kRowsOutsideLog);
  present.offset = offset;
  lock.lock();
  if (cursor->generation != generation_) return Status::unavailable(why_anew_);
  if (offset != cursor->point.offset) cursor->point = {present.lineage(), offset};
  return chunk;
}

void CommitJournal::discard_up_to(uint64_t offset) {
  const std::lock_guard lock(mutex_);
  files_.discard_up_to(offset);
}

uint64_t CommitJournal::bytes() const {
  const std::lock_guard lock(mutex_);
  return files_.bytes();
}

}  // namespace syntropy

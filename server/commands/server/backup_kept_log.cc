#include "server/commands/server/backup_kept_log.h"

#include <algorithm>
#include <iterator>

#include "server/services/upkeep/disk_reserve.h"
#include "storage/engine/wal/commit_cursor.h"
#include "storage/keyspace/commit/archive_note.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/backup_item.h"

namespace syntropy {
namespace {

Status log_is_too_short() {
  return Status::unavailable("this node's log doesn't reach back to that moment");
}

std::optional<ArchiveNote::Span> span_of_commit(const LogCommit& commit) {
  const std::optional<ArchiveNote> note = find_archive_note(commit.attachments);
  return note ? note->span : std::nullopt;
}

}  // namespace

LogPosition archive_position(Keyspace& keyspace) {
  if (const ReplicationLog* const log = keyspace.replication_log()) return log->position();
  return keyspace.engine().log()->position();
}

bool writes_own_log(Keyspace& keyspace) {
  if (const ReplicationLog* const log = keyspace.replication_log()) return log->writer();
  return keyspace.engine().log()->state().role != LogRole::kFollower;
}

KeptLog::KeptLog(const ServerContext& server, uint64_t offset)
    : keyspace_(server.keyspace),
      log_(*server.engine.log()),
      disk_(server.disk),
      hold_(log_.hold(offset, kMaxArchiveLagBytes)),
      wanted_from_(offset) {}

Result<uint64_t> KeptLog::find(uint64_t point_offset) {
  if (keyspace_.replication_log() != nullptr) return find_in_replication_log(point_offset);
  const LogState state = log_.state();
  if (state.is_installing || point_offset < state.begin) return log_is_too_short();
  return std::min(point_offset, state.end);
}

// Each commit is scanned once, so a call costs what was written since the last one.
Status KeptLog::scan_to(uint64_t end) {
  constexpr uint64_t kAnchorEveryBytes = uint64_t{256} << 10;
  const uint64_t begin = log_.state().begin;
  while (!anchors_.empty() && anchors_.front().offset < begin) anchors_.pop_front();
  CommitCursor cursor(log_, std::max(scanned_, begin));
  for (;; scanned_ = cursor.offset()) {
    const Result<std::optional<LogCommit>> next = cursor.next(end);
    if (!next.ok() || !next->has_value()) return next.status();
    const CommitHeader& header = (*next)->header;
    // An anchor goes with its segment, so each segment needs one of its own.
    if (header.begins_segment() && !anchors_.empty())
      anchors_.push_back({header.offset, scanned_point_});
    const std::optional<ArchiveNote::Span> span = span_of_commit(**next);
    if (!span) continue;
    // The replication log has jumped: this member has discarded writes, or has compared rows.
    if (span->is_outside || span->begin != scanned_point_) anchors_.clear();
    scanned_point_ = span->end;
    if (span->is_outside) continue;
    if (anchors_.empty() || header.offset >= anchors_.back().offset + kAnchorEveryBytes)
      anchors_.push_back({header.offset, span->begin});
  }
}

Result<uint64_t> KeptLog::find_in_replication_log(uint64_t point_offset) {
  // In this order, no commit before `idle_from` that the store has published lies beyond `present`.
  const uint64_t idle_from = log_.state().applied;
  const LogPosition present = archive_position(keyspace_);
  if (Status scanned = scan_to(log_.state().applied); !scanned.ok()) return scanned;
  const auto behind = std::ranges::upper_bound(anchors_, point_offset, {}, &Anchor::point_offset);
  if (behind == anchors_.begin()) {
    if (present.offset <= point_offset && !present.owed) return idle_from;
    return log_is_too_short();
  }
  for (CommitCursor cursor(log_, std::prev(behind)->offset);;) {
    const uint64_t offset = cursor.offset();
    const Result<std::optional<LogCommit>> next = cursor.next(scanned_);
    if (!next.ok()) return next.status();
    if (!next->has_value()) return offset;
    const std::optional<ArchiveNote::Span> span = span_of_commit(**next);
    if (span && span->end > point_offset) return offset;
  }
}

void KeptLog::keep_from(uint64_t offset) {
  {
    const std::lock_guard lock(mutex_);
    wanted_from_ = offset;
  }
  tend();
}

uint64_t KeptLog::bytes() const {
  const LogState state = log_.state();
  const std::lock_guard lock(mutex_);
  return state.end - std::clamp(wanted_from_, state.begin, state.end);
}

void KeptLog::tend() {
  // An archiver that keeps up loses nothing by a full disk.
  constexpr uint64_t kBytesOnFullDisk = uint64_t{1} << 20;
  const uint64_t end = log_.state().end;
  const uint64_t floor = disk_->is_full() ? end - std::min(end, kBytesOnFullDisk) : 0;
  const std::lock_guard lock(mutex_);
  hold_->move_to(std::max(wanted_from_, floor));
}

}  // namespace syntropy

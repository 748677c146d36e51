#include "server/commands/server/backup_log_reader.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "storage/log/backup_item.h"
#include "storage/row/feeds/feed_rows.h"
#include "storage/row/library_row.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "storage/row/sites/history_format.h"
#include "storage/row/spool_records.h"

namespace syntropy {
namespace {

// Otherwise all commits would have the former time, until the clock has reached it again.
constexpr uint64_t kMaxClockStepBackMs = 1000;

Status clock_was_set_back() { return Status::unavailable("this node's clock was set back"); }

Status log_is_ill_formed() { return Status::corruption("a commit of this node's log is damaged"); }

// A restore must know whether the removal of a part is newer than a pending spool. A tombstone has its stamp.
// An erased part leaves nothing that could win, so the spool writes that part again, as it does on the node.
void put_whole_row(std::string_view key, const RowRef& row, std::string* items) {
  if (row && !unless_tombstone(row->value()).empty()) {
    const std::optional<std::string> plain = plain_backup_row(row->value());
    return put_backup_row(items, key, plain ? std::string_view(*plain) : row->value());
  }
  const HlcStamp removed = std::max<HlcStamp>(row ? decode_row(row->value())->version.stamp : 0, 1);
  put_backup_item(items, {BackupItem::Kind::kRow, has_subkey(key) ? removed : 0, key});
}

}  // namespace

void put_database_numbers(const std::vector<uint16_t>& physical, std::string* out) {
  std::string numbers(physical.size() * sizeof(uint16_t), '\0');
  for (size_t db = 0; db < physical.size(); ++db)
    store_le(&numbers[physical[db] * sizeof(uint16_t)], static_cast<uint16_t>(db));
  put_backup_item(out, {BackupItem::Kind::kDatabases, 0, {}, numbers});
}

bool saves_feed_row(std::string_view row_key, const SlotRanges& slots) {
  return feed_row_of(row_key) == FeedRow::kStream && slots.count() == kSlotCount;
}

std::optional<std::string> plain_backup_row(std::string_view row) {
  const Result<RowView> decoded = decode_row(row);
  if (!decoded.ok() || !has_histories(*decoded) || !check_layout(*decoded).ok())
    return std::nullopt;
  return without_histories(*decoded, /*marks_sums=*/true);
}

ArchiveReader::ArchiveReader(Engine& engine, Start start)
    : engine_(engine),
      log_(*engine.log()),
      slots_(std::move(start.slots)),
      offset_(start.point.offset),
      point_(start.point),
      floor_ms_(start.floor_ms) {}

Result<ArchiveReader::Chunk> ArchiveReader::read(const Bounds& bounds) {
  if (failure_.ok() && bounds.now_ms + kMaxClockStepBackMs < last_now_ms_)
    failure_ = clock_was_set_back();
  last_now_ms_ = std::max(last_now_ms_, bounds.now_ms);
  Chunk chunk;
  if (failure_.ok()) failure_ = read_commits(bounds, &chunk);
  if (failure_.ok()) failure_ = name_point();
  if (!failure_.ok()) return failure_;
  // A commit that is under way may have an earlier time. It is not answered yet, so it may count as later.
  if (offset_ >= bounds.end) floor_ms_ = std::max(floor_ms_, bounds.now_ms);
  // The next commit may have the same millisecond.
  chunk.complete_ms = floor_ms_ - std::min<uint64_t>(floor_ms_, 1);
  return chunk;
}

Status ArchiveReader::read_commits(const Bounds& bounds, Chunk* chunk) {
  constexpr size_t kChunkBytes = size_t{8} << 20;
  constexpr uint64_t kMaxReplayedBytes = uint64_t{32} << 20;
  const auto outgrown = [] {
    return Status::unavailable(
        "the writes that waited for the archive have outgrown the log that this node keeps");
  };
  const uint64_t limit = std::min(bounds.end, bounds.max_offset);
  for (uint64_t replayed_bytes = 0; offset_ < limit;) {
    chunk->has_more = chunk->items.size() >= kChunkBytes || replayed_bytes >= kMaxReplayedBytes;
    if (chunk->has_more) break;
    if (!cursor_) {
      const std::optional<uint64_t> segment = log_.segment_of(offset_);
      if (!segment) return outgrown();
      cursor_.emplace(log_, *segment);
    }
    const Result<std::optional<LogCommit>> next = cursor_->next(limit);
    // The disk has not taken the last commits. They can be read when it has recovered.
    if (!next.ok() && !engine_.health().ok()) break;
    if (!next.ok()) return next.status().is(StatusCode::kNotFound) ? outgrown() : next.status();
    if (!next->has_value()) break;
    const LogCommit& commit = **next;
    replayed_bytes += commit.header.bytes();
    Status done = replay(commit);
    // Of the commits before the start, only the values are needed.
    if (done.ok() && commit.header.end() > offset_) done = add_commit(commit, &chunk->items);
    if (!done.ok()) return done;
  }
  return {};
}

Status ArchiveReader::replay(const LogCommit& commit) {
  if (commit.header.begins_segment()) {
    segment_ = SegmentReplay();
    // Another primary has another clock, which may be a little behind.
    constexpr uint64_t kMaxSkewMs = 4000;
    if (std::exchange(last_lineage_, commit.lineage) != commit.lineage)
      last_commit_ms_ -= std::min(last_commit_ms_, kMaxSkewMs);
  }
  // The keys of the changes point into the commit or into the table, and stay valid until the next commit.
  const bool fits = logged_.decode(commit.changes) && segment_.describe(logged_.all(), &changes_) &&
                    segment_.apply(logged_.all(), commit.header.end());
  return fits ? Status() : log_is_ill_formed();
}

Status ArchiveReader::add_commit(const LogCommit& commit, std::string* items) {
  const CommitHeader& header = commit.header;
  const std::optional<ArchiveNote> note = find_archive_note(commit.attachments);
  if (note) {
    if (header.time_ms + kMaxClockStepBackMs < last_commit_ms_) return clock_was_set_back();
    last_commit_ms_ = std::max(last_commit_ms_, header.time_ms);
  }
  const bool is_restart = header.kind == CommitKind::kRestart;
  const bool has_read_all_before = std::exchange(offset_, header.end()) == header.offset;
  // A restart only repeats the outcome of earlier commits.
  if (is_restart && has_read_all_before) return {};
  // Only a tick writes a note. Without it, this is no write of a client, or the log may have chains without patches.
  const auto is_archived = [this](const CommitChange& change) {
    return is_archived_row(change.key);
  };
  if (!note && !is_restart && std::ranges::any_of(changes_, is_archived))
    return Status::unavailable(
        "this node has discarded its data, or has written without archiving");

  const size_t begin = items->size();
  const uint64_t time_ms = std::max(header.time_ms, floor_ms_);
  put_backup_item(items, {BackupItem::Kind::kTime, time_ms});
  const size_t first_item = items->size();
  Status added = add_records(items);
  if (added.ok()) added = add_rows(note ? &*note : nullptr, items);
  if (!added.ok()) return added;
  if (items->size() - begin > kMaxArchiveLagBytes)
    return Status::unavailable("one commit was too large for the archive");
  if (items->size() == first_item) {
    items->resize(begin);
  } else {
    floor_ms_ = time_ms;
  }
  return {};
}

// A restore needs the numbers of the databases before a flush, and a flush and a spool before the rows.
Status ArchiveReader::add_records(std::string* items) const {
  static const std::string kDatabasesKey = databases_record_key();
  static const std::string kFlushKeys = flush_records_begin();
  std::string flushes_and_spools;
  for (const CommitChange& change : changes_) {
    const bool is_spool = change.key.starts_with(kSpoolPrefix);
    const bool is_flush = change.key.starts_with(kFlushKeys);
    if (!is_spool && !is_flush && change.key != kDatabasesKey) continue;
    const RowRef& record = segment_.entry(change.number).newest.row;
    const std::string_view value = record ? record->value() : std::string_view();
    if (is_spool) {
      put_backup_item(&flushes_and_spools, {BackupItem::Kind::kSpool, 0, change.key, value});
    } else if (!record) {
      return Status::unavailable("this node has discarded its data");
    } else if (is_flush) {
      const Result<uint16_t> db = database_of_record(change.key);
      const Result<uint64_t> stamp = decode_u64(value);
      if (!db.ok() || !stamp.ok()) return log_is_ill_formed();
      std::string number;
      put_fixed16_le(&number, *db);
      put_backup_item(&flushes_and_spools, {BackupItem::Kind::kFlush, *stamp, number});
    } else {
      const Result<std::vector<uint16_t>> physical = decode_database_map(value);
      const auto is_beyond = [&](uint16_t db) { return db >= physical->size(); };
      if (!physical.ok() || std::ranges::any_of(*physical, is_beyond)) return log_is_ill_formed();
      put_database_numbers(*physical, items);
    }
  }
  *items += flushes_and_spools;
  return {};
}

// `note` is null for a restart of the log.
Status ArchiveReader::add_rows(const ArchiveNote* note, std::string* items) const {
  std::span<const ArchiveNote::Patch> patches;
  if (note != nullptr) patches = note->patches;
  for (size_t i = 0; i < changes_.size(); ++i) {
    const std::string_view key = changes_[i].key;
    std::optional<BackupItem> patch;
    if (!patches.empty() && patches.front().change == i) {
      patch = patches.front().item;
      patches = patches.subspan(1);
    }
    if (!is_archived_row(key)) continue;
    const DirtyVersion& version = segment_.entry(changes_[i].number).newest;
    if (patch) {
      patch->key = key;
      put_backup_item(items, *patch);
    } else if (version.is_chain != 0) {
      return Status::unavailable("this node's log has only a part of a long value");
    } else {
      put_whole_row(key, version.row, items);
    }
  }
  return patches.empty() ? Status() : log_is_ill_formed();
}

bool ArchiveReader::is_archived_row(std::string_view key) const {
  if (!is_row_key(key)) return false;
  if (is_library_row(key)) return is_saved_with_libraries(key) || saves_feed_row(key, slots_);
  return slots_.contains(load_be<uint16_t>(key.data()));
}

Status ArchiveReader::name_point() {
  LogPosition position = log_.position();
  // Only the start can lie beyond the commit point, where a failover may truncate the log.
  if (!position.contains(point_)) return Status::unavailable("this node has discarded writes");
  assert(point_.offset <= offset_);
  position.offset = offset_;
  if (point_.offset != offset_) point_ = {position.lineage(), offset_};
  return {};
}

std::string ArchiveReader::change_slots(SlotRanges slots, uint64_t time_ms) {
  slots_ = std::move(slots);
  floor_ms_ = std::max(floor_ms_, time_ms);
  std::string encoded;
  slots_.encode(&encoded);
  std::string items;
  put_backup_item(&items, {BackupItem::Kind::kTime, floor_ms_});
  put_backup_item(&items, {BackupItem::Kind::kSlots, 0, {}, encoded});
  return items;
}

}  // namespace syntropy

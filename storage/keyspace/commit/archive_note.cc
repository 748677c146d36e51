#include "storage/keyspace/commit/archive_note.h"

#include <algorithm>

#include "storage/base/coding.h"
#include "storage/engine/commit_log.h"
#include "storage/keyspace/tick_store.h"
#include "storage/log/replication_log.h"
#include "storage/row/collection.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

constexpr uint8_t kNoteHasSpan = 1;
constexpr uint8_t kNoteIsOutside = 2;

// A backup leaves out the rows that are flushed, and those that its node has seen expire.
bool is_in_each_backup(TickStore& store, const RowView& row, uint16_t db) {
  constexpr uint64_t kMaxClockSkewMs = 60'000;
  if (row.version.stamp <= store.databases().flush_stamp(db)) return false;
  if (row.expires_at_ms == 0) return true;
  // The row of another writer may have been at a node whose clock is ahead of this one.
  const bool is_own = row.version.writer == store.shared().versions.writer();
  const uint64_t expired_ms =
      std::max({store.shared().clock.wall_ms() + (is_own ? 0 : kMaxClockSkewMs),
                store.expiry().watermark().expires_at_ms, store.expiry().overrun().until_ms});
  return row.expires_at_ms > expired_ms;
}

bool may_have_histories(std::string_view row) {
  const Result<RowView> decoded = decode_row(row);
  return !decoded.ok() || has_histories(*decoded);
}

// An archive has rows without their histories, so no patch of such a stored row fits. A store that has left
// its sites still has such rows, but only a linked store adds a history by splicing a row.
bool involves_histories(TickStore& store, const RowBlock& base, const RowBlock& row) {
  if (may_have_histories(base.value())) return true;
  if (!row.is_partial()) return may_have_histories(row.value());
  return store.shared().site.is_linked() && may_have_histories(row.make_whole()->value());
}

bool may_archive_as_patch(TickStore& store, const Overlay::Entry& entry) {
  if (!entry.base || entry.base->is_ghost() || entry.unchanged()) return false;
  const RowBlock& base = *entry.base.get();
  const RowBlock& row = *entry.current.get();
  if (std::min(base.value_bytes(), row.value_bytes()) < ArchiveNoter::kMinPatchedBytes)
    return false;
  // A restore keeps libraries apart, and applies no patches to them.
  if (is_library_row(row.key())) return false;
  // Where a file is damaged, the tick may have read a row that was replaced long ago.
  if (ReadAroundDamage::active() || store.rows().has_skipped_damage()) return false;
  const Result<RowView> before = decode_row(base.value());
  return before.ok() && is_in_each_backup(store, *before, entry.db) &&
         !involves_histories(store, base, row);
}

bool follows_replication_log(TickStore& store) {
  const ReplicationLog* const log = store.shared().log.load();
  return log != nullptr && !log->writer();
}

// Whether a replica has, or is about to get, rows by a comparison. A later record doesn't change such a row
// again, so the archive would lack it.
bool has_rows_outside(TickStore& store, const ReplicationLog& log) {
  if (log.writer()) return false;
  if (log.position().owed) return true;
  if (!log.staged_records().empty()) return false;
  bool changes_rows = store.databases().rearranged();
  store.rows().overlay().for_each_as_written(
      [&](const Overlay::Entry& entry) { changes_rows = changes_rows || !entry.unchanged(); });
  return changes_rows;
}

}  // namespace

std::optional<ArchiveNote> find_archive_note(std::string_view attachments) {
  const std::optional<std::string_view> bytes =
      find_attachment(attachments, AttachmentTag::kArchive);
  if (!bytes) return std::nullopt;
  ByteReader in(*bytes);
  ArchiveNote note;
  uint8_t flags = 0;
  if (!in.read_u8(&flags)) return std::nullopt;
  if ((flags & kNoteHasSpan) != 0) {
    uint64_t begin = 0;
    uint64_t span_bytes = 0;
    if (!in.read_varint64(&begin) || !in.read_varint64(&span_bytes)) return std::nullopt;
    note.span = {begin, begin + span_bytes, (flags & kNoteIsOutside) != 0};
  }
  while (!in.at_end()) {
    ArchiveNote::Patch& patch = note.patches.emplace_back();
    uint8_t kind = 0;
    const bool is_whole = in.read_varint64(&patch.change) && in.read_u8(&kind) &&
                          in.read_fixed64_le(&patch.item.number) &&
                          read_sized_bytes(&in, &patch.item.value);
    patch.item.kind = static_cast<BackupItem::Kind>(kind);
    if (!is_whole || !patch.item.is_patch()) return std::nullopt;
  }
  return note;
}

void ArchiveNoter::add_row(TickStore& store, Overlay::Entry& entry, size_t change) {
  const RowBlock& row = *entry.current.get();
  const bool has_patch = may_archive_as_patch(store, entry) &&
                         patcher_.add(*entry.base.get(), row, row.value_bytes() / 2).has_value();
  // The archiver can't make a row of a chain. A replica's commit may hold several records of its primary, and
  // an archive that ends among those needs the commit's rows whole.
  if (!has_patch || follows_replication_log(store)) entry.is_base_kept = false;
  if (!has_patch) return;
  const BackupItem::Kind kind =
      takes_element_patch(row) ? BackupItem::Kind::kElementPatch : BackupItem::Kind::kRangePatch;
  put_varint64(&patches_, change);
  patches_.push_back(static_cast<char>(kind));
  put_fixed64_le(&patches_, backup_row_name(*entry.base.get()));
  put_sized_bytes(&patches_, patcher_.patches());
  patcher_.clear();
}

void ArchiveNoter::attach_note(TickStore& store, EngineBatch& batch) {
  constexpr size_t kMaxKeptBytes = size_t{1} << 20;
  if (note_.capacity() > kMaxKeptBytes) std::string().swap(note_);
  note_.assign(1, '\0');
  if (const ReplicationLog* const log = store.shared().log.load()) {
    note_.front() =
        static_cast<char>(kNoteHasSpan | (has_rows_outside(store, *log) ? kNoteIsOutside : 0));
    put_varint64(&note_, log->offset());
    put_varint64(&note_, log->staged_records().size());
  }
  note_ += patches_;
  if (patches_.capacity() > kMaxKeptBytes) std::string().swap(patches_);
  batch.attach(AttachmentTag::kArchive,
               [this](std::span<const CommitChange>, std::string* out) { out->append(note_); });
}

}  // namespace syntropy

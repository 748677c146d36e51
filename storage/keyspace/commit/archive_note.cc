#include "storage/keyspace/commit/archive_note.h"

#include <algorithm>

#include "storage/base/coding.h"
#include "storage/engine/commit_log.h"
#include "storage/keyspace/tick_store.h"
#include "storage/row/collection.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

// An empty attachment would count as none.
constexpr char kNoteFirstByte = '\0';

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
  if (ReadAroundDamage::active()) return false;
  const Result<RowView> before = decode_row(base.value());
  return before.ok() && is_in_each_backup(store, *before, entry.db) &&
         !involves_histories(store, base, row);
}

}  // namespace

std::optional<ArchiveNote> find_archive_note(std::string_view attachments) {
  const std::optional<std::string_view> bytes =
      find_attachment(attachments, AttachmentTag::kArchive);
  if (!bytes || !bytes->starts_with(kNoteFirstByte)) return std::nullopt;
  ByteReader in(bytes->substr(1));
  ArchiveNote note;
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

void ArchiveNoter::begin_note() {
  constexpr size_t kMaxKeptBytes = size_t{1} << 20;
  if (note_.capacity() > kMaxKeptBytes) std::string().swap(note_);
  note_.assign(1, kNoteFirstByte);
}

void ArchiveNoter::add_row(TickStore& store, Overlay::Entry& entry, size_t change) {
  const RowBlock& row = *entry.current.get();
  const bool has_patch = may_archive_as_patch(store, entry) &&
                         patcher_.add(*entry.base.get(), row, row.value_bytes() / 2).has_value();
  if (!has_patch) {
    // The archiver can't make a row of a chain, so the log must have this row whole.
    entry.is_base_kept = false;
    return;
  }
  const BackupItem::Kind kind =
      takes_element_patch(row) ? BackupItem::Kind::kElementPatch : BackupItem::Kind::kRangePatch;
  put_varint64(&note_, change);
  note_.push_back(static_cast<char>(kind));
  put_fixed64_le(&note_, backup_row_name(*entry.base.get()));
  put_sized_bytes(&note_, patcher_.patches());
  patcher_.clear();
}

void ArchiveNoter::attach_note(EngineBatch& batch) {
  batch.attach(AttachmentTag::kArchive,
               [this](std::span<const CommitChange>, std::string* out) { out->append(note_); });
}

}  // namespace syntropy

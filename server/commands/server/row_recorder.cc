#include "server/commands/server/row_recorder.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "server/commands/server/commit_undo.h"
#include "storage/log/backup_item.h"
#include "storage/log/row_patch.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

// 0: the entry, which is not partial, writes a row that is no tombstone.
HlcStamp removed_up_to(const Overlay::Entry& entry) {
  if (entry.removed()) return entry.removed_up_to;
  const Result<RowView> row = decode_row(entry.current->value());
  const bool is_tombstone = row.ok() && row->kind == RowKind::kTombstone;
  return is_tombstone ? std::max<HlcStamp>(row->version.stamp, 1) : 0;
}

}  // namespace

void RowRecorder::begin_with_backup(SlotRanges slots) {
  role_ = Role::kPrimary;
  saved_slots_ = std::move(slots);
}

void RowRecorder::resume() {
  if (role_ != Role::kStandby) return;
  role_ = Role::kPrimary;
  keep_slots({});
}

void RowRecorder::keep_slots(const SlotRanges& slots) {
  saved_slots_ = saved_slots_.intersection(slots);
  recorded_above_.reset();
}

void RowRecorder::begin_commit(HlcStamp latest) {
  if (!recorded_above_) recorded_above_ = latest;
}

bool RowRecorder::has_base(const RowBlock& base, HlcStamp flushed) const {
  if (role_ != Role::kPrimary) return role_ == Role::kStandby;
  assert(recorded_above_.has_value());
  const Result<RowView> row = decode_row(base.value());
  if (!row.ok()) return false;
  const Result<HlcStamp> newest = newest_stamp_of(*row);
  if (newest.ok() && *newest > *recorded_above_) return true;
  return saved_slots_.contains(load_be<uint16_t>(base.key().data())) &&
         row->version.stamp > flushed &&
         (row->expires_at_ms == 0 || row->expires_at_ms > drained_ms_);
}

// Empty: a patch would save less than half of the row.
std::string_view RowRecorder::make_patch(const RowBlock& base, const RowBlock& row) {
  if (room_.size() < max_row_patch_bytes(row)) room_.resize(max_row_patch_bytes(row));
  const std::optional<size_t> bytes = write_row_patch(base, row, room_.data());
  if (!bytes || *bytes > row.value_bytes() / 2) return {};
  return std::string_view(room_).substr(0, *bytes);
}

void RowRecorder::add(const Overlay::Entry& entry, HlcStamp flushed, std::string* items,
                      std::string* undo) {
  constexpr size_t kMaxKeptRoom = size_t{1} << 20;
  const RowBlock& row = *entry.current.get();
  const RowBlock* const base = entry.base.get();
  const bool was_long = base != nullptr && base->value_bytes() >= kMinPatchedBytes &&
                        !base->is_ghost() && !is_library_row(row.key());
  const bool may_patch =
      was_long && row.value_bytes() >= kMinPatchedBytes && has_base(*base, flushed);
  const std::string_view patch = may_patch ? make_patch(*base, row) : std::string_view();
  if (may_patch && !patch.empty()) {
    put_backup_item(items, {BackupItem::Kind::kPatch, backup_row_name(*base), row.key(), patch});
  } else if (row.is_partial()) {
    put_backup_row(items, row.key(), row.make_whole()->value());
  } else if (const HlcStamp removed = removed_up_to(entry); removed != 0) {
    // A restore must know whether the removal is newer than a pending spool.
    const bool has_stamp = role_ != Role::kWholeRows && has_subkey(row.key());
    put_backup_item(items, {BackupItem::Kind::kRow, has_stamp ? removed : 0, row.key()});
  } else {
    put_backup_row(items, row.key(), row.value());
  }
  if (was_long && role_ == Role::kStandby) put_undo_item(undo, *base, row, patch);
  if (room_.size() > kMaxKeptRoom) std::string().swap(room_);
}

}  // namespace syntropy

// The records of the store:
//
//   key                                  value
//   row_key                              number:u64 row                  a removal with a stamp is a tombstone
//   F0 escaped_row_key 00 00 number:u64  base:u64 kind:u8 patch
//   F1 shard:u32 spool_key               number:u64 record          (keys big-endian)
//
// In an escaped row key, FF follows each 00. So patches are sorted as their rows are.
#include "tools/cli/backup/archived_rows.h"

#include <fmt/format.h>

#include <cassert>
#include <vector>

#include "server/protocol/resp/quoting.h"
#include "storage/log/backup_patched_row.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr char kPatchRecords[] = "\xF0";
constexpr char kSpoolRecords[] = "\xF1";
constexpr size_t kShardPrefixBytes = 1 + sizeof(uint32_t);
constexpr size_t kNumberBytes = sizeof(uint64_t);
constexpr size_t kSortedBatchBytes = size_t{1} << 20;

std::string patch_record_key(std::string_view row_key, uint64_t number) {
  std::string key = kPatchRecords;
  for (const char byte : row_key) {
    key += byte;
    if (byte == '\0') key += '\xFF';
  }
  put_fixed64_be(&key.append(2, '\0'), number);
  return key;
}

std::string row_key_of_patch(std::string_view record_key) {
  std::string row_key;
  const size_t end = record_key.size() - kNumberBytes - 2;
  for (size_t at = 1; at < end; at += record_key[at] == '\0' ? 2 : 1) row_key += record_key[at];
  return row_key;
}

std::string spool_record_key(size_t shard, std::string_view spool_key) {
  std::string key = kSpoolRecords;
  put_fixed32_be(&key, static_cast<uint32_t>(shard));
  return key.append(spool_key);
}

Status missing_base(std::string_view row_key) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  if (!key.ok()) return key.status();
  return Status::corruption(
      fmt::format("the archive has a change of the key {} in slot {}, but not the value before it. "
                  "Restore an earlier moment, or other slots",
                  quote_arg(key->key), key->slot));
}

}  // namespace

BackupItem ArchivedRows::Cursor::row() const {
  return {.key = at_->key(), .value = unless_tombstone(at_->value().substr(kNumberBytes))};
}

ArchivedRows::Cursor ArchivedRows::rows() const {
  return Cursor(store_->iterate({}, std::string(kRowKeysEnd), nullptr));
}

Status ArchivedRows::put(std::string_view key, uint64_t number, std::string_view bytes) {
  value_.clear();
  put_fixed64_le(&value_, number);
  batch_->put(key, value_.append(bytes));
  return batch_->bytes() < kSortedBatchBytes ? Status() : flush();
}

Status ArchivedRows::flush() {
  const Status written = batch_->empty() ? Status() : store_->write(*batch_);
  batch_->clear();
  return written.ok() ? store_->health() : written;
}

Result<std::optional<ArchivedRows::Numbered>> ArchivedRows::get(std::string_view key) const {
  Numbered found;
  const Status read = store_->get(key, ReadTier::kDisk, &found.bytes);
  if (read.is(StatusCode::kNotFound)) return std::optional<Numbered>();
  if (!read.ok()) return read;
  found.number = load_le<uint64_t>(found.bytes.data());
  found.bytes.erase(0, kNumberBytes);
  return std::optional(std::move(found));
}

Status ArchivedRows::add_row(const BackupItem& item) {
  if (!item.value.empty() || item.number == 0) return put(item.key, items_, item.value);
  std::string tombstone;
  encode_row({RowKind::kTombstone, {item.number, 0}, 0, {}}, &tombstone);
  return put(item.key, items_, tombstone);
}

Status ArchivedRows::add(size_t shard, const BackupItem& item) {
  ++items_;
  if (item.kind == BackupItem::Kind::kRow) return add_row(item);
  if (item.is_patch()) {
    return put(patch_record_key(item.key, items_), item.number,
               std::string(1, static_cast<char>(item.kind)).append(item.value));
  }
  assert(item.kind == BackupItem::Kind::kSpool);
  if (!item.value.empty()) return put(spool_record_key(shard, item.key), items_, item.value);
  batch_->erase(spool_record_key(shard, item.key));
  return {};
}

Status ArchivedRows::finish(const SavedRow& saved, const BackupPulse& pulse) {
  Status done = flush();
  if (done.ok()) done = apply_patches(saved, pulse);
  if (done.ok()) done = flush();
  if (done.ok()) done = finish_spools(pulse);
  return done.ok() ? flush() : done;
}

Status ArchivedRows::apply_patches(const SavedRow& saved, const BackupPulse& pulse) {
  const auto patches = store_->iterate(kPatchRecords, kSpoolRecords, nullptr);
  for (patches->seek(kPatchRecords); patches->valid();) {
    const uint16_t slot = slot_of_row(row_key_of_patch(patches->key()));
    Status done = pulse("applying changes", slot, kSlotCount);
    if (done.ok()) done = apply_patches_of_row(*patches, saved);
    if (!done.ok()) return done;
  }
  return patches->status();
}

// Moves `patches` behind those of the row at which it stands.
Status ArchivedRows::apply_patches_of_row(EngineIterator& patches, const SavedRow& saved) {
  const std::string prefix(patches.key().substr(0, patches.key().size() - kNumberBytes));
  const std::string row_key = row_key_of_patch(patches.key());
  Result<std::optional<Numbered>> archived = get(row_key);
  if (!archived.ok()) return archived.status();
  if (!archived->has_value()) {
    const Result<std::string_view> base = saved(row_key);
    if (!base.ok()) return base.status();
    *archived = Numbered{0, std::string(*base)};
  }
  uint64_t last_number = (*archived)->number;
  PatchedRow row(std::move((*archived)->bytes));
  for (; patches.valid() && patches.key().starts_with(prefix); patches.next()) {
    const auto number = load_be<uint64_t>(patches.key().data() + prefix.size());
    if (number < last_number) continue;
    const std::string_view record = patches.value();
    const BackupItem patch{static_cast<BackupItem::Kind>(record[kNumberBytes]),
                           load_le<uint64_t>(record.data()), row_key,
                           record.substr(kNumberBytes + 1)};
    if (!row.apply(patch)) return missing_base(row_key);
    last_number = number;
  }
  return put(row_key, last_number, row.bytes());
}

// A header comes before the chunks of its spool. Chunks without a header are of a write that failed.
Status ArchivedRows::finish_spools(const BackupPulse& pulse) {
  const auto records = store_->iterate(kSpoolRecords, {}, nullptr);
  std::string spool;  // what the keys of the last header and of its chunks begin with
  SpoolHeader header;
  uint64_t header_number = 0;
  for (records->seek(kSpoolRecords); records->valid(); records->next()) {
    const SpoolKey key = *decode_spool_key(records->key().substr(kShardPrefixBytes));
    const std::string_view prefix =
        records->key().substr(0, records->key().size() - sizeof(key.number));
    const std::string_view record = records->value().substr(kNumberBytes);
    if (key.is_header()) {
      Result<SpoolHeader> decoded = decode_spool_header(record);
      if (!decoded.ok()) return decoded.status();
      spool = prefix;
      header = *std::move(decoded);
      header_number = load_le<uint64_t>(records->value().data());
    } else if (prefix == spool && key.number <= header.chunks) {
      Status done = pulse("completing a large value", key.number, header.chunks);
      if (done.ok()) done = apply_chunk(header, header_number, record);
      if (!done.ok()) return done;
    }
  }
  return records->status();
}

Status ArchivedRows::apply_chunk(const SpoolHeader& header, uint64_t header_number,
                                 std::string_view chunk) {
  // The order of the items doesn't tell: the dead parts of an older value are removed at any time.
  const auto is_newer = [&](const Numbered& archived) {
    const Result<RowView> decoded = decode_row(archived.bytes);
    return decoded.ok() ? decoded->version.stamp >= header.version.stamp
                        : archived.number > header_number;
  };
  std::vector<ElementChange> changes;
  Status done = decode_spool_chunk(chunk, &changes);
  const PartOwner owner = header.owner();
  std::string row;
  for (auto change = changes.begin(); done.ok() && change != changes.end(); ++change) {
    const std::string row_key = owner.part_key(change->name);
    const Result<std::optional<Numbered>> archived = get(row_key);
    if (!archived.ok()) return archived.status();
    if (archived->has_value() && is_newer(**archived)) continue;
    row.clear();
    if (change->what != ElementChange::What::kRemove)
      encode_row(spooled_row(*change, header.version), &row);
    done = put(row_key, header_number, row);
  }
  return done;
}

}  // namespace syntropy

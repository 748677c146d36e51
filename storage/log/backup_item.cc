#include "storage/log/backup_item.h"

#include <xxhash.h>

#include "storage/base/slot_ranges.h"
#include "storage/row/spool_records.h"

namespace syntropy {
namespace {

bool is_well_formed(const BackupItem& item) {
  switch (item.kind) {
    case BackupItem::Kind::kRow:
    case BackupItem::Kind::kRangePatch:
    case BackupItem::Kind::kElementPatch:
      return item.key.size() > 2 * sizeof(uint16_t) &&
             load_be<uint16_t>(item.key.data()) < kSlotCount;
    case BackupItem::Kind::kFlush:
      return item.key.size() == sizeof(uint16_t);
    case BackupItem::Kind::kDatabases:
      return !item.value.empty() && item.value.size() % sizeof(uint16_t) == 0;
    case BackupItem::Kind::kSlots: {
      ByteReader slots(item.value);
      return SlotRanges::decode(&slots).ok();
    }
    case BackupItem::Kind::kSpool:
      return item.key.starts_with(kSpoolPrefix) && decode_spool_key(item.key).has_value();
    case BackupItem::Kind::kTime:
    case BackupItem::Kind::kShard:
      return true;
  }
  return false;
}

}  // namespace

void put_sized_bytes(std::string* out, std::string_view bytes) {
  put_varint64(out, bytes.size());
  out->append(bytes);
}

bool read_sized_bytes(ByteReader* in, std::string_view* bytes) {
  uint64_t size = 0;
  return in->read_varint64(&size) && in->read_bytes(size, bytes);
}

void put_backup_item(std::string* out, const BackupItem& item) {
  out->push_back(static_cast<char>(item.kind));
  put_varint64(out, item.number);
  put_sized_bytes(out, item.key);
  put_sized_bytes(out, item.value);
}

std::string_view unless_tombstone(std::string_view row) {
  if (peek_kind(row) != RowKind::kTombstone) return row;
  return decode_row(row).ok() ? std::string_view() : row;
}

Result<std::vector<BackupItem>> parse_backup_items(std::string_view bytes) {
  std::vector<BackupItem> items;
  for (ByteReader in(bytes); !in.at_end();) {
    BackupItem& item = items.emplace_back();
    uint8_t kind = 0;
    in.read_u8(&kind);
    item.kind = static_cast<BackupItem::Kind>(kind);
    in.read_varint64(&item.number);
    read_sized_bytes(&in, &item.key);
    read_sized_bytes(&in, &item.value);
    if (!in.ok() || !is_well_formed(item))
      return Status::corruption("an item of the backup is malformed");
  }
  return items;
}

uint64_t backup_row_hash(std::string_view key, std::string_view value) {
  return XXH3_64bits_withSeed(value.data(), value.size(), XXH3_64bits(key.data(), key.size()));
}

uint64_t backup_row_name(std::string_view key, std::string_view leading, size_t value_bytes) {
  constexpr size_t kNamingBytes = 64;  // a part of the format
  static_assert(kNamingBytes <= RowBlock::kLeadingBytes);
  return backup_row_hash(key, leading.substr(0, kNamingBytes)) + value_bytes;
}

}  // namespace syntropy

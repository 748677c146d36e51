// Backup items: what a node sends to `syntropy backup`, and what the files of a backup hold.
// docs/internals/backup-format.md has the bytes and a check vector.
//
// Thread safety: pure functions and values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/coding.h"
#include "storage/base/row_block.h"
#include "storage/base/status.h"

namespace syntropy {

/// The format in which backups are written, and which a tool must read to get a node's rows. Raise it when a
/// backup can hold a new kind of row or item. storage/migrate/backup_formats.h describes the lower formats.
inline constexpr uint8_t kBackupFormat = 8;

/// A node keeps at most so much of its write-ahead log for an archive that lacks it.
inline constexpr uint64_t kMaxArchiveLagBytes = uint64_t{1} << 30;

/// Owns nothing. Fields that a kind doesn't name are 0 or empty.
struct BackupItem {
  enum class Kind : uint8_t {
    kRow = 1,         // key, value: an encoded row. An empty value removes the row. `number` may
                      // then be the stamp of the removal
    kFlush = 2,       // key: a physical database, u16. Its rows up to the stamp `number` are dead
    kDatabases = 3,   // value: for each physical database the number that clients use, u16
    kTime = 4,        // what follows was committed at `number`, Unix time in ms
    kShard = 5,       // what follows is of the shard with the index `number`
    kSlots = 6,       // value: the encoded slots that the shard has from here on
    kRangePatch = 7,  // key, value: ranges of bytes of the row whose backup_row_name() is `number`
    kSpool = 8,       // key, value: a header or a chunk of a spool. An empty value erases it
    kElementPatch = 9,  // key, value: elements of the row whose backup_row_name() is `number`
  };
  Kind kind = Kind::kRow;
  uint64_t number = 0;
  std::string_view key = {};
  std::string_view value = {};

  bool is_patch() const { return kind == Kind::kRangePatch || kind == Kind::kElementPatch; }
};

/// Some adjacent rows of a node, as a backup asks for them.
struct BackupPage {
  std::string next;     // the row key at which to go on
  std::string items;    // the rows whose hashes were not given
  std::string found;    // for each given hash: '1' if a row of this page has it, else '0'
  uint64_t keys = 0;    // that are alive among all rows of the page
  uint64_t digest = 0;  // the sum of the hashes of all rows of the page
};

/// Appends the item to `out`.
void put_backup_item(std::string* out, const BackupItem& item);
inline void put_backup_row(std::string* out, std::string_view key, std::string_view value) {
  put_backup_item(out, {BackupItem::Kind::kRow, 0, key, value});
}

/// What a backup has of an encoded row: nothing of a tombstone, and otherwise all.
std::string_view unless_tombstone(std::string_view row);

/// The items point into `bytes`. kCorruption: these are not whole items. Values aren't decoded, but each
/// row key has a valid slot and a database, and the key of a kSpool can be decoded.
Result<std::vector<BackupItem>> parse_backup_items(std::string_view bytes);

/// Tells whether a backup has this row already. The sum over all rows is the backup's digest.
uint64_t backup_row_hash(std::string_view key, std::string_view value);

/// Tells the versions of a row apart, without reading all of it. `leading` has the first
/// RowBlock::kLeadingBytes of the row's value at least, or all of it.
uint64_t backup_row_name(std::string_view key, std::string_view leading, size_t value_bytes);
inline uint64_t backup_row_name(const RowBlock& row) {
  return backup_row_name(row.key(), row.leading_bytes(), row.value_bytes());
}

/// Bytes behind their length, a varint. Reading returns false if they are cut short.
void put_sized_bytes(std::string* out, std::string_view bytes);
bool read_sized_bytes(ByteReader* in, std::string_view* bytes);

}  // namespace syntropy

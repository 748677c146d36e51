// Spool records: the elements of a long write that are not yet parts of their value
// (storage/keyspace/spool/README.md). They are no rows.
//
//   key                      value
//   87 id:u64 00000000       stamp:u64 writer:u64 chunks:u32 kind:u8 head_row_key        the header
//   87 id:u64 number:u32     change*                                    a chunk, numbered from 1
//   88 id:u64 number:u32     a sorted run of the command that makes the spool
//
//   change := 00 name                        the element is removed
//           | 01 name value                  it is written
//           | 02 name value expires_at_ms:u64
//   name, value := bytes:varint32 byte*                  (keys big-endian, values little-endian)
//
// Check: the chunk that removes `a` and writes `b` = `v` is 00 01 61 01 01 62 01 76.
//
// Thread safety: pure functions and values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"
#include "storage/row/collection_edit.h"
#include "storage/row/part.h"

namespace syntropy {

inline constexpr char kSpoolPrefix = '\x87';
inline constexpr char kSortRunPrefix = '\x88';
inline constexpr char kSpoolRecordsBegin[] = "\x87";
inline constexpr char kSpoolRecordsEnd[] = "\x89";

/// True for headers, chunks and sorted runs.
inline bool is_spool_record(std::string_view key) {
  return !key.empty() && (key.front() == kSpoolPrefix || key.front() == kSortRunPrefix);
}

/// No two spools of a shard have the same at one time. Never 0.
using SpoolId = uint64_t;

struct SpoolKey {
  char prefix = kSpoolPrefix;
  SpoolId id = 0;
  uint32_t number = 0;

  bool is_header() const { return prefix == kSpoolPrefix && number == 0; }
};
std::string encode_spool_key(const SpoolKey& key);
/// nullopt: it is not the key of a spool record.
std::optional<SpoolKey> decode_spool_key(std::string_view key);

struct SpoolHeader {
  Version version;      // of all its elements
  uint32_t chunks = 0;  // that were written; those that are applied are erased
  RowKind kind = RowKind::kHash;
  std::string head_key;  // the row key of the value's first row

  /// Points into `head_key`.
  PartOwner owner() const;
};
std::string encode_spool_header(const SpoolHeader& header);
/// kCorruption: it is cut off, or names no collection.
Result<SpoolHeader> decode_spool_header(std::string_view value);

/// The part that a kPut or a kRemove of a spool with that version writes. It points into the change.
inline RowView spooled_row(const ElementChange& change, Version version) {
  const bool removes = change.what == ElementChange::What::kRemove;
  return {removes ? RowKind::kTombstone : RowKind::kString, version, change.expires_at_ms,
          change.value};
}

/// `change` is a kPut or a kRemove.
void append_spooled_change(std::string* chunk, const ElementChange& change);
/// Appends the changes of a chunk, which point into it. kCorruption: it is ill-formed.
Status decode_spool_chunk(std::string_view chunk, std::vector<ElementChange>* changes);

}  // namespace syntropy

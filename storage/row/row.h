// Rows: the unit in which Syntropy stores, compares, merges and replicates data.
//
// A user key has a first row. A large value has further ones, its parts (storage/row/part.h).
// This header is the only place that knows the bytes of a row; docs/internals/row-format.md draws them.
//
//   row key   := slot:u16 db:u16 hash:u32 keylen:varint32 key               (integers big-endian)
//              | slot:u16 FFFF hash:u32 keylen:varint32 key db:u16 subkey   (of a part)
//   row value := format:u8 kind:u8 stamp:u64 writer:u64 expires_at_ms:u64? expiry_version? payload
//                (integers little-endian; expires_at_ms is there when kind has bit 7 set, and
//                expiry_version, a stamp and a writer, when a string's kind has bit 6 set)
//              | format:u8=2 kind:u8 stamp:u64 writer:u64 expires_at_ms:u64? n:varint history payload
//                (a string or a tombstone with a history of n bytes: storage/row/sites/history.h)
//
// `hash` is the lower 32 bits of XXH3-64 of the key. It spreads the keys of a slot evenly over a
// range that can be cut anywhere, so that a SCAN cursor needs no state on the server, and a leaf of
// a Merkle tree is one contiguous range of the store. In the key of a part, the hash is
// also of the subkey, so a large value is spread over all leaves of its slot. Parts lie behind the
// databases of their slot, where no SCAN meets them. First bytes >= 0x40 (no slot is that large)
// belong to node-local records that are not rows (storage/row/local_keys.h).
//
// Thread safety: free functions and values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/compare_short.h"
#include "storage/base/status.h"
#include "storage/row/kinds.h"
#include "storage/row/version.h"

namespace syntropy {

inline constexpr uint8_t kRowFormat = 1;
inline constexpr uint8_t kHistoryRowFormat = 2;
/// Stands in the key of a part where other row keys have their database.
inline constexpr uint16_t kPartsArea = UINT16_MAX;

/// A decoded row; `payload` points into the bytes it was decoded from.
struct RowView {
  RowKind kind = RowKind::kTombstone;
  Version version;
  uint64_t expires_at_ms = 0;  // Unix time; 0: never
  std::string_view payload;
  /// Of a kString: when its expiry was set. It counts only if it is above `version`.
  Version expiry_version = {};
  /// Of a kString or a kTombstone that a site has written; or empty. It holds only with this version,
  /// expiry and payload, so whoever changes one of them must drop it.
  std::string_view history = {};

  bool has_expiry_version() const { return kind == RowKind::kString && expiry_version > version; }
  /// Dead from that very millisecond on, as in Redis.
  bool expired(uint64_t now_ms) const { return expires_at_ms != 0 && expires_at_ms <= now_ms; }
};

namespace row_detail {

inline constexpr uint8_t kHasExpiry = 0x80;
inline constexpr uint8_t kHasExpiryVersion = 0x40;
inline constexpr size_t kHeaderBytes = 2 + 2 * sizeof(uint64_t);  // without an expiry
inline constexpr size_t kPositionBytes = 2 + 2 + 4;               // of a row key

[[gnu::cold]] Result<RowView> bad_row(const char* what);
/// decode_row() of a whole header of another format than kRowFormat.
Result<RowView> decode_with_history(std::string_view bytes);
/// decode_row() of a whole header whose bits 0 to 6 name no kind.
Result<RowView> decode_with_expiry_version(std::string_view bytes);
bool ends_in_subkey(std::string_view row_key);

}  // namespace row_detail

/// Decodes a row value. kCorruption when the bytes are not one (unknown format or kind, too short).
/// Inline, because a write decodes some twenty rows.
[[gnu::always_inline]] inline Result<RowView> decode_row(std::string_view bytes) {
  using row_detail::bad_row, row_detail::kHasExpiry, row_detail::kHeaderBytes;
  if (bytes.size() < kHeaderBytes) return bad_row("too short");
  if (bytes[0] != kRowFormat) return row_detail::decode_with_history(bytes);
  const auto flags = static_cast<uint8_t>(bytes[1]);
  RowView row;
  row.kind = static_cast<RowKind>(flags & ~kHasExpiry);
  if (!kind_entry(row.kind).is_known) return row_detail::decode_with_expiry_version(bytes);
  row.version = {load_le<uint64_t>(bytes.data() + 2), load_le<uint64_t>(bytes.data() + 10)};
  row.payload = {bytes.data() + kHeaderBytes, bytes.size() - kHeaderBytes};
  if ((flags & kHasExpiry) != 0) {
    if (row.payload.size() < sizeof(uint64_t)) return bad_row("too short for expiry");
    row.expires_at_ms = load_le<uint64_t>(row.payload.data());
    if (row.expires_at_ms == 0) return bad_row("expiry of zero");
    row.payload.remove_prefix(sizeof(uint64_t));
  }
  if (row.kind == RowKind::kTombstone && bytes.size() != kHeaderBytes) {
    return bad_row("tombstone with content");
  }
  return row;
}

/// The kind of an encoded row, without the cost of decoding it. It checks nothing. A damaged row, and a
/// string whose expiry has a version, may give a number that names no kind.
inline RowKind peek_kind(std::string_view row) {
  return row.size() < 2 ? RowKind::kTombstone
                        : static_cast<RowKind>(row[1] & ~row_detail::kHasExpiry);
}

/// How long the encoded row is.
inline size_t encoded_bytes(const RowView& row) {
  return row_detail::kHeaderBytes + (row.expires_at_ms == 0 ? 0 : sizeof(uint64_t)) +
         (row.has_expiry_version() ? sizeof(Version) : 0) +
         (row.history.empty() ? 0 : varint_size(row.history.size()) + row.history.size()) +
         row.payload.size();
}
void write_row(ByteWriter* writer, const RowView& row);
/// Appends the encoded row to `out`. decode_row gives the same row back.
void encode_row(const RowView& row, std::string* out);

/// A decoded row key; the views point into the bytes it was decoded from.
struct RowKeyView {
  uint16_t slot = 0;
  uint16_t db = 0;  // physical database number
  uint32_t hash = 0;
  std::string_view key;
  std::string_view subkey;
};

/// kCorruption when the bytes are not a row key, or slot or hash are not those of the key.
Result<RowKeyView> decode_row_key(std::string_view bytes);

/// True for the row of a part: its key, which must be a row key, has a subkey.
inline bool has_subkey(std::string_view row_key) {
  return load_be<uint16_t>(row_key.data() + 2) == kPartsArea && row_detail::ends_in_subkey(row_key);
}

/// Appends the row key of (db, key, subkey) to `out`; computes slot and hash.
void encode_row_key(uint16_t db, std::string_view key, std::string_view subkey, std::string* out);

/// The row key of a part whose subkey is `kind` and `name`. Hashes the key no second time.
std::string part_row_key(std::string_view first_row_key, RowKind kind, std::string_view name);
/// The same into `*row_key`, whose memory it uses again.
void set_part_row_key(std::string_view first_row_key, RowKind kind, std::string_view name,
                      std::string* row_key);

/// How long the row key of a key's first row is.
inline size_t first_row_key_bytes(std::string_view key) {
  return row_detail::kPositionBytes + varint_size(key.size()) + key.size();
}
/// Writes that row key. `to` has room for first_row_key_bytes().
void write_first_row_key(char* to, uint16_t db, std::string_view key);
/// Whether `row_key`, which is empty or that of a first row, is that of this key. Hashes nothing.
inline bool is_first_row_key(std::string_view row_key, uint16_t db, std::string_view key) {
  return row_key.size() == first_row_key_bytes(key) && load_be<uint16_t>(row_key.data() + 2) == db &&
         equal_short({row_key.data() + row_key.size() - key.size(), key.size()}, key);
}

/// Appends the bytes at which (slot, db, hash) begins: not above any row key of that position.
void encode_row_position(uint16_t slot, uint16_t db, uint32_t hash, std::string* out);

/// The physical database of a row key, without a check of the rest.
uint16_t database_of_row(std::string_view row_key);

/// The kind of the head, from the row key of a part. It checks nothing.
RowKind kind_of_owner(std::string_view part_key);

/// The hash in the key of a first row.
uint32_t row_hash(std::string_view key);

}  // namespace syntropy

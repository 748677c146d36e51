#include "storage/row/row.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <cassert>

#include "storage/base/coding.h"
#include "storage/base/slot.h"

namespace syntropy {
namespace {

constexpr uint8_t kHasExpiry = 0x80;
constexpr size_t kRowHeaderBytes = 2 + 2 * sizeof(uint64_t);
constexpr size_t kPositionBytes = 2 + 2 + 4;

bool known_kind(uint8_t kind) {
  return kind <= static_cast<uint8_t>(RowKind::kSketch) ||
         kind == static_cast<uint8_t>(RowKind::kPiece);
}

uint32_t position_hash(std::string_view key, std::string_view subkey) {
  if (subkey.empty()) return row_hash(key);
  // Pieces that differ in their last byte are neighbours, and lie side by side for who reads on.
  if (subkey.front() == static_cast<char>(RowKind::kLongString)) subkey.remove_suffix(1);
  return static_cast<uint32_t>(XXH3_64bits_withSeed(subkey.data(), subkey.size(), row_hash(key)));
}

void store_position(char* to, uint16_t slot, uint16_t db, uint32_t hash) {
  store_be<uint16_t>(to, slot);
  store_be<uint16_t>(to + 2, db);
  store_be<uint32_t>(to + 4, hash);
}

// What follows the user's key in a row key.
std::string_view behind_key(std::string_view row_key) {
  ByteReader reader(row_key.substr(std::min(kPositionBytes, row_key.size())));
  uint32_t key_bytes = 0;
  std::string_view key;
  const bool whole = reader.read_varint32(&key_bytes) && reader.read_bytes(key_bytes, &key);
  return whole ? reader.rest() : std::string_view();
}

Status bad_row(const char* what) { return Status::corruption(std::string("row value: ") + what); }

Status bad_row_key(const char* what) { return Status::corruption(std::string("row key: ") + what); }

}  // namespace

Result<RowView> decode_row(std::string_view bytes) {
  if (bytes.size() < kRowHeaderBytes) return bad_row("too short");
  const auto format = static_cast<uint8_t>(bytes[0]);
  if (format != kRowFormat) {
    return bad_row(
        ("unknown format " + std::to_string(format) + "; was it written by a newer version?")
            .c_str());
  }
  const auto flags = static_cast<uint8_t>(bytes[1]);
  const auto kind = static_cast<uint8_t>(flags & ~kHasExpiry);
  if (!known_kind(kind)) return bad_row("unknown kind");

  RowView row;
  row.kind = static_cast<RowKind>(kind);
  row.version.stamp = load_le<uint64_t>(bytes.data() + 2);
  row.version.writer = load_le<uint64_t>(bytes.data() + 10);
  size_t header = kRowHeaderBytes;
  if ((flags & kHasExpiry) != 0) {
    if (bytes.size() < kRowHeaderBytes + sizeof(uint64_t)) return bad_row("too short for expiry");
    row.expires_at_ms = load_le<uint64_t>(bytes.data() + kRowHeaderBytes);
    if (row.expires_at_ms == 0) return bad_row("expiry of zero");
    header += sizeof(uint64_t);
  }
  row.payload = bytes.substr(header);
  if (row.kind == RowKind::kTombstone && bytes.size() != kRowHeaderBytes) {
    return bad_row("tombstone with content");
  }
  return row;
}

void encode_row(const RowView& row, std::string* out) {
  assert(known_kind(static_cast<uint8_t>(row.kind)));
  assert(row.kind != RowKind::kTombstone || (row.payload.empty() && row.expires_at_ms == 0));
  const bool has_expiry = row.expires_at_ms != 0;
  char header[kRowHeaderBytes + sizeof(uint64_t)];
  header[0] = static_cast<char>(kRowFormat);
  header[1] = static_cast<char>(static_cast<uint8_t>(row.kind) | (has_expiry ? kHasExpiry : 0));
  store_le<uint64_t>(header + 2, row.version.stamp);
  store_le<uint64_t>(header + 10, row.version.writer);
  if (has_expiry) store_le<uint64_t>(header + kRowHeaderBytes, row.expires_at_ms);
  out->append(header, has_expiry ? sizeof(header) : kRowHeaderBytes);
  out->append(row.payload);
}

Result<RowKeyView> decode_row_key(std::string_view bytes) {
  ByteReader reader(bytes);
  RowKeyView view;
  uint32_t key_bytes = 0;
  reader.read_fixed16_be(&view.slot);
  reader.read_fixed16_be(&view.db);
  reader.read_fixed32_be(&view.hash);
  reader.read_varint32(&key_bytes);
  if (!reader.read_bytes(key_bytes, &view.key)) return bad_row_key("too short");
  if (!reader.at_end()) {
    const bool is_part =
        view.db == kPartsArea && reader.read_fixed16_be(&view.db) && !reader.at_end();
    if (!is_part) return bad_row_key("extra bytes after the key");
    view.subkey = reader.rest();
  }
  if (view.slot != slot_of(view.key)) return bad_row_key("slot does not match the key");
  if (view.hash != position_hash(view.key, view.subkey)) {
    return bad_row_key("hash does not match the key");
  }
  return view;
}

bool has_subkey(std::string_view row_key) {
  return load_be<uint16_t>(row_key.data() + 2) == kPartsArea && behind_key(row_key).size() > 2;
}

uint16_t database_of_row(std::string_view row_key) {
  return load_be<uint16_t>(has_subkey(row_key) ? behind_key(row_key).data() : row_key.data() + 2);
}

void encode_row_key(uint16_t db, std::string_view key, std::string_view subkey, std::string* out) {
  assert(key.size() <= UINT32_MAX);
  const size_t begin = out->size();
  const size_t key_at = kPositionBytes + varint_size(key.size());
  out->resize(begin + key_at + key.size() + (subkey.empty() ? 0 : sizeof(db) + subkey.size()));
  char* to = out->data() + begin;
  store_position(to, slot_of(key), subkey.empty() ? db : kPartsArea, position_hash(key, subkey));
  store_varint(to + kPositionBytes, key.size());
  to += key_at + key.copy(to + key_at, key.size());
  if (subkey.empty()) return;
  store_be<uint16_t>(to, db);
  subkey.copy(to + sizeof(db), subkey.size());
}

bool is_first_row_key(std::string_view row_key, uint16_t db, std::string_view key) {
  return row_key.size() == kPositionBytes + varint_size(key.size()) + key.size() &&
         load_be<uint16_t>(row_key.data() + 2) == db && row_key.ends_with(key);
}

void encode_row_position(uint16_t slot, uint16_t db, uint32_t hash, std::string* out) {
  char bytes[kPositionBytes];
  store_position(bytes, slot, db, hash);
  out->append(bytes, sizeof(bytes));
}

uint32_t row_hash(std::string_view key) {
  return static_cast<uint32_t>(XXH3_64bits(key.data(), key.size()));
}

}  // namespace syntropy

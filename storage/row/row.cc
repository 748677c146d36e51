#include "storage/row/row.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <cassert>

#include "storage/base/coding.h"
#include "storage/base/slot.h"

namespace syntropy {
namespace {

using row_detail::kPositionBytes;

uint32_t part_hash(uint32_t key_hash, std::string_view subkey) {
  // Pieces that differ in their last byte are neighbours, and lie side by side for who reads on.
  if (subkey.front() == static_cast<char>(RowKind::kLongString)) subkey.remove_suffix(1);
  return static_cast<uint32_t>(XXH3_64bits_withSeed(subkey.data(), subkey.size(), key_hash));
}

uint32_t position_hash(std::string_view key, std::string_view subkey) {
  return subkey.empty() ? row_hash(key) : part_hash(row_hash(key), subkey);
}

void store_position(char* to, uint16_t slot, uint16_t db, uint32_t hash) {
  store_be<uint64_t>(to, uint64_t{slot} << 48 | uint64_t{db} << 32 | hash);
}

size_t part_row_key_bytes(std::string_view first_row_key, std::string_view name) {
  return first_row_key.size() + sizeof(uint16_t) + 1 + name.size();
}

void write_part_row_key(char* to, std::string_view first_row_key, RowKind kind,
                        std::string_view name) {
  ByteWriter writer(to);
  writer.write_bytes(first_row_key);
  writer.write_bytes({first_row_key.data() + 2, sizeof(uint16_t)});  // the database
  const char* const subkey = writer.end();
  writer.write_le<uint8_t>(static_cast<uint8_t>(kind));
  writer.write_bytes(name);
  store_position(to, load_be<uint16_t>(first_row_key.data()), kPartsArea,
                 part_hash(load_be<uint32_t>(first_row_key.data() + 4), {subkey, writer.end()}));
}

// What follows the user's key in a row key.
std::string_view behind_key(std::string_view row_key) {
  ByteReader reader(row_key.substr(std::min(kPositionBytes, row_key.size())));
  uint32_t key_bytes = 0;
  std::string_view key;
  const bool whole = reader.read_varint32(&key_bytes) && reader.read_bytes(key_bytes, &key);
  return whole ? reader.rest() : std::string_view();
}

Status bad_row_key(const char* what) { return Status::corruption(std::string("row key: ") + what); }

}  // namespace

Result<RowView> row_detail::bad_row(const char* what) {
  return Status::corruption(std::string("row value: ") + what);
}

Result<RowView> row_detail::decode_with_history(std::string_view bytes) {
  if (bytes[0] != kHistoryRowFormat) {
    return Status::corruption("row value: unknown format " +
                              std::to_string(static_cast<uint8_t>(bytes[0])) +
                              "; was it written by a newer version?");
  }
  const auto flags = static_cast<uint8_t>(bytes[1]);
  RowView row;
  row.kind = static_cast<RowKind>(flags & ~kHasExpiry);
  if (row.kind != RowKind::kString && flags != 0) return bad_row("this kind has no history");
  ByteReader reader(bytes.substr(2));
  read_version(&reader, &row.version);
  if ((flags & kHasExpiry) != 0 && reader.read_fixed64_le(&row.expires_at_ms) &&
      row.expires_at_ms == 0) {
    return bad_row("expiry of zero");
  }
  uint64_t history_bytes = 0;
  if (!reader.read_varint64(&history_bytes) || history_bytes == 0 ||
      !reader.read_bytes(history_bytes, &row.history)) {
    return bad_row("too short for history");
  }
  row.payload = reader.rest();
  if (row.kind == RowKind::kTombstone && !row.payload.empty())
    return bad_row("tombstone with content");
  return row;
}

Result<RowView> row_detail::decode_with_expiry_version(std::string_view bytes) {
  const auto flags = static_cast<uint8_t>(bytes[1]);
  RowView row;
  row.kind = static_cast<RowKind>(flags & ~(kHasExpiry | kHasExpiryVersion));
  if (row.kind != RowKind::kString) return bad_row("unknown kind");
  ByteReader reader(bytes.substr(2));
  read_version(&reader, &row.version);
  if ((flags & kHasExpiry) != 0 && reader.read_fixed64_le(&row.expires_at_ms) &&
      row.expires_at_ms == 0) {
    return bad_row("expiry of zero");
  }
  if (!read_version(&reader, &row.expiry_version)) return bad_row("too short for expiry");
  if (!row.has_expiry_version()) return bad_row("expiry older than the value");
  row.payload = reader.rest();
  return row;
}

void write_row(ByteWriter* writer, const RowView& row) {
  assert(kind_entry(row.kind).is_known);
  assert(row.kind != RowKind::kTombstone || (row.payload.empty() && row.expires_at_ms == 0));
  const bool has_expiry = row.expires_at_ms != 0;
  writer->write_le<uint8_t>(row.history.empty() ? kRowFormat : kHistoryRowFormat);
  writer->write_le<uint8_t>(static_cast<uint8_t>(row.kind) |
                            (has_expiry ? row_detail::kHasExpiry : 0) |
                            (row.has_expiry_version() ? row_detail::kHasExpiryVersion : 0));
  write_version(writer, row.version);
  if (has_expiry) writer->write_le<uint64_t>(row.expires_at_ms);
  if (row.has_expiry_version()) write_version(writer, row.expiry_version);
  if (!row.history.empty()) {
    assert(layout_of(row.kind) == Layout::kPlain && !row.has_expiry_version());
    writer->write_varint(row.history.size());
    writer->write_bytes(row.history);
  }
  writer->write_bytes(row.payload);
}

void encode_row(const RowView& row, std::string* out) {
  if (!row.history.empty()) {
    ByteWriter writer = append_room(out, encoded_bytes(row));
    return write_row(&writer, row);
  }
  char header[row_detail::kHeaderBytes + sizeof(uint64_t) + sizeof(Version)];
  ByteWriter writer(header);
  assert(row.kind != RowKind::kTombstone || row.payload.empty());
  write_row(&writer, {row.kind, row.version, row.expires_at_ms, {}, row.expiry_version});
  out->append(header, static_cast<size_t>(writer.end() - header));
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

bool row_detail::ends_in_subkey(std::string_view row_key) { return behind_key(row_key).size() > 2; }

uint16_t database_of_row(std::string_view row_key) {
  return load_be<uint16_t>(has_subkey(row_key) ? behind_key(row_key).data() : row_key.data() + 2);
}

RowKind kind_of_owner(std::string_view part_key) {
  return static_cast<RowKind>(behind_key(part_key)[sizeof(uint16_t)]);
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

std::string part_row_key(std::string_view first_row_key, RowKind kind, std::string_view name) {
  std::string row_key(part_row_key_bytes(first_row_key, name), '\0');
  write_part_row_key(row_key.data(), first_row_key, kind, name);
  return row_key;
}

void set_part_row_key(std::string_view first_row_key, RowKind kind, std::string_view name,
                      std::string* row_key) {
  row_key->resize(part_row_key_bytes(first_row_key, name));
  write_part_row_key(row_key->data(), first_row_key, kind, name);
}

void write_first_row_key(char* to, uint16_t db, std::string_view key) {
  assert(key.size() <= UINT32_MAX);
  ByteWriter writer(to + kPositionBytes);
  writer.write_varint(key.size());
  writer.write_bytes(key);
  store_position(to, slot_of(key), db, row_hash(key));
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

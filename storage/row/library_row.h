// Where libraries of functions lie: one string or tombstone for each, in a database that clients
// can't select.
//
//   key := "{" FF "functions}" name         in the physical database FFFE
//
// A name that begins with 00 is no library's. Such rows hold what the shard has set aside
// (storage/merge/set_aside.h) and the order of its databases. Feeds lie
// there too (feeds/feed_rows.h), and only their streams have parts.
//
// These rows are replicated, merged and purged like others. But they aren't keys: they are never
// counted or flushed, and they stay with their shard when their slot moves.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/coding.h"
#include "storage/base/slot.h"
#include "storage/row/row.h"

namespace syntropy {

inline constexpr uint16_t kLibraryDb = kPartsArea - 1;
inline constexpr std::string_view kLibraryPrefix = "{\377functions}";

inline uint16_t library_slot() {
  static const uint16_t kSlot = slot_of(kLibraryPrefix);
  return kSlot;
}

/// Also true of a part. `row_key` has at least a slot and a database.
inline bool is_library_row(std::string_view row_key) {
  const auto db = load_be<uint16_t>(row_key.data() + sizeof(uint16_t));
  if (db < kLibraryDb || load_be<uint16_t>(row_key.data()) != library_slot()) return false;
  const Result<RowKeyView> at = decode_row_key(row_key);
  return at.ok() && at->db == kLibraryDb && at->key.starts_with(kLibraryPrefix);
}

/// Of a row for which is_library_row() holds: whether it is that of a library.
inline bool holds_code(std::string_view row_key) {
  return !decode_row_key(row_key)->key.substr(kLibraryPrefix.size()).starts_with('\0');
}

}  // namespace syntropy

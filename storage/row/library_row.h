// Where libraries of functions lie: one string or tombstone for each, in a database that clients
// can't select.
//
//   key := "{" FF "functions}" name         in the physical database FFFE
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

inline uint16_t library_slot() { return slot_of(kLibraryPrefix); }

/// `row_key` has at least a slot and a database.
inline bool is_library_row(std::string_view row_key) {
  if (load_be<uint16_t>(row_key.data() + sizeof(uint16_t)) != kLibraryDb) return false;
  const Result<RowKeyView> at = decode_row_key(row_key);
  return at.ok() && at->key.starts_with(kLibraryPrefix);
}

}  // namespace syntropy

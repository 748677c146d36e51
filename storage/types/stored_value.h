// StoredValue: a key's value of any type, by its first row; and what works on all types alike.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "storage/keyspace/tick.h"
#include "storage/row/row.h"

namespace syntropy {

/// Owns nothing: valid as long as the key and what Tick::get() gives.
struct StoredValue {
  uint16_t physical_db = 0;
  std::string_view key;
  RowView row;  // alive and checked
};

/// Of a row that Tick::get() has given for the key.
inline StoredValue stored_value(Tick& tick, uint16_t db, std::string_view key, const RowView& row) {
  return {tick.store().databases().physical(db), key, row};
}

/// Tick::get().
inline std::optional<StoredValue> find_value(Tick& tick, uint16_t db, std::string_view key) {
  const std::optional<RowView> row = tick.get(db, key);
  if (!row) return std::nullopt;
  return stored_value(tick, db, key, *row);
}

/// Writes the value at another key, with its expiry, whatever was there. Takes time and memory in
/// proportion to its size. kInvalidArgument, and nothing is written: too large (storage/base/limits.h).
Status copy_value(Tick& tick, const StoredValue& value, uint16_t db, std::string_view key);

/// The bytes of its parts with their row keys, estimated from at least `samples` of them, and exact if
/// it has no more. 0 if it has none.
uint64_t part_bytes(Tick& tick, const StoredValue& value, uint64_t samples);

}  // namespace syntropy

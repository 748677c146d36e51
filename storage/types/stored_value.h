// StoredValue: a key's value of any type, by its first row; and what works on all types alike.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "storage/keyspace/cache/key_uses.h"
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
  if (row.kind == RowKind::kStream) {
    if (const FeedTable::Entry* const feed = tick.feeds().named(db, key))
      return {kLibraryDb, feed->stream_key, row};
  }
  return {tick.store().databases().physical(db), key, row};
}

/// Tick::get().
inline std::optional<StoredValue> find_value(Tick& tick, uint16_t db, std::string_view key) {
  const std::optional<RowView> row = tick.get(db, key);
  if (!row) return std::nullopt;
  return stored_value(tick, db, key, *row);
}

/// The block that holds the value's first row. Null unless that is the row that the tick has read last.
inline const RowBlock* block_of(Tick& tick, const StoredValue& value) {
  const RowBlock* const block = tick.store().rows().located().row.get();
  const auto end_of = [](std::string_view bytes) { return bytes.data() + bytes.size(); };
  return block != nullptr && end_of(block->value()) == end_of(value.row.payload) ? block : nullptr;
}

/// Writes the checked state of a joinable kind (storage/row/joinable.h). The key keeps its expiry, and
/// its version if it can, so the state merges with what other nodes have written meanwhile. If the key
/// holds that kind, the new state must be the join of itself and the old one.
void write_state(Tick& tick, uint16_t db, std::string_view key, RowKind kind,
                 std::string_view state);

/// When and how often the key was used. `row`: what Tick::get() has given for it.
KeyUses::Use use_of(Tick& tick, uint16_t db, std::string_view key, const RowView& row);
/// Forgets the key's uses, and records `use` instead if there is one.
void reset_use(Tick& tick, uint16_t db, std::string_view key, std::optional<KeyUses::Use> use);

/// How many parts belong to it. Reads one record.
uint64_t part_count(Tick& tick, const StoredValue& value);
/// Whether one of them has an expiry of its own.
bool has_expiring_parts(Tick& tick, const StoredValue& value);

/// The bytes of its parts with their row keys, estimated from at least `samples` of them, and exact if
/// it has no more. 0 if it has none.
uint64_t part_bytes(Tick& tick, const StoredValue& value, uint64_t samples);

}  // namespace syntropy

// RestoredValue: the value of a key at a restore point, on its way to the target.
//
// Thread safety: one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>

#include "storage/base/status.h"
#include "storage/types/types.h"

namespace syntropy {

/// Owns nothing. A collection may turn out to be empty.
struct RestoredValue {
  using PieceVisitor = std::function<void(const ValueContent& piece)>;

  uint16_t physical_db = 0;
  std::string_view key;
  uint64_t expires_at_ms = 0;  // in Unix time; 0: never
  /// As export_value(); call it at most once. An error says why the value cannot be read.
  std::function<Result<ValueContent>(size_t piece_bytes, const PieceVisitor& take)> export_pieces;

  /// The value that `tick` reads. Both arguments must outlive the result.
  static RestoredValue of(Tick& tick, const StoredValue& value) {
    return {value.physical_db, value.key, key_expiry(value.row),
            [&tick, &value](size_t piece_bytes, const PieceVisitor& take) -> Result<ValueContent> {
              ValueContent rest = export_value(tick, value, piece_bytes, take);
              if (!tick.error().ok()) return tick.error();
              return rest;
            }};
  }
};

}  // namespace syntropy

// The marks (merkle/tree.h) of a store's covered rows, read from a snapshot, slot by slot.
//
// Thread safety: any thread that may wait for the disk.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "merkle/tree.h"
#include "storage/base/slot_ranges.h"
#include "storage/keyspace/commit/row_changes.h"

namespace syntropy {

/// A database's bit in a set of databases. Several databases share a bit.
constexpr uint64_t database_bit(uint16_t db) { return uint64_t{1} << (db % 64); }

/// What the rows of some slots have beside their marks.
struct SlotFacts {
  std::vector<int64_t> keys;  // how many each slot has, from the first of the range on
  uint64_t rows = 0;
  uint64_t databases = 0;               // of the rows, by database_bit()
  std::vector<std::string> ill_formed;  // the keys of rows that can't be decoded
};

/// Shows each mark to `visit`, and keeps none. Errors are the engine's.
Result<SlotFacts> read_slot_marks(
    const FrozenRows& rows, const SlotRange& range,
    const std::function<void(const RowMark& mark, std::string_view row_key)>& visit);

}  // namespace syntropy

// The marks (merkle/row_mark.h) of a store's covered rows and index records
// (storage/keyspace/commit/row_changes.h), and how they are read from a snapshot, slot by slot.
//
// An index record has a mark too, with the content 0, which no row has. It goes into no tree. Each slot has one
// *index sum* instead: the exclusive or of the checks of its covered index records.
//
// Thread safety: any thread that may wait for the disk.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "merkle/tree.h"
#include "storage/base/coding.h"
#include "storage/base/slot_ranges.h"
#include "storage/keyspace/commit/row_changes.h"

namespace syntropy {

/// A database's bit in a set of databases. Several databases share a bit.
constexpr uint64_t database_bit(uint16_t db) { return uint64_t{1} << (db % 64); }
/// The bit of the area in which a row lies: that of its database, or that of all parts.
inline uint64_t area_bit(std::string_view row_key) {
  return database_bit(load_be<uint16_t>(row_key.data() + sizeof(uint16_t)));
}

/// Whether the key is that of a row or of an index record. The next three functions need such a key.
bool has_mark(std::string_view key);
uint16_t slot_of_record(std::string_view key);
/// `content` is that of a mark's element.
RowMark make_mark(std::string_view key, uint32_t content, uint64_t check);
RowMark mark_record(std::string_view key, std::string_view value);
/// RowBlock::digest() says which thread may call it.
RowMark mark_record(const RowBlock& record);

constexpr uint32_t content_of(const RowMark& mark) {
  return static_cast<uint32_t>(mark.element & ((uint64_t{1} << kContentBits) - 1));
}
constexpr bool is_index_mark(const RowMark& mark) { return content_of(mark) == 0; }
constexpr uint16_t slot_of_mark(const RowMark& mark) {
  return slot_of_position(position_of(mark.element));
}

struct IndexMark {
  uint16_t slot = 0;
  uint64_t check = 0;
};
/// nullopt: the record is no index record, or is not covered.
std::optional<IndexMark> mark_of_index_record(std::string_view key, std::string_view value,
                                              const RowCoverage& coverage);

/// What the rows of some slots have beside their marks.
struct SlotFacts {
  std::vector<int64_t> keys;         // how many each slot has, from the first of the range on
  std::vector<uint64_t> index_sums;  // of each slot, from the first of the range on
  uint64_t rows = 0;
  uint64_t databases = 0;               // of the rows, by database_bit()
  std::vector<std::string> ill_formed;  // the keys of rows that can't be decoded
};

/// Shows the mark of each row to `visit`, and keeps none. Errors are the engine's.
Result<SlotFacts> read_slot_marks(
    const FrozenRows& rows, const SlotRange& range,
    const std::function<void(const RowMark& mark, std::string_view row_key)>& visit);

}  // namespace syntropy

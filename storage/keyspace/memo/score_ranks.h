// ScoreRanks: the living members of a sorted set in one row, in the order of their scores. With them,
// a range reads only its own members, and a rank about one.
//
//   ranks := number:u8*living        numbers of the row's ElementIndex, from the lowest member on
//
// They follow that index in the memo of the row's block, until the row changes. Sorting costs as much
// as a few scans of the row. So a row is sorted only after that many reads have scanned it unchanged.
//
// Thread safety: a value. Any thread may call kept().
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "storage/base/row_block.h"
#include "storage/row/element_index.h"

namespace syntropy {

class ScoreRanks {
 public:
  static constexpr uint8_t kScansBeforeSorting = 3;

  /// The ranks of the `count` elements of the checked sorted set in `block`, which must outlive the
  /// result. nullopt: the block is null or keeps none, and the caller scans the row.
  static std::optional<ScoreRanks> kept(const RowBlock* block, std::string_view elements,
                                        uint32_t count);

  /// The member at a rank that exists.
  ElementView at(uint64_t rank) const { return index_.at(number_at(rank)); }
  /// Asks the processor for the members at the ranks from `from` on, before `to`.
  void prefetch(uint64_t from, uint64_t to) const;
  /// How many members sort below that score_number() and name.
  uint64_t rank(uint64_t score, std::string_view name) const;

 private:
  ScoreRanks(ElementIndex index, std::string_view numbers) : index_(index), numbers_(numbers) {}

  uint32_t number_at(uint64_t rank) const { return static_cast<uint8_t>(numbers_[rank]); }

  ElementIndex index_;
  std::string_view numbers_;
};

}  // namespace syntropy

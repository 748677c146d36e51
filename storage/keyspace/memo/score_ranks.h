// ScoreRanks: the living members of a sorted set in one row, in the order of their scores. With them,
// a range reads only its own members, and a rank about one.
//
//   ranks := number:u16*living        numbers of the row's ElementIndex, from the lowest member on
//
// They follow that index in the memo of the row's block. A row of many elements is sorted by its first
// read, and each edit makes the new ranks from the old ones. A shorter row is quick to scan. An edit drops
// its ranks, and it is sorted only after a few reads have scanned it unchanged.
//
// Thread safety: a value. Any thread may call kept().
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "storage/base/row_block.h"
#include "storage/row/element_index.h"

namespace syntropy {

class ScoreRanks {
 public:
  static constexpr size_t kBytesPerMember = sizeof(uint16_t);
  static constexpr uint8_t kScansBeforeSorting = 3;
  /// The most elements of such a shorter row.
  static constexpr uint32_t kMaxScannedElements = 128;
  /// An edit that adds or changes more members drops the ranks.
  static constexpr size_t kMaxAddedMembers = 64;
  /// With room for one more element than a row can have.
  using MemoBuffer = std::array<char, sizeof(ElementIndex::Buffer) +
                                          (ElementIndex::kMaxElements + 1) * kBytesPerMember>;

  /// The ranks of the `count` elements of the checked sorted set in `block`, which must outlive the
  /// result. nullopt: the block is null or keeps none, and the caller scans the row.
  static std::optional<ScoreRanks> kept(const RowBlock* block, std::string_view elements,
                                        uint32_t count);
  /// The same, but it never sorts. `index` is the block's kept_index().
  static std::optional<ScoreRanks> in_memo(const RowBlock& block, const ElementIndex& index);

  /// The member at a rank that exists.
  ElementView at(uint64_t rank) const { return index_.at(number_at(rank)); }
  /// Asks the processor for the members at the ranks from `from` on, before `to`.
  void prefetch(uint64_t from, uint64_t to) const;
  /// How many members sort below that score_number() and name.
  uint64_t rank(uint64_t score, std::string_view name) const;

  /// The memo of the row after an edit: `new_index` from ElementIndex::after() of these splices, and then
  /// the new ranks, in `out`. It is `new_index` alone if the edit drops them.
  std::string_view memo_after(Splices splices, std::string_view new_index, MemoBuffer* out) const;

 private:
  ScoreRanks(ElementIndex index, std::string_view numbers) : index_(index), numbers_(numbers) {}

  size_t size() const { return numbers_.size() / kBytesPerMember; }
  uint16_t number_at(uint64_t rank) const {
    return load_le<uint16_t>(numbers_.data() + rank * kBytesPerMember);
  }
  uint64_t search(uint64_t score, std::string_view name) const;

  ElementIndex index_;
  std::string_view numbers_;
};

}  // namespace syntropy

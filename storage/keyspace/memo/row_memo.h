// What the memo of a row's block holds (RowBlock::memo()), and how much room a block gets for it.
//
//   hash, set, list, stream   an ElementIndex
//   sorted set                an ElementIndex, and maybe its ScoreRanks (score_ranks.h)
//   HyperLogLog               the estimate, as u64
//
// A memo only saves time. Each reader also works on a block without one, or without room for one.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <string_view>

#include "storage/base/row_block.h"
#include "storage/keyspace/memo/score_ranks.h"
#include "storage/row/element_index.h"
#include "storage/row/local_keys.h"

namespace syntropy {

/// The room for a collection of `count` elements, whose row has `row_bytes`.
inline size_t memo_room_of_collection(RowKind kind, size_t row_bytes, uint32_t count) {
  if (!ElementIndex::suits(row_bytes, count)) return 0;
  return ElementIndex::bytes_for(count) +
         (has_scores(kind) ? count * ScoreRanks::kBytesPerMember : 0);
}

/// The same for the row of `block` after a change. A block can be changed in place only while its room
/// stays the same.
inline size_t memo_room_after(const RowBlock& block, RowKind kind, size_t row_bytes,
                              uint32_t count) {
  const size_t needed = memo_room_of_collection(kind, row_bytes, count);
  const size_t room = block.memo_room();
  return needed <= room && room <= 2 * needed ? room : needed;
}

/// The room for a row, which need not be checked.
inline size_t memo_room_of(const RowView& row) {
  if (row.kind == RowKind::kSketch) return sizeof(uint64_t);
  if (!is_collection(row.kind) || row.payload.size() < ElementIndex::kMinBytes) return 0;
  const Result<CollectionView> view = parse_collection(row);
  return view.ok() ? memo_room_of_collection(row.kind, encoded_bytes(row), view->count) : 0;
}

/// RowBlock::make() of a row or a local record, with the room that it needs.
inline RowRef make_block(uint64_t hash, std::string_view key, std::string_view value) {
  if (value.size() < RowBlock::kMinAnnexedBytes || !is_row_key(key))
    return RowBlock::make(hash, key, value);
  const Result<RowView> row = decode_row(value);
  return RowBlock::make(hash, key, value, row.ok() ? memo_room_of(*row) : 0);
}

/// The index of the `count` elements of the checked row in `block`. It is built when it is first needed.
/// None if the block is null or has no room, if the row doesn't suit, or while another thread builds it.
inline ElementIndex kept_index(const RowBlock* block, std::string_view elements, uint32_t count) {
  if (block == nullptr || !ElementIndex::suits(elements.size(), count)) return {};
  const size_t bytes = ElementIndex::bytes_for(count);
  if (block->memo().empty() && bytes <= block->memo_room()) {
    ElementIndex::Buffer buffer;
    block->extend_memo(0, ElementIndex::build(elements, count, &buffer));
  }
  const std::string_view memo = block->memo();
  return memo.empty() ? ElementIndex() : ElementIndex(elements, memo.substr(0, bytes));
}

}  // namespace syntropy

// RowBatch: what the source of a slot move sends at a time. Each of its ranges says: "between these two
// positions, I have exactly these rows". So a row that is gone travels as a range without it, a batch
// may be stored twice, and nothing that the target had there before survives.
//
//   batch := clock:u64 site_list:bytes site_marks:bytes range*
//   range := begin:u64 row* 00 end:u64
//   row   := key:bytes value:bytes                           ascending by key; storage/row/row.h
//   bytes := size:varint64 byte*size                         (little-endian)
//
// Check: clock 1, with the empty range from 2 to 3, is
// 0100000000000000 00 00 0200000000000000 00 0300000000000000.
//
// Thread safety: pure functions and values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/coding.h"
#include "storage/base/hlc.h"
#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"

namespace syntropy {

/// The first eight bytes of a row key, as a number: its slot, its database and its hash.
using RowPosition = uint64_t;

/// The bits of a position below its slot.
inline constexpr unsigned kBitsBelowSlot = 48;

/// `row_key` has at least eight bytes.
inline RowPosition position_of_row(std::string_view row_key) {
  return load_be<uint64_t>(row_key.data());
}
inline uint16_t slot_at(RowPosition position) {
  return static_cast<uint16_t>(position >> kBitsBelowSlot);
}
/// The least key of the engine at that position.
std::string key_at(RowPosition position);

/// `begin` belongs to it, and `end` doesn't.
struct PositionRange {
  RowPosition begin = 0;
  RowPosition end = 0;

  static PositionRange of(SlotRange slots) {
    return {uint64_t{slots.first} << kBitsBelowSlot, (uint64_t{slots.last} + 1) << kBitsBelowSlot};
  }
  bool operator==(const PositionRange&) const = default;
};

/// What a batch says beside its rows. The views are not owned.
struct RowBatchHeader {
  /// The target writes above this stamp from now on, so versions grow even where no tombstone travels.
  HlcStamp clock = 0;
  /// Encoded rows for take_over_site_row(); empty: none. The list is stored before the batch's rows, and
  /// the marks after them.
  std::string_view site_list = {};
  std::string_view site_marks = {};
};

/// Points into the bytes that it was decoded from.
struct RowBatch {
  struct Row {
    std::string_view key;
    std::string_view value;
  };
  struct Range {
    PositionRange positions;
    size_t rows_end =
        0;  // its rows are those of `rows` before this one, behind those of the range before
  };

  RowBatchHeader header;
  std::vector<Range> ranges;
  std::vector<Row> rows;
};

class RowBatchBuilder {
 public:
  void begin_range(RowPosition begin);
  void add_row(std::string_view key, std::string_view value);
  void end_range(RowPosition end);

  /// Of the ranges so far.
  size_t bytes() const { return ranges_.size(); }
  std::string finish(const RowBatchHeader& header) const;

 private:
  std::string ranges_;
};

/// kCorruption: the bytes are no batch, a range is not within `slots`, or a row is out of its place or
/// is a library's. The rows' values are not checked.
Result<RowBatch> decode_row_batch(std::string_view bytes, const SlotRanges& slots);

}  // namespace syntropy

// List: what the commands on lists do. Its elements are named by their places (storage/row/list_place.h).
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "storage/row/list_place.h"
#include "storage/types/element_writer.h"
#include "storage/types/ordered_value.h"

namespace syntropy {

class List : public OrderedValue {
 public:
  List(Tick& tick, uint16_t db, std::string_view key)
      : OrderedValue(tick, db, key, RowKind::kList) {}

  /// Pushes them one after the other, and returns the new length.
  uint64_t push(ListEnd end, std::span<const std::string_view> values);
  /// The new element gets that rank, which is at most size().
  void insert(uint64_t rank, std::string_view value);
  /// `rank` is below size().
  void set(uint64_t rank, std::string_view value);
  /// Removes all others.
  void trim(RankRange kept);
  /// Removes at most `most` elements that equal `value`, and returns how many.
  uint64_t remove_equal(std::string_view value, uint64_t most, bool from_end);

 private:
  void insert_and_flatten(uint64_t rank, std::string_view value, const std::string& stem);
};

/// Writes a new list value by value, whatever was at the key. See ElementWriter.
class ListWriter {
 public:
  /// `tick` and `key` must outlive this. The list gets no expiry.
  ListWriter(Tick& tick, uint16_t db, std::string_view key)
      : writer_(tick, {db, key, RowKind::kList, /*replaces=*/true}),
        version_(tick.next_version(db, key)) {}

  void push_back(std::string_view value);
  /// Without any value, the key is deleted.
  void finish() { writer_.finish(); }

 private:
  ElementWriter writer_;
  const Version version_;  // of all places
  std::string place_;
};

/// Writes a list of these values, whatever was at the key; without any the key is deleted.
void put_list(Tick& tick, uint16_t db, std::string_view key,
              std::span<const std::string_view> values, uint64_t expires_at_ms);

}  // namespace syntropy

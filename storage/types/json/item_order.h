// ItemOrder: which item of a stored array has which index.
//
// The array has the items of its text, except those with a removal, and those with an element of the form kItem
// (storage/json/document_elements.h). Both forms are ranges of names in the order of the items. So the number of
// items before a place follows from two ranks, and an index is found by a search over them.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/types/json/element_table.h"

namespace syntropy {

class ItemOrder {
 public:
  struct Item {
    std::string place;
    std::optional<uint64_t> rank;  // of its kItem element; unset: only the text has the item
  };

  /// `items` and `removals` are the ranks of these forms at the array's `path`. All arguments outlive this.
  ItemOrder(ElementTable& table, std::string_view path, StoredText& text, RankRange items,
            RankRange removals);

  uint64_t size() const { return text_size_ - removals_.size() + items_.size(); }
  /// The ranks of the removals that belong to the array's text.
  RankRange removals() const { return removals_; }
  /// `index` is below size(). It is quickest near the index of the last call.
  Item at(uint64_t index);
  /// Of the kItem element with that rank. Valid until the table's next lookup.
  std::string_view place_at(uint64_t rank) const;

 private:
  /// How many elements of the two forms lie before an index.
  struct Counts {
    uint64_t index = 0;
    uint64_t items = 0;
    uint64_t removals = 0;  // before the first item of the text from that index on
  };

  uint64_t count_items_before(uint64_t index) const;
  uint64_t count_removals_before(uint64_t index, uint64_t shown_before) const;
  uint64_t index_of_item(uint64_t number) const;
  std::string removal_name(uint64_t text_index) const;

  ElementTable& table_;
  const std::string_view path_;
  StoredText& text_;
  const uint64_t text_size_;
  const RankRange items_;
  RankRange removals_;
  std::optional<Counts> last_;  // of the last call of at()
};

}  // namespace syntropy

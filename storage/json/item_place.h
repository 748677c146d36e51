// The place of an item of an array: a name that the item keeps, whatever is inserted or removed before it. The
// array is its items in the byte order of their places.
//
// A place is that of a list's element (storage/row/list_place.h) without its first byte, which is always 02.
//
//   appended item    stamp:u64 writer:u64
//   item of a text   front 02 00000000 id:u64 index:u32          front := 16 zero bytes           (big-endian)
//   inserted item    the front, or the place of a neighbour, and a further step of a list
//
// `id` is StoredText::id() of the array. So the items of a text have places without being stored one by one, and
// two sites that have the same text mean the same item. The four zero bytes put them before every step with a stamp.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/hlc.h"

namespace syntropy {

/// An item of the text of an array.
struct TextItem {
  uint64_t id = 0;
  uint32_t index = 0;
};

/// Below the place of every item.
std::string_view front_place();
std::string appended_place(HlcStamp stamp, uint64_t writer);
std::string text_place(TextItem item);

bool is_place_size(size_t bytes);
bool is_appended_place(std::string_view place);
/// Unset: the place is that of an appended or inserted item.
std::optional<TextItem> text_item_at(std::string_view place);
/// How many items of the text with that id, which has `size` items, lie before the place.
uint64_t count_text_items_before(std::string_view place, uint64_t id, uint64_t size);

}  // namespace syntropy

#include "storage/json/item_place.h"

#include <algorithm>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr size_t kFirstStepBytes = 16;
constexpr size_t kLaterStepBytes = 17;
constexpr std::string_view kTextPlaceBegin("\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\2\0\0\0\0",
                                           kFirstStepBytes + 5);
constexpr size_t kTextPlaceBytes = kFirstStepBytes + kLaterStepBytes;

}  // namespace

std::string_view front_place() { return kTextPlaceBegin.substr(0, kFirstStepBytes); }

std::string appended_place(HlcStamp stamp, uint64_t writer) {
  std::string place;
  put_fixed64_be(&place, stamp);
  put_fixed64_be(&place, writer);
  return place;
}

std::string text_place(TextItem item) {
  std::string place;
  place.reserve(kTextPlaceBytes);
  place.append(kTextPlaceBegin);
  put_fixed64_be(&place, item.id);
  put_fixed32_be(&place, item.index);
  return place;
}

bool is_place_size(size_t bytes) { return bytes % kLaterStepBytes == kFirstStepBytes; }

bool is_appended_place(std::string_view place) { return place.size() == kFirstStepBytes; }

std::optional<TextItem> text_item_at(std::string_view place) {
  if (place.size() != kTextPlaceBytes || !place.starts_with(kTextPlaceBegin)) return std::nullopt;
  return TextItem{load_be<uint64_t>(&place[kTextPlaceBegin.size()]),
                  load_be<uint32_t>(&place[kTextPlaceBegin.size() + sizeof(uint64_t)])};
}

uint64_t count_text_items_before(std::string_view place, uint64_t id, uint64_t size) {
  const std::optional<TextItem> near = text_item_at(place.substr(0, kTextPlaceBytes));
  if (!near) return place < kTextPlaceBegin ? 0 : size;
  if (near->id != id) return near->id < id ? 0 : size;
  // An inserted item lies behind the item whose place it continues.
  return std::min(uint64_t{near->index} + (place.size() > kTextPlaceBytes ? 1 : 0), size);
}

}  // namespace syntropy

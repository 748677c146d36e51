#include "storage/row/list_place.h"

#include "storage/base/coding.h"
#include "storage/row/kinds.h"

namespace syntropy {

void write_step(ByteWriter* writer, ListEnd end, Version now, uint32_t index) {
  const uint64_t flip = end == ListEnd::kLeft ? UINT64_MAX : 0;
  char step[kStepBytes] = {static_cast<char>(end)};
  store_be<uint64_t>(&step[1], now.stamp ^ flip);
  store_be<uint64_t>(&step[1 + sizeof(uint64_t)], ((now.writer << 32) | index) ^ flip);
  writer->write_bytes({step, kStepBytes});
}

void append_step(std::string* place, ListEnd end, Version now, uint32_t index) {
  ByteWriter writer = append_room(place, kStepBytes);
  write_step(&writer, end, now, index);
}

std::string place_step(ListEnd end, Version now, uint32_t index) {
  std::string step;
  append_step(&step, end, now, index);
  return step;
}

std::string place_between(std::string_view left, std::string_view right, Version now) {
  if (right.starts_with(left)) return std::string(left) + place_step(ListEnd::kLeft, now, 0);
  size_t parted = kStepBytes;
  while (parted < left.size() && left.substr(0, parted) == right.substr(0, parted))
    parted += kStepBytes;
  return std::string(left.substr(0, parted)) + place_step(ListEnd::kRight, now, 0);
}

std::string_view list_event(std::string_view place, bool is_new, bool is_removed) {
  if (!is_new) return is_removed ? "lrem" : "lset";
  if (place.size() != kStepBytes) return "linsert";
  return static_cast<ListEnd>(place.front()) == ListEnd::kLeft ? "lpush" : "rpush";
}

}  // namespace syntropy

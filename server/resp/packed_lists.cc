#include "server/resp/packed_lists.h"

#include <cstdint>
#include <optional>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr uint8_t kEnd = 0xFF;

Status ill_formed(const char* what) {
  return Status::corruption(std::string(what) + " is ill-formed");
}

// Takes what there is off the front, and stays failed once something wasn't there.
class Reader {
 public:
  explicit Reader(std::string_view bytes) : bytes_(bytes) {}

  bool ok() const { return bytes_.ok(); }
  bool at_end() const { return bytes_.at_end(); }
  size_t left() const { return bytes_.rest().size(); }

  uint8_t byte() {
    uint8_t value = 0;
    bytes_.read_u8(&value);
    return value;
  }
  uint64_t little_endian(size_t width) {
    std::string_view taken;
    uint64_t value = 0;
    if (!bytes_.read_bytes(width, &taken)) return 0;
    for (size_t i = width; i-- > 0;) value = value << 8 | static_cast<uint8_t>(taken[i]);
    return value;
  }
  uint64_t big_endian(size_t width) {
    uint64_t value = 0;
    for (size_t i = 0; i < width; ++i) value = value << 8 | byte();
    return value;
  }
  std::string text(uint64_t length) {
    std::string_view taken;
    return bytes_.read_bytes(length, &taken) ? std::string(taken) : std::string();
  }
  /// The digits of a signed number of that many bytes.
  std::string digits(size_t width) {
    const uint64_t shift = 64 - 8 * width;
    return std::to_string(static_cast<int64_t>(little_endian(width) << shift) >> shift);
  }
  void skip(uint64_t length) {
    std::string_view taken;
    bytes_.read_bytes(length, &taken);
  }

 private:
  ByteReader bytes_;
};

// Nothing when the first byte begins no entry.
std::optional<std::string> listpack_entry(Reader* in, uint8_t first) {
  if (first < 0x80) return std::to_string(first);
  if (first < 0xC0) return in->text(first & 0x3F);
  if (first < 0xE0) {  // a signed number of 13 bits
    const int number = (first & 0x1F) << 8 | in->byte();
    return std::to_string(number < 4096 ? number : number - 8192);
  }
  if (first < 0xF0) {
    const uint64_t high = first & 0x0F;
    return in->text(high << 8 | in->byte());
  }
  switch (first) {
    case 0xF0:
      return in->text(in->little_endian(4));
    case 0xF1:
      return in->digits(2);
    case 0xF2:
      return in->digits(3);
    case 0xF3:
      return in->digits(4);
    case 0xF4:
      return in->digits(8);
    default:
      return std::nullopt;
  }
}

// How many bytes tell the length of the entry before them.
size_t backwards_length(size_t entry_bytes) {
  return entry_bytes < 128           ? 1
         : entry_bytes < 16'383      ? 2
         : entry_bytes < 2'097'151   ? 3
         : entry_bytes < 268'435'455 ? 4
                                     : 5;
}

std::optional<std::string> ziplist_entry(Reader* in, uint8_t kind) {
  if (kind < 0x40) return in->text(kind);
  if (kind < 0x80) {
    const uint64_t high = kind & 0x3F;
    return in->text(high << 8 | in->byte());
  }
  switch (kind) {
    case 0x80:
      return in->text(in->big_endian(4));
    case 0xC0:
      return in->digits(2);
    case 0xD0:
      return in->digits(4);
    case 0xE0:
      return in->digits(8);
    case 0xF0:
      return in->digits(3);
    case 0xFE:
      return in->digits(1);
    default:
      if (kind < 0xF1 || kind > 0xFD) return std::nullopt;
      return std::to_string(kind - 0xF1);
  }
}

}  // namespace

Result<std::vector<std::string>> read_listpack(std::string_view bytes) {
  constexpr size_t kHeadBytes = 6;
  constexpr uint64_t kUncounted = UINT16_MAX;
  Reader in(bytes);
  const uint64_t told_bytes = in.little_endian(4);
  const uint64_t count = in.little_endian(2);
  std::vector<std::string> texts;
  if (!in.ok() || told_bytes != bytes.size()) return ill_formed("a listpack");
  size_t at = kHeadBytes;
  for (uint8_t first = in.byte(); in.ok() && first != kEnd; first = in.byte()) {
    std::optional<std::string> text = listpack_entry(&in, first);
    if (!text || !in.ok()) return ill_formed("an entry of a listpack");
    const size_t entry_bytes = bytes.size() - at - in.left();
    const size_t behind = backwards_length(entry_bytes);
    in.skip(behind);
    at += entry_bytes + behind;
    texts.push_back(*std::move(text));
  }
  if (!in.at_end() || (count != kUncounted && count != texts.size())) {
    return ill_formed("a listpack");
  }
  return texts;
}

Result<std::vector<std::string>> read_ziplist(std::string_view bytes) {
  constexpr uint8_t kLongLength = 0xFE;
  constexpr uint64_t kUncounted = UINT16_MAX;
  Reader in(bytes);
  const uint64_t told_bytes = in.little_endian(4);
  in.skip(4);  // where the last entry is
  const uint64_t count = in.little_endian(2);
  std::vector<std::string> texts;
  if (!in.ok() || told_bytes != bytes.size()) return ill_formed("a ziplist");
  for (uint8_t before = in.byte(); in.ok() && before != kEnd; before = in.byte()) {
    if (before == kLongLength) in.skip(4);
    std::optional<std::string> text = ziplist_entry(&in, in.byte());
    if (!text || !in.ok()) return ill_formed("an entry of a ziplist");
    texts.push_back(*std::move(text));
  }
  if (!in.at_end() || (count != kUncounted && count != texts.size())) {
    return ill_formed("a ziplist");
  }
  return texts;
}

Result<std::vector<std::string>> read_intset(std::string_view bytes) {
  constexpr size_t kHeadBytes = 8;
  Reader in(bytes);
  const uint64_t width = in.little_endian(4);
  const uint64_t count = in.little_endian(4);
  if (!in.ok() || (width != 2 && width != 4 && width != 8) ||
      bytes.size() - kHeadBytes != width * count) {
    return ill_formed("an intset");
  }
  std::vector<std::string> texts;
  texts.reserve(count);
  while (!in.at_end()) texts.push_back(in.digits(width));
  return texts;
}

Result<std::vector<std::string>> read_zipmap(std::string_view bytes) {
  constexpr uint8_t kLongLength = 0xFE;
  Reader in(bytes);
  std::vector<std::string> texts;
  in.skip(1);  // how many there are, if they are few
  for (uint8_t first = in.byte(); in.ok() && first != kEnd; first = in.byte()) {
    const bool is_value = texts.size() % 2 == 1;
    const uint64_t length = first == kLongLength ? in.little_endian(4) : first;
    const uint8_t free_bytes = is_value ? in.byte() : 0;
    texts.push_back(in.text(length));
    in.skip(free_bytes);
  }
  if (!in.at_end() || texts.size() % 2 != 0) return ill_formed("a zipmap");
  return texts;
}

void ListpackWriter::text(std::string_view text) {
  const size_t begin = entries_.size();
  if (text.size() < 64) {
    entries_.push_back(static_cast<char>(0x80 | text.size()));
  } else {
    entries_.push_back('\xF0');
    put_fixed32_le(&entries_, static_cast<uint32_t>(text.size()));
  }
  entries_.append(text);
  end_entry(begin);
}

void ListpackWriter::number(uint64_t value) {
  const size_t begin = entries_.size();
  if (value < 0x80) {
    entries_.push_back(static_cast<char>(value));
  } else {
    entries_.push_back('\xF4');
    put_fixed64_le(&entries_, value);
  }
  end_entry(begin);
}

void ListpackWriter::end_entry(size_t begin) {
  const size_t bytes = entries_.size() - begin;
  const size_t groups = backwards_length(bytes);
  for (size_t i = groups; i-- > 0;)
    entries_.push_back(static_cast<char>((bytes >> (7 * i) & 0x7F) | (i + 1 == groups ? 0 : 0x80)));
  ++count_;
}

std::string ListpackWriter::finish() const {
  constexpr size_t kFrameBytes = 7;
  std::string bytes;
  put_fixed32_le(&bytes, static_cast<uint32_t>(entries_.size() + kFrameBytes));
  put_fixed16_le(&bytes, static_cast<uint16_t>(std::min<size_t>(count_, UINT16_MAX)));
  bytes.append(entries_).push_back(static_cast<char>(kEnd));
  return bytes;
}

}  // namespace syntropy

#include "server/protocol/rdb/packed_lists.h"

#include <cstdint>
#include <optional>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr uint8_t kEnd = 0xFF;

// Takes what there is off the front, and stays failed once something wasn't there.
class Reader {
 public:
  explicit Reader(std::string_view bytes) : bytes_(bytes) {}

  bool ok() const { return bytes_.ok(); }
  std::string_view rest() const { return bytes_.rest(); }
  size_t left() const { return rest().size(); }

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

// Each reads the entry that `in` begins with. Nothing when it is none.

std::optional<std::string> next_of_listpack(Reader* in) {
  const size_t before = in->left();
  std::optional<std::string> text = listpack_entry(in, in->byte());
  in->skip(backwards_length(before - in->left()));
  return text;
}

constexpr uint8_t kLongLength = 0xFE;  // four bytes of length follow

std::optional<std::string> next_of_ziplist(Reader* in) {
  if (in->byte() == kLongLength) in->skip(4);  // of the entry before
  return ziplist_entry(in, in->byte());
}

std::string next_of_zipmap(Reader* in, bool is_value) {
  const uint8_t first = in->byte();
  const uint64_t length = first == kLongLength ? in->little_endian(4) : first;
  const uint8_t free_bytes = is_value ? in->byte() : 0;
  std::string text = in->text(length);
  in->skip(free_bytes);
  return text;
}

}  // namespace

PackedReader::PackedReader(PackedForm form, std::string_view bytes) : form_(form) {
  constexpr uint64_t kUncounted = UINT16_MAX;
  Reader in(bytes);
  bool fits = true;
  switch (form) {
    case PackedForm::kListpack:
    case PackedForm::kZiplist:
      fits = in.little_endian(4) == bytes.size();
      if (form == PackedForm::kZiplist) in.skip(4);  // where the last entry is
      told_count_ = in.little_endian(2);
      if (told_count_ == kUncounted) told_count_.reset();
      break;
    case PackedForm::kIntset:
      width_ = in.little_endian(4);
      told_count_ = in.little_endian(4);
      fits = (width_ == 2 || width_ == 4 || width_ == 8) && in.left() == width_ * *told_count_;
      break;
    case PackedForm::kZipmap:
      in.skip(1);  // how many there are, if they are few
      break;
    case PackedForm::kPlain:
      told_count_ = 1;
      break;
  }
  rest_ = in.rest();
  if (!fits || !in.ok()) state_ = State::kIllFormed;
}

std::optional<std::string> PackedReader::next() {
  if (state_ != State::kReading) return std::nullopt;
  const bool has_end_mark = form_ != PackedForm::kIntset && form_ != PackedForm::kPlain;
  if (has_end_mark ? rest_.starts_with(static_cast<char>(kEnd)) : count_ == told_count_) {
    const bool is_whole = rest_.size() == (has_end_mark ? 1 : 0) &&
                          count_ == told_count_.value_or(count_) &&
                          (form_ != PackedForm::kZipmap || count_ % 2 == 0);
    state_ = is_whole ? State::kEnded : State::kIllFormed;
    return std::nullopt;
  }
  Reader in(rest_);
  std::optional<std::string> text;
  switch (form_) {
    case PackedForm::kListpack:
      text = next_of_listpack(&in);
      break;
    case PackedForm::kZiplist:
      text = next_of_ziplist(&in);
      break;
    case PackedForm::kIntset:
      text = in.digits(width_);
      break;
    case PackedForm::kZipmap:
      text = next_of_zipmap(&in, /*is_value=*/count_ % 2 == 1);
      break;
    case PackedForm::kPlain:
      text = in.text(in.left());
      break;
  }
  if (!text || !in.ok()) {
    state_ = State::kIllFormed;
    return std::nullopt;
  }
  rest_ = in.rest();
  ++count_;
  return text;
}

Status PackedReader::status() const {
  constexpr const char* kNames[] = {"a listpack", "a ziplist", "an intset", "a zipmap", "a text"};
  if (state_ != State::kIllFormed) return {};
  return Status::corruption(std::string(kNames[static_cast<size_t>(form_)]) + " is ill-formed");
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

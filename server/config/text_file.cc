#include "server/config/text_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>

namespace syntropy {
namespace {

constexpr std::array<std::string_view, 3> kAsciiEnds = {"\r\n", "\n", "\r"};
constexpr std::array<std::string_view, 5> kUnicodeEnds = {"\v", "\f", "\xc2\x85", "\xe2\x80\xa8",
                                                          "\xe2\x80\xa9"};

/// The one of `ends` that `text` begins with; empty if there is none.
template <class Ends>
std::string_view leading_end(std::string_view text, const Ends& ends) {
  for (const std::string_view end : ends) {
    if (text.front() == end.front() && text.starts_with(end)) return end;
  }
  return {};
}

struct WideEncoding {
  std::size_t unit_bytes;
  bool is_big_endian;

  uint32_t unit_at(std::string_view bytes, std::size_t at) const {
    uint32_t unit = 0;
    for (std::size_t i = 0; i < unit_bytes; ++i) {
      unit = unit << 8 | static_cast<uint8_t>(bytes[at + (is_big_endian ? i : unit_bytes - 1 - i)]);
    }
    return unit;
  }

  /// Whether `bytes` begin with a byte order mark or with two ASCII characters.
  bool begins(std::string_view bytes) const {
    const auto is_ascii = [&](std::size_t at) {
      return unit_at(bytes, at) != 0 && unit_at(bytes, at) < 0x80;
    };
    if (bytes.size() >= unit_bytes && unit_at(bytes, 0) == 0xFEFF) return true;
    return bytes.size() >= 2 * unit_bytes && is_ascii(0) && is_ascii(unit_bytes);
  }
};

// The mark of UTF-32 begins with that of UTF-16, so it is tried first.
constexpr WideEncoding kWideEncodings[] = {{4, false}, {4, true}, {2, false}, {2, true}};

void append_utf8(uint32_t code, std::string* text) {
  constexpr std::array<uint32_t, 4> kLeadBits = {0x00, 0xC0, 0xE0, 0xF0};
  std::size_t more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  text->push_back(static_cast<char>(kLeadBits[more] | code >> (6 * more)));
  while (more-- > 0) text->push_back(static_cast<char>(0x80 | (code >> (6 * more) & 0x3F)));
}

Result<std::string> decode_wide(std::string_view bytes, const WideEncoding& encoding) {
  const std::size_t step = encoding.unit_bytes;
  const auto ill_formed = [step](std::size_t at) {
    return Status::invalid_argument(fmt::format(
        "the text begins as UTF-{}, but is ill-formed at byte {}: save it as UTF-8", 8 * step, at));
  };
  if (bytes.size() % step != 0) return ill_formed(bytes.size() - 1);
  std::string text;
  for (std::size_t at = 0; at < bytes.size(); at += step) {
    uint32_t code = encoding.unit_at(bytes, at);
    if (step == 2 && code >> 10 == 0xD800 >> 10 && at + step < bytes.size()) {
      const uint32_t low = encoding.unit_at(bytes, at += step);
      if (low >> 10 != 0xDC00 >> 10) return ill_formed(at);
      code = 0x10000 + ((code & 0x3FF) << 10 | (low & 0x3FF));
    }
    if (code > 0x10FFFF || code >> 11 == 0xD800 >> 11) return ill_formed(at);
    append_utf8(code, &text);
  }
  // A line that a shell has appended in ASCII must not pass for the rest of a comment.
  const bool ends_in_ascii = bytes.ends_with('\n') && !text.ends_with('\n');
  if (ends_in_ascii) return ill_formed(bytes.size() - 1);
  return text;
}

}  // namespace

Result<std::string> read_file_bytes(const std::string& path, std::size_t max_bytes) {
  const auto failed = [](int error) {
    return Status(error == ENOENT ? StatusCode::kNotFound : StatusCode::kIoError,
                  std::strerror(error));
  };
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return failed(errno);
  std::string bytes;
  std::array<char, 16384> chunk;
  ssize_t count = 0;
  while (bytes.size() <= max_bytes && (count = ::read(fd, chunk.data(), chunk.size())) != 0) {
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) break;
    bytes.append(chunk.data(), static_cast<std::size_t>(count));
  }
  const int error = errno;
  ::close(fd);
  if (count < 0) return failed(error);
  if (bytes.size() <= max_bytes) return bytes;
  return Status::invalid_argument(fmt::format("the file exceeds {} bytes", max_bytes));
}

Result<std::string> decode_text(std::string_view bytes) {
  for (const WideEncoding& encoding : kWideEncodings) {
    if (encoding.begins(bytes)) return decode_wide(bytes, encoding);
  }
  return std::string(bytes);
}

LineReader::LineReader(std::string_view text)
    : rest_(text),
      has_unicode_ends_(std::ranges::any_of(
          kUnicodeEnds, [text](std::string_view end) { return text.ends_with(end); })) {}

bool LineReader::next(TextLine* line) {
  while (rest_.starts_with(kByteOrderMark)) rest_.remove_prefix(kByteOrderMark.size());
  if (rest_.empty()) return false;
  std::size_t size = 0;
  std::string_view end;
  char first = ' ';  // of the line, blanks apart
  for (; size < rest_.size(); ++size) {
    end = leading_end(rest_.substr(size), kAsciiEnds);
    if (!end.empty()) break;
    if (has_unicode_ends_ || first == '#') end = leading_end(rest_.substr(size), kUnicodeEnds);
    if (!end.empty()) {
      has_unicode_ends_ = true;
      break;
    }
    if (first == ' ' || first == '\t' || first == '\v' || first == '\f') first = rest_[size];
  }
  *line = {rest_.substr(0, size), end, ++number_};
  rest_.remove_prefix(size + end.size());
  return true;
}

}  // namespace syntropy

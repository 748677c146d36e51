#include "server/config/text_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <iconv.h>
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

struct MarkedEncoding {
  std::string_view mark;  // the byte order mark
  const char* name;       // as iconv knows it
};

// The mark of UTF-32LE begins with that of UTF-16LE, so it comes first.
constexpr std::array<MarkedEncoding, 4> kMarkedEncodings = {{{{"\xff\xfe\0\0", 4}, "UTF-32LE"},
                                                             {{"\0\0\xfe\xff", 4}, "UTF-32BE"},
                                                             {"\xff\xfe", "UTF-16LE"},
                                                             {"\xfe\xff", "UTF-16BE"}}};

Result<std::string> convert_to_utf8(std::string bytes, const char* encoding) {
  iconv_t converter = ::iconv_open("UTF-8", encoding);
  if (reinterpret_cast<intptr_t>(converter) == -1) {
    return Status::invalid_argument(
        fmt::format("the text is {}, which this system can't convert: save it as UTF-8", encoding));
  }
  std::string text(2 * bytes.size(), '\0');  // two bytes of UTF-16 become at most three
  char* in = bytes.data();
  char* out = text.data();
  std::size_t in_left = bytes.size();
  std::size_t out_left = text.size();
  ::iconv(converter, &in, &in_left, &out, &out_left);
  ::iconv_close(converter);
  text.resize(text.size() - out_left);
  // A line that a shell has appended in ASCII must not pass for the rest of a comment.
  const bool ends_in_ascii = bytes.ends_with('\n') && !text.ends_with('\n');
  if (in_left == 0 && !ends_in_ascii) return text;
  return Status::invalid_argument(
      fmt::format("the text begins as {}, but is ill-formed at byte {}: save it as UTF-8", encoding,
                  bytes.size() - std::max<std::size_t>(in_left, 1)));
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
  for (const MarkedEncoding& encoding : kMarkedEncodings) {
    if (bytes.starts_with(encoding.mark)) return convert_to_utf8(std::string(bytes), encoding.name);
  }
  // No text in UTF-8 and no random secret has so many. Read as bytes, a password would be another one.
  const auto zeros = static_cast<std::size_t>(std::ranges::count(bytes, '\0'));
  if (zeros > 1 && zeros >= bytes.size() / 4) {
    return Status::invalid_argument(
        "the text is full of NUL bytes, as is UTF-16 or UTF-32 without a byte order mark: save it "
        "as UTF-8");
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

// Text files as people save them: the one reader of configuration, ACL and secret files.
//
// Encodings. A text with the byte order mark of UTF-16 or UTF-32 becomes UTF-8, by iconv. Without a
// mark no encoding is guessed: the bytes stay as they are, or are refused if a quarter of them are NUL.
//
// Lines end in LF, CRLF or CR. The other line ends of Unicode (VT, FF, NEL, LS, PS) can be bytes of a
// password. They end a line only if it is a comment, if they have ended a comment before, or if the
// text ends with one. So a comment never hides what an editor shows as the next line.
//
// Thread safety: no shared state.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "storage/base/status.h"

namespace syntropy {

inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

/// The bytes of a file. kNotFound or kIoError with the system's reason as the message;
/// kInvalidArgument if it has more than `max_bytes`.
Result<std::string> read_file_bytes(const std::string& path, std::size_t max_bytes);

/// `bytes` as UTF-8, with its byte order mark if it has one. kInvalidArgument: UTF-16 or UTF-32 that
/// is ill-formed or has no mark. The message names the encoding.
Result<std::string> decode_text(std::string_view bytes);

struct TextLine {
  std::string_view text;   // without a byte order mark, which joined files have in their midst too
  std::string_view end;    // empty: the last line has none
  std::size_t number = 0;  // the first is 1
};

/// The lines of a decoded text, which must outlive the reader and the lines.
class LineReader {
 public:
  explicit LineReader(std::string_view text);

  /// False behind the last line.
  bool next(TextLine* line);

 private:
  std::string_view rest_;
  bool has_unicode_ends_;
  std::size_t number_ = 0;
};

}  // namespace syntropy

// JsonPrinter: writes JSON text as RedisJSON does. A double has its shortest digits, and always a point or
// an exponent. Only quotes, backslashes and control characters are escaped.
//
// Thread safety: one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "storage/json/json_value.h"

namespace syntropy {

/// All empty: compact text.
struct JsonStyle {
  std::string_view indent = {};   // once for each level
  std::string_view newline = {};  // before each item, member and closing bracket
  std::string_view space = {};    // behind a colon

  bool is_compact() const { return indent.empty() && newline.empty() && space.empty(); }
};

class JsonPrinter {
 public:
  /// Appends to `out`, which must outlive this. It stops soon after `out` has exceeded `max_bytes`.
  explicit JsonPrinter(std::string* out, JsonStyle style = {}, size_t max_bytes = SIZE_MAX)
      : out_(*out), style_(style), max_bytes_(max_bytes) {}

  /// Whether the text is incomplete, or longer than `max_bytes`.
  bool is_too_long() const { return out_.size() > max_bytes_; }

  /// `value` holds nothing that is kNone.
  void print(const JsonValue& value);

  // For an array or an object that is no JsonValue. A print() follows each begin_item() and begin_member().
  void open(char bracket);
  void begin_item();
  void begin_member(std::string_view name);
  void close(char bracket);

 private:
  void print_string(std::string_view text);
  void break_line();

  std::string& out_;
  const JsonStyle style_;
  const size_t max_bytes_;
  size_t level_ = 0;
  bool is_empty_ = true;  // the innermost open bracket has nothing behind it
};

/// The compact text.
std::string json_text(const JsonValue& value);

}  // namespace syntropy

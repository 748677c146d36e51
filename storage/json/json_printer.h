// JsonPrinter: writes JSON text as RedisJSON does. A double has its shortest digits, and always a point or
// an exponent. Only quotes, backslashes and control characters are escaped.
//
// Work and memory are taken from the current RequestBudget. Once that is exceeded, the text is incomplete.
//
// Thread safety: one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/request_budget.h"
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
  /// Appends to `out`, which must outlive this.
  explicit JsonPrinter(std::string* out, JsonStyle style = {})
      : out_(*out), style_(style), paid_bytes_(out->size()) {}

  /// `value` holds nothing that is kNone.
  void print(const JsonValue& value);

  // For an array or an object that is no JsonValue. A print() follows each begin_item() and begin_member().
  void open(char bracket);
  void begin_item();
  void begin_member(std::string_view name);
  void close(char bracket);

 private:
  bool afford(size_t bytes);
  void append(std::string_view text);
  void print_string(std::string_view text);
  void break_line();

  std::string& out_;
  const JsonStyle style_;
  RequestBudget& budget_ = RequestBudget::current();
  size_t paid_bytes_;  // the size up to which out_ may grow without asking the budget
  size_t level_ = 0;
  bool is_empty_ = true;  // the innermost open bracket has nothing behind it
};

/// The compact text. It is incomplete if the current RequestBudget is exceeded.
std::string json_text(const JsonValue& value);

}  // namespace syntropy

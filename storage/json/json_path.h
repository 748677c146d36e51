// JsonPath: a parsed path, in RedisJSON's dialect of JSONPath (RFC 9535).
//
//   path     := "$" segment*
//   segment  := ("." | "..") (name | "*") | ("." | "..")? "[" selector ("," selector)* "]"
//   selector := string | integer | integer? ":" integer? (":" integer?)? | "*" | "?" any
//   any      := all ("||" all)*                all := test ("&&" test)*
//   test     := "!" test | "(" any ")" | operand (("==" | "!=" | "<" | "<=" | ">" | ">=" | "=~") operand)?
//   operand  := ("@" | "$") segment* | string | number | "true" | "false" | "null"
//
// A string has single or double quotes. In it, a backslash escapes only that quote or a backslash. Blanks may
// stand between the parts in brackets. Any other path is a *legacy* path: it is read as if it began with "$" or
// "$.", and commands answer it with one value.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"
#include "storage/json/json_value.h"

namespace syntropy {

inline constexpr size_t kMaxJsonPathBytes = size_t{64} << 10;

struct JsonFilter;

struct JsonSelector {
  enum class Kind : uint8_t { kName, kIndex, kSlice, kAll, kFilter };

  Kind kind = Kind::kAll;
  std::string name = {};
  int64_t index = 0;  // also where a slice begins. Negative: counted from the end
  int64_t slice_end = INT64_MAX;
  int64_t slice_step = 1;  // positive
  std::shared_ptr<JsonFilter> filter = nullptr;
};

struct JsonSegment {
  bool descends = false;  // the selectors also apply to all that a value contains
  std::vector<JsonSelector> selectors = {};

  /// Whether it has one selector of that kind, and doesn't descend.
  bool is_only(JsonSelector::Kind kind) const {
    return !descends && selectors.size() == 1 && selectors.front().kind == kind;
  }
};

struct JsonOperand {
  enum class Source : uint8_t { kLiteral, kCurrent, kRoot };

  Source source = Source::kLiteral;
  JsonValue literal = {};
  std::vector<JsonSegment> segments = {};
};

struct JsonFilter {
  enum class Kind : uint8_t {
    kAny,     // of `parts`
    kAll,     // of `parts`
    kNot,     // of its one part
    kExists,  // `left`
    kEqual,
    kNotEqual,
    kLess,
    kLessOrEqual,
    kGreater,
    kGreaterOrEqual,
    kMatches,  // `right` is a regular expression that occurs in `left`
  };

  Kind kind = Kind::kExists;
  std::vector<JsonFilter> parts = {};
  JsonOperand left = {};
  JsonOperand right = {};
};

struct JsonPath {
  std::string text;  // it begins with "$", also that of a legacy path
  bool is_legacy = false;
  std::vector<JsonSegment> segments = {};
  /// The members that the path begins with. It looks at nothing outside of them.
  std::vector<std::string> focus = {};

  bool is_root() const { return segments.empty(); }
  /// Whether it has only single names and indexes, so that it names one place.
  bool is_static() const;
};

/// kInvalidArgument names the position of the error. Or the path has more than kMaxJsonPathBytes, or more
/// than kMaxJsonNesting levels of brackets.
Result<JsonPath> parse_json_path(std::string_view text);

/// Appends the segment that selects the member with that name.
void append_json_member(std::string* path, std::string_view name);

}  // namespace syntropy

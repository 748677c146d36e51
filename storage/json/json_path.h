// JsonPath: a parsed path. The language is JSONPath (RFC 9535), with what RedisJSON 8.8 adds to it.
//
//   path     := "$" segment*
//   segment  := ("." | "..") (name | "*") | ("." | "..")? "[" selector ("," selector)* "]"
//   selector := string | integer | integer? ":" integer? (":" integer?)? | "*" | "?" any
//   any      := all ("||" all)*                all := test ("&&" test)*
//   test     := "!" test | "(" any ")" | query | ("match" | "search") "(" single "," single ")"
//             | operand ("==" | "!=" | "<" | "<=" | ">" | ">=" | "=~") operand
//   operand  := query | string | number | "true" | "false" | "null"
//             | "length(" single ")" | "count(" query ")" | "value(" query ")"
//   query    := ("@" | "$") segment*           single := an operand that stands for at most one value
//
// A name consists of ASCII letters and digits, the signs _-`~+#%$^/: and visible characters beyond ASCII. A string
// has single or double quotes, and the escapes of JSON. Blanks, tabs and line breaks may stand before a segment,
// and between the parts in brackets. The parser refuses all else: it never takes unknown text for a name.
//
// A path that doesn't begin with "$" and a segment is a *legacy* path: it is read as if it began with "$" or "$.",
// and commands answer it with one value.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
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
  // A negative position is counted from the end.
  int64_t index = 0;
  std::optional<int64_t> slice_start = {};  // unset: the end of the array at which the step begins
  std::optional<int64_t> slice_end = {};    // unset: beyond the other end
  int64_t slice_step = 1;                   // negative: backwards. 0 selects nothing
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

/// Whether the segments have only single names and indexes, so that they name one place.
bool is_singular(std::span<const JsonSegment> segments);

struct JsonOperand {
  enum class Source : uint8_t {
    kLiteral,
    kCurrent,  // `segments`, from the value that the filter tests
    kRoot,     // `segments`, from the root
    kLength,   // of the argument's string, array or object
    kCount,    // of the argument's values
    kValue,    // the argument's value, if it has exactly one
  };

  Source source = Source::kLiteral;
  JsonValue literal = {};
  std::vector<JsonSegment> segments = {};
  std::shared_ptr<JsonOperand> argument = nullptr;

  bool is_query() const { return source == Source::kCurrent || source == Source::kRoot; }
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
    // `right` is a regular expression.
    kMatches,         // "=~": it occurs in `left`
    kSearchFunction,  // it occurs in `left`, and its "." matches no line break (RFC 9485)
    kMatchFunction,   // it matches all of `left`, and its "." matches no line break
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
  bool refers_to_root = false;  // a filter has a query that begins with "$"

  bool is_root() const { return segments.empty(); }
};

/// kInvalidArgument names the position of the error. Or the path has more than kMaxJsonPathBytes, or more
/// than kMaxJsonNesting levels of brackets, or it exceeds the current RequestBudget.
Result<JsonPath> parse_json_path(std::string_view text);

/// Appends the segment that selects the member with that name. The segment has no control character of ASCII.
void append_json_member(std::string* path, std::string_view name);

}  // namespace syntropy

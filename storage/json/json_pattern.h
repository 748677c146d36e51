// JsonPattern: a regular expression of a path's filter. It has the syntax of RE2.
//
// RE2 takes linear time, but each byte of the text may cost one step of each instruction of the pattern's program,
// and a pattern of a few bytes can have 100,000 instructions. A match can't be interrupted. So match_steps() tells its
// worst case, which the caller pays beforehand.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/json/json_path.h"

namespace re2 {
class RE2;
}

namespace syntropy {

class JsonPattern {
 public:
  /// `kind` is that of a filter with a regular expression.
  JsonPattern(JsonFilter::Kind kind, const std::string& text);
  ~JsonPattern();
  JsonPattern(const JsonPattern&) = delete;
  JsonPattern& operator=(const JsonPattern&) = delete;

  /// The steps (RequestBudget) and the bytes that the constructor may need to parse `text`.
  static uint64_t parse_steps(std::string_view text);
  static uint64_t parse_bytes(std::string_view text);
  /// The most bytes that a pattern keeps.
  static constexpr int64_t kMaxBytes = int64_t{1} << 20;

  const std::string& text() const { return text_; }
  /// False: the text is no regular expression, or its program needs more than kMaxBytes.
  bool is_valid() const;
  /// kInvalidArgument says why the pattern is not valid.
  Status status() const;
  /// The steps that the constructor has needed after parsing.
  uint64_t compile_steps() const;

  // Of a pattern that is_valid().
  uint64_t match_steps(std::string_view subject) const;
  bool matches(const std::string& subject) const;

 private:
  const JsonFilter::Kind kind_;
  const std::string text_;
  const std::unique_ptr<re2::RE2> compiled_;
};

}  // namespace syntropy

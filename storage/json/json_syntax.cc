#include "storage/json/json_syntax.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstdint>
#include <optional>

#include "storage/base/request_budget.h"
#include "storage/json/json_parser.h"

namespace syntropy {
namespace {

// Each function that returns false has set error_, and has left at_ where the error is.
class SyntaxChecker {
 public:
  explicit SyntaxChecker(std::string_view text) : text_(text) {}

  Result<std::string> run() {
    if (check_value(kMaxJsonNesting)) {
      skip_blanks();
      if (is_at_end()) return widened_.append(text_.substr(copied_));
      error_ = "trailing characters";
    }
    const std::string_view before = text_.substr(0, at_);
    const size_t line_begin = before.rfind('\n') + 1;  // 0 if there is none
    return Status::invalid_argument(std::string(error_) + " at line " +
                                    std::to_string(std::ranges::count(before, '\n') + 1) +
                                    " column " + std::to_string(at_ - line_begin + 1));
  }

 private:
  bool is_at_end() const { return at_ == text_.size(); }

  bool fail(std::string_view error) {
    error_ = is_at_end() ? "EOF while parsing a value" : error;
    return false;
  }

  bool take(std::string_view word) {
    if (!text_.substr(at_).starts_with(word)) return false;
    at_ += word.size();
    return true;
  }

  bool skip_any_of(std::string_view characters) {
    const size_t begin = at_;
    at_ = std::min(text_.find_first_not_of(characters, at_), text_.size());
    return at_ != begin;
  }
  void skip_blanks() { skip_any_of(" \t\r\n"); }
  bool skip_digits() { return skip_any_of("0123456789"); }

  bool take_token(std::string_view word) {
    skip_blanks();
    return take(word);
  }

  bool check_value(size_t room) {
    skip_blanks();
    if (is_at_end()) return fail({});
    const char first = text_[at_];
    if (first == '[' || first == '{')
      return room > 0 ? check_container(room - 1) : fail("recursion limit exceeded");
    if (take("\"")) return check_string();
    if (first == '-' || (first >= '0' && first <= '9')) return check_number();
    return take("true") || take("false") || take("null") || fail("expected value");
  }

  bool check_container(size_t room) {
    const bool is_object = text_[at_++] == '{';
    const std::string_view end = is_object ? "}" : "]";
    if (take_token(end)) return true;
    do {
      if (is_object && !check_name()) return false;
      if (!check_value(room)) return false;
    } while (take_token(","));
    return take(end) || fail(is_object ? "expected `,` or `}`" : "expected `,` or `]`");
  }

  bool check_name() {
    if (!take_token("\"")) return fail("key must be a string");
    return check_string() && (take_token(":") || fail("expected `:`"));
  }

  // Behind its opening quote.
  bool check_string() {
    while (!take("\"")) {
      if (is_at_end() || static_cast<uint8_t>(text_[at_]) < ' ')
        return fail("control character in a string");
      if (take("\\")) {
        if (!check_escape()) return false;
        continue;
      }
      const int bytes = std::max(1, std::countl_one(static_cast<uint8_t>(text_[at_])));
      const std::string_view character = text_.substr(at_, static_cast<size_t>(bytes));
      if (static_cast<uint8_t>(text_[at_]) >= 0x80 && !is_utf8(character))
        return fail("invalid UTF-8");
      at_ += character.size();
    }
    return true;
  }

  bool check_escape() {
    if (!is_at_end() && std::string_view("\"\\/bfnrt").find(text_[at_]) != std::string_view::npos) {
      ++at_;
      return true;
    }
    const std::optional<uint16_t> unit = take("u") ? take_code_unit() : std::nullopt;
    if (!unit) return fail("invalid escape");
    constexpr uint16_t kHalfMask = 0xFC00;
    constexpr uint16_t kLeading = 0xD800;
    constexpr uint16_t kTrailing = 0xDC00;
    const bool is_whole =
        (*unit & kHalfMask) == kLeading
            ? take("\\u") && (take_code_unit().value_or(0) & kHalfMask) == kTrailing
            : (*unit & kHalfMask) != kTrailing;
    return is_whole || fail("lone surrogate in hex escape");
  }

  std::optional<uint16_t> take_code_unit() {
    constexpr size_t kDigits = 4;
    const std::string_view digits = text_.substr(at_, kDigits);
    uint16_t unit = 0;
    if (digits.size() < kDigits ||
        std::from_chars(digits.begin(), digits.end(), unit, 16).ptr != digits.end()) {
      return std::nullopt;
    }
    at_ += kDigits;
    return unit;
  }

  bool check_number() {
    const size_t begin = at_;
    const bool is_negative = take("-");
    const bool is_below_one = take("0");
    if (!is_below_one && !skip_digits()) return fail("invalid number");
    const size_t integer_end = at_;
    if (take(".") && !skip_digits()) return fail("invalid number");
    bool may_be_tiny = is_below_one;
    if (take("e") || take("E")) {
      may_be_tiny = !take("+") && take("-");
      if (!skip_digits()) return fail("invalid number");
    }
    const std::string_view number = text_.substr(begin, at_ - begin);
    // A number that is too close to zero becomes zero.
    if (!fits<double>(number) && !may_be_tiny) {
      at_ = begin;
      return fail("number out of range");
    }
    if (at_ == integer_end && !(is_negative ? fits<int64_t>(number) : fits<uint64_t>(number))) {
      widened_.append(text_.substr(copied_, at_ - copied_)).append(".0");
      copied_ = at_;
    }
    return true;
  }

  template <class Number>
  static bool fits(std::string_view digits) {
    Number number{};
    return std::from_chars(digits.begin(), digits.end(), number).ec == std::errc();
  }

  const std::string_view text_;
  size_t at_ = 0;
  std::string_view error_;
  std::string widened_;
  size_t copied_ = 0;  // bytes of the text that are in widened_
};

}  // namespace

Result<std::string> check_json_syntax(std::string_view text) {
  constexpr uint64_t kTextBytesPerStep = 4;
  RequestBudget& budget = RequestBudget::current();
  if (!budget.take_steps(text.size() / kTextBytesPerStep) || !budget.take_bytes(text.size()))
    return budget.status();
  return SyntaxChecker(text).run();
}

}  // namespace syntropy

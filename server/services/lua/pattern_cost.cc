#include "server/services/lua/pattern_cost.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <optional>
#include <utility>

#include "storage/base/text.h"

namespace syntropy::lua {
namespace {

// Of the class "%<letter>". A capital letter is the complement, and any other character stands for itself.
bool is_in_class(char letter, char c) {
  const auto byte = static_cast<unsigned char>(c);
  const auto as_asked = [letter](int is_in) {
    return (is_in != 0) == (letter == to_lower(letter));
  };
  switch (to_lower(letter)) {
    case 'a':
      return as_asked(std::isalpha(byte));
    case 'c':
      return as_asked(std::iscntrl(byte));
    case 'd':
      return as_asked(std::isdigit(byte));
    case 'l':
      return as_asked(std::islower(byte));
    case 'p':
      return as_asked(std::ispunct(byte));
    case 's':
      return as_asked(std::isspace(byte));
    case 'u':
      return as_asked(std::isupper(byte));
    case 'w':
      return as_asked(std::isalnum(byte));
    case 'x':
      return as_asked(std::isxdigit(byte));
    case 'z':
      return as_asked(byte == 0 ? 1 : 0);
    default:
      return letter == c;
  }
}

// `item` is a character, '.', a class or a set in brackets.
bool item_matches(std::string_view item, char c) {
  if (item[0] == '%') return is_in_class(item[1], c);
  if (item[0] != '[') return item[0] == '.' || item[0] == c;
  const bool is_complement = item[1] == '^';
  const auto byte_of = [](char of) { return static_cast<unsigned char>(of); };
  for (size_t i = is_complement ? 2 : 1; i + 1 < item.size(); ++i) {
    bool is_in = item[i] == c;
    if (item[i] == '%') {
      is_in = is_in_class(item[++i], c);
    } else if (item[i + 1] == '-' && i + 3 < item.size()) {
      is_in = byte_of(item[i]) <= byte_of(c) && byte_of(c) <= byte_of(item[i + 2]);
      i += 2;
    }
    if (is_in) return !is_complement;
  }
  return is_complement;
}

// The item at the start of `pattern`. Empty: it is ill-formed.
std::string_view first_item(std::string_view pattern) {
  if (pattern[0] == '%') return pattern.size() < 2 ? "" : pattern.substr(0, 2);
  if (pattern[0] != '[') return pattern.substr(0, 1);
  // The first character of a set may be a ']'.
  for (size_t i = pattern.starts_with("[^") ? 2 : 1; i < pattern.size();) {
    i += pattern[i] == '%' ? 2U : 1U;
    if (i < pattern.size() && pattern[i] == ']') return pattern.substr(0, i + 1);
  }
  return {};
}

class PatternTrial {
 public:
  /// Where a match ends in the text. nullopt: there is none.
  using End = std::optional<size_t>;

  PatternTrial(std::string_view text, const std::function<bool(uint64_t)>& pay)
      : text_(text), pay_(pay) {}

  bool goes_on() const { return state_ == State::kRunning; }
  bool is_refused() const { return state_ == State::kRefused; }

  End match(size_t at, std::string_view pattern) {
    while (count(1) && !pattern.empty()) {
      if (pattern[0] == '(') return open_capture(at, pattern.substr(1));
      if (pattern[0] == ')') return close_capture(at, pattern.substr(1));
      if (pattern == "$") return at == text_.size() ? End(at) : End();
      if (is_special(pattern)) {
        const End next = pass_special(at, &pattern);
        if (!next) return {};
        at = *next;
        continue;
      }
      const std::string_view item = first_item(pattern);
      if (item.empty()) return ill_formed();
      pattern.remove_prefix(item.size());
      if (pattern.starts_with('*')) return longest(at, 0, item, pattern.substr(1));
      if (pattern.starts_with('+')) return longest(at, 1, item, pattern.substr(1));
      if (pattern.starts_with('-')) return shortest(at, item, pattern.substr(1));
      const bool is_here = has(at, item);
      if (pattern.starts_with('?')) {
        pattern.remove_prefix(1);
        if (const End end = is_here ? match(at + 1, pattern) : End()) return end;
      } else if (is_here) {
        ++at;
      } else {
        return {};
      }
    }
    return goes_on() ? End(at) : End();
  }

 private:
  /// Either end is final.
  enum class State : uint8_t { kRunning, kIllFormed, kRefused };
  struct Capture {
    enum class Kind : uint8_t { kOpen, kClosed, kPosition };
    Kind kind = Kind::kOpen;
    size_t begin = 0;
    size_t end = 0;
  };
  static constexpr size_t kMaxCaptures = 32;

  bool count(uint64_t bytes) {
    constexpr uint64_t kBytesPerPayment = 4096;
    unpaid_bytes_ += bytes;
    if (unpaid_bytes_ >= kBytesPerPayment && goes_on() && !pay_(std::exchange(unpaid_bytes_, 0)))
      state_ = State::kRefused;
    return goes_on();
  }
  End ill_formed() {
    state_ = State::kIllFormed;
    return {};
  }
  bool has(size_t at, std::string_view item) {
    return count(item.size()) && at < text_.size() && item_matches(item, text_[at]);
  }

  End longest(size_t at, size_t least, std::string_view item, std::string_view rest) {
    size_t run = 0;
    while (has(at + run, item)) ++run;
    for (size_t tries = run + 1; tries > least && goes_on(); --tries) {
      if (const End end = match(at + tries - 1, rest)) return end;
    }
    return {};
  }
  End shortest(size_t at, std::string_view item, std::string_view rest) {
    for (;; ++at) {
      if (const End end = match(at, rest)) return end;
      if (!has(at, item)) return {};
    }
  }

  End open_capture(size_t at, std::string_view rest) {
    if (captured_ == kMaxCaptures) return ill_formed();
    const bool is_position = rest.starts_with(')');
    captures_.at(captured_++) = {is_position ? Capture::Kind::kPosition : Capture::Kind::kOpen, at};
    const End end = match(at, rest.substr(is_position ? 1 : 0));
    --captured_;
    return end;
  }
  End close_capture(size_t at, std::string_view rest) {
    for (size_t i = captured_; i-- > 0;) {
      Capture& capture = captures_.at(i);
      if (capture.kind != Capture::Kind::kOpen) continue;
      capture = {Capture::Kind::kClosed, capture.begin, at};
      const End end = match(at, rest);
      capture.kind = Capture::Kind::kOpen;
      return end;
    }
    return ill_formed();
  }

  // "%bxy", "%f[set]" and "%1" take no repetition.
  static bool is_special(std::string_view pattern) {
    return pattern.size() > 1 && pattern[0] == '%' &&
           (pattern[1] == 'b' || pattern[1] == 'f' || (pattern[1] >= '0' && pattern[1] <= '9'));
  }
  End pass_special(size_t at, std::string_view* pattern) {
    const char kind = (*pattern)[1];
    pattern->remove_prefix(2);
    if (kind == 'b') return pass_balanced(at, pattern);
    if (kind == 'f') return pass_frontier(at, pattern);
    const auto number = static_cast<size_t>(kind - '0');
    if (number == 0 || number > captured_ || captures_.at(number - 1).kind == Capture::Kind::kOpen)
      return ill_formed();
    const Capture& capture = captures_.at(number - 1);
    if (capture.kind == Capture::Kind::kPosition) return {};
    const std::string_view earlier = text_.substr(capture.begin, capture.end - capture.begin);
    constexpr size_t kBytesAtOnce = 32;  // that memcmp() compares
    count(earlier.size() / kBytesAtOnce);
    return text_.substr(at).starts_with(earlier) ? End(at + earlier.size()) : End();
  }
  End pass_balanced(size_t at, std::string_view* pattern) {
    if (pattern->size() < 2) return ill_formed();
    const char open = (*pattern)[0];
    const char close = (*pattern)[1];
    pattern->remove_prefix(2);
    if (!text_.substr(at).starts_with(open)) return {};
    for (size_t depth = 1; ++at < text_.size() && count(1);) {
      if (text_[at] == close && --depth == 0) return at + 1;
      if (text_[at] != close && text_[at] == open) ++depth;
    }
    return {};
  }
  End pass_frontier(size_t at, std::string_view* pattern) {
    const std::string_view set = pattern->starts_with('[') ? first_item(*pattern) : "";
    if (set.empty()) return ill_formed();
    pattern->remove_prefix(set.size());
    count(set.size());
    const bool begins_here = !item_matches(set, at == 0 ? '\0' : text_[at - 1]) &&
                             item_matches(set, at == text_.size() ? '\0' : text_[at]);
    return begins_here ? End(at) : End();
  }

  const std::string_view text_;
  const std::function<bool(uint64_t)>& pay_;
  State state_ = State::kRunning;
  uint64_t unpaid_bytes_ = 0;
  std::array<Capture, kMaxCaptures> captures_{};
  size_t captured_ = 0;
};

}  // namespace

// Each repetition, "%b" and "%1" may take any length, and each '?' two. The count errs on the high side.
bool may_be_slow(const PatternSearch& search) {
  constexpr double kQuickBytes = 1e6;
  const auto places = static_cast<double>(search.text.size() - search.from + 1);
  double bytes = static_cast<double>(search.pattern.size()) * (search.is_anchored ? 1 : places);
  char before = '\0';
  for (const char c : search.pattern) {
    if (bytes > kQuickBytes) break;
    const bool is_special = before == '%' && (c == 'b' || (c >= '1' && c <= '9'));
    if (c == '*' || c == '+' || c == '-' || is_special) bytes *= places;
    if (c == '?') bytes *= 2;
    before = c;
  }
  return bytes > kQuickBytes;
}

bool try_search(const PatternSearch& search, const std::function<bool(uint64_t bytes)>& pay) {
  const std::string_view pattern = search.pattern.substr(0, search.pattern.find('\0'));
  PatternTrial trial(search.text, pay);
  uint64_t matches = 0;
  for (size_t at = search.from; at <= search.text.size() && trial.goes_on();) {
    if (matches == search.max_matches) break;
    const PatternTrial::End end = trial.match(at, pattern);
    if (search.is_anchored) break;
    matches += end ? 1U : 0U;
    at = std::max(end.value_or(0), at + 1);
  }
  return !trial.is_refused();
}

}  // namespace syntropy::lua

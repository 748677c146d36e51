#include "server/config/glob.h"

#include <cstddef>
#include <cstring>
#include <optional>
#include <utility>

#include "storage/base/request_budget.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

unsigned char fold(char c, bool nocase) {
  return static_cast<unsigned char>(nocase ? to_lower(c) : c);
}

/// Matches `byte` against the class whose '[' is at `*at`, and moves `*at` behind the class.
bool match_class(std::string_view pattern, std::size_t* at, char text_byte, bool nocase) {
  const unsigned char byte = fold(text_byte, nocase);
  std::size_t i = *at + 1;
  const bool negated = i < pattern.size() && pattern[i] == '^';
  if (negated) ++i;
  bool found = false;
  while (i < pattern.size() && pattern[i] != ']') {
    if (pattern[i] == '\\' && i + 1 < pattern.size()) {
      found |= fold(pattern[i + 1], nocase) == byte;
      i += 2;
    } else if (i + 2 < pattern.size() && pattern[i + 1] == '-') {
      unsigned char low = fold(pattern[i], nocase);
      unsigned char high = fold(pattern[i + 2], nocase);
      if (low > high) std::swap(low, high);
      found |= low <= byte && byte <= high;
      i += 3;
    } else {
      found |= fold(pattern[i], nocase) == byte;
      ++i;
    }
  }
  *at = i < pattern.size() ? i + 1 : i;
  return found != negated;
}

/// Matches one byte of the text against the pattern's element at `*at` (not a star); on success
/// `*at` is behind the element.
bool match_one(std::string_view pattern, std::size_t* at, char text_byte, bool nocase) {
  switch (pattern[*at]) {
    case '?':
      ++*at;
      return true;
    case '[':
      return match_class(pattern, at, text_byte, nocase);
    case '\\':
      if (*at + 1 < pattern.size()) ++*at;
      [[fallthrough]];
    default:
      return fold(pattern[(*at)++], nocase) == fold(text_byte, nocase);
  }
}

/// How many bytes the pattern matches from `at` on; nullopt if it has a star there. The count
/// ends above `most`.
std::optional<std::size_t> fixed_length(std::string_view pattern, std::size_t at,
                                        std::size_t most) {
  std::size_t length = 0;
  for (; at < pattern.size() && length <= most; ++length) {
    if (pattern[at] == '*') return std::nullopt;
    match_one(pattern, &at, '\0', false);
  }
  return length;
}

/// The first place from `from` on where the text has the plain bytes that `pattern` begins with.
std::size_t find_plain_start(std::string_view pattern, std::string_view text, std::size_t from) {
  const std::string_view plain = pattern.substr(0, pattern.find_first_of("*?[\\"));
  // Unlike string_view::find(), memmem() takes linear time.
  const void* const found =
      ::memmem(text.data() + from, text.size() - from, plain.data(), plain.size());
  return found == nullptr ? text.npos
                          : static_cast<std::size_t>(static_cast<const char*>(found) - text.data());
}

}  // namespace

bool glob_match(std::string_view pattern, std::string_view text, bool nocase) {
  // Only the last star met is ever retried: whatever an earlier star could swallow more, this one
  // can swallow as well. That bounds the work without recursion.
  constexpr std::size_t kNoStar = std::string_view::npos;
  std::size_t star = kNoStar;  // pattern position behind the last star
  std::size_t star_text = 0;   // text position up to which that star swallows
  std::size_t p = 0;
  std::size_t t = 0;
  // One pass over a short pattern is part of what its caller has paid for the text.
  constexpr std::size_t kUnpaidBytes = 256;
  constexpr std::size_t kBytesPerStep = 8;
  std::size_t unpaid = pattern.size();
  const auto pay = [&] {
    return unpaid <= kUnpaidBytes ||
           RequestBudget::current().take_steps(std::exchange(unpaid, 0) / kBytesPerStep);
  };
  if (!pay()) return false;
  while (t < text.size()) {
    if (p < pattern.size() && pattern[p] == '*') {
      star = ++p;
      star_text = t;
      if (star == pattern.size()) return true;
      if (const std::optional<std::size_t> length = fixed_length(pattern, p, text.size() - t)) {
        // What follows the last star can only match the end of the text.
        if (*length > text.size() - t) return false;
        t = text.size() - *length;
        star = kNoStar;
      } else if (!nocase) {
        star_text = t = find_plain_start(pattern.substr(p), text, t);
        if (t == text.npos) return false;
      }
      continue;
    }
    std::size_t behind = p;
    if (p < pattern.size() && match_one(pattern, &behind, text[t], nocase)) {
      p = behind;
      ++t;
    } else if (star != kNoStar) {
      unpaid += behind - star;
      if (!pay()) return false;
      p = star;
      t = ++star_text;
    } else {
      return false;
    }
  }
  while (p < pattern.size() && pattern[p] == '*') ++p;
  return p == pattern.size();
}

}  // namespace syntropy

// Comparing and copying names in loops.
#pragma once

#include <algorithm>
#include <cstring>
#include <string>
#include <string_view>

#include "storage/base/coding.h"

namespace syntropy {

/// At most eight bytes as a big-endian number, padded with zeros. Reads no byte behind them.
inline uint64_t leading_word(const char* bytes, size_t size) {
  if (size >= sizeof(uint32_t)) {
    const uint64_t last = load_be<uint32_t>(bytes + size - sizeof(uint32_t));
    return uint64_t{load_be<uint32_t>(bytes)} << 32 | last << (64 - 8 * size);
  }
  uint64_t word = 0;
  for (size_t i = 0; i < size; ++i)
    word |= uint64_t{static_cast<uint8_t>(bytes[i])} << (56 - 8 * i);
  return word;
}

/// a.compare(b) for texts that are short or differ early: there a call of memcmp costs more than the work.
inline int compare_short(std::string_view a, std::string_view b) {
  const size_t common = std::min(a.size(), b.size());
  const auto order = [](auto left, auto right) { return int{left > right} - int{left < right}; };
  if (common < sizeof(uint64_t)) {
    const int by_bytes = order(leading_word(a.data(), common), leading_word(b.data(), common));
    return by_bytes != 0 ? by_bytes : order(a.size(), b.size());
  }
  const size_t last = common - sizeof(uint64_t);  // it may overlap the word before
  for (size_t at = 0;; at = std::min(at + sizeof(uint64_t), last)) {
    const auto left = load_be<uint64_t>(a.data() + at);
    const auto right = load_be<uint64_t>(b.data() + at);
    if (left != right) return left < right ? -1 : 1;
    if (at == last) return order(a.size(), b.size());
  }
}

/// a == b for such texts.
inline bool equal_short(std::string_view a, std::string_view b) {
  constexpr size_t kWord = sizeof(uint64_t);
  if (a.size() != b.size()) return false;
  if (a.size() < kWord || a.size() > 8 * kWord) return a == b;
  const auto differ = [&](size_t at) {
    return load_le<uint64_t>(a.data() + at) != load_le<uint64_t>(b.data() + at);
  };
  for (size_t at = 0; at + kWord < a.size(); at += kWord) {
    if (differ(at)) return false;
  }
  return !differ(a.size() - kWord);
}

/// `*to = text`, for texts that often have one size. Then std::string's own checks cost more than the copy.
inline void assign_short(std::string* to, std::string_view text) {
  if (to->size() != text.size() || text.empty()) {
    to->assign(text);
  } else {
    std::memmove(to->data(), text.data(), text.size());
  }
}

}  // namespace syntropy

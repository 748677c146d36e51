// Comparing names in loops.
#pragma once

#include <algorithm>
#include <string_view>

#include "storage/base/coding.h"

namespace syntropy {

/// a.compare(b) for texts that are short or differ early: there a call of memcmp costs more than the work.
inline int compare_short(std::string_view a, std::string_view b) {
  const size_t common = std::min(a.size(), b.size());
  size_t at = 0;
  for (; at + sizeof(uint64_t) <= common; at += sizeof(uint64_t)) {
    const auto left = load_be<uint64_t>(a.data() + at);
    const auto right = load_be<uint64_t>(b.data() + at);
    if (left != right) return left < right ? -1 : 1;
  }
  while (at < common && a[at] == b[at]) ++at;
  if (at < common) return static_cast<uint8_t>(a[at]) - static_cast<uint8_t>(b[at]);
  return static_cast<int>(a.size() > common) - static_cast<int>(b.size() > common);
}

}  // namespace syntropy

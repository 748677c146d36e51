// How far two long values are equal.
//
// Thread safety: pure functions.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "storage/base/coding.h"

namespace syntropy {

/// So many bytes are compared at once, before the place of a difference is looked for.
inline constexpr size_t kCompareBlockBytes = 256;

/// How many bytes are equal from the beginnings on.
inline size_t equal_prefix(std::string_view a, std::string_view b) {
  const size_t size = std::min(a.size(), b.size());
  size_t at = 0;
  while (size - at >= kCompareBlockBytes &&
         std::memcmp(a.data() + at, b.data() + at, kCompareBlockBytes) == 0) {
    at += kCompareBlockBytes;
  }
  for (; size - at >= sizeof(uint64_t); at += sizeof(uint64_t)) {
    const uint64_t differs = load_le<uint64_t>(a.data() + at) ^ load_le<uint64_t>(b.data() + at);
    if (differs != 0) return at + static_cast<size_t>(std::countr_zero(differs)) / 8;
  }
  if (size >= sizeof(uint64_t)) {  // the last word overlaps the one before
    at = size - sizeof(uint64_t);
    const uint64_t differs = load_le<uint64_t>(a.data() + at) ^ load_le<uint64_t>(b.data() + at);
    return at + static_cast<size_t>(std::countr_zero(differs)) / 8;
  }
  while (at < size && a[at] == b[at]) ++at;
  return at;
}

/// How many bytes are equal from the ends back.
inline size_t equal_suffix(std::string_view a, std::string_view b) {
  const size_t size = std::min(a.size(), b.size());
  const auto before = [](std::string_view text, size_t bytes) {
    return text.data() + text.size() - bytes;
  };
  size_t at = 0;
  while (size - at >= kCompareBlockBytes &&
         std::memcmp(before(a, at + kCompareBlockBytes), before(b, at + kCompareBlockBytes),
                     kCompareBlockBytes) == 0) {
    at += kCompareBlockBytes;
  }
  for (; size - at >= sizeof(uint64_t); at += sizeof(uint64_t)) {
    const uint64_t differs = load_le<uint64_t>(before(a, at + sizeof(uint64_t))) ^
                             load_le<uint64_t>(before(b, at + sizeof(uint64_t)));
    if (differs != 0) return at + static_cast<size_t>(std::countl_zero(differs)) / 8;
  }
  if (size >= sizeof(uint64_t)) {  // the last word overlaps the one before
    const uint64_t differs =
        load_le<uint64_t>(before(a, size)) ^ load_le<uint64_t>(before(b, size));
    return size - sizeof(uint64_t) + static_cast<size_t>(std::countl_zero(differs)) / 8;
  }
  while (at < size && *before(a, at + 1) == *before(b, at + 1)) ++at;
  return at;
}

}  // namespace syntropy

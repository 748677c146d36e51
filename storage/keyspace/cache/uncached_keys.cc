#include "storage/keyspace/cache/uncached_keys.h"

#include <algorithm>

namespace syntropy {
namespace {

constexpr size_t kFirstFilterWords = 256;
constexpr size_t kFilterGrowth = 4;
constexpr size_t kHashesPerWord = 4;

// The upper 36 bits of a hash choose six bits of a word. The bits below them choose the word.
uint64_t filter_bits_of(uint64_t hash) {
  uint64_t bits = 0;
  for (int shift = 28; shift < 64; shift += 6) bits |= uint64_t{1} << (hash >> shift & 63);
  return bits;
}

size_t filter_word_of(uint64_t hash, size_t words) { return hash >> 6 & (words - 1); }

}  // namespace

void UncachedKeys::clear() {
  *this = {};
  is_complete_ = true;
}

void UncachedKeys::add(uint64_t hash, size_t max_bytes) {
  if (may_contain(hash)) return;
  if (room_ == 0) {
    const size_t words =
        filters_.empty() ? kFirstFilterWords : kFilterGrowth * filters_.back().size();
    bytes_ += words * sizeof(uint64_t);
    if (bytes_ > max_bytes) {
      *this = {};
      return;
    }
    filters_.emplace_back(words);
    room_ = words * kHashesPerWord;
  }
  Filter& last = filters_.back();
  last[filter_word_of(hash, last.size())] |= filter_bits_of(hash);
  --room_;
}

bool UncachedKeys::may_contain(uint64_t hash) const {
  if (!is_complete_) return true;
  const uint64_t bits = filter_bits_of(hash);
  return std::ranges::any_of(filters_, [&](const Filter& filter) {
    return (filter[filter_word_of(hash, filter.size())] & bits) == bits;
  });
}

}  // namespace syntropy

#include "storage/keyspace/cache/cache_sets.h"

#include <cassert>
#include <memory>
#include <new>
#include <utility>

#include "storage/base/prefetch.h"

namespace syntropy {

CacheSets::CacheSets() {
  static_assert(std::has_single_bit(kSplitsPerStep), "a step must not cross a doubling");
  for (size_t index = 0; index < kSplitsPerStep; ++index) make_set(index);
  size_ = kSplitsPerStep;
}

CacheSets::~CacheSets() {
  for (size_t index = 0; index < size(); ++index) {
    for (CacheWay& way : (*this)[index].ways) (void)way.take();
  }
  for (Set* const segment : segments_) ::operator delete (segment, std::align_val_t{alignof(Set)});
}

// A segment's memory is touched only as its sets are made.
CacheSets::Set& CacheSets::make_set(size_t index) {
  Set*& segment = segments_.at(static_cast<size_t>(std::bit_width(index)));
  if (segment == nullptr) {
    const size_t bytes = std::max<size_t>(index, 1) * sizeof(Set);
    segment = static_cast<Set*>(::operator new (bytes, std::align_val_t{alignof(Set)}));
  }
  return *std::construct_at(address_of(index));
}

void CacheSets::split_some() {
  const size_t first = size();
  const size_t half = std::bit_floor(first);
  const size_t end = first + kSplitsPerStep;
  assert(end <= 2 * half);
  for (size_t index = first; index < end; ++index) {
    for (const CacheWay& way : (*this)[index - half].ways) {
      if (!way.empty()) prefetch_line(way.block());
    }
  }
  for (size_t index = first; index < end; ++index) {
    Set& old = (*this)[index - half];
    auto* moved = make_set(index).ways.begin();
    auto* kept = old.ways.begin();  // searches end sooner if rows come first
    const Set before = std::exchange(old, {});
    for (const CacheWay& way : before.ways) {
      if (way.empty()) continue;
      const bool moves = (way.block()->hash() >> kIndexShift & half) != 0;
      *(moves ? moved++ : kept++) = way;
    }
  }
  size_.store(end, std::memory_order_release);
}

}  // namespace syntropy

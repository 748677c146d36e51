#include "storage/keyspace/cache/cache_sets.h"

#include <cassert>
#include <memory>
#include <new>
#include <utility>

#include "storage/base/prefetch.h"

namespace syntropy {

CacheSets::CacheSets() {
  static_assert(std::has_single_bit(kSplitsPerStep), "a step must not cross a doubling");
  for (size_t index = 0; index < kMinSets; ++index) make_set(index);
  size_ = kMinSets;
}

CacheSets::~CacheSets() {
  for (size_t index = 0; index < size(); ++index) {
    for (CacheWay& way : (*this)[index].ways) (void)way.take();
  }
  for (size_t segment = 0; first_of_segment(segment) < size(); ++segment) free_segment(segment);
}

void CacheSets::free_segment(size_t segment) {
  ::operator delete (segments_.at(segment).load(), std::align_val_t{alignof(Set)});
}

// A segment's memory is touched only as its sets are made.
CacheSets::Set& CacheSets::make_set(size_t index) {
  const auto segment = static_cast<size_t>(std::bit_width(index));
  if (index == first_of_segment(segment)) {
    const size_t bytes = std::max<size_t>(index, 1) * sizeof(Set);
    segments_.at(segment) =
        static_cast<Set*>(::operator new (bytes, std::align_val_t{alignof(Set)}));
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

void CacheSets::shrink_for(size_t rows) {
  const auto is_sparse = [&] { return 2 * rows <= std::bit_floor(size() - 1) * kRowsPerSet; };
  while (size() > kMinSets && is_sparse() && halve()) {
  }
}

// Undoes the splits of the last doubling. False, and no change, if two sets don't fit into one.
bool CacheSets::halve() {
  const size_t half = std::bit_floor(size() - 1);
  const auto free_ways = [this](size_t index) {
    return static_cast<size_t>(std::ranges::count_if((*this)[index].ways, &CacheWay::empty));
  };
  for (size_t index = half; index < size(); ++index) {
    if (free_ways(index) + free_ways(index - half) < kWays) return false;
  }
  for (size_t index = half; index < size(); ++index) {
    for (const CacheWay& way : (*this)[index].ways) {
      if (!way.empty()) *std::ranges::find_if((*this)[index - half].ways, &CacheWay::empty) = way;
    }
  }
  size_.store(half, std::memory_order_release);
  free_segment(static_cast<size_t>(std::bit_width(half)));
  return true;
}

}  // namespace syntropy

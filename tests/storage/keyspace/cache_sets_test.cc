// The row cache's table grows in small steps, and loses no row on the way.
#include "storage/keyspace/cache/cache_sets.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "storage/base/random.h"

namespace syntropy {
namespace {

// False: the row's set is full.
bool add_to(CacheSets& sets, const RowRef& row) {
  auto& ways = sets.set_of(row->hash()).ways;
  auto* const way = std::ranges::find_if(ways, &CacheWay::empty);
  if (way != ways.end()) *way = CacheWay(row->hash(), row);
  return way != ways.end();
}

bool is_held(CacheSets& sets, const RowRef& row) {
  return std::ranges::any_of(sets.set_of(row->hash()).ways,
                             [&](const CacheWay& way) { return way.holds(row); });
}

TEST(CacheSets, GrowByAFewSetsAtATimeAndKeepEachRowInItsSet) {
  constexpr size_t kRows = 50'000;
  SeededRandom random(1);
  std::vector<RowRef> rows;
  CacheSets sets;
  for (size_t i = 0; i < kRows; ++i) {
    const size_t before = sets.size();
    sets.grow_for(rows.size());
    ASSERT_LE(sets.size() - before, CacheSets::kSplitsPerStep);
    const RowRef row = RowBlock::make(random.next(), "key", "value");
    if (add_to(sets, row)) rows.push_back(row);
    ASSERT_TRUE(is_held(sets, rows[random.below(rows.size())]))
        << "with " << sets.size() << " sets";
  }
  EXPECT_TRUE(std::ranges::all_of(rows, [&](const RowRef& row) { return is_held(sets, row); }));
  EXPECT_GT(rows.size(), kRows * 998 / 1000);
  EXPECT_LE(sets.size(), 2 * kRows / CacheSets::kRowsPerSet);
}

TEST(CacheSets, ReleaseTheirRowsInTheMiddleOfADoubling) {
  SeededRandom random(2);
  std::vector<RowRef> rows;
  {
    CacheSets sets;
    while (sets.size() < 100) {
      sets.grow_for(rows.size());
      (void)add_to(sets, rows.emplace_back(RowBlock::make(random.next(), "key", "value")));
    }
  }
  EXPECT_TRUE(
      std::ranges::all_of(rows, [](const RowRef& row) { return row->has_one_reference(); }));
}

TEST(CacheSets, ShrinkWithTheirRowsAndGrowAgain) {
  SeededRandom random(3);
  std::vector<RowRef> rows;
  CacheSets sets;
  for (const size_t most : {size_t{3700}, size_t{9000}}) {  // the first ends within a doubling
    while (rows.size() < most) {
      sets.grow_for(rows.size());
      const RowRef row = RowBlock::make(random.next(), "key", "value");
      if (add_to(sets, row)) rows.push_back(row);
    }
    for (; rows.size() > 100; rows.pop_back()) {
      for (CacheWay& way : sets.set_of(rows.back()->hash()).ways) {
        if (way.holds(rows.back())) (void)way.take();
      }
    }
    sets.shrink_for(rows.size());
    EXPECT_EQ(sets.size(), 32U);
    EXPECT_TRUE(std::ranges::all_of(rows, [&](const RowRef& row) { return is_held(sets, row); }));
  }
}

TEST(CacheSets, StayApartWhereTwoDoNotFitIntoOne) {
  CacheSets sets;
  sets.grow_for(CacheSets::kMinSets * CacheSets::kRowsPerSet);
  for (const uint64_t index : {uint64_t{0}, uint64_t{CacheSets::kMinSets}}) {
    for (size_t way = 0; way <= CacheSets::kWays / 2; ++way)
      ASSERT_TRUE(add_to(sets, RowBlock::make(index << 8, "key", "value")));
  }
  sets.shrink_for(0);
  EXPECT_EQ(sets.size(), 2 * CacheSets::kMinSets);
}

}  // namespace
}  // namespace syntropy

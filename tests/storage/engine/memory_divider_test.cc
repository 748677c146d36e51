#include "storage/engine/memory_divider.h"

#include <gtest/gtest.h>

#include "storage/engine/recent_evictions.h"

namespace syntropy {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kPlenty = 10000 * kMiB;
constexpr uint64_t kReserve = 1000 * kMiB;

CacheUse use(uint64_t held, uint64_t near_misses) { return {held, near_misses, 10 * kMiB}; }

TEST(MemoryDivider, KeepsTheBorderWhereNothingIsGained) {
  MemoryDivider divider({600 * kMiB, 200 * kMiB});
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(divider.step(use(0, 0), use(0, 0), kPlenty, kReserve),
              (CacheSizes{600 * kMiB, 200 * kMiB}));
  }
  // As many reads each.
  for (uint64_t i = 1; i < 10; ++i) {
    EXPECT_EQ(divider.step(use(0, i * 1000), use(0, i * 1000), kPlenty, kReserve).rows, 600 * kMiB);
  }
}

TEST(MemoryDivider, GivesMemoryToTheCacheThatMissesMore) {
  MemoryDivider divider({600 * kMiB, 200 * kMiB});
  CacheSizes sizes;
  for (uint64_t i = 1; i <= 8; ++i) {
    sizes = divider.step(use(0, i * 100), use(0, i * 1000), kPlenty, kReserve);
  }
  EXPECT_EQ(sizes.rows, 500 * kMiB);
  EXPECT_EQ(sizes.blocks, 300 * kMiB);
  for (uint64_t i = 1; i <= 1000; ++i) {
    sizes = divider.step(use(0, 800 + i * 1000), use(0, 8000), kPlenty, kReserve);
  }
  EXPECT_EQ(sizes.blocks, 50 * kMiB) << "each keeps a sixteenth";
}

TEST(MemoryDivider, GivesBackWhatTheMachineLacks) {
  MemoryDivider divider({600 * kMiB, 200 * kMiB});
  // They hold 400 of the 800 MiB, and 100 are missing.
  CacheSizes sizes =
      divider.step(use(300 * kMiB, 0), use(100 * kMiB, 0), kReserve - 100 * kMiB, kReserve);
  EXPECT_EQ(sizes, (CacheSizes{225 * kMiB, 75 * kMiB}));
  sizes = divider.step(use(225 * kMiB, 0), use(75 * kMiB, 0), 0, kReserve);
  EXPECT_EQ(sizes, (CacheSizes{75 * kMiB, 25 * kMiB})) << "an eighth stays";
  sizes = divider.step(use(75 * kMiB, 0), use(25 * kMiB, 0), kReserve + 1, kReserve);
  EXPECT_EQ(sizes.rows, 75 * kMiB) << "not enough to take it again";
  for (int i = 0; i < 40; ++i) sizes = divider.step(use(0, 0), use(0, 0), kPlenty, kReserve);
  EXPECT_EQ(sizes, (CacheSizes{600 * kMiB, 200 * kMiB}));
}

TEST(MemoryDivider, FollowsAnotherTotal) {
  MemoryDivider divider({600 * kMiB, 200 * kMiB});
  divider.set_total(80 * kMiB);
  EXPECT_EQ(divider.sizes(), (CacheSizes{60 * kMiB, 20 * kMiB}));
}

TEST(MemoryDivider, LeavesRoomForOthersAndKeepsAQuarter) {
  MemoryDivider divider({600 * kMiB, 200 * kMiB});
  divider.set_others(400 * kMiB);
  EXPECT_EQ(divider.sizes(), (CacheSizes{300 * kMiB, 100 * kMiB}));
  divider.set_others(4000 * kMiB);
  EXPECT_EQ(divider.sizes(), (CacheSizes{150 * kMiB, 50 * kMiB}));
  divider.set_others(0);
  EXPECT_EQ(divider.sizes(), (CacheSizes{600 * kMiB, 200 * kMiB}));
}

TEST(RecentEvictions, CountMissesWithinTheWindow) {
  RecentEvictions evictions;
  evictions.set_window(1000 * 100);
  // Scattered, as hashes are.
  const auto hash = [](uint64_t i) { return i * 0x9E3779B97F4A7C15; };
  for (uint64_t i = 1; i <= 50000; ++i) evictions.note_eviction(hash(i), 100);
  for (uint64_t i = 1; i <= 40000; ++i) evictions.note_miss(hash(i));
  EXPECT_EQ(evictions.near_misses(), 0U);
  for (uint64_t i = 49001; i <= 50000; ++i) evictions.note_miss(hash(i));
  EXPECT_NEAR(static_cast<double>(evictions.near_misses()), 1000, 500);
}

}  // namespace
}  // namespace syntropy

// The table of when and how often keys were used.
#include "storage/keyspace/cache/key_uses.h"

#include <gtest/gtest.h>

#include "storage/base/random.h"

namespace syntropy {
namespace {

constexpr uint64_t kStartMs = 1'700'000'000'000;

class KeyUsesTest : public ::testing::Test {
 protected:
  KeyUsesTest() { uses_.grow(0, 0); }
  KeyUses uses_;
};

TEST_F(KeyUsesTest, TheLaterOfReadAndWriteCounts) {
  uses_.touch(1, kStartMs + 2000);
  EXPECT_EQ(uses_.of(1, kStartMs, kStartMs + 9000).idle_ms, 7000u);
  EXPECT_EQ(uses_.of(1, kStartMs + 5000, kStartMs + 9000).idle_ms, 4000u);
  EXPECT_EQ(uses_.of(1, kStartMs, kStartMs + 1000).idle_ms, 0u) << "the clock went back";
}

TEST_F(KeyUsesTest, AFullSetForgetsItsColdestKey) {
  for (uint64_t key = 0; key < 8; ++key) uses_.touch(key << 12, kStartMs + key * 1000);
  uses_.touch(0, kStartMs + 8000);
  uses_.touch(8 << 12, kStartMs + 9000);
  for (uint64_t key = 0; key < 9; ++key)
    EXPECT_EQ(uses_.of(key << 12, 0, kStartMs + 9000).is_recorded, key != 1) << key;
}

TEST_F(KeyUsesTest, GrowsWithinItsBoundAndKeepsWhatItKnows) {
  SeededRandom hashes(1);
  for (uint64_t i = 0; i < 3000; ++i) uses_.touch(hashes.next(), kStartMs - i * 1000);
  uses_.grow(1'000'000'000, 3 << 20);
  EXPECT_EQ(uses_.bytes(), 2u << 20);
  SeededRandom again(1);
  for (uint64_t i = 0; i < 3000; ++i)
    ASSERT_EQ(uses_.of(again.next(), 0, kStartMs).idle_ms, i * 1000);
}

// From 5 to 5 + n takes about 5 * n * n uses.
TEST_F(KeyUsesTest, FrequencyRisesEverMoreSlowlyAndStopsAtItsTop) {
  uses_.configure({.counts = true});
  for (int i = 0; i < 50'000; ++i) uses_.touch(1, kStartMs);
  EXPECT_NEAR(uses_.of(1, 0, kStartMs).frequency, 105, 30);
  uses_.configure({.counts = true, .log_factor = 0});
  for (int i = 0; i < 300; ++i) uses_.touch(1, kStartMs);
  EXPECT_EQ(uses_.of(1, 0, kStartMs).frequency, 255);
}

TEST_F(KeyUsesTest, ShrinksWithTheKeysAndKeepsTheRecentOnes) {
  constexpr uint64_t kKeys = 100'000;
  constexpr uint64_t kLiving = 1000;
  const uint64_t least_bytes = uses_.bytes();
  uses_.grow(kKeys, UINT64_MAX / 4);
  const uint64_t most_bytes = uses_.bytes();
  SeededRandom hashes(1);
  for (uint64_t i = 0; i < kKeys; ++i)
    uses_.touch(hashes.next(), kStartMs - (i < kLiving ? 0 : 9000));
  uses_.shrink(kKeys, kStartMs);
  EXPECT_EQ(uses_.bytes(), most_bytes);
  uses_.shrink(kLiving, kStartMs);
  EXPECT_EQ(uses_.bytes(), least_bytes);
  uses_.grow(kKeys, UINT64_MAX / 4);
  EXPECT_EQ(uses_.bytes(), most_bytes);
  SeededRandom again(1);
  for (uint64_t i = 0; i < kLiving; ++i) ASSERT_EQ(uses_.of(again.next(), 0, kStartMs).idle_ms, 0u);
}

}  // namespace
}  // namespace syntropy

// A pass over all rows begins only when it pays, and leaves the cache as the engine is.
#include "storage/upkeep/cache_warmer.h"

#include <gtest/gtest.h>
#include <xxhash.h>

#include <string>

#include "storage/keyspace/cache/row_fetch.h"
#include "storage/row/local_keys.h"
#include "tests/support/memory_engine.h"
#include "tests/support/thread_stop.h"

namespace syntropy {
namespace {

class CacheWarmerTest : public ::testing::Test {
 protected:
  static constexpr size_t kRows = 20'000;
  static constexpr size_t kCapacity = size_t{64} << 20;

  CacheWarmerTest() {
    const auto batch = engine_.new_batch();
    for (size_t i = 0; i < kRows; ++i) batch->put(key(i), "old");
    batch->put(meta_key("other"), "no row");
    EXPECT_TRUE(engine_.write(*batch).ok() && engine_.sync().ok());
  }

  static std::string key(size_t i) { return "0" + std::to_string(i); }
  static uint64_t hash(const std::string& key) { return XXH3_64bits(key.data(), key.size()); }

  void read(size_t from, size_t count) {
    for (size_t i = from; i < from + count; ++i) {
      const std::string wanted = key(i);
      ASSERT_TRUE(fetch_rows(engine_, {&wanted, 1}, cache_).ok());
    }
  }
  void write(const std::string& key) {
    const RowRef row = RowBlock::make(hash(key), key, "new");
    const RowRef base = RowBlock::make(hash(key), key, "old");
    const auto batch = engine_.new_batch();
    batch->put(key, row->value());
    cache_.begin_commit(row->hash(), key, base);
    ASSERT_TRUE(engine_.write(*batch).ok());
    cache_.end_commit(row, base);
  }
  bool makes_pass() {
    const bool begins = warmer_.step();
    while (warmer_.step()) {
    }
    return begins;
  }

  MemoryEngine engine_;
  RowCache cache_{kCapacity};
  CacheWarmer warmer_{engine_, cache_};
};

TEST_F(CacheWarmerTest, ReadsAllRowsAfterManyMissesAndNoneBefore) {
  read(0, CacheWarmer::kMinMisses - 1);
  EXPECT_FALSE(makes_pass());
  read(kRows - 1, 1);
  EXPECT_TRUE(makes_pass());
  const RowCacheStats stats = cache_.stats();
  EXPECT_GE(stats.rows + stats.evictions, kRows);
  EXPECT_FALSE(cache_.peek(hash(meta_key("other")), meta_key("other")));
  EXPECT_LT(stats.evictions, kRows / 100) << "only from sets that were full";
}

TEST_F(CacheWarmerTest, BeginsAgainAfterEvictionsButNotForAbsentKeys) {
  read(0, CacheWarmer::kMinMisses);
  ASSERT_TRUE(makes_pass());
  read(kRows, 2 * CacheWarmer::kMinMisses);
  EXPECT_FALSE(makes_pass());
  cache_.set_capacity(0);
  cache_.set_capacity(kCapacity);
  EXPECT_TRUE(makes_pass());
  EXPECT_GT(cache_.stats().rows, kRows * 99 / 100);
}

TEST_F(CacheWarmerTest, LeavesACacheAloneThatIsTooSmallForTheStore) {
  const auto batch = engine_.new_batch();
  batch->put("1long", std::string(kCapacity / 4, 'v'));
  ASSERT_TRUE(engine_.write(*batch).ok() && engine_.sync().ok());
  read(0, kRows / 2);
  EXPECT_FALSE(makes_pass());
}

TEST_F(CacheWarmerTest, EndsBeforeItPushesRowsOut) {
  cache_.set_capacity(size_t{3} << 19);
  read(0, CacheWarmer::kMinMisses);
  ASSERT_TRUE(makes_pass());
  const RowCacheStats stats = cache_.stats();
  EXPECT_LT(stats.rows + stats.evictions, kRows);
  EXPECT_LT(stats.evictions, kRows / 100);
}

TEST_F(CacheWarmerTest, CachesNoRowThatIsReplacedWithinAStep) {
  read(kRows - CacheWarmer::kMinMisses, CacheWarmer::kMinMisses);
  testing::ThreadStop stop(StopPoint::kRowRead);
  stop.start([&] { warmer_.step(); });
  write(key(0));
  // Otherwise the new row would keep the old one out.
  cache_.set_capacity(0);
  cache_.set_capacity(kCapacity);
  stop.finish();
  EXPECT_GT(cache_.stats().rows, 100U) << "the step has cached the rows that follow";
  EXPECT_FALSE(cache_.peek(hash(key(0)), key(0)));
}

TEST_F(CacheWarmerTest, KeepsWhatIsWrittenDuringThePass) {
  read(0, CacheWarmer::kMinMisses);
  size_t written = 0;
  while (warmer_.step()) write(key(kRows - ++written));
  ASSERT_GT(written, 50U);
  for (size_t i = 0; i < kRows; ++i) {
    if (const RowRef row = cache_.peek(hash(key(i)), key(i))) {
      EXPECT_EQ(row->value(), i < kRows - written ? "old" : "new") << i;
    }
  }
}

}  // namespace
}  // namespace syntropy

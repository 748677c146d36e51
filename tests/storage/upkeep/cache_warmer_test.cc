// A pass over all rows begins only when it pays, and leaves the cache as the engine is.
#include "storage/upkeep/cache_warmer.h"

#include <gtest/gtest.h>
#include <xxhash.h>

#include <string>
#include <vector>

#include "storage/keyspace/cache/row_fetch.h"
#include "storage/row/local_keys.h"
#include "storage/row/row.h"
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
  void evict_all() {
    cache_.set_capacity(0);
    cache_.set_capacity(kCapacity);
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

TEST_F(CacheWarmerTest, BeginsNoPassForAbsentKeys) {
  read(kRows, 2 * CacheWarmer::kMinMisses);
  EXPECT_FALSE(makes_pass());
}

TEST_F(CacheWarmerTest, BeginsAgainAfterEvictionsButNotForRecordsThatNoPassReads) {
  read(0, CacheWarmer::kMinMisses);
  ASSERT_TRUE(makes_pass());
  std::vector<std::string> records;
  const auto batch = engine_.new_batch();
  for (size_t i = 0; i < 2 * CacheWarmer::kMinMisses; ++i)
    batch->put(records.emplace_back(meta_key(key(i))), "no row");
  ASSERT_TRUE(engine_.write(*batch).ok() && fetch_rows(engine_, records, cache_).ok());
  EXPECT_FALSE(makes_pass());
  evict_all();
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
  evict_all();
  testing::ThreadStop stop(StopPoint::kRowRead);
  stop.start([&] { warmer_.step(); });
  cache_.set_capacity(0);  // otherwise the new row would keep the old one out
  write(key(0));
  cache_.set_capacity(kCapacity);
  stop.finish();
  EXPECT_GT(cache_.stats().rows, 100U) << "the step has cached the rows that follow";
  EXPECT_FALSE(cache_.peek(hash(key(0)), key(0)));
}

TEST_F(CacheWarmerTest, CachesNoRowThatIsChangedInPlaceAndEvictedWithinAStep) {
  read(kRows - CacheWarmer::kMinMisses, CacheWarmer::kMinMisses);
  evict_all();
  read(0, 1);
  const RowRef held = cache_.peek(hash(key(0)), key(0));
  testing::ThreadStop stop(StopPoint::kRowRead);
  stop.start([&] { warmer_.step(); });
  cache_.begin_commit(held->hash(), held->key(), held);
  cache_.end_change(held);
  evict_all();
  stop.finish();
  EXPECT_GT(cache_.stats().rows, 100U) << "the step has cached the rows that follow";
  EXPECT_FALSE(cache_.peek(hash(key(0)), key(0)));
}

// The store has strings that the cache has no room for.
class CacheWarmerGhostTest : public CacheWarmerTest {
 protected:
  CacheWarmerGhostTest() {
    cache_.set_capacity(size_t{2} << 20);
    const auto batch = engine_.new_batch();
    encode_row({RowKind::kString, {1, 1}, 0, std::string(200, 'v')}, &value_);
    for (size_t i = 0; i < kRows; ++i) batch->put(string_key(i), value_);
    EXPECT_TRUE(engine_.write(*batch).ok() && engine_.sync().ok());
  }

  static std::string string_key(size_t i) {
    std::string row_key;
    encode_row_key(0, std::to_string(i), {}, &row_key);
    return row_key;
  }
  /// Looks so many strings up, as a client's commands do. Returns how many had to be read.
  size_t look_up(size_t count, const BlindWrite* write) {
    size_t reads = 0;
    for (size_t i = 0; i < count; ++i) {
      const std::string row_key = string_key(i);
      const RowCache::Lookup found = cache_.lookup(hash(row_key), row_key, write);
      if (found.row) continue;
      cache_.fill(RowBlock::make(hash(row_key), row_key, value_), found.generation);
      ++reads;
    }
    return reads;
  }

  const BlindWrite write_{0, 1};
  std::string value_;
};

TEST_F(CacheWarmerGhostTest, ManyOverwritesBeginOnePassAfterWhichFewRead) {
  look_up(CacheWarmer::kMinMisses - 1, &write_);
  EXPECT_FALSE(makes_pass());
  look_up(2 * CacheWarmer::kMinMisses, &write_);
  EXPECT_TRUE(makes_pass());
  EXPECT_LT(look_up(kRows, &write_), kRows / 50) << "only where the pass has evicted a row";
  EXPECT_FALSE(makes_pass());
}

TEST_F(CacheWarmerGhostTest, ReadsBeginNoPass) {
  look_up(kRows, nullptr);
  EXPECT_FALSE(makes_pass());
  EXPECT_EQ(cache_.stats().ghosts, 0U);
}

TEST_F(CacheWarmerGhostTest, NoPassFollowsOneThatHasFilledTheRoom) {
  cache_.set_capacity(size_t{256} << 10);
  look_up(CacheWarmer::kMinMisses, &write_);
  cache_.clear();
  ASSERT_TRUE(makes_pass());
  EXPECT_GT(look_up(kRows, &write_), CacheWarmer::kMinMisses);
  EXPECT_FALSE(makes_pass());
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

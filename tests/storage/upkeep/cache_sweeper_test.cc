// Dead rows give their memory back, however they have died. Living rows stay, and cost little.
#include "storage/upkeep/cache_sweeper.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "storage/keyspace/tick.h"
#include "storage/types/hash.h"
#include "storage/upkeep/active_expiry.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_disk.h"

namespace syntropy::testing {
namespace {

// The parameter says whether the store is a site.
class CacheSweeperTest : public ::testing::TestWithParam<bool> {
 protected:
  static constexpr int kKeys = 10'000;
  static constexpr uint64_t kValueBytes = 1000;
  static constexpr uint64_t kAllBytes = kKeys * kValueBytes;

  void SetUp() override {
    disk_.kill();
    disk_.options().buffer_bytes = uint64_t{256} << 20;
    ASSERT_TRUE(disk_.open().ok());
    KeyspaceOptions options;
    options.new_writer_id = 1;
    options.row_cache_bytes = size_t{256} << 20;
    options.is_site = GetParam();
    keyspace_ = std::move(*Keyspace::open(disk_.engine(), clock_, purge_, options));
    sweeper_ = std::make_unique<CacheSweeper>(*keyspace_);
  }

  template <class Body>
  void write(const Body& body) {
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    body(tick);
    ASSERT_TRUE(tick.commit().ok());
  }
  static std::string key(int i) { return "k" + std::to_string(i); }
  void put_keys(uint16_t db, int count, uint64_t value_bytes, uint64_t expires_at_ms = 0) {
    const std::string value(value_bytes, 'v');
    write([&](Tick& tick) {
      for (int i = 0; i < count; ++i) tick.put(db, key(i), RowKind::kString, value, expires_at_ms);
    });
  }
  void expire() {
    clock_.advance_ms(2000);
    ASSERT_TRUE(expire_due(*keyspace_, clock_.wall_ms(), UINT64_MAX).ok());
  }
  void sweep(int times) {
    for (int i = 0; i < times; ++i) ASSERT_TRUE(sweeper_->sweep().ok());
  }
  RowCacheStats cache() const { return keyspace_->stats().row_cache; }

  void expect_all_freed() {
    sweep(1);
    EXPECT_EQ(cache().rows, 0U);
    EXPECT_LT(cache().bytes, kAllBytes / 32);
    sweep(CacheSweeper::kCalmSweeps);
    EXPECT_LT(disk_.dirty_bytes(), kAllBytes / 3);
  }

  ManualClock clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  MemoryDisk disk_{1, nullptr};
  std::unique_ptr<Keyspace> keyspace_;
  std::unique_ptr<CacheSweeper> sweeper_;
};

INSTANTIATE_TEST_SUITE_P(StandaloneAndReplicated, CacheSweeperTest, ::testing::Bool());

TEST_P(CacheSweeperTest, ExpiredKeysGiveTheirMemoryBack) {
  put_keys(0, kKeys, kValueBytes, clock_.wall_ms() + 1000);
  expire();
  ASSERT_GT(cache().bytes, kAllBytes);
  ASSERT_GT(disk_.dirty_bytes(), kAllBytes);
  expect_all_freed();
}

TEST_P(CacheSweeperTest, FlushedKeysGiveTheirMemoryBack) {
  put_keys(0, kKeys, kValueBytes);
  write([](Tick& tick) { tick.flush_db(0); });
  expect_all_freed();
}

TEST_P(CacheSweeperTest, DeletedKeysGiveTheirMemoryBack) {
  put_keys(0, kKeys, kValueBytes);
  write([](Tick& tick) {
    for (int i = 0; i < kKeys; ++i) tick.erase(0, key(i));
  });
  expect_all_freed();
}

TEST_P(CacheSweeperTest, PartsStayWhileTheirValueLivesAndNoLonger) {
  const std::string value(kValueBytes, 'v');
  write([&](Tick& tick) {
    for (int i = 0; i < kKeys; ++i) {
      const std::string field = key(i);
      const std::string_view pair[] = {field, value};
      set_fields(tick, 0, "hash", pair);
    }
  });
  const uint64_t rows = cache().rows;
  ASSERT_GT(cache().bytes, kAllBytes);
  sweep(10);
  EXPECT_EQ(cache().rows, rows);
  // The PartSweeper removes the parts of a standalone store, unless they are flushed.
  write([](Tick& tick) { GetParam() ? (void)tick.erase(0, "hash") : tick.flush_db(0); });
  sweep(1 + CacheSweeper::kCalmSweeps);
  EXPECT_LT(cache().bytes + disk_.dirty_bytes(), kAllBytes / 8);
}

TEST_P(CacheSweeperTest, LivingRowsStayAndFewOfThemAreVisited) {
  put_keys(0, 4 * kKeys, 1);
  put_keys(1, 1, 1, clock_.wall_ms() + 1000);
  expire();
  const uint64_t rows = cache().rows;
  const uint64_t write_backs = disk_.figure("write_backs");
  sweep(1);
  EXPECT_LT(sweeper_->visited_rows(), rows / 8);
  sweep(20);
  EXPECT_EQ(cache().rows, rows - 1);
  const uint64_t visited = sweeper_->visited_rows();
  sweep(1);
  EXPECT_EQ(sweeper_->visited_rows(), visited) << "nothing has changed for a whole round";
  EXPECT_EQ(disk_.figure("write_backs"), write_backs);
}

TEST_P(CacheSweeperTest, FewLongRowsPayForTheWayToTheOthers) {
  put_keys(0, 4 * kKeys, 1);
  put_keys(1, 100, kAllBytes / 100);
  const uint64_t bytes = cache().bytes;
  write([](Tick& tick) { tick.flush_db(1); });
  sweep(1);
  EXPECT_LT(cache().bytes, bytes - kAllBytes * 9 / 10);
}

TEST_P(CacheSweeperTest, NothingIsWrittenBackWhileRowsGoOnDying) {
  ASSERT_TRUE(disk_.engine().flush().ok());
  const uint64_t write_backs = disk_.figure("write_backs");
  for (uint16_t second = 0; second < 10; ++second) {
    put_keys(second, kKeys / 10, kValueBytes, clock_.wall_ms() + 1000);
    expire();
    sweep(1);
  }
  EXPECT_EQ(disk_.figure("write_backs"), write_backs);
  sweep(CacheSweeper::kCalmSweeps);
  EXPECT_EQ(disk_.figure("write_backs"), write_backs + 1);
}

// A writer that took it for absent would leave the row in the tables and in the trees.
TEST_P(CacheSweeperTest, DroppedRowIsStillFoundInTheEngine) {
  put_keys(0, 1, 1, clock_.wall_ms() + 1000);
  expire();
  ASSERT_TRUE(sweeper_->sweep_all().ok());
  ASSERT_EQ(cache().rows, 0U);
  std::string row_key;
  encode_row_key(0, key(0), {}, &row_key);
  EXPECT_TRUE(*keyspace_->committed_row(row_key));
}

}  // namespace
}  // namespace syntropy::testing

// A clock that was ahead for a while and is right again: what expired by it stays dead, and what is
// written afterwards lives as long as it says. A site counts such keys again.
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/tick.h"
#include "storage/row/counter.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "storage/upkeep/active_expiry.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/linked_in_memory.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"

namespace syntropy {
namespace {

constexpr uint64_t kMinuteMs = 60'000;
constexpr uint64_t kHourMs = 60 * kMinuteMs;
constexpr uint64_t kDayMs = 24 * kHourMs;

class ClockedStore {
 public:
  explicit ClockedStore(bool is_site) : is_site_(is_site) {
    purge_.set_mode(is_site ? PurgePolicy::Mode::kNever : PurgePolicy::Mode::kImmediate);
    open();
  }

  void open() {
    keyspace_.reset();
    KeyspaceOptions options;
    options.databases = 1;
    options.new_writer_id = ++writer_;
    options.is_site = is_site_;
    keyspace_ = std::move(*Keyspace::open(engine_, clock_, purge_, options));
    if (is_site_) testing::link_in_memory(*keyspace_);
  }

  void set(std::string_view key, uint64_t ttl_ms, std::string_view value = "v") {
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    tick.put(0, key, RowKind::kString, value, ttl_ms == 0 ? 0 : clock_.wall_ms() + ttl_ms);
    ASSERT_TRUE(tick.commit().ok());
  }

  int64_t increment(std::string_view key) {
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    const Result<int64_t> sum = tick.increment(0, key, 1);
    return tick.commit().ok() && sum.ok() ? *sum : -1;
  }

  bool has(std::string_view key) {
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    return tick.get(0, key).has_value();
  }

  uint64_t scanned_keys() {
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    uint64_t keys = 0;
    const auto add = [&keys](std::string_view, const RowView&) {
      ++keys;
      return true;
    };
    EXPECT_TRUE(tick.scan(0, {}, UINT64_MAX, add).ok());
    return keys;
  }

  uint64_t count() {
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    while (tick.drain_expired(10) != 0) {
    }
    const uint64_t keys = tick.key_count(0);
    EXPECT_TRUE(tick.commit().ok());
    return keys;
  }

  /// Whether a copy of all rows as of now would have it.
  bool exports(std::string_view key) {
    FrozenRows frozen = keyspace_->freeze({});
    std::string row_key;
    encode_row_key(0, key, {}, &row_key);
    std::string bytes;
    if (!engine_.get(row_key, ReadTier::kDisk, &bytes).ok()) return false;
    return frozen.coverage.is_live(*decode_row_key(row_key), *decode_row(bytes), row_key,
                                   clock_.wall_ms());
  }

  /// The timer's work.
  void expire() {
    for (Result<uint64_t> drained = uint64_t{1}; *drained != 0;) {
      drained = expire_due(*keyspace_, clock_.wall_ms(), 10);
      ASSERT_TRUE(drained.ok()) << drained.status().message();
    }
  }

  void be_ahead_for_a_moment(uint64_t ms) {
    const uint64_t now_ms = clock_.wall_ms();
    clock_.set_wall_ms(now_ms + ms);
    expire();
    clock_.set_wall_ms(now_ms + 1);
  }

  testing::Pairs rows() { return testing::scan(engine_, {}, kRowKeysEnd); }
  Keyspace& keyspace() { return *keyspace_; }
  MemoryEngine& engine() { return engine_; }
  testing::ManualClock& clock() { return clock_; }

 private:
  const bool is_site_;
  WriterId writer_ = 0;
  testing::ManualClock clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  MemoryEngine engine_{&purge_};
  std::unique_ptr<Keyspace> keyspace_;
};

TEST(SetBackClock, AKeyThatIsWrittenAfterwardsLivesItsTime) {
  ClockedStore store(false);
  store.set("stays", 0);
  store.set("old", kHourMs);
  store.be_ahead_for_a_moment(kDayMs);
  store.set("new", kMinuteMs);
  EXPECT_TRUE(store.has("new"));
  EXPECT_FALSE(store.has("old")) << "what was drained stays dead";
  EXPECT_EQ(store.count(), 2u);
  store.open();
  EXPECT_TRUE(store.has("new")) << "after a restart as well";
  EXPECT_FALSE(store.has("old"));
  EXPECT_EQ(store.count(), 2u);
  store.clock().advance_ms(kMinuteMs - 2);
  EXPECT_TRUE(store.has("new"));
  store.clock().advance_ms(2);
  EXPECT_FALSE(store.has("new"));
  EXPECT_EQ(store.count(), 1u);
}

TEST(SetBackClock, ACopyHoldsWhatClientsSee) {
  ClockedStore store(false);
  store.set("stays", 0);
  store.set("old", kHourMs);
  store.be_ahead_for_a_moment(kDayMs);
  EXPECT_FALSE(store.has("old"));
  EXPECT_FALSE(store.exports("old")) << "before the first write";
  store.set("new", kMinuteMs);
  EXPECT_FALSE(store.exports("old")) << "and after it";
  EXPECT_TRUE(store.exports("new"));
  EXPECT_TRUE(store.exports("stays"));
  store.clock().advance_ms(kMinuteMs);
  EXPECT_FALSE(store.exports("new"));
}

TEST(SetBackClock, TheOverrunEndsWhenTheClockHasPassedIt) {
  ClockedStore store(false);
  store.set("old", kMinuteMs);
  store.be_ahead_for_a_moment(2 * kMinuteMs);
  store.set("new", 0);
  EXPECT_NE(store.keyspace().overrun_ms(), 0u);
  store.clock().advance_ms(2 * kMinuteMs);
  store.expire();
  EXPECT_EQ(store.keyspace().overrun_ms(), 0u);
  EXPECT_EQ(store.count(), 1u);
}

TEST(SetBackClock, CompactionLeavesWhatIsWrittenAfterwards) {
  ClockedStore store(false);
  store.set("old", kHourMs);
  store.be_ahead_for_a_moment(kDayMs);
  ASSERT_TRUE(store.keyspace().settle_purge().ok());
  store.set("new", kMinuteMs);
  store.expire();
  ASSERT_TRUE(store.keyspace().settle_purge().ok());
  ASSERT_TRUE(store.engine().compact({}, {}).ok());
  store.open();
  EXPECT_TRUE(store.has("new"));
  EXPECT_EQ(store.rows().size(), 1u) << "and takes what has expired";
}

// Its watermark says how far a clock that was ahead has drained, and nothing says when.
TEST(SetBackClock, AStoreOfTheFirstReleaseRecovers) {
  ClockedStore store(false);
  store.set("stays", 0);
  const std::unique_ptr<EngineBatch> batch = store.engine().new_batch();
  batch->put(watermark_record_key(),
             encode_watermark({store.clock().wall_ms() + kDayMs, "a row key"}));
  ASSERT_TRUE(store.engine().write(*batch).ok());
  store.open();
  store.set("new", kMinuteMs);
  EXPECT_TRUE(store.has("new"));
  EXPECT_EQ(store.count(), 2u);
}

TEST(SetBackClock, AStampAboveTheExpiryKillsNothing) {
  ClockedStore store(false);
  store.clock().advance_ms(1);
  store.be_ahead_for_a_moment(0);
  const uint64_t now_ms = store.clock().wall_ms();
  store.clock().set_wall_ms(now_ms + kDayMs);
  store.set("k", 0, "by a clock that is ahead");
  store.clock().set_wall_ms(now_ms + 1);
  store.set("k", kMinuteMs, "7");  // its stamp is a day ahead all the same
  EXPECT_TRUE(store.has("k"));
  EXPECT_EQ(store.increment("k"), 8);
  store.clock().advance_ms(kMinuteMs);
  EXPECT_FALSE(store.has("k"));
  EXPECT_EQ(store.increment("k"), 1);
  EXPECT_EQ(store.increment("k"), 2);
}

TEST(SetBackClock, WhatHasExpiredEarlyIsWrittenAsDead) {
  ClockedStore store(false);
  store.set("old", kHourMs);
  store.set("counter", kHourMs, "1");
  EXPECT_EQ(store.increment("counter"), 2);
  store.be_ahead_for_a_moment(kDayMs);
  store.set("new", kMinuteMs);
  store.expire();
  EXPECT_EQ(store.keyspace().overrun_ms(), 0u) << "nothing is left to settle";
  EXPECT_FALSE(store.has("old"));
  EXPECT_FALSE(store.has("counter"));
  EXPECT_TRUE(store.has("new"));
  EXPECT_EQ(store.count(), 1u);
}

TEST(SetBackClock, ASiteCountsAgainAndScansWhatItHasDrainedEarly) {
  ClockedStore site(true);
  site.set("k", kHourMs);
  site.set("later", 2 * kHourMs);
  site.be_ahead_for_a_moment(kDayMs);
  EXPECT_EQ(site.scanned_keys(), 0u);
  EXPECT_EQ(site.count(), 0u) << "the clock is followed back";
  site.expire();
  ASSERT_EQ(site.keyspace().overrun_ms(), 0u);
  EXPECT_TRUE(site.has("k"));
  EXPECT_EQ(site.scanned_keys(), 2u);
  site.clock().advance_ms(kHourMs);
  EXPECT_FALSE(site.has("k"));
  EXPECT_EQ(site.count(), 1u);
}

}  // namespace
}  // namespace syntropy

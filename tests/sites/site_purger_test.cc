#include "server/sites/purge/site_purger.h"

#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "storage/base/slot.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "storage/keyspace/spool/spool_writer.h"
#include "storage/types/element_writer.h"
#include "tests/sites/lone_store.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing {
namespace {

// The test is the purger's work too: it runs the jobs in their order.
class SitePurgerTest : public ::testing::Test, private StoreWork {
 protected:
  static constexpr TimeMs kIntervalMs = 500;
  static constexpr TimeMs kPauseMs = 10;

  SitePurgerTest() {
    purger_.set_options({.interval_ms = kIntervalMs, .rows_per_step = 100, .pause_ms = kPauseMs});
    EXPECT_TRUE(trees_->make_ready().ok());
  }

  void work_once() {
    ASSERT_FALSE(jobs_.empty());
    const std::function<void()> job = std::move(jobs_.front());
    jobs_.pop_front();
    job();
  }
  void pass(TimeMs ms) {
    for (const TimeMs until = now_ + ms; now_ < until; now_ += kPauseMs) {
      purger_.tick(now_);
      while (!jobs_.empty()) work_once();
    }
  }
  void put(const std::string& key) {
    site_.run([&](Tick& tick) { tick.put(0, key, RowKind::kString, "v", 0); });
  }
  void die(const std::string& key) {
    put(key);
    site_.run([&](Tick& tick) { tick.erase(0, key); });
    take_into_trees();
  }
  /// All sites have all writes so far.
  void settle() {
    clock_.advance_ms(10);
    const HlcStamp now = hlc_stamp(clock_.wall_ms(), 0);
    site_.set_marks(now, now);
    clock_.advance_ms(10);
    take_into_trees();
  }
  /// Dead or alive.
  bool has(const std::string& key) {
    std::string row_key;
    encode_row_key(0, key, {}, &row_key);
    return get(site_.engine, row_key).has_value();
  }

  ManualClock clock_;
  LinkedStore site_{clock_, 1};
  const TempDir dir_;
  const std::unique_ptr<RowTrees> trees_ =
      std::move(*RowTrees::open(*site_.keyspace, {.dir = dir_ / "trees", .background = false}));
  std::deque<std::function<void()>> jobs_;
  SlotRanges led_ = SlotRanges::all();
  SitePurger purger_{*site_.keyspace,
                     *trees_,
                     *this,
                     {.post = [this](std::function<void()> job) { read(std::move(job)); },
                      .led_slots = [this] { return led_; }}};
  TimeMs now_ = 1000;

 private:
  void take_into_trees() { ASSERT_TRUE(trees_->access(SlotRanges::all()).ok()); }

  void change(std::function<void()> job) override { jobs_.push_back(std::move(job)); }
  void read(std::function<void()> job) override { jobs_.push_back(std::move(job)); }
  void when_durable(std::function<void(const Status&)> done) override { done({}); }
  void when_synced(std::function<void(const Status&)> done) override { done({}); }
  DiskActivity disk_activity() const override { return {}; }
};

TEST_F(SitePurgerTest, RemovesWhatAllSitesHaveAndNothingElse) {
  die("before");
  put("alive");
  settle();
  die("after");
  pass(100);
  EXPECT_FALSE(has("before"));
  EXPECT_TRUE(has("alive"));
  EXPECT_TRUE(has("after")) << "another site may have the row that was deleted";
  EXPECT_EQ(purger_.purged_rows(), 1U);
}

// Else the loss of power would bring back here what is gone for good elsewhere.
TEST_F(SitePurgerTest, RemovesNothingWhereTheDiskDoesNotSync) {
  die("k");
  settle();
  site_.engine.fail_next_sync(Status::io_error("the disk fails"));
  pass(100);
  EXPECT_TRUE(has("k"));
  ASSERT_TRUE(site_.engine.recover().ok());
  pass(kIntervalMs);
  EXPECT_FALSE(has("k"));
}

TEST_F(SitePurgerTest, OneStepPurgesFewDeadRowsAmongManyKeys) {
  for (int i = 0; i < 1000; ++i) put("k" + std::to_string(i));
  for (int i = 0; i < 10; ++i) die("dead" + std::to_string(i));
  settle();
  pass(kPauseMs);
  EXPECT_EQ(purger_.purged_rows(), 10U);
}

TEST_F(SitePurgerTest, RowsOfSlotsOfAnotherShardStay) {
  die("foreign");
  die("own");
  led_ = led_.difference({{slot_of("foreign"), slot_of("foreign")}});
  settle();
  pass(100);
  EXPECT_TRUE(has("foreign"));
  EXPECT_FALSE(has("own"));
}

TEST_F(SitePurgerTest, ReadsTheDeadRowsBeforeItTakesTheLock) {
  for (int i = 0; i < 50; ++i) die("k" + std::to_string(i));
  settle();
  site_.keyspace->set_row_cache_bytes(0);
  site_.keyspace->set_row_cache_bytes(size_t{1} << 20);
  purger_.tick(now_);
  work_once();  // the look at the store
  const uint64_t fills = site_.keyspace->stats().row_cache.fills;
  pass(kPauseMs);
  EXPECT_EQ(purger_.purged_rows(), 50U);
  EXPECT_EQ(site_.keyspace->stats().row_cache.fills, fills);
}

// The rest of a long write has the version with which it began, and must stay above the watermark.
TEST_F(SitePurgerTest, RemovesNothingThatHasDiedSinceAPendingLongWriteBegan) {
  {
    const std::string_view keys[] = {"set"};
    Tick reader(*site_.keyspace);
    SpoolWriter spool(*site_.keyspace);
    reader.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    ASSERT_TRUE(spool.begin(reader, keys));
    ElementWriter writer(reader, {0, "set", RowKind::kSet, /*replaces=*/true});
    for (size_t i = 0; i < 2 * PartLimits().tick_changes; ++i) writer.put(std::to_string(i));
    writer.finish();
    site_.run([&](Tick& tick) { EXPECT_EQ(spool.commit(tick), SpoolWriter::Outcome::kWritten); });
  }
  ASSERT_EQ(site_.keyspace->spools().pending_count(), 1U);
  die("k");
  settle();
  pass(kIntervalMs);
  EXPECT_TRUE(has("k"));
  ASSERT_TRUE(SpoolApplier(*site_.keyspace).finish().ok());
  settle();
  pass(2 * kIntervalMs);
  EXPECT_FALSE(has("k"));
}

TEST_F(SitePurgerTest, PassesOncePerInterval) {
  pass(100);
  die("k");
  settle();
  pass(kIntervalMs - 100);
  EXPECT_TRUE(has("k"));
  pass(100);
  EXPECT_FALSE(has("k"));
}

}  // namespace
}  // namespace syntropy::testing

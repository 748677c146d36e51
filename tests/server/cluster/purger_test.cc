#include "server/cluster/replication/purger.h"

#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "storage/base/slot.h"
#include "tests/server/cluster/replication/session_pair.h"
#include "tests/server/cluster/test_work.h"

namespace syntropy {
namespace {

using testing::Store;
using testing::TestWork;

constexpr TimeMs kStart = 1000;
constexpr TimeMs kInterval = 500;
constexpr TimeMs kPause = 10;

// A primary whose replicas are the test's word: prove() says what they hold.
class PurgerTest : public ::testing::Test {
 protected:
  PurgerTest()
      : work_(store_.engine, [this](TestWork::Job job) { jobs_.push_back(std::move(job)); }),
        purger_(std::make_unique<Purger>(
            *store_.keyspace, *store_.trees, *store_.applier, work_,
            Purger::Events{
                .post = [this](std::function<void()> job) { jobs_.push_back(std::move(job)); },
                .foreign = [this] { return foreign_; },
                .leaving = [this] { return leaving_; },
                .done = [] {}})) {
    spdlog::set_level(spdlog::level::off);
    purger_->set_options({.interval_ms = kInterval, .rows_per_step = 100, .pause_ms = kPause});
    EXPECT_TRUE(store_.applier->begin_lineage(testing::id('a')).ok());
  }

  void work() {
    while (!jobs_.empty()) work_once();
  }
  void work_once() {
    ASSERT_FALSE(jobs_.empty());
    const TestWork::Job job = std::move(jobs_.front());
    jobs_.pop_front();
    job();
  }
  /// As the driver does when all replicas stay proved.
  void pass(TimeMs until) {
    for (; now_ < until; now_ += kPause) {
      purger_->tick(now_);
      work();
    }
  }
  void die(const std::string& key) {
    ASSERT_TRUE(store_.put(key, "v").ok());
    ASSERT_TRUE(store_.erase(key).ok());
    // Whoever asks for the trees has them take in what was written.
    ASSERT_TRUE(store_.trees->access(SlotRanges::all()).ok());
  }
  HlcStamp clock() { return store_.keyspace->freeze({}).clock; }
  /// Dead or alive.
  bool has(const std::string& key) {
    return testing::get(store_.engine, row_key_of(key)).has_value();
  }
  static std::string row_key_of(const std::string& key) {
    std::string row_key;
    encode_row_key(0, key, {}, &row_key);
    return row_key;
  }

  Store store_{100};
  std::deque<TestWork::Job> jobs_;
  SlotRanges foreign_;
  SlotRanges leaving_;
  TestWork work_;
  std::unique_ptr<Purger> purger_;
  TimeMs now_ = kStart;
};

TEST_F(PurgerTest, RemovesWhatDiedBeforeTheProofAndNothingElse) {
  die("before");
  ASSERT_TRUE(store_.put("alive", "v").ok());
  const HlcStamp proved = clock();
  die("after");
  purger_->prove(proved, now_);
  pass(now_ + 100);
  EXPECT_FALSE(has("before"));
  EXPECT_TRUE(has("alive"));
  EXPECT_TRUE(has("after")) << "some replica may have the row that was deleted";
  EXPECT_EQ(store_.keyspace->purged_up_to(), proved);
  EXPECT_EQ(purger_->purged_rows(), 1u);
}

TEST_F(PurgerTest, RemovesAllThatIsDeadWhereThereIsNoOtherNode) {
  die("k");
  purger_->prove(std::nullopt, now_);
  pass(now_ + 100);
  EXPECT_FALSE(has("k"));
}

// Else the loss of power would bring back here what is gone for good elsewhere.
TEST_F(PurgerTest, TombstonesAreOnDiskBeforeOneIsRemoved) {
  die("k");
  std::string value;
  ASSERT_FALSE(store_.engine.get_durable(row_key_of("k"), &value).ok());
  purger_->prove(clock(), now_);
  purger_->tick(now_);
  work_once();  // the look at the store
  ASSERT_TRUE(has("k"));
  ASSERT_TRUE(store_.engine.get_durable(row_key_of("k"), &value).ok());
  EXPECT_EQ(decode_row(value)->kind, RowKind::kTombstone);
}

TEST_F(PurgerTest, RemovesNothingWhereTheDiskDoesNotSync) {
  die("k");
  const HlcStamp proved = clock();
  store_.engine.fail_next_sync(Status::io_error("the disk fails"));
  purger_->prove(proved, now_);
  pass(now_ + 100);
  EXPECT_TRUE(has("k"));
  EXPECT_EQ(store_.keyspace->purged_up_to(), 0u);
  ASSERT_TRUE(store_.engine.recover().ok());
  purger_->prove(proved, now_);
  pass(now_ + 100);
  EXPECT_FALSE(has("k")) << "the same proof does for another pass";
}

TEST_F(PurgerTest, OneStepPurgesFewDeadRowsAmongManyKeys) {
  for (int i = 0; i < 1000; ++i) ASSERT_TRUE(store_.put("k" + std::to_string(i), "v").ok());
  for (int i = 0; i < 10; ++i) die("dead" + std::to_string(i));
  purger_->prove(clock(), now_);
  pass(now_ + kPause);
  EXPECT_EQ(purger_->purged_rows(), 10U);
  EXPECT_FALSE(purger_->wants_step(now_));
}

TEST_F(PurgerTest, RowsOfSlotsOfAnotherShardStay) {
  die("foreign");
  die("own");
  const uint16_t slot = slot_of("foreign");
  ASSERT_NE(slot, slot_of("own"));
  foreign_ = {{slot, slot}};
  purger_->prove(clock(), now_);
  pass(now_ + 100);
  EXPECT_TRUE(has("foreign")) << "their owner may have the row that was deleted";
  EXPECT_FALSE(has("own"));
}

TEST_F(PurgerTest, RowsOfSlotsThatAreBeingMovedStay) {
  die("leaving");
  die("own");
  leaving_ = {{slot_of("leaving"), slot_of("leaving")}};
  purger_->prove(clock(), now_);
  pass(now_ + 100);
  EXPECT_TRUE(has("leaving"));
  EXPECT_FALSE(has("own"));
}

TEST_F(PurgerTest, PassStopsWhenTheProofIsGone) {
  purger_->set_options({.interval_ms = kInterval, .rows_per_step = 1, .pause_ms = kPause});
  for (int i = 0; i < 20; ++i) die("k" + std::to_string(i));
  purger_->prove(clock(), now_);
  pass(now_ + 5 * kPause);
  const uint64_t purged = purger_->purged_rows();
  ASSERT_GT(purged, 0u);
  ASSERT_LT(purged, 20u);
  EXPECT_TRUE(purger_->wants_step(now_));
  purger_->put_off(now_);
  EXPECT_FALSE(purger_->wants_step(now_));
  pass(now_ + 9 * kPause);
  EXPECT_EQ(purger_->purged_rows(), purged);
  EXPECT_FALSE(purger_->wants_proof(now_));
  now_ += kPause;
  EXPECT_TRUE(purger_->wants_proof(now_));
}

// A client's write waits behind every step that a replica has yet to apply.
TEST_F(PurgerTest, StaysAtMostTwoStepsAheadOfTheSlowestReplica) {
  for (int i = 0; i < 500; ++i) die("k" + std::to_string(i));
  ReplicationLog& log = *store_.keyspace->replication_log();
  LogReader replica(log, log.offset());
  replica.note_applied(log.offset());
  purger_->prove(clock(), now_);
  pass(now_ + 20 * kPause);
  EXPECT_EQ(purger_->purged_rows(), 200U);
  replica.note_applied(log.offset());
  pass(now_ + 20 * kPause);
  EXPECT_EQ(purger_->purged_rows(), 400U);
}

TEST_F(PurgerTest, ReadsTheDeadRowsBeforeItTakesTheLock) {
  for (int i = 0; i < 50; ++i) die("k" + std::to_string(i));
  store_.keyspace->set_row_cache_bytes(0);
  store_.keyspace->set_row_cache_bytes(size_t{1} << 20);
  purger_->prove(clock(), now_);
  purger_->tick(now_);
  work_once();  // the look at the store
  const uint64_t fills = store_.keyspace->stats().row_cache.fills;
  work();
  EXPECT_EQ(purger_->purged_rows(), 50U);
  EXPECT_EQ(store_.keyspace->stats().row_cache.fills, fills);
}

TEST_F(PurgerTest, WhatOneRoleHasFoundTheNextDoesNotPurge) {
  die("k");
  purger_->prove(clock(), now_);
  purger_->tick(now_);
  work_once();  // found, and not told yet
  purger_->stop(now_);
  work();
  EXPECT_TRUE(has("k"));
  EXPECT_EQ(store_.keyspace->purged_up_to(), 0u);
}

TEST_F(PurgerTest, PassesOverAllRowsOncePerWatermarkAndInterval) {
  die("k");
  const HlcStamp proved = clock();
  purger_->prove(proved, now_);
  EXPECT_FALSE(purger_->wants_proof(now_)) << "it is passing";
  pass(now_ + 100);
  purger_->prove(proved, now_);
  EXPECT_FALSE(purger_->wants_step(now_)) << "that watermark had its pass";
  EXPECT_FALSE(purger_->wants_proof(now_ + kInterval - 1));
  EXPECT_TRUE(purger_->wants_proof(now_ + kInterval));
  die("later");
  purger_->prove(clock(), now_);
  EXPECT_TRUE(purger_->wants_step(now_));
}

}  // namespace
}  // namespace syntropy

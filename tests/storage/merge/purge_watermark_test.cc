// A site's purge watermark, and what becomes of rows that somebody brings back.
#include <gtest/gtest.h>

#include "storage/merge/moves/restamp.h"
#include "storage/merge/row_purger.h"
#include "storage/row/counter.h"
#include "tests/storage/merge/purge_store.h"

namespace syntropy {
namespace {

using testing::encoded;
using testing::row_key_of;
using testing::stamp_of;

constexpr uint64_t kHourMs = 3'600'000;

class PurgeWatermark : public testing::PurgeTest {};

// --- counters, whose version may be older than what is in them -----------------------------------

TEST_F(PurgeWatermark, CounterThatWasBornFromAFoundTombstoneIsNotPurged) {
  const HlcStamp death = kill("n");
  ASSERT_TRUE(writer_.run([](Tick& tick) { ASSERT_TRUE(tick.increment(0, "n", 1).ok()); }).ok());
  EXPECT_EQ(stamp_of(*writer_.row("n")), death) << "or this test shows nothing";
  ASSERT_TRUE(purge(death, {{row_key_of("n"), death}}).ok());
  EXPECT_TRUE(writer_.get("n"));
}

TEST_F(PurgeWatermark, CounterThatBeginsAfterAPurgeWinsOverOldRows) {
  writer_.put("n", "old");
  const std::string old = *writer_.row("n");
  writer_.erase("n");
  const HlcStamp death = stamp_of(*writer_.row("n"));
  ASSERT_TRUE(purge(death, {{row_key_of("n"), death}}).ok());
  ASSERT_TRUE(writer_.run([](Tick& tick) { ASSERT_TRUE(tick.increment(0, "n", 5).ok()); }).ok());
  const std::string counter = *writer_.row("n");
  ASSERT_TRUE(writer_.take_over("n", old).ok());
  EXPECT_EQ(writer_.row("n"), counter);
}

TEST_F(PurgeWatermark, WhatIsWrittenLaterIsAboveTheWatermarkHoweverFarAheadThatIs) {
  const HlcStamp ahead = hlc_stamp(writer_.clock.wall_ms() + kHourMs, 0);
  writer_.put("old", "1");
  ASSERT_TRUE(purge(ahead, {}).ok());
  writer_.put("k", "v");
  ASSERT_TRUE(writer_
                  .run([](Tick& tick) {
                    ASSERT_TRUE(tick.increment(0, "n", 5).ok());
                    ASSERT_TRUE(tick.increment(0, "old", 5).ok());
                  })
                  .ok());
  for (const std::string key : {"k", "n", "old"}) {
    const std::string row = *writer_.row(key);
    EXPECT_GT(*newest_stamp_of(*decode_row(row)), ahead) << key;
  }
}

// --- the watermark -------------------------------------------------------------------------------

TEST_F(PurgeWatermark, WatermarkNeverGoesBackAndOutlivesARestart) {
  const HlcStamp death = kill("k");
  EXPECT_EQ(writer_.keyspace().purged_up_to(), 0u);
  ASSERT_TRUE(purge(death, {}).ok());
  ASSERT_TRUE(purge(death - 1, {}).ok());
  EXPECT_EQ(writer_.keyspace().purged_up_to(), death);
  writer_.open();
  EXPECT_EQ(writer_.keyspace().purged_up_to(), death);
}

TEST_F(PurgeWatermark, ClocksFollowTheWatermarkAlsoOverARestart) {
  const HlcStamp ahead = hlc_stamp(writer_.clock.wall_ms() + 30'000, 0);
  ASSERT_TRUE(purge(ahead, {}).ok());
  EXPECT_GE(writer_.newest(), ahead);
  writer_.open();
  EXPECT_GE(writer_.newest(), ahead);
}

TEST_F(PurgeWatermark, WatermarkThatStaysWritesNothing) {
  ASSERT_TRUE(purge(7, {}).ok());
  const uint64_t writes = writer_.engine().writes();
  ASSERT_TRUE(purge(7, {}).ok());
  EXPECT_EQ(writer_.engine().writes(), writes);
}

TEST_F(PurgeWatermark, LossOfPowerTakesWatermarkAndRemovalsTogether) {
  const HlcStamp death = kill("k");
  ASSERT_TRUE(writer_.engine().sync().ok());
  ASSERT_TRUE(purge(death, {{row_key_of("k"), death}}).ok());
  writer_.lose_power();
  EXPECT_EQ(writer_.keyspace().purged_up_to(), 0u);
  EXPECT_TRUE(writer_.row("k"));
  ASSERT_TRUE(purge(death, {{row_key_of("k"), death}}).ok());
  ASSERT_TRUE(writer_.engine().sync().ok());
  writer_.lose_power();
  EXPECT_EQ(writer_.keyspace().purged_up_to(), death);
  EXPECT_FALSE(writer_.row("k"));
  writer_.check();
}

// --- slots that come and go ----------------------------------------------------------------------

TEST_F(PurgeWatermark, RowsAreRemovedDeadOrAliveUnlessTheyHaveChanged) {
  writer_.put("k", "v");
  writer_.put("changed", "v");
  writer_.put("dead", "v");
  writer_.erase("dead");
  const auto seen = [&](const std::string& key) {
    return PurgedRow{row_key_of(key), stamp_of(*writer_.row(key))};
  };
  const std::vector<PurgedRow> rows = {seen("k"), seen("changed"), seen("dead")};
  writer_.put("changed", "w");
  ASSERT_TRUE(remove_rows(writer_.keyspace(), rows).ok());
  EXPECT_FALSE(writer_.row("k"));
  EXPECT_FALSE(writer_.row("dead"));
  EXPECT_EQ(writer_.get("changed"), "w");
  EXPECT_EQ(writer_.keyspace().purged_up_to(), 0u) << "it says nothing of other rows";
}

TEST_F(PurgeWatermark, RestampedRowsAreAsTheyWereAndAboveTheFloor) {
  writer_.put("k", "v", writer_.clock.wall_ms() + 5000);
  writer_.put("dead", "v");
  writer_.erase("dead");
  ASSERT_TRUE(writer_.run([](Tick& tick) { ASSERT_TRUE(tick.increment(0, "n", 5).ok()); }).ok());
  const HlcStamp floor = hlc_stamp(writer_.clock.wall_ms() + kHourMs, 7);
  const std::string dead = *writer_.row("dead");
  const uint64_t expiry = decode_row(*writer_.row("k"))->expires_at_ms;
  const std::vector<PurgedRow> rows = {
      {row_key_of("k"), 0}, {row_key_of("n"), 0}, {row_key_of("dead"), 0}};
  ASSERT_TRUE(restamp_rows(writer_.keyspace(), rows, floor).ok());
  EXPECT_GT(stamp_of(*writer_.row("k")), floor);
  EXPECT_GT(stamp_of(*writer_.row("n")), floor);
  EXPECT_EQ(writer_.get("k"), "v");
  EXPECT_EQ(decode_row(*writer_.row("k"))->expires_at_ms, expiry);
  EXPECT_EQ(writer_.get("n"), "5");
  EXPECT_EQ(writer_.row("dead"), dead);
  writer_.check();
}

// --- those who were away -------------------------------------------------------------------------

TEST_F(PurgeWatermark, TakesOverNoRowThatWasPurged) {
  writer_.put("k", "v");
  const std::string old = *writer_.row("k");
  writer_.erase("k");
  const HlcStamp death = stamp_of(*writer_.row("k"));
  ASSERT_TRUE(purge(death, {{row_key_of("k"), death}}).ok());
  const uint64_t writes = writer_.engine().writes();
  ASSERT_TRUE(writer_.take_over("k", old).ok());
  EXPECT_EQ(writer_.row("k"), std::nullopt);
  EXPECT_EQ(writer_.engine().writes(), writes);
}

TEST_F(PurgeWatermark, TakesOverNoRowThatIsAsOldAsTheWatermark) {
  writer_.put("k", "v");
  const std::string row = *writer_.row("k");
  ASSERT_TRUE(
      remove_rows(writer_.keyspace(), std::vector{PurgedRow{row_key_of("k"), stamp_of(row)}}).ok());
  ASSERT_TRUE(purge(stamp_of(row), {}).ok());
  ASSERT_TRUE(writer_.take_over("k", row).ok());
  EXPECT_EQ(writer_.row("k"), std::nullopt);
}

TEST_F(PurgeWatermark, TakesOverWhatIsNewerThanTheWatermark) {
  ASSERT_TRUE(purge(kill("k"), {}).ok());
  const HlcStamp watermark = writer_.keyspace().purged_up_to();
  const std::string newer = encoded({RowKind::kString, {watermark + 1, 7}, 0, "v"});
  ASSERT_TRUE(writer_.take_over("absent", newer).ok());
  EXPECT_EQ(writer_.get("absent"), "v");
  // A counter by its newest increment, for its version is that of its base.
  std::string payload;
  encode_counter({0, {}, {{7, watermark + 2, 5}}}, &payload);
  const std::string counter = encoded({RowKind::kCounter, {1, 0}, 0, payload});
  ASSERT_TRUE(writer_.take_over("n", counter).ok());
  EXPECT_TRUE(writer_.get("n"));
}

TEST_F(PurgeWatermark, TakesOverOldRowsWhereItHasOneDeadOrAlive) {
  writer_.put("live", "1");
  kill("dead");
  ASSERT_TRUE(purge(writer_.newest(), {}).ok());
  for (const std::string key : {"live", "dead"}) {
    RowView row = *decode_row(*writer_.row(key));
    ++row.version.writer;
    row.kind = RowKind::kString;
    row.payload = "theirs";
    ASSERT_TRUE(writer_.take_over(key, encoded(row)).ok());
    EXPECT_EQ(writer_.get(key), "theirs");
  }
}

}  // namespace
}  // namespace syntropy

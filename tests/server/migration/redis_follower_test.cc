// Following a scripted redis-server with an engine that fails on demand: each write of the other is
// here once, in its database, whatever the disk does in between.
#include "server/migration/redis_follower.h"

#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>

#include "server/migration/retry_pause.h"
#include "storage/keyspace/tick.h"
#include "tests/server/migration/scripted_redis.h"
#include "tests/support/test_services.h"

namespace syntropy {
namespace {

using namespace std::chrono_literals;

class RedisFollowerTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(follower_.follow("127.0.0.1", redis_.port()).ok());
    ASSERT_TRUE(redis_.is_acknowledged());
  }
  std::optional<std::string> get(std::string_view key, uint16_t db) {
    Tick tick(*services_.keyspace);
    tick.begin_command(services_.clock.wall_ms(), ReadTier::kDisk);
    const std::optional<RowView> row = tick.get(db, key);
    return row ? std::optional(std::string(row->payload)) : std::nullopt;
  }

  testing::TestServices services_;
  testing::ScriptedRedis redis_;
  RedisFollower follower_{services_.context};
};

// The clock stands still, so no acknowledgement is due by itself.
TEST_F(RedisFollowerTest, AcknowledgesWhenItIsAsked) {
  redis_.say({{"SELECT", "0"}, {"SET", "a", "1"}});
  ASSERT_TRUE(redis_.is_acknowledged());
  EXPECT_EQ(get("a", 0), "1");
}

TEST_F(RedisFollowerTest, AFullDiskRepeatsNothingAndMovesNothing) {
  redis_.say({{"SELECT", "3"}, {"APPEND", "t", "a"}});
  ASSERT_TRUE(redis_.is_acknowledged());
  services_.engine.fail_next_write(Status::no_space("the disk is full"));
  redis_.say({{"APPEND", "t", "b"}, {"SELECT", "5"}, {"APPEND", "t", "c"}});
  ASSERT_TRUE(redis_.has_left(1));
  // As long as the disk is full, there is no use in asking again.
  EXPECT_FALSE(redis_.has_left(2, 300ms));
  EXPECT_EQ(redis_.connections(), 1);
  ASSERT_TRUE(services_.engine.recover().ok());
  ASSERT_TRUE(redis_.is_acknowledged());
  EXPECT_EQ(redis_.connections(), 2);
  EXPECT_EQ(get("t", 3), "ab");
  EXPECT_EQ(get("t", 5), "c");
}

TEST(RetryPause, GrowsUntilSomethingComes) {
  RetryPause pause;
  EXPECT_EQ(pause.after(false), 100u);
  EXPECT_EQ(pause.after(false), 200u);
  for (int i = 0; i < 10; ++i) pause.after(false);
  EXPECT_EQ(pause.after(false), 5000u);
  EXPECT_EQ(pause.after(true), 100u);
  EXPECT_EQ(pause.after(false), 200u);
}

TEST(FailedCopies, TheSecondForOneReasonBringsALongPause) {
  FailedCopies copies;
  EXPECT_EQ(copies.after("at byte 9: unknown type 99"), 0u);
  EXPECT_EQ(copies.after("it closed the connection"), 0u);
  EXPECT_EQ(copies.after("at byte 1234: unknown type 99"), 30'000u);
  EXPECT_EQ(copies.after("at byte 9: unknown type 99"), 60'000u);
  for (int i = 0; i < 100; ++i) copies.after("it closed the connection");
  EXPECT_EQ(copies.after("it closed the connection"), 1'920'000u);
}

TEST(FailedCopies, UnfinishedOnesDoNotCountAfterAWholeOne) {
  FailedCopies copies;
  EXPECT_EQ(copies.after("the disk is full"), 0u);
  copies.forget_unfinished();
  EXPECT_EQ(copies.count(), 0u);
  EXPECT_EQ(copies.after_unproven(), 0u);
  EXPECT_EQ(copies.after("the disk is full"), 0u);
  copies.forget_unfinished();
  EXPECT_EQ(copies.after_unproven(), 30'000u);
}

TEST(FailedCopies, OnlyMoreRoomThanAnyOfThemHadIsNews) {
  constexpr uint64_t kMiB = uint64_t{1} << 20;
  FailedCopies copies;
  copies.note_room(30 * kMiB);
  copies.note_room(5 * kMiB);
  EXPECT_FALSE(copies.is_more_room(30 * kMiB + 4096));
  EXPECT_TRUE(copies.is_more_room(32 * kMiB));
  copies.forget_unfinished();
  copies.note_room(5 * kMiB);
  EXPECT_TRUE(copies.is_more_room(30 * kMiB));
}

}  // namespace
}  // namespace syntropy

// When a primary begins a round.
#include "server/cluster/shipping/rounds.h"

#include <gtest/gtest.h>

namespace syntropy::shipping {
namespace {

class RoundsTest : public ::testing::Test {
 protected:
  // Appends a commit for which so many replies wait.
  void write(size_t replies) {
    log_.end += 100;
    rounds_.add_replies(log_.end, replies);
    advance();
  }
  void commit_round() {
    log_.committed = rounds_.end();
    advance();
  }
  void advance() { rounds_.advance(log_, now_); }
  bool has_begun_all() const { return rounds_.end() == log_.end; }

  Options options_;
  Rounds rounds_{options_};
  LogState log_;
  TimeMs now_ = 1000;
};

TEST_F(RoundsTest, ALoneClientNeverWaits) {
  for (int i = 0; i < 3; ++i) {
    write(1);
    EXPECT_TRUE(has_begun_all());
    commit_round();
    EXPECT_EQ(rounds_.missing_replies(), 0U);
    EXPECT_EQ(rounds_.deadline(), kNever);
  }
}

TEST_F(RoundsTest, WritesDuringARoundShareTheNextOne) {
  write(1);
  const uint64_t first_end = rounds_.end();
  write(1);
  write(1);
  EXPECT_EQ(rounds_.end(), first_end);
  commit_round();
  EXPECT_TRUE(has_begun_all());
}

TEST_F(RoundsTest, ASlowRoundHoldsUpTheNextOneUntilItsTimeout) {
  write(1);
  write(1);
  ASSERT_EQ(rounds_.deadline(), now_ + options_.round_timeout_ms);
  now_ = rounds_.deadline() - 1;
  advance();
  EXPECT_FALSE(has_begun_all());
  ++now_;
  advance();
  EXPECT_TRUE(has_begun_all());
}

TEST_F(RoundsTest, ARoundGathersTheClientsThatTheLastOneHasReleased) {
  write(47);
  write(3);
  commit_round();
  EXPECT_EQ(rounds_.missing_replies(), 47U);
  write(46);
  EXPECT_FALSE(has_begun_all());
  write(1);
  EXPECT_TRUE(has_begun_all());
}

TEST_F(RoundsTest, AFullRoundWaitsNeitherForTheLastOneNorForItsClients) {
  options_.round_bytes = 300;
  write(100);
  for (const bool is_gathering : {false, true}) {
    if (is_gathering) commit_round();
    write(20);
    write(20);
    EXPECT_FALSE(has_begun_all());
    ASSERT_EQ(rounds_.full_at(), log_.end + 100);
    write(0);
    EXPECT_TRUE(has_begun_all());
    rounds_.add_replies(log_.end, 100);
  }
}

TEST_F(RoundsTest, ClientsThatDoNotComeBackAreAwaitedOnce) {
  write(1000);
  write(1);
  commit_round();
  ASSERT_EQ(rounds_.deadline(), now_ + options_.max_gather_ms);
  now_ = rounds_.deadline();
  advance();
  EXPECT_TRUE(has_begun_all());
  commit_round();
  write(1);
  EXPECT_TRUE(has_begun_all());
}

}  // namespace
}  // namespace syntropy::shipping

// What one node may believe of another's rows, and from when on: that they have come, that they are
// safe there, that they are the same. By that writes are acknowledged and dead rows purged.
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/merge/moves/background_commit.h"
#include "storage/merge/row_merger.h"
#include "tests/server/cluster/replication/session_pair.h"

namespace syntropy {
namespace {

using testing::id;

class ProofTest : public testing::SessionTest {
 protected:
  void fill(int rows) {
    for (int i = 0; i < rows; ++i) ASSERT_TRUE(primary_.put("k" + std::to_string(i), "v").ok());
  }
  static std::string row_key(std::string_view key) {
    std::string out;
    encode_row_key(0, key, {}, &out);
    return out;
  }
  HlcStamp newest() { return primary_.keyspace->freeze({}).clock; }
  void check_often() {
    options_.check_interval_ms = 300;
    new_replica();
  }

  /// The replica asks for the primary's rows, without any session. `before` is called before each
  /// of its steps, with how many there were.
  Status compare(RowFlow flow, const std::function<void(int)>& before = nullptr) {
    const LogPoint source{id('a'), 1};
    const std::shared_ptr<RowQuestions> questions =
        replica_.sessions->questions(flow, SlotRanges::all());
    const std::shared_ptr<RowAnswers> answers = primary_.sessions->answers(RowSender::kPeer);
    EXPECT_TRUE(answers->freeze().ok());
    int steps = 0;
    if (before) before(steps);
    Result<RowStep> step = questions->begin(answers->marks(), source);
    while (step.ok() && !step->done) {
      std::vector<std::string> replies;
      for (const std::string& request : step->requests) replies.push_back(answers->answer(request));
      if (before) before(++steps);
      step = questions->go_on(replies, source);
    }
    return step.status();
  }
};

TEST_F(ProofTest, WhatAComparisonHasBroughtIsDurableWhenItEnds) {
  for (const RowFlow flow : {RowFlow::kPull, RowFlow::kBoth}) {
    fill(30);
    ASSERT_TRUE(compare(flow).ok());
    std::string durable;
    for (const auto& [key, row] : primary_.rows()) {
      ASSERT_TRUE(replica_.engine.get_durable(key, &durable).ok());
      EXPECT_EQ(durable, row);
    }
  }
}

TEST_F(ProofTest, AComparisonThatCouldNotBeStoredIsNone) {
  fill(30);
  const Status error = Status::io_error("injected");
  for (const bool of_write : {true, false}) {
    for (const int at : {0, 1}) {
      SCOPED_TRACE((of_write ? "write " : "sync ") + std::to_string(at));
      const Status compared = compare(RowFlow::kPull, [&](int step) {
        if (step != at) return;
        of_write ? replica_.engine.fail_next_write(error) : replica_.engine.fail_next_sync(error);
      });
      EXPECT_TRUE(compared.is(StatusCode::kIoError)) << compared.message();
      ASSERT_TRUE(replica_.engine.recover().ok());
    }
  }
  ASSERT_TRUE(compare(RowFlow::kPull).ok());
  EXPECT_EQ(replica_.rows(), primary_.rows());
}

// Should it take the primary's place, all that it writes is newer than what it was compared with.
TEST_F(ProofTest, WhoComparesFollowsThePrimarysClockThoughNothingWasWritten) {
  fill(1);
  primary_.clock.advance_ms(5000);
  ASSERT_TRUE(compare(RowFlow::kPull).ok());
  EXPECT_GE(replica_.keyspace->freeze({}).clock, hlc_stamp(primary_.clock.wall_ms(), 0));
}

TEST_F(ProofTest, ACopyHasWhatIsWrittenWhileItsRowsAreBeingFrozen) {
  fill(30);
  int late = 0;
  meanwhile_ = [&] {
    if (late < 10) {
      EXPECT_TRUE(primary_.put("late" + std::to_string(late++), "v").ok());
    }
  };
  settle();
  EXPECT_GT(late, 0);
  expect_equal();
}

TEST_F(ProofTest, AReplicaIsNotTakenToDifferByWhatIsWrittenWhileRowsAreBeingFrozen) {
  check_often();
  fill(30);
  int written = 0;
  meanwhile_ = [&] { EXPECT_TRUE(primary_.put("k", std::to_string(++written)).ok()); };
  pass(3000);
  EXPECT_GT(primary_session_->proof().at, 2000u);
  EXPECT_EQ(primary_session_->mended_rows(), 0u);
}

// The primary lacked it when it froze its rows, and it is older than the watermark.
TEST_F(ProofTest, ACopyDropsNoRowThatTheLogHasBroughtAgain) {
  fill(30);
  settle();
  primary_session_.reset();
  replica_session_->disconnected(now_);
  std::string row;
  ASSERT_TRUE(primary_.engine.get(row_key("k7"), ReadTier::kDisk, &row).ok());
  ASSERT_TRUE(primary_.erase("k7").ok());
  const std::vector<PurgedRow> gone{{row_key("k7"), newest()}};
  ASSERT_TRUE(primary_.applier->purge(newest(), gone).ok());
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(primary_.put("beyond the backlog", "v").ok());
  bool has_moved_back = false;
  meanwhile_ = [&] {
    if (std::exchange(has_moved_back, true)) return;
    EXPECT_TRUE(commit_in_background(*primary_.keyspace, [&](Tick& tick) {
                  return RowMerger(tick).copy_row(row_key("k7"), row).status();
                }).ok());
  };
  copied_ = 0;
  for (int i = 0; i < 300 && replica_session_->state() != ReplicaSession::State::kFollowing; ++i)
    pass(10);
  ASSERT_GT(copied_, 0);
  ASSERT_TRUE(primary_.engine.get(row_key("k7"), ReadTier::kDisk, &row).ok());
  expect_equal();
}

TEST_F(ProofTest, ACopyThatLacksARowIsNone) {
  fill(30);
  // The disk has lost it, and the trees know that it was there.
  const std::unique_ptr<EngineBatch> loss = primary_.engine.new_batch();
  loss->erase(row_key("k7"));
  ASSERT_TRUE(primary_.engine.write(*loss).ok());
  for (int i = 0; i < 300; ++i) {
    pass(10);
    ASSERT_NE(replica_session_->state(), ReplicaSession::State::kFollowing);
    ASSERT_FALSE(primary_session_ && primary_session_->following());
  }
  EXPECT_NE(replica_session_->last_error().find("could not all be found"), std::string::npos);
}

TEST_F(ProofTest, ACheckThatMendsProvesNothing) {
  check_often();
  fill(30);
  pass(1000);
  const TimeMs before = primary_session_->proof().at;
  ASSERT_GT(before, 0u);
  const std::vector<std::string> lost{row_key("k7")};
  ASSERT_TRUE(replica_.applier->drop(lost, newest()).ok());
  for (; primary_session_->mended_rows() == 0; ++now_) {
    ASSERT_LT(now_, before + 5000);
    EXPECT_EQ(primary_session_->proof().at, before);
    turn_replica();
    turn_primary();
  }
  EXPECT_EQ(primary_session_->proof().at, before) << "the next one does";
  pass(1000);
  EXPECT_GT(primary_session_->proof().at, before);
  expect_equal();
}

TEST_F(ProofTest, ACheckThatCameTooLateProvesNothing) {
  check_often();
  fill(30);
  pass(1000);
  const TimeMs before = primary_session_->proof().at;
  // Each comes only when the replica's log has gone beyond its point.
  loses_ = [&](const PrimaryMessage& message) {
    const auto* const compare = std::get_if<Compare>(&message);
    return compare != nullptr && compare->offset == primary_.log().offset();
  };
  for (int i = 0; i < 30; ++i) {
    pass(options_.stream.retry_ms);
    ASSERT_TRUE(primary_.put("k", std::to_string(i)).ok());
  }
  EXPECT_EQ(primary_session_->proof().at, before);
  loses_ = nullptr;
  pass(1000);
  EXPECT_GT(primary_session_->proof().at, before);
}

TEST_F(ProofTest, AReplicaThatCouldNotStoreARecordGetsItAgain) {
  fill(3);
  settle();
  ASSERT_TRUE(primary_.put("late", "v").ok());
  replica_.engine.fail_next_write(Status::io_error("injected"));
  settle();
  EXPECT_LT(last_ack_.applied, primary_.log().offset());
  EXPECT_LT(last_ack_.acknowledged, primary_.log().offset());
  ASSERT_TRUE(replica_.engine.recover().ok());
  pass(6000);
  expect_equal();
}

TEST_F(ProofTest, AReplicaThatClaimsMoreThanItHasAppliedIsNotBelieved) {
  fill(3);
  settle();
  const uint64_t applied = replica_.log().offset();
  ASSERT_TRUE(primary_.put("late", "v").ok());
  primary_session_->step(
      ReplicaAck{last_ack_.session, applied, true, applied, primary_.log().offset()}, now_);
  EXPECT_EQ(primary_session_->acknowledged(), applied);
}

}  // namespace
}  // namespace syntropy

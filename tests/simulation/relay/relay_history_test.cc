#include "tests/simulation/relay/relay_history.h"

#include <gtest/gtest.h>

#include <map>

namespace syntropy::testing {
namespace {

using Kind = RelayRequest::Kind;
using Outcome = RelayRequest::Outcome;

class RelayHistoryTest : public ::testing::Test {
 protected:
  RelayRequest ask(Kind kind, Outcome outcome, uint64_t result = 0) {
    const RelayRequest request = history_.send(kind, 0, ++connections_);
    history_.end(request.number, outcome, result);
    return request;
  }
  std::string check(bool is_linearizable = true) {
    return history_.check([this](const std::string& key) { return lists_[key]; },
                          /*round=*/0, is_linearizable);
  }
  std::vector<uint64_t>& journal() { return lists_[RelayRequest().journal_key()]; }

  RelayHistory history_;
  std::map<std::string, std::vector<uint64_t>> lists_;
  uint64_t connections_ = 0;
};

TEST_F(RelayHistoryTest, WriteWithoutReplyHappensAtMostOnceWhateverHasFailed) {
  ask(Kind::kAppend, Outcome::kUnknown);
  EXPECT_EQ(check(), "");
  journal() = {1};
  EXPECT_EQ(check(), "");
  journal() = {1, 1};
  EXPECT_EQ(check(false), "request 1 has changed the data twice");
}

TEST_F(RelayHistoryTest, RefusedWriteHasNoEffectWhateverHasFailed) {
  ask(Kind::kAppend, Outcome::kRefused);
  journal() = {1};
  EXPECT_EQ(check(false), "request 1 was refused, and has changed the data");
}

TEST_F(RelayHistoryTest, ConflictNeedsAWriteBetweenWatchAndExec) {
  ask(Kind::kAppend, Outcome::kAnswered, 1);
  journal() = {1};
  const auto watch_and_fail = [this](Outcome of_rival) {
    const RelayRequest watch = ask(Kind::kLength, Outcome::kAnswered, 1);
    ask(Kind::kAppend, of_rival);
    history_.end_in_conflict(history_.send(Kind::kTransaction, 0, watch.connection).number,
                             watch.number);
  };
  watch_and_fail(Outcome::kRefused);
  EXPECT_EQ(check(false), "");
  EXPECT_EQ(check(), "request 4 got a conflict, though nobody has written its watched key");
  history_ = {};
  ask(Kind::kAppend, Outcome::kAnswered, 1);
  watch_and_fail(Outcome::kUnknown);
  EXPECT_EQ(check(), "");
}

TEST_F(RelayHistoryTest, AcknowledgedWriteIsWhereItsReplySays) {
  ask(Kind::kAppend, Outcome::kUnknown);
  ask(Kind::kAppend, Outcome::kAnswered, 2);
  EXPECT_EQ(check(false), "");
  EXPECT_EQ(check(), "request 2 was acknowledged, and is lost");
  journal() = {2};
  EXPECT_EQ(check(), "request 2 got the reply 2, but the data say 1");
  journal() = {1, 2};
  EXPECT_EQ(check(), "");
}

TEST_F(RelayHistoryTest, TransactionIsWhole) {
  const RelayRequest request = ask(Kind::kTransaction, Outcome::kUnknown);
  lists_[request.copy_key()] = {1};
  EXPECT_EQ(check(), "request 1 is a transaction, and has happened in part");
}

TEST_F(RelayHistoryTest, JobIsInOnePlaceAndItsTakerKnows) {
  ask(Kind::kOffer, Outcome::kAnswered, 1);
  const RelayRequest take = ask(Kind::kTake, Outcome::kAnswered, 0);
  lists_[take.jobs_key()] = {1};
  EXPECT_EQ(check(), "");
  lists_[take.taken_key()] = {1};
  EXPECT_EQ(check(), "request 1 has offered a job that is in two places");
  lists_[take.jobs_key()] = {};
  EXPECT_EQ(check(), "request 2 got the reply 0, but the data say 1");
}

TEST_F(RelayHistoryTest, ReadSeesWhatWasAcknowledgedBefore) {
  ask(Kind::kAppend, Outcome::kAnswered, 1);
  ask(Kind::kLength, Outcome::kAnswered, 0);
  journal() = {1};
  EXPECT_EQ(check(), "request 2 has run before request 1");
}

TEST_F(RelayHistoryTest, OnlyOpenRequestsOfDifferentConnectionsMayPassEachOther) {
  for (const uint64_t connection : {1U, 2U, 2U}) history_.send(Kind::kAppend, 0, connection);
  journal() = {2, 3, 1};
  EXPECT_EQ(check(), "");
  journal() = {1, 3, 2};
  EXPECT_EQ(check(), "request 3 has run before request 2");
}

}  // namespace
}  // namespace syntropy::testing

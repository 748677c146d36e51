#include "server/dispatch/resumption.h"

#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <vector>

#include "storage/base/random.h"

namespace syntropy {
namespace {

LeaderMark mark_in(Term term, const LineageId& previous = {}, uint64_t start = 0) {
  SeededRandom random(term);
  return {term, make_lineage(LineageId::random(random), term, /*is_reset=*/false), start, previous,
          start};
}

// One client, its member and a primary. A request is one byte, which is its reply as well. Each
// request writes, and each commit moves the log by one.
class FailoverModel {
 public:
  explicit FailoverModel(uint64_t seed) : random_(seed) {
    constexpr void (FailoverModel::*kSteps[])() = {
        &FailoverModel::send,  &FailoverModel::commit,  &FailoverModel::ship,
        &FailoverModel::reply, &FailoverModel::deliver, &FailoverModel::deliver};
    for (uint64_t left = random_.below(80); left > 0; --left)
      (this->*kSteps[random_.below(std::size(kSteps))])();
  }

  // The next log ends anywhere between the commit point and what was shipped. Returns whether the
  // client goes on.
  bool fail_over(bool loses_messages) {
    while (!loses_messages && !link_.empty()) deliver();
    const uint64_t end = committed_ + random_.below(shipped_ - committed_ + 1);
    const auto plan = member_.plan(former_, mark_in(2, former_.lineage, end));
    if (!plan) return false;
    const std::string happened = sent_.substr(0, executed_[end]);
    EXPECT_EQ(replies_ + plan->replies, happened);
    EXPECT_EQ(happened + plan->requests, sent_);
    return true;
  }

 private:
  void send() {
    sent_.push_back(static_cast<char>('0' + sent_.size()));
    member_.note_request({&sent_.back(), 1}, /*is_repeatable=*/true);
    (void)member_.bind(former_.term());
  }
  // A commit without requests is that of another client.
  void commit() {
    const size_t done = executed_.back();
    const size_t count = held_ ? 0 : random_.below(sent_.size() - done + 1);
    const Receipt receipt{executed_.size() - 1, done + count, sent_.substr(done, count)};
    executed_.push_back(done + count);
    if (count == 0) return;
    held_ = receipt;
    link_.emplace_back([=, this] { member_.note_receipt(receipt); });
  }
  void ship() {
    shipped_ = executed_.size() - 1;
    link_.emplace_back([this, offset = shipped_] { former_.reported = offset; });
  }
  void reply() {
    if (!held_ || shipped_ <= held_->log_offset) return;
    const Receipt receipt = *std::exchange(held_, std::nullopt);
    committed_ = receipt.log_offset + 1;
    link_.emplace_back([=, this] {
      member_.note_replies();
      replies_ += receipt.replies;
    });
    link_.emplace_back([=, this] { member_.note_answered(receipt.answered_bytes); });
  }
  void deliver() {
    if (link_.empty()) return;
    link_.front()();
    link_.pop_front();
  }

  SeededRandom random_;
  Resumption member_;
  LeaderMark former_ = mark_in(1);
  std::string sent_;
  std::string replies_;
  std::vector<size_t> executed_{0};  // requests, by offset
  std::optional<Receipt> held_;
  uint64_t shipped_ = 0;
  uint64_t committed_ = 0;
  std::deque<std::function<void()>> link_;
};

class ResumptionTest : public ::testing::Test {
 protected:
  ResumptionTest() {
    former_.reported = next_.start;
    member_.note_request("a", /*is_repeatable=*/true);
    (void)member_.bind(former_.term());
  }
  std::optional<Resumption::Plan> plan() const { return member_.plan(former_, next_); }

  LeaderMark former_ = mark_in(1);
  LeaderMark next_ = mark_in(2, former_.lineage, 10);
  Resumption member_;
};

TEST_F(ResumptionTest, EachRequestHappensOnceAndOnlyLostMessagesCloseAClient) {
  for (uint64_t seed = 1; seed <= 20'000 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    EXPECT_TRUE(FailoverModel(seed).fail_over(/*loses_messages=*/false));
    (void)FailoverModel(seed).fail_over(/*loses_messages=*/true);
  }
}

TEST_F(ResumptionTest, OnlyTheDirectSuccessorInAnotherProcessDecides) {
  EXPECT_TRUE(plan());
  EXPECT_FALSE(member_.plan(former_, mark_in(3, next_.lineage, 10)));
  next_.process = former_.process;
  EXPECT_FALSE(plan());
}

TEST_F(ResumptionTest, AnIdleClientThatOnlyWatchesGoesOnAtAnyLeader) {
  const LeaderMark later = mark_in(3, next_.lineage, 10);
  EXPECT_FALSE(member_.plan(former_, later, /*is_subscriber=*/false));
  member_.note_answered(1);
  EXPECT_TRUE(member_.plan(former_, later, /*is_subscriber=*/false));
  EXPECT_FALSE(member_.plan(former_, later, /*is_subscriber=*/true));
}

TEST_F(ResumptionTest, ReleasedRequestsAreNotBoundAgainUntilAllAreAnswered) {
  member_.release();
  member_.note_request("b", /*is_repeatable=*/true);
  EXPECT_EQ(member_.bind(1), 0U);
  EXPECT_FALSE(plan());
  member_.note_answered(2);
  member_.note_request("c", /*is_repeatable=*/true);
  EXPECT_EQ(member_.bind(1), 1U);
  EXPECT_EQ(plan().value().requests, "c");
}

TEST_F(ResumptionTest, ARequestThatIsNotKeptIsAnsweredOnlyByItsReceipt) {
  const std::string large(Resumption::kMaxKeptBytes, 'b');
  member_.note_request(large, /*is_repeatable=*/true);
  EXPECT_FALSE(plan());
  member_.note_receipt({9, 1 + large.size(), "AB"});
  EXPECT_EQ(plan().value().replies, "AB");
}

TEST_F(ResumptionTest, AWaitingRequestGetsItsElementIfThePopHasHappened) {
  member_.note_served(9, "element");
  EXPECT_EQ(plan().value().replies, "element");
  next_.start = 9;
  EXPECT_EQ(plan().value().requests, "a");
}

TEST_F(ResumptionTest, APopThatOvertakesEarlierRepliesIsNotRepeated) {
  member_.note_request("b", /*is_repeatable=*/true);
  member_.note_served(9, "element");
  member_.note_replies();
  member_.note_answered(1);
  EXPECT_FALSE(plan());
}

TEST_F(ResumptionTest, AMarkWaitsForItsMajorityAndStopsAtAnUnreportedCommit) {
  const LogPosition log{{{former_.lineage, 0}, {next_.lineage, 10}}, 30};
  Marker marker;
  ClusterGate gate;
  EXPECT_FALSE(marker.mark(log, gate));
  CommitPoint point;
  point.term = 2;
  point.majority = 10;
  gate.set_commit_point(point);
  {
    const Marker::Unreported commit(marker, 20);
    EXPECT_EQ(marker.mark(log, gate).value().reported, 20U);
    const Marker::Unreported later(marker, 25);
    EXPECT_EQ(marker.mark(log, gate, &commit).value().reported, 25U);
    EXPECT_EQ(marker.mark(log, gate, &later).value().reported, 20U);
  }
  const LeaderMark mark = marker.mark(log, gate).value();
  EXPECT_TRUE(mark.reported == 30 && mark.succeeds(former_));
  std::string bytes = encode_mark(mark) + "batch";
  EXPECT_EQ(take_mark(&bytes), mark);
  EXPECT_EQ(bytes, "batch");
  for (bytes = encode_mark(mark); !bytes.empty();) {
    bytes.pop_back();
    EXPECT_FALSE(take_mark(&bytes));
  }
}

}  // namespace
}  // namespace syntropy

#include "server/cluster/replication/ack_tracker.h"

#include <gtest/gtest.h>

namespace syntropy {
namespace {

using Outcomes = std::vector<AckTracker::Outcome>;

NodeId member(char name) { return *NodeId::from_bytes(std::string(NodeId::kBytes, name)); }

TEST(CommitPoint, MajorityCountsThePrimaryAndOnlyFollowersOfItsTerm) {
  const Leadership leader{7, {{7, 0}, {member('a'), member('b'), member('c')}}};
  LogProgress progress;
  EXPECT_EQ(commit_point(member('a'), leader, progress), (CommitPoint{7}));
  progress.followers = {{member('b'), 1, {7, false}, true, 10},
                        {member('c'), 2, {9, false}, true, 20}};
  EXPECT_EQ(commit_point(member('a'), leader, progress), (CommitPoint{7, 10}));
  progress.followers[1].promise = {7, /*recovering=*/true};
  EXPECT_EQ(commit_point(member('a'), leader, progress), (CommitPoint{7, 10}));
  progress.followers[1].promise.recovering = false;
  EXPECT_EQ(commit_point(member('a'), leader, progress), (CommitPoint{7, 20, 10}));
}

TEST(CommitPoint, AJointConfigNeedsAMajorityOfBothSets) {
  const Leadership leader{
      7, {{7, 1}, {member('a'), member('b'), member('c')}, {member('a'), member('b')}}};
  LogProgress progress;
  progress.followers = {{member('b'), 1, {7, false}, true, 10},
                        {member('c'), 2, {7, false}, true, 20},
                        {member('d'), 3, {7, false}, true, 30}};
  EXPECT_EQ(commit_point(member('a'), leader, progress).majority, 10u);
}

TEST(AckTracker, WaitForTheCommitPointEndsWithItsTerm) {
  AckTracker tracker;
  const AckTracker::Token first = tracker.wait(0, WriteAcks::kMajority, UINT64_MAX);
  const AckTracker::Token all = tracker.wait(5, WriteAcks::kAll, UINT64_MAX);
  tracker.wait(5, 1, UINT64_MAX);
  EXPECT_TRUE(tracker.take_outcomes().empty()) << "not even an empty log is committed";
  tracker.set_commit_point({7, 9, 4});
  Outcomes outcomes = tracker.take_outcomes();
  ASSERT_EQ(outcomes.size(), 1u);
  EXPECT_TRUE(outcomes[0].token == first && outcomes[0].met);
  tracker.fail_commits();
  outcomes = tracker.take_outcomes();
  ASSERT_EQ(outcomes.size(), 1u);
  EXPECT_TRUE(outcomes[0].token == all && !outcomes[0].met);
  EXPECT_EQ(tracker.waiting(), 1u) << "WAIT goes on";
}

TEST(AckTracker, OnlyProgressTowardsItsOffsetKeepsAWait) {
  AckTracker tracker;
  tracker.wait(10, WriteAcks::kAll, /*deadline=*/100, /*stall_timeout_ms=*/100);
  const AckTracker::Token fixed = tracker.wait(10, WriteAcks::kAll, /*deadline=*/100);
  tracker.acknowledged(1, 5, /*progress_until=*/90);
  tracker.acknowledged(2, 10, /*progress_until=*/1000);
  tracker.tick(100);
  Outcomes outcomes = tracker.take_outcomes();
  ASSERT_EQ(outcomes.size(), 1u);
  EXPECT_EQ(outcomes[0].token, fixed);
  EXPECT_EQ(tracker.next_deadline(), 190u);
  tracker.tick(190);
  outcomes = tracker.take_outcomes();
  ASSERT_EQ(outcomes.size(), 1u);
  EXPECT_FALSE(outcomes[0].met);
}

TEST(AckTracker, WaitIsMetWhenEnoughReplicasHaveTheOffset) {
  AckTracker tracker;
  tracker.acknowledged(1, 5);
  tracker.acknowledged(2, 5);
  tracker.acknowledged(3, 5);
  const AckTracker::Token two = tracker.wait(10, 2, UINT64_MAX);
  tracker.acknowledged(1, 10);
  EXPECT_TRUE(tracker.take_outcomes().empty());
  tracker.acknowledged(2, 9);
  EXPECT_TRUE(tracker.take_outcomes().empty());
  tracker.acknowledged(3, 12);
  const Outcomes outcomes = tracker.take_outcomes();
  ASSERT_EQ(outcomes.size(), 1u);
  EXPECT_EQ(outcomes[0].token, two);
  EXPECT_TRUE(outcomes[0].met);
  EXPECT_EQ(outcomes[0].replicas, 2u);
  EXPECT_EQ(tracker.waiting(), 0u);
}

TEST(AckTracker, WaitForWhatIsThereIsMetAtOnce) {
  AckTracker tracker;
  tracker.wait(10, 0, UINT64_MAX);
  tracker.acknowledged(1, 10);
  tracker.wait(10, 1, UINT64_MAX);
  const Outcomes outcomes = tracker.take_outcomes();
  ASSERT_EQ(outcomes.size(), 2u);
  EXPECT_TRUE(outcomes[0].met && outcomes[1].met);
}

TEST(AckTracker, EachNumberOfReplicasIsMetByItself) {
  AckTracker tracker;
  const AckTracker::Token all = tracker.wait(10, 3, UINT64_MAX);
  const AckTracker::Token one = tracker.wait(20, 1, UINT64_MAX);
  tracker.acknowledged(1, 20);
  ASSERT_EQ(tracker.take_outcomes().at(0).token, one);
  tracker.acknowledged(2, 10);
  EXPECT_TRUE(tracker.take_outcomes().empty());
  tracker.acknowledged(3, 10);
  ASSERT_EQ(tracker.take_outcomes().at(0).token, all);
}

TEST(AckTracker, ReplicaThatFellBackOrLeftNoLongerCounts) {
  AckTracker tracker;
  tracker.acknowledged(1, 20);
  tracker.acknowledged(1, 5);  // it crashed and came back with less
  EXPECT_EQ(tracker.replicas_at(10), 0u);
  tracker.wait(10, 2, UINT64_MAX);
  tracker.acknowledged(1, 10);
  tracker.remove(1);
  tracker.acknowledged(2, 10);
  EXPECT_TRUE(tracker.take_outcomes().empty());
}

TEST(AckTracker, DeadlineAndLossOfTheRoleEndWaitsUnmet) {
  AckTracker tracker;
  tracker.acknowledged(1, 10);
  const AckTracker::Token early = tracker.wait(10, 2, 100);
  const AckTracker::Token late = tracker.wait(10, 2, 200);
  EXPECT_EQ(tracker.next_deadline(), 100u);
  tracker.tick(99);
  EXPECT_TRUE(tracker.take_outcomes().empty());
  tracker.tick(100);
  Outcomes outcomes = tracker.take_outcomes();
  ASSERT_EQ(outcomes.size(), 1u);
  EXPECT_EQ(outcomes[0].token, early);
  EXPECT_FALSE(outcomes[0].met);
  EXPECT_EQ(outcomes[0].replicas, 1u);
  tracker.fail_all();
  outcomes = tracker.take_outcomes();
  ASSERT_EQ(outcomes.size(), 1u);
  EXPECT_EQ(outcomes[0].token, late);
  EXPECT_EQ(tracker.next_deadline(), UINT64_MAX);
}

TEST(AckTracker, CancelledWaitHasNoOutcome) {
  AckTracker tracker;
  const AckTracker::Token token = tracker.wait(10, 1, 100);
  tracker.cancel(token);
  tracker.cancel(token);
  tracker.acknowledged(1, 10);
  tracker.tick(100);
  EXPECT_TRUE(tracker.take_outcomes().empty());
}

}  // namespace
}  // namespace syntropy

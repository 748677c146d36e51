// What a node does that has lost what it had told, or a part of it (membership/lost_data.h).
#include "membership/lost_data.h"

#include <gtest/gtest.h>

#include "tests/membership/gossip/gossip_support.h"
#include "tests/membership/slots/slots_support.h"
#include "tests/membership/three_primaries.h"

namespace syntropy {
namespace {

TEST(LostData, WaitsOnlyForAReplicaThatHasMoreAndCanBeElected) {
  const OwnReplication own = {testing::lineage(1), 100};
  const auto waits_for = [&own](const ReplicaView& replica) {
    LostData lost(1, 0);
    lost.begin(0, 1000, 0);
    return !lost.should_end(false, {replica}, own, lost.next_deadline(), 1000);
  };
  const NodeId id = id_of(1);
  EXPECT_TRUE(waits_for({id, own.lineage, 101, true}));
  EXPECT_TRUE(waits_for({id, testing::lineage(2), 5, true}));
  EXPECT_FALSE(waits_for({id, own.lineage, 100, true}));
  EXPECT_FALSE(waits_for({id, own.lineage, 101, /*complete=*/false}));
  EXPECT_FALSE(waits_for({id, own.lineage, 101, true, /*no_failover=*/true}));
  EXPECT_FALSE(waits_for({id, own.lineage, 101, true, false, /*failed=*/true}));
}

TEST(LostData, WaitsTenNodeTimeoutsForAnElectionAndWithoutLimitForItsPast) {
  const std::vector<ReplicaView> replicas = {{id_of(1), testing::lineage(1), 101, true}};
  LostData lost(1, 0);
  EXPECT_EQ(lost.next_deadline(), UINT64_MAX);
  lost.begin(500, 1000, 300);
  EXPECT_FALSE(lost.may_vote(799));
  EXPECT_TRUE(lost.may_vote(800));
  EXPECT_EQ(lost.next_deadline(), 2500u);
  EXPECT_FALSE(lost.should_end(false, replicas, {}, 10'499, 1000));
  EXPECT_EQ(lost.next_deadline(), 11'499u);
  EXPECT_TRUE(lost.should_end(false, replicas, {}, 10'500, 1000));
  EXPECT_FALSE(lost.should_end(/*learning=*/true, {}, {}, 99'000, 1000));
}

TEST(LostData, TheFormerStoreIsPublishedUntilTheLossEnds) {
  const MemberRecordPtr own =
      record_of(id_of(1), {entry_of(EntryKey::kStore, 1, encode(StoreFact{7}))});
  EXPECT_FALSE(LostData(7, 0).detect_other_store(*own));
  LostData lost(8, 0);
  ASSERT_TRUE(lost.detect_other_store(*own));
  lost.begin(0, 1000, 0);
  EXPECT_EQ(lost.published_store(), 7u);
  EXPECT_TRUE(lost.end());
  EXPECT_EQ(lost.published_store(), 8u);
  EXPECT_FALSE(lost.active());
}

// Whole Memberships.
class LostDataTest : public testing::ThreePrimaries {};

// It may have voted for another in the same epoch, and not know it.
TEST_F(LostDataTest, WhoLostItsVotesGivesNoneWhileACandidateMayHaveOne) {
  cluster.kill(1);
  cluster.run_for(100);
  cluster.restart_empty(1);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(1).has_lost_data(); }));
  cluster.run_for(1000);
  EXPECT_FALSE(votes(1));
  cluster.run_for(5000);
  EXPECT_TRUE(votes(1));
}

// Nobody can elect it, as two of three voters are away.
TEST_F(LostDataTest, PrimaryWithAnOldDiskElectsTheReplicaThatHasMore) {
  MembershipState old = cluster.stored(0);
  old.version_bound = 8;  // below what it has told since
  cluster.set_replication(0, 5000);
  cluster.set_replication(3, 5000);
  cluster.run_for(5000);
  cluster.kill(0);
  cluster.kill(1);
  cluster.kill(2);
  cluster.set_replication(0, 100);
  cluster.restart_with(0, old);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(0).has_lost_data(); }));
  EXPECT_TRUE(cluster.run_until([&] { return cluster.node(0).primary() == cluster.id(3); }, 5000));
}

// The rows that others kept have such stamps, and it may be that its own clock is behind.
TEST_F(LostDataTest, PrimaryWithAnEmptyDiskIsToldHowFarItsShardsClocksHaveCome) {
  const HlcStamp first = hlc_stamp(1'700'000'000'000, 3);
  cluster.set_clock(0, first);
  cluster.set_clock(3, first + hlc_stamp(60'000, 0));
  cluster.set_clock(1, first + hlc_stamp(900'000, 0));  // of another shard
  cluster.run_for(2000);
  EXPECT_EQ(cluster.node(0).lost_clock(), 0u);
  cluster.kill(0);
  cluster.kill(3);
  cluster.restart_empty(0);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(0).has_lost_data(); }));
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.node(0).has_lost_data(); }));
  EXPECT_GT(cluster.node(0).lost_clock(), first + hlc_stamp(60'000, 0));
  EXPECT_LT(cluster.node(0).lost_clock(), first + hlc_stamp(90'000, 0));
}

TEST_F(LostDataTest, AClockOfItsShardThatIsHeardDuringTheLossCounts) {
  const HlcStamp reached = hlc_stamp(1'700'000'000'000, 3);
  cluster.kill(0);
  cluster.restart_empty(0);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(0).has_lost_data(); }));
  cluster.set_clock(3, reached);
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.node(0).has_lost_data(); }));
  EXPECT_GT(cluster.node(0).lost_clock(), reached);
}

// No offset shows that the disk is old if the log has begun a lineage since.
TEST_F(LostDataTest, PrimaryWithAnOldDiskIsToldHowFarItsOwnClockHadCome) {
  MembershipState old = cluster.stored(0);
  old.version_bound = 8;  // below what it tells from now on
  const HlcStamp reached = hlc_stamp(1'700'000'000'000, 3);
  cluster.set_clock(0, reached);
  cluster.run_for(2000);
  cluster.kill(0);
  cluster.set_clock(0, 0);
  cluster.restart_with(0, old);
  cluster.run_for(1000);
  EXPECT_GT(cluster.node(0).lost_clock(), reached);
}

// It is told only once, and may restart or lose its disk again before it has written anything.
TEST_F(LostDataTest, HowFarItsClockHadComeIsToldAgainAndOutlivesARestart) {
  const HlcStamp behind = hlc_stamp(1'700'000'000'000, 3);
  const HlcStamp reached = behind + hlc_stamp(60'000, 0);
  cluster.set_clock(3, reached);
  cluster.run_for(2000);
  cluster.kill(0);
  cluster.kill(3);
  cluster.restart_empty(0);
  cluster.set_clock(0, behind);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(0).lost_clock() > reached; }));
  cluster.run_for(2000);
  const auto told = cluster.node(1).members().find(cluster.id(0));
  ASSERT_NE(told, nullptr);
  EXPECT_GT(decode_fact<ClockFact>((*told)->value(EntryKey::kClock))->bound, reached);
  cluster.kill(0);
  cluster.restart(0);
  EXPECT_GT(cluster.node(0).lost_clock(), reached);
}

// Votes to replace it may be on their way when it goes on.
TEST_F(LostDataTest, NobodyGivesALeaseToWhoHasLostItsData) {
  cluster.kill(0);
  cluster.kill(3);
  cluster.restart_empty(0);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(0).has_lost_data(); }));
  cluster.run_for(1500);
  ASSERT_TRUE(cluster.node(0).has_lost_data());
  EXPECT_LE(cluster.node(0).serve_until(), cluster.now());
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.node(0).has_lost_data(); }));
  EXPECT_LE(cluster.node(0).serve_until(), cluster.now());
  EXPECT_TRUE(cluster.run_until([&] { return cluster.node(0).serve_until() > cluster.now(); }));
}

// Node 2 remembers it as the primary that 3 had replaced; 1 and 3 know that it took its place back.
TEST_F(LostDataTest, NewerNewsOfItsPastUndoWhatOlderNewsHadItDo) {
  cluster.kill(0);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.all_see_owner(0, 3); }));
  cluster.run_for(1000);
  cluster.kill(2);
  cluster.restart(0);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(0).primary() == cluster.id(3); }));
  cluster.run_for(2000);
  ASSERT_TRUE(cluster.node(0).fail_over(FailoverMode::kTakeover, cluster.now()).ok());
  cluster.settle(0);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(3).primary() == cluster.id(0); }));
  cluster.run_for(1000);

  cluster.kill(0);
  cluster.run_for(10);
  for (const size_t peer : {0, 2}) {
    cluster.cut(peer, 1);
    cluster.cut(peer, 3);
  }
  cluster.restart(2);
  cluster.restart_empty(0);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(0).primary() == cluster.id(3); }));
  cluster.heal();
  cluster.run_for(20'000);
  const bool replaced = cluster.all_see_owner(0, 3);
  EXPECT_TRUE(replaced || cluster.all_see_owner(0, 0));
  EXPECT_EQ(cluster.node(0).primary(), replaced ? cluster.id(3) : NodeId());
  EXPECT_EQ(cluster.node(3).primary(), replaced ? NodeId() : cluster.id(0));
}

// Node 1 has helped to replace node 0, which is cut off and doesn't know.
class ForgottenVoteTest : public LostDataTest {
 protected:
  void SetUp() override {
    before_vote = cluster.stored(1);
    for (const size_t peer : {1, 2, 3}) cluster.cut(0, peer);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.node(3).epochs().slots.contains(0); }));
    cluster.run_for(1000);
    cluster.kill(1);
    cluster.run_for(10);
    cluster.heal();
    for (const size_t peer : {2, 3}) {
      cluster.cut(0, peer);
      cluster.cut(1, peer);
    }
  }

  bool replaced_primary_serves_within(TimeMs ms) {
    const Membership& old = cluster.node(0);
    return cluster.run_until([&] { return !old.primary() && old.serve_until() > cluster.now(); },
                             ms);
  }

  void expect_no_lease_while_the_others_are_slow() {
    EXPECT_FALSE(replaced_primary_serves_within(950));
    cluster.heal();
    EXPECT_FALSE(replaced_primary_serves_within(5000));
    EXPECT_EQ(cluster.node(0).primary(), cluster.id(3));
  }

  MembershipState before_vote;
};

TEST_F(ForgottenVoteTest, VoterWithAnOlderDiskHearsAnotherBeforeItGivesALease) {
  cluster.restart_with(1, before_vote);
  expect_no_lease_while_the_others_are_slow();
}

TEST_F(ForgottenVoteTest, VoterWithAnEmptyDiskHearsAnotherBeforeItGivesALease) {
  cluster.restart_empty(1);
  expect_no_lease_while_the_others_are_slow();
}

TEST_F(LostDataTest, RestartedVoterDoesNotWaitForADeadWitnessForEver) {
  for (const size_t i : {1, 2, 3}) cluster.kill(i);
  cluster.run_for(3000);
  ASSERT_LE(cluster.node(0).serve_until(), cluster.now());
  cluster.restart(1);
  EXPECT_TRUE(
      cluster.run_until([&] { return cluster.node(0).serve_until() > cluster.now(); }, 2000));
}

TEST_F(LostDataTest, RestartOfTwoNodesDoesNotInterruptTheOthers) {
  for (TimeMs away = 100; away < 2000; away += 50) {
    const auto interrupted = [&] { return cluster.node(0).serve_until() <= cluster.now(); };
    for (const size_t i : {1, 3}) cluster.kill(i);
    cluster.run_for(away);
    for (const size_t i : {1, 3}) cluster.restart(i);
    EXPECT_FALSE(cluster.run_until(interrupted, 3000)) << "away for " << away << " ms";
    cluster.run_for(2000);
  }
}

}  // namespace
}  // namespace syntropy

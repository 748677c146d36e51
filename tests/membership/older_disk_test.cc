// Nodes that return with an older or an empty disk, where no offset shows the loss.
#include <gtest/gtest.h>

#include "tests/membership/three_primaries.h"

namespace syntropy {
namespace {

class OlderDiskTest : public testing::ThreePrimaries {};

// The shard may have purged up to the replica's clock. A write below it would be dropped.
TEST_F(OlderDiskTest, PrimaryFromAnEarlierLineageLearnsHowFarItsReplicasClockHasCome) {
  const HlcStamp reached = hlc_stamp(1'700'000'000'000, 3);
  cluster.set_clock(3, reached);
  cluster.run_for(2'000);
  MembershipState older = cluster.node(0).state();
  older.version_bound = 8;  // below what it tells from now on

  SeededRandom random(2);
  const OwnReplication later{.lineage = LineageId::random(random), .offset = 100, .complete = true};
  cluster.node(0).set_replication(later, cluster.now());
  cluster.settle(0);
  cluster.run_for(2'000);
  cluster.kill(0);
  cluster.restart_with(0, older);
  cluster.run_for(1'000);
  EXPECT_FALSE(cluster.node(0).has_lost_data());
  EXPECT_GT(cluster.node(0).lost_clock(), reached);
}

// Node 0 owns all slots, and nodes 1 and 2 are its replicas.
class OneShardTest : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster.meet_all();
    cluster.run_for(3'000);
    ASSERT_TRUE(cluster.node(0).add_slots(SlotRanges::all(), cluster.now()).ok());
    for (size_t i = 0; i < 3; ++i) {
      ASSERT_TRUE(i == 0 || cluster.node(i).replicate(cluster.id(0), cluster.now()).ok());
      cluster.settle(i);
      cluster.run_for(2'000);
    }
  }
  bool serves(size_t i) {
    return cluster.node(i).group().leadership().has_majority &&
           cluster.node(i).health(cluster.now()) == ClusterHealth::kOk;
  }

  SmallCluster cluster{3};
};

TEST_F(OneShardTest, ReplacedPrimaryWithAnOlderDiskDoesNotServeWhileTheOthersAreSlow) {
  const MembershipState older = cluster.stored(0);
  cluster.kill(0);
  ASSERT_TRUE(cluster.node(1).fail_over(FailoverMode::kTakeover, cluster.now()).ok());
  cluster.settle(1);
  cluster.run_for(1'000);
  cluster.cut(0, 1);
  cluster.cut(0, 2);
  cluster.restart_with(0, older);
  EXPECT_FALSE(cluster.run_until([&] { return serves(0); }, 4'000));
  cluster.heal();
  EXPECT_FALSE(cluster.run_until([&] { return serves(0); }, 5'000));
  EXPECT_EQ(cluster.node(0).primary(), cluster.id(1));
}

TEST_F(OneShardTest, LastSurvivorOfThreeDoesNotServe) {
  for (size_t i = 0; i < 3; ++i) cluster.kill(i);
  cluster.restart(0);
  EXPECT_FALSE(cluster.run_until([&] { return serves(0); }, 21'000));
}

// The primary stood still, and now answers what the replica had asked before it lost its disk.
TEST_F(OneShardTest, EmptyDiskTakesNoAnswerToItsFormerLifeForItsPast) {
  cluster.kill(1);
  cluster.cut(1, 0);
  cluster.cut(1, 2);
  cluster.restart_empty(1);
  const MemberRecordPtr primary = *cluster.node(0).members().find(cluster.id(0));
  GossipAck answer;
  answer.deltas = {{primary->id, 0, primary->entries, nullptr}};
  answer.deep = true;
  cluster.node(1).step(cluster.id(0), GossipMessage(answer), "", cluster.now());
  cluster.settle(1);
  EXPECT_TRUE(cluster.node(1).is_listening());
  cluster.heal();
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.node(1).is_listening(); }));
  EXPECT_EQ(cluster.node(1).primary(), cluster.id(0));
}

// A slow disk holds the node up for longer than it would wait for its past.
TEST_F(OneShardTest, EmptyDiskDoesNotCountAStallAsTimeInWhichItHasAsked) {
  cluster.kill(1);
  cluster.restart_empty(1);
  const MemberRecordPtr primary = *cluster.node(0).members().find(cluster.id(0));
  GossipAck answer;
  answer.deltas = {{primary->id, 0, primary->entries, nullptr}};
  answer.deep = true;
  for (const TimeMs stall_ms : {0, 600'000})
    cluster.node(1).step(cluster.id(0), GossipMessage(answer), "", cluster.now() + stall_ms);
  EXPECT_TRUE(cluster.node(1).is_listening());
}

// Node 0 has missed the election, so it tells node 1 an older past than node 2 knows.
TEST_F(OneShardTest, WinnerThatLearnsAnOlderPastIsRemindedOfItsSlots) {
  cluster.cut(0, 1);
  cluster.cut(0, 2);
  ASSERT_TRUE(cluster.node(1).fail_over(FailoverMode::kTakeover, cluster.now()).ok());
  cluster.settle(1);
  cluster.run_for(1'000);
  cluster.kill(1);
  cluster.kill(2);
  cluster.heal();
  cluster.restart_empty(1);
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.node(1).is_listening(); }));
  cluster.cut(1, 0);
  cluster.cut(1, 2);
  cluster.restart(2);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(0).primary() == cluster.id(1); }));
  cluster.heal();
  cluster.run_for(20'000);
  for (size_t i = 0; i < 3; ++i) {
    const MemberView seen = *cluster.node(i).member(cluster.id(1));
    EXPECT_EQ(seen.claim, cluster.node(1).member(cluster.id(1))->claim);
    EXPECT_TRUE(cluster.node(i).slots().complete());
  }
}

}  // namespace
}  // namespace syntropy

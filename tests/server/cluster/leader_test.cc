// Who may lead a shard, and for how long, one fault at a time.
#include <gtest/gtest.h>

#include "tests/server/cluster/quorum_scene.h"

namespace syntropy {
namespace {

// Node 0 is the primary of the first shard. Of three shards, its replicas are nodes 3 and 6.
class LeaderTest : public testing::QuorumScene {
 protected:
  void form_shards(size_t count) {
    settings_.sync = SyncPolicy::kEverySecond;
    form(count, 3 * count);
    ASSERT_EQ(await_leader(), &node(0));
    run(2000);
  }
};

TEST_F(LeaderTest, WriteIsSyncedByAMajorityWhateverAppendfsyncSays) {
  form_shards(1);
  cut(0, 2);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  EXPECT_TRUE(has_durable(node(0), key_) && has_durable(node(1), key_));
}

TEST_F(LeaderTest, PrimaryThatOnlyOtherShardsReachStepsAside) {
  form_shards(3);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  cut(0, 3);
  cut(0, 6);
  const auto has_heir = [&] { return admits(node(3)) || admits(node(6)); };
  ASSERT_TRUE(run_until(has_heir, 5 * settings_.node_timeout));
  EXPECT_EQ(set_nx(admits(node(3)) ? node(3) : node(6), key_), Reply::kPresent);
}

// At some moments, pings through the replica happen to restore the primary's lease for a while, which
// delays its stepping aside.
class LeaderAtMomentTest : public LeaderTest, public ::testing::WithParamInterface<TimeMs> {};
INSTANTIATE_TEST_SUITE_P(Moments, LeaderAtMomentTest, ::testing::Values(0, 170, 330, 510));

TEST_P(LeaderAtMomentTest, ShardServesThoughOnlyOneReplicaReachesItsPrimary) {
  form_shards(3);
  run(GetParam());
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  for (const size_t index : {1, 2, 4, 5, 6, 7, 8}) cut(0, index);
  run(4 * settings_.node_timeout);
  const TimeMs asked_at = network_.now();
  testing::SimNode* const leader = await_leader();
  ASSERT_NE(leader, nullptr);
  EXPECT_LE(network_.now() - asked_at, 3 * settings_.node_timeout);
  EXPECT_EQ(set_nx(*leader, key_), Reply::kPresent);
}

// One link joins the nodes 2, 3 and 4 to the others. Node 2 reaches a second primary once node 3 is elected.
TEST_P(LeaderAtMomentTest, PrimaryStaysWhenAFailoverBringsAVoterWithinReach) {
  form(3, 6);
  run(10'000 + GetParam());
  for (const size_t primary : {0, 2})
    ASSERT_EQ(node(primary).membership().witness_host(), node(4).id());
  for (const size_t near : {2, 3, 4}) {
    for (const size_t far : {0, 1, 5}) {
      if (near != 3 || far != 1) cut(near, far);
    }
  }
  const auto steps_aside = [&] { return node(2).membership().is_unfit(); };
  EXPECT_FALSE(run_until(steps_aside, 5 * settings_.node_timeout));
  EXPECT_FALSE(node(3).membership().primary());
  EXPECT_TRUE(node(2).may_serve());
}

TEST_F(LeaderTest, MembersReplaceAPrimaryThatStepsAsideThoughTheyReachNoOtherPrimary) {
  form_shards(3);
  for (const size_t replica : {3, 6}) {
    for (const size_t primary : {0, 1, 2}) cut(replica, primary);
  }
  const auto has_heir = [&] {
    return !node(3).membership().primary() || !node(6).membership().primary();
  };
  EXPECT_TRUE(run_until(has_heir, 5 * settings_.node_timeout));
}

TEST_F(LeaderTest, VoteForACandidateThatIsCutOffHoldsUpNoOtherElection) {
  form_shards(3);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  run(5000);
  cut(3, 0);
  cut(3, 6);
  ASSERT_TRUE(node(3).membership().fail_over(FailoverMode::kForce, node(3).now()).ok());
  node(3).cluster().obey_membership();
  ASSERT_TRUE(run_until([&] { return node(1).membership().epochs().voted_for == node(3).id(); },
                        kFailoverMs));
  cut_off(3);
  cut_off(2);
  const auto has_heir = [&] { return node(5).serves(16383) || node(8).serves(16383); };
  ASSERT_TRUE(run_until([&] { return has_heir() && admits(node(0)); }, 5 * settings_.node_timeout));
  EXPECT_FALSE(node(1).membership().primary()) << "the voter has lost its place";
  EXPECT_EQ(set_nx(node(0), key_), Reply::kPresent);
}

TEST_F(LeaderTest, ReplicaThatLacksACommittedWriteIsNotElected) {
  form_shards(3);
  cut(0, 6);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).stop();
  ASSERT_TRUE(node(6).membership().fail_over(FailoverMode::kForce, node(6).now()).ok());
  node(6).cluster().obey_membership();
  ASSERT_EQ(await_leader(), &node(3));
  EXPECT_EQ(set_nx(node(3), key_), Reply::kPresent);
}

TEST_F(LeaderTest, PrimaryWithoutItsDiskServesNothingWhileItsReplicasAreAway) {
  form_shards(3);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  run(2000);
  for (const size_t index : {0U, 3U, 6U}) node(index).kill();
  node(0).empty_disk();
  node(0).start();
  EXPECT_FALSE(run_until([&] { return admits(node(0)); }, kFailoverMs));
  node(3).start();
  node(6).start();
  testing::SimNode* const leader = await_leader();
  EXPECT_TRUE(leader != nullptr && has_row(*leader, key_));
}

TEST_F(LeaderTest, NewLeaderWritesNothingForTheDeletionOfAMissingKey) {
  form_shards(1);
  node(0).kill();
  testing::SimNode* const leader = await_leader();
  ASSERT_TRUE(leader != nullptr && erase(*leader, key_).ok());
  EXPECT_FALSE(has_row(*leader, key_));
}

TEST_F(LeaderTest, CutOffPrimaryHasStoppedReadingWhenItsSuccessorWrites) {
  form_shards(3);
  cut_off(0);
  ASSERT_TRUE(node(3).membership().fail_over(FailoverMode::kForce, node(3).now()).ok());
  node(3).cluster().obey_membership();
  ASSERT_TRUE(run_until([&] { return admits(node(3)); }, kFailoverMs));
  EXPECT_EQ(get(node(0), key_), Reply::kNotAdmitted);
}

TEST_F(LeaderTest, PrimaryThatHasStoodStillReadsNothing) {
  form_shards(1);
  node(0).stop();
  ASSERT_NE(await_leader(), nullptr);
  bool has_asked = false;
  watch_.goes_on = [&](testing::SimNode& resumed) {
    has_asked = true;
    EXPECT_FALSE(testing::admit_at(resumed, key_, {WriteAcks::kOne, /*writes=*/false}));
  };
  node(0).resume();
  run(10);
  EXPECT_TRUE(has_asked);
}

TEST_F(LeaderTest, WriteThatWasNotCommittedNeverAppears) {
  form_shards(1);
  cut_off(0);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kFailed);
  node(0).kill();
  ASSERT_NE(await_leader(), nullptr);
  heal(0);
  node(0).start();
  ASSERT_TRUE(run_until([&] { return node(0).membership().primary() && at_rest(); }, kFailoverMs));
  for (const auto& one : nodes_) EXPECT_FALSE(has_row(*one, key_)) << one->name();
}

}  // namespace
}  // namespace syntropy

// What `majority` promises over failovers and changes of the members, one fault at a time.
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "rpc/codec.h"
#include "tests/server/cluster/quorum_scene.h"
#include "tests/simulation/request_path.h"

namespace syntropy {
namespace {

using testing::SimNode;

class MajorityTest : public testing::QuorumScene {};

// With form(3, 7), nodes 3 and 6 replicate node 0.

TEST_F(MajorityTest, LastSurvivorServesButAcknowledgesNoMajority) {
  form(3, 7);
  node(6).kill();
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, kFailoverMs));
  run(2000);
  EXPECT_EQ(set_nx(node(3), other_key_), Reply::kNotAdmitted);
  EXPECT_EQ(set_nx(node(3), other_key_, WriteAcks::kAll), Reply::kNotAdmitted);
  EXPECT_EQ(set_nx(node(3), other_key_, WriteAcks::kOne), Reply::kAbsent);
  const Quorum quorum = node(3).cluster().gate().routing()->quorum;
  EXPECT_EQ(quorum.majority, Quorum::State::kMissing);
  EXPECT_NE(quorum.missing.find(node(0).id().hex()), std::string::npos);
  EXPECT_NE(quorum.missing.find(node(6).id().hex()), std::string::npos);
  node(6).start();
  ASSERT_TRUE(run_until([&] { return admits(node(3)); }, kFailoverMs));
  EXPECT_EQ(set_nx(node(3), key_), Reply::kPresent);
}

TEST_F(MajorityTest, MembersElectAfterARestartThoughTheyHaveNotHeardFromTheirPrimary) {
  form(1, 3);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  for (const auto& one : nodes_) one->kill();
  node(1).start();
  node(2).start();
  ASSERT_TRUE(run_until([&] { return admits(node(1)) || admits(node(2)); }, kFailoverMs));
  EXPECT_EQ(set_nx(admits(node(1)) ? node(1) : node(2), key_), Reply::kPresent);
}

TEST_F(MajorityTest, PrimaryThatOnlyOneReplicaReachesStepsAside) {
  form(3, 9);
  run(300);  // at other moments, pings through node 3 happen to restore the lease
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  for (const size_t index : {1, 2, 4, 5, 6, 7, 8}) cut(0, index);
  const auto has_heir = [&] { return admits(node(3)) || admits(node(6)); };
  ASSERT_TRUE(run_until(has_heir, 5 * settings_.node_timeout));
  EXPECT_EQ(set_nx(admits(node(3)) ? node(3) : node(6), key_), Reply::kPresent);
}

// A round of gossip picks a dead node by chance, so the scene is repeated.
TEST_F(MajorityTest, NodesThatHoldEachOtherForDeadMeetAtTheNextPing) {
  settings_.node_timeout = 300;
  form(1, 5);
  const auto sees = [&](size_t at, size_t whom, Liveness liveness) {
    return node(at).membership().liveness(node(whom).id()) == liveness;
  };
  for (int round = 0; round < 20; ++round) {
    SCOPED_TRACE(round);
    node(4).kill();
    ASSERT_TRUE(run_until([&] { return sees(1, 4, Liveness::kFailed); }, kFailoverMs));
    for (const size_t near : {0, 2, 4}) {
      for (const size_t far : {1, 3}) cut(near, far);
    }
    node(4).start();
    ASSERT_TRUE(
        run_until([&] { return sees(4, 1, Liveness::kFailed) && sees(0, 4, Liveness::kAlive); },
                  kFailoverMs));
    heal(4);
    const auto have_met = [&] {
      return sees(1, 4, Liveness::kAlive) && sees(4, 1, Liveness::kAlive);
    };
    ASSERT_TRUE(run_until(have_met, 3 * settings_.node_timeout));
    for (const size_t far : {1, 3}) heal(far);
    run(2000);
  }
}

TEST_F(MajorityTest, ARestartedReplicaReplacesAPrimaryThatHasLostItsData) {
  form(3, 4);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  run(3000);
  node(3).kill();
  node(0).kill();
  node(0).empty_disk();
  node(0).start();
  node(3).start();
  ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, 5 * settings_.node_timeout));
  EXPECT_TRUE(has_row(node(3), key_));
}

TEST_F(MajorityTest, AMajorityOfRestartedReplicasReplacesItsPrimary) {
  form(3, 9);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  for (const size_t index : {0U, 3U, 6U}) node(index).kill();
  node(3).start();
  node(6).start();
  ASSERT_TRUE(
      run_until([&] { return admits(node(3)) || admits(node(6)); }, 5 * settings_.node_timeout));
  EXPECT_EQ(get(admits(node(3)) ? node(3) : node(6), key_), Reply::kPresent);
}

TEST_F(MajorityTest, LockIsNotGivenAgainByAReplicaThatLacksIt) {
  form(3, 7);
  cut(0, 6);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(3).stop();
  node(0).kill();
  ASSERT_TRUE(run_until([&] { return node(6).serves(0); }, kFailoverMs));
  ASSERT_FALSE(has_row(node(6), key_));
  EXPECT_EQ(set_nx(node(6), key_), Reply::kNotAdmitted);
  EXPECT_EQ(get(node(6), key_), Reply::kNotAdmitted);
  node(3).resume();
  ASSERT_TRUE(run_until([&] { return admits(node(6)); }, kFailoverMs));
  EXPECT_EQ(set_nx(node(6), key_), Reply::kPresent);
}

TEST_F(MajorityTest, WriteThatIsNotCommittedIsShownByNoReply) {
  form(3, 7);
  ASSERT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
  // The replicas are heard through the other nodes, so the primary still counts on them.
  cut(0, 3);
  cut(0, 6);
  EXPECT_EQ(set_nx(node(0), key_), Reply::kFailed);
  EXPECT_EQ(set_nx(node(0), key_), Reply::kFailed) << "though it changes nothing";
  EXPECT_EQ(get(node(0), key_), Reply::kFailed);
  EXPECT_EQ(get(node(0), other_key_), Reply::kPresent) << "its slot is committed";
  heal(0);
  ASSERT_TRUE(run_until([&] { return has_row(node(3), key_) && admits(node(0)); }, kFailoverMs));
  EXPECT_EQ(get(node(0), key_), Reply::kPresent);
}

TEST_F(MajorityTest, ShardOfTwoReadsAfterAFailoverAndWritesWhenItsPrimaryIsForgotten) {
  form(3, 4);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, kFailoverMs));
  EXPECT_EQ(get(node(3), key_), Reply::kPresent);
  EXPECT_EQ(set_nx(node(3), other_key_), Reply::kNotAdmitted);
  forget(1, 0);
  ASSERT_TRUE(run_until([&] { return admits(node(3)); }, 5000));
  EXPECT_EQ(set_nx(node(3), other_key_), Reply::kAbsent);
}

TEST_F(MajorityTest, DeadPrimaryStaysAMemberWhenItsOldClaimHoldsForASlot) {
  form(3, 4);
  node(0).kill();
  ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, kFailoverMs));
  ASSERT_TRUE(node(3).membership().set_slot_owner(5000, node(1).id(), node(3).now()).ok());
  node(3).cluster().obey_membership();
  ASSERT_TRUE(node(3).membership().slots().owns_slots(node(0).id()));
  run(100);
  EXPECT_EQ(members(3), 2u);
}

TEST_F(MajorityTest, OnlyShardOfAClusterElectsByItself) {
  form(1, 3);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  const TimeMs killed_at = network_.now();
  SimNode* const heir = await_heir(1, 2);
  ASSERT_NE(heir, nullptr);
  ASSERT_TRUE(run_until([&] { return admits(*heir); }, kFailoverMs));
  EXPECT_LT(network_.now() - killed_at, 2 * settings_.node_timeout);
  EXPECT_EQ(set_nx(*heir, key_), Reply::kPresent);
  node(0).start();
  EXPECT_TRUE(run_until([&] { return node(0).membership().primary() == heir->id(); }, kFailoverMs));
}

TEST_F(MajorityTest, ShardsElectWhenMostPrimariesDie) {
  form(3, 9);
  node(0).kill();
  node(1).kill();
  EXPECT_NE(await_heir(3, 6), nullptr);
  EXPECT_TRUE(run_until([&] { return node(4).serves(6000) || node(7).serves(6000); }, kFailoverMs));
}

TEST_F(MajorityTest, PrimaryThatItsShardHasReplacedAcknowledgesNothing) {
  form(1, 3);
  cut_off(0);
  SimNode* const heir = await_heir(1, 2);
  ASSERT_NE(heir, nullptr);
  ASSERT_TRUE(run_until([&] { return admits(*heir); }, kFailoverMs));
  EXPECT_EQ(set_nx(*heir, key_), Reply::kAbsent);
  EXPECT_NE(set_nx(node(0), key_), Reply::kAbsent);
  EXPECT_EQ(set_nx(node(0), key_), Reply::kNotAdmitted);
  EXPECT_EQ(get(node(0), key_), Reply::kNotAdmitted);
}

TEST_F(MajorityTest, ReplicaThatIsCutOffAloneTakesNoPlace) {
  form(1, 3);
  cut_off(2);
  run(10'000);
  EXPECT_TRUE(node(2).membership().primary());
  heal(2);
  run(3000);
  EXPECT_EQ(set_nx(node(0), key_, WriteAcks::kAll), Reply::kAbsent);
  EXPECT_EQ(node(0).cluster().replication().term, 1u) << "its return has disturbed nobody";
}

TEST_F(MajorityTest, MemberWithAnEmptyDiskDoesNotVouchForWhatItHasLost) {
  form(3, 7);
  cut(0, 6);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  node(3).kill();
  node(3).empty_disk();
  node(3).start();
  ASSERT_TRUE(run_until([&] { return node(6).serves(0) && at_rest(); }, kFailoverMs));
  run(3000);
  EXPECT_EQ(set_nx(node(6), key_), Reply::kNotAdmitted);
  heal(0);
  node(0).start();
  ASSERT_TRUE(run_until([&] { return admits(node(6)); }, kFailoverMs));
  EXPECT_EQ(set_nx(node(6), key_), Reply::kPresent);
}

TEST_F(MajorityTest, MembersOutliveARestartOfAllNodes) {
  form(1, 3);
  for (size_t i = 0; i < 3; ++i) node(i).lose_power();
  node(0).start();
  run(5000);
  EXPECT_EQ(set_nx(node(0), key_), Reply::kNotAdmitted);
  node(1).start();
  EXPECT_TRUE(run_until([&] { return admits(node(0)); }, kFailoverMs));
}

TEST_F(MajorityTest, ShardThatShowsThreeMembersCanLoseOne) {
  form(2, 4);
  ASSERT_TRUE(node(3).membership().replicate(node(0).id(), node(3).now()).ok());
  node(3).cluster().obey_membership();
  ASSERT_TRUE(run_until([&] { return members(0) == 3; }, kFailoverMs));
  node(2).kill();
  run(2 * settings_.node_timeout);
  EXPECT_EQ(set_nx(node(0), key_), Reply::kAbsent);
}

TEST_F(MajorityTest, ForgottenMemberLeavesWithoutANewTerm) {
  form(1, 5);
  node(4).kill();
  run(5000);
  ASSERT_EQ(members(0), 5u);
  forget(1, 4);
  ASSERT_TRUE(run_until([&] { return members(0) == 4 && all_are_members(); }, 5000));
  EXPECT_EQ(set_nx(node(0), key_, WriteAcks::kAll), Reply::kAbsent);
  EXPECT_EQ(node(0).cluster().replication().term, 1u);
}

TEST_F(MajorityTest, ForgottenReplicaIsElectedOnlyWhenItHasCaughtUp) {
  form(3, 4);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  forget(1, 3);
  ASSERT_TRUE(run_until([&] { return members(0) == 1; }, kFailoverMs));
  ASSERT_TRUE(erase(node(0), key_).ok());
  ASSERT_TRUE(run_until([&] { return !has_row(node(0), key_); }, kFailoverMs)) << "it is purged";
  node(0).kill();
  meet(1, 3);
  EXPECT_FALSE(run_until([&] { return node(3).serves(0); }, 10'000));
  node(0).start();
  ASSERT_TRUE(run_until([&] { return at_rest() && all_are_members(); }, kFailoverMs));
  run(1000);
  node(0).kill();
  ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, kFailoverMs));
  EXPECT_EQ(get(node(3), key_), Reply::kAbsent);
}

TEST_F(MajorityTest, ReplicaThatRejoinsBeforeItsPrimaryHasForgottenItCountsAgain) {
  form(3, 4);
  cut(1, 0);
  cut(1, 2);
  forget(1, 3);
  meet(1, 3);
  ASSERT_TRUE(run_until([&] { return !node(3).is_member(); }, kFailoverMs));
  heal(1);
  EXPECT_TRUE(run_until([&] { return all_are_members(); }, kFailoverMs));
}

TEST_F(MajorityTest, PrimaryThatMayHaveBeenReplacedMakesNoMajority) {
  form(3, 6);
  node(0).kill();
  ASSERT_TRUE(run_until([&] { return !node(3).membership().primary(); }, kFailoverMs));
  // Node 1 has voted, and doesn't hear the result.
  for (const size_t a : {0, 1, 5}) {
    for (const size_t b : {2, 3, 4}) cut(a, b);
  }
  const auto serves = [&](size_t index, uint16_t slot) { return node(index).serves(slot); };
  ASSERT_TRUE(run_until([&] { return serves(4, 6000); }, kFailoverMs));
  node(0).start();
  EXPECT_FALSE(
      run_until([&] { return serves(0, 0) || serves(1, 6000) || serves(5, 12'000); }, kFailoverMs));
  for (const size_t a : {0, 1, 5}) heal(a);
  EXPECT_TRUE(run_until([&] { return at_rest(); }, kFailoverMs));
}

TEST_F(MajorityTest, TakeoverWithoutAMajorityResetsTheMembers) {
  form(1, 3);
  node(0).kill();
  node(1).kill();
  run(5000);
  ASSERT_TRUE(node(2).membership().fail_over(FailoverMode::kTakeover, node(2).now()).ok());
  node(2).cluster().obey_membership();
  ASSERT_TRUE(run_until([&] { return admits(node(2)); }, kFailoverMs));
  EXPECT_EQ(members(2), 1u);
  node(0).start();
  node(1).start();
  EXPECT_TRUE(run_until([&] { return members(2) == 3; }, kFailoverMs));
}

TEST_F(MajorityTest, ShardWithAnOlderNodeCountsByGossipAndSendsItNoTerm) {
  form(3, 7);
  node(6).kill();
  node(6).install(FormatLevel::kSpools);
  node(6).start();
  ASSERT_TRUE(run_until([&] { return node(0).cluster().replication().term == 0 && at_rest(); },
                        kFailoverMs));
  sent_ = [&](SimNode&, const NodeId& to, uint8_t type, std::string_view) {
    EXPECT_FALSE(to == node(6).id() && type == static_cast<uint8_t>(MessageType::kShardCall));
  };
  run(1000);
  EXPECT_EQ(set_nx(node(0), key_, WriteAcks::kAll), Reply::kAbsent);
  node(3).kill();
  node(0).kill();
  ASSERT_TRUE(run_until([&] { return node(6).serves(0); }, kFailoverMs));
  EXPECT_EQ(set_nx(node(6), other_key_), Reply::kNotAdmitted);
}

TEST_F(MajorityTest, ReplacedPrimaryFollowsItsSuccessorAndNotWhoTookItsLastSlot) {
  form(3, 4);
  const uint16_t last = node(0).membership().epochs().slots.ranges().back().last;
  node(0).kill();
  ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, kFailoverMs));
  for (const size_t index : {1, 3}) {
    ASSERT_TRUE(
        node(index).membership().set_slot_owner(last, node(1).id(), node(index).now()).ok());
    node(index).cluster().obey_membership();
  }
  run(3000);
  node(0).start();
  ASSERT_TRUE(run_until([&] { return bool{node(0).membership().primary()}; }, kFailoverMs));
  EXPECT_EQ(node(0).membership().primary(), node(3).id());
}

}  // namespace
}  // namespace syntropy

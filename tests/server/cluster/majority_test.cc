// What a majority of the members promises over failovers and changes of the members, one fault at a time.
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "tests/server/cluster/quorum_scene.h"
#include "tests/simulation/request_path.h"

namespace syntropy {
namespace {

using testing::SimNode;

class MajorityTest : public testing::QuorumScene {};

// With form(3, 7), nodes 3 and 6 replicate node 0.

TEST_F(MajorityTest, LastSurvivorAdmitsNothingAndNamesTheMissingMembers) {
  form(3, 7);
  node(6).kill();
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(3).kill();
  run(2000);
  for (const WriteAcks acks : {WriteAcks::kOne, WriteAcks::kMajority, WriteAcks::kAll})
    EXPECT_EQ(set_nx(node(0), other_key_, acks), Reply::kNotAdmitted);
  EXPECT_EQ(get(node(0), key_), Reply::kNotAdmitted);
  const Quorum quorum = node(0).cluster().gate().routing()->quorum;
  EXPECT_EQ(quorum.majority, Quorum::State::kMissing);
  EXPECT_NE(quorum.missing.find(node(3).id().hex()), std::string::npos);
  EXPECT_NE(quorum.missing.find(node(6).id().hex()), std::string::npos);
  node(6).start();
  ASSERT_EQ(await_leader(), &node(0));
  EXPECT_EQ(set_nx(node(0), key_), Reply::kPresent);
}

// Member k of shard s is node s + 5k, and runs on machine (s + k) mod 5.
TEST_F(MajorityTest, ShardsThatKeepAMajorityServeWhenTwoOfFiveMachinesAreLost) {
  form(5, 15);
  for (const auto& one : nodes_) {
    if ((one->index() % 5 + one->index() / 5) % 5 < 2) one->kill();
  }
  const auto is_served = [&](size_t shard) {
    const auto first = static_cast<uint16_t>(kSlotCount * shard / 5);
    const std::string key = keys_in({{first, static_cast<uint16_t>(first + 3000)}}, 1).front();
    return std::ranges::any_of(nodes_,
                               [&](const auto& one) { return admit_at(*one, key).has_value(); });
  };
  run(10 * settings_.node_timeout);
  for (const size_t shard : {1, 2, 3}) EXPECT_TRUE(is_served(shard)) << shard;
  for (const size_t shard : {0, 4}) EXPECT_FALSE(is_served(shard)) << shard;
}

// With form(5, 15), nodes s + 5 and s + 10 replicate node s.
TEST_F(MajorityTest, TheLastReplicaOfOneShardHoldsNoVotesThatAnotherShardNeeds) {
  form(5, 15);
  node(5).kill();
  run(3 * settings_.node_timeout);
  node(0).kill();
  run(3 * settings_.node_timeout);
  EXPECT_FALSE(remembered(node(2)).ownership.voted_over) << "no vote is open";
  node(1).kill();
  const auto is_promoted = [&](size_t index) { return !node(index).membership().primary(); };
  EXPECT_TRUE(
      run_until([&] { return is_promoted(6) || is_promoted(11); }, 3 * settings_.node_timeout));
  node(5).start();
  EXPECT_TRUE(run_until([&] { return is_promoted(5) || is_promoted(10); }, kFailoverMs));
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
  EXPECT_FALSE(run_until([&] { return admits(node(6)); }, 10'000));
  ASSERT_FALSE(has_row(node(6), key_));
  node(3).resume();
  ASSERT_EQ(await_leader(), &node(3));
  EXPECT_EQ(set_nx(node(3), key_), Reply::kPresent);
}

TEST_F(MajorityTest, WriteThatIsNotCommittedIsShownByNoReply) {
  form(3, 7);
  ASSERT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
  const std::vector<std::string> keys = keys_in({{0, 1000}}, 2);
  for (const bool writes : {false, true}) {
    const std::string& key = keys[writes ? 1 : 0];
    // The primary's lease lasts for a moment.
    cut(0, 3);
    cut(0, 6);
    ASSERT_TRUE(put(node(0), key).ok());
    EXPECT_EQ(get(node(0), other_key_), Reply::kPresent) << "its slot is committed";
    EXPECT_EQ(request(node(0), key, {WriteAcks::kMajority, writes}), Reply::kFailed) << writes;
    heal(0);
    ASSERT_TRUE(run_until([&] { return has_row(node(3), key) && admits(node(0)); }, kFailoverMs));
    EXPECT_EQ(get(node(0), key), Reply::kPresent);
    run(3 * settings_.node_timeout);
  }
}

TEST_F(MajorityTest, DeadPrimaryStaysAMemberWhenItsOldClaimHoldsForASlot) {
  form(3, 4);
  node(0).kill();
  ASSERT_EQ(await_leader(), &node(3));
  ASSERT_TRUE(drop_slot(node(3), 5000).ok());
  node(3).cluster().obey_membership();
  const auto has_old_claim = [&] { return node(3).membership().slots().owns_slots(node(0).id()); };
  ASSERT_TRUE(run_until(has_old_claim, kFailoverMs));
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
  const uint64_t term = node(0).cluster().replication().term;
  cut_off(2);
  run(10'000);
  EXPECT_TRUE(node(2).membership().primary());
  heal(2);
  run(3000);
  EXPECT_EQ(set_nx(node(0), key_, WriteAcks::kAll), Reply::kAbsent);
  EXPECT_EQ(node(0).cluster().replication().term, term) << "its return has disturbed nobody";
}

TEST_F(MajorityTest, MemberWithAnEmptyDiskDoesNotVouchForWhatItHasLost) {
  form(3, 7);
  cut(0, 6);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  node(3).kill();
  node(3).empty_disk();
  node(3).start();
  EXPECT_EQ(await_leader(), nullptr);
  heal(0);
  node(0).start();
  SimNode* const leader = await_leader();
  ASSERT_NE(leader, nullptr);
  EXPECT_EQ(set_nx(*leader, key_), Reply::kPresent);
}

TEST_F(MajorityTest, MembersOutliveARestartOfAllNodes) {
  form(1, 3);
  for (size_t i = 0; i < 3; ++i) node(i).lose_power();
  node(0).start();
  run(5000);
  EXPECT_EQ(set_nx(node(0), key_), Reply::kNotAdmitted);
  node(1).start();
  EXPECT_NE(await_leader(), nullptr);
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
  const uint64_t term = node(0).cluster().replication().term;
  node(4).kill();
  run(5000);
  ASSERT_EQ(members(0), 5u);
  forget(1, 4);
  ASSERT_TRUE(run_until([&] { return members(0) == 4 && all_are_members(); }, 5000));
  EXPECT_EQ(set_nx(node(0), key_, WriteAcks::kAll), Reply::kAbsent);
  EXPECT_EQ(node(0).cluster().replication().term, term);
}

TEST_F(MajorityTest, ForgottenReplicaIsElectedOnlyWhenItHasCaughtUp) {
  form(3, 4);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  forget(1, 3);
  ASSERT_TRUE(run_until([&] { return members(0) == 1; }, kFailoverMs));
  ASSERT_TRUE(erase(node(0), key_).ok());
  outrun_backlog(node(0), other_key_);  // so only a snapshot tells of the deletion
  node(0).kill();
  meet(1, 3);
  EXPECT_FALSE(run_until([&] { return node(3).serves(0); }, 10'000));
  node(0).start();
  ASSERT_TRUE(run_until([&] { return at_rest() && all_are_members(); }, kFailoverMs));
  ASSERT_TRUE(run_until([&] { return all_have_witnesses(); }, kFailoverMs));
  run(1000);
  node(0).kill();
  ASSERT_EQ(await_leader(), &node(3));
  EXPECT_EQ(get(node(3), key_), Reply::kAbsent);
}

TEST_F(MajorityTest, ReplicaThatRejoinsBeforeItsPrimaryHasForgottenItCountsAgain) {
  form(3, 4);
  cut(1, 0);
  cut(1, 2);
  forget(1, 3);
  meet(1, 3);
  run(3000);
  heal(1);
  run(10'000);
  EXPECT_TRUE(all_have_met() && all_are_members());
  EXPECT_EQ(members(0), 2u);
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

TEST_F(MajorityTest, ReplacedPrimaryFollowsItsSuccessorAndNotWhoTookItsLastSlot) {
  form(3, 4);
  const uint16_t last = node(0).membership().epochs().slots.ranges().back().last;
  node(0).kill();
  ASSERT_EQ(await_leader(), &node(3));
  for (const size_t index : {3, 1}) {
    ASSERT_TRUE(drop_slot(node(index), last).ok());
    node(index).cluster().obey_membership();
  }
  ASSERT_TRUE(node(1).membership().add_slots({{last, last}}, node(1).now()).ok());
  node(1).cluster().obey_membership();
  run(3000);
  node(0).start();
  ASSERT_TRUE(run_until([&] { return bool{node(0).membership().primary()}; }, kFailoverMs));
  EXPECT_EQ(node(0).membership().primary(), node(3).id());
}

TEST_F(MajorityTest, PrimaryThatKeepsOtherSlotsExecutesNoWriteThatItHasAdmittedBefore) {
  form(3, 3);
  const std::optional<testing::Admitted> admitted = admit_at(node(0), key_);
  ASSERT_TRUE(admitted);
  ASSERT_TRUE(drop_slot(node(0), slot_of(key_)).ok());
  node(0).cluster().obey_membership();
  ASSERT_FALSE(node(0).membership().epochs().slots.contains(slot_of(key_)));
  const auto write = [&](Tick& tick) { tick.put(0, key_, RowKind::kString, "v", 0); };
  EXPECT_TRUE(execute_admitted(*admitted, write).is(StatusCode::kUnavailable));
  run(100);
  EXPECT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
}

}  // namespace
}  // namespace syntropy

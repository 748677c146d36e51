// Shards of one and of two members, with and without a hosted witness.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "server/cluster/node_name.h"
#include "tests/server/cluster/quorum_scene.h"

namespace syntropy::testing {
namespace {

using LoneShardTest = QuorumScene;

TEST_F(LoneShardTest, OneMemberSyncsEachWriteAndServesAgainAfterAPowerCut) {
  settings_.sync = SyncPolicy::kEverySecond;
  form(1, 1);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  EXPECT_EQ(members(0), 1U);
  node(0).lose_power();
  node(0).start();
  ASSERT_TRUE(run_until([&] { return admits(node(0)); }, kFailoverMs));
  EXPECT_EQ(get(node(0), key_), Reply::kPresent);
}

TEST_F(LoneShardTest, TwoMembersWithoutAWitnessNeedEachOther) {
  form(1, 2);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  EXPECT_TRUE(has_durable(node(1), key_));
  EXPECT_EQ(node(0).cluster().gate().routing()->members.witness, "");
  for (const size_t lost : {1, 0}) {
    node(lost).kill();
    run(settings_.node_timeout);
    EXPECT_FALSE(run_until([&] { return admits(node(1 - lost)); }, 10'000)) << lost;
    node(lost).start();
    ASSERT_NE(await_leader(), nullptr);
  }
}

TEST_F(LoneShardTest, TheSurvivorOfTwoGoesOnAfterATakeover) {
  form(1, 2);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  run(3 * settings_.node_timeout);
  ASSERT_TRUE(node(1).membership().fail_over(FailoverMode::kTakeover, node(1).now()).ok());
  node(1).cluster().obey_membership();
  ASSERT_EQ(await_leader(), &node(1));
  EXPECT_EQ(set_nx(node(1), key_), Reply::kPresent);
  EXPECT_EQ(set_nx(node(1), other_key_), Reply::kAbsent);
}

// Node 3 is the replica of node 0.
class HostedWitnessTest : public QuorumScene {
 protected:
  void SetUp() override { form(3, 6); }

  // Null: the shard has no witness, as node 0 sees it.
  SimNode* host() {
    const NodeId id = node(0).membership().witness_host();
    const auto found =
        std::ranges::find_if(nodes_, [&](const auto& one) { return one->id() == id; });
    return found != nodes_.end() ? found->get() : nullptr;
  }
  void expect_failover_without_loss() {
    ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
    node(0).kill();
    ASSERT_EQ(await_leader(), &node(3));
    EXPECT_EQ(set_nx(node(3), key_), Reply::kPresent);
    EXPECT_EQ(set_nx(node(3), other_key_), Reply::kAbsent);
  }
};

TEST_F(HostedWitnessTest, ItRunsInAnotherShardAndClientsDoNotSeeIt) {
  ASSERT_NE(host(), nullptr);
  EXPECT_NE(host()->membership().shard(), node(0).membership().shard());
  const std::string address = host()->host() + ":" + std::to_string(SimNode::kPort);
  for (const size_t member : {0, 3})
    EXPECT_EQ(node(member).cluster().gate().routing()->members.witness, address);
  EXPECT_EQ(members(0), 2U);
  EXPECT_EQ(node(0).cluster().gate().routing()->nodes.size(), 6U);
  const Membership& membership = node(0).membership();
  EXPECT_EQ(node_name(membership, witness_id(host()->id(), membership.shard())),
            "the witness at " + address);
}

TEST_F(HostedWitnessTest, AFailoverLosesNothing) { expect_failover_without_loss(); }

TEST_F(HostedWitnessTest, WritesGoOnWithoutTheReplica) {
  node(3).kill();
  EXPECT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  run(10'000);
  EXPECT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
}

TEST_F(HostedWitnessTest, AReplicaThatLacksAWriteIsNotElectedEvenAfterAPowerCutOfTheHost) {
  SimNode& witness = *host();
  node(3).kill();
  run(3000);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  witness.lose_power();
  witness.start();
  node(3).start();
  EXPECT_EQ(await_leader(), nullptr);
  node(0).start();
  SimNode* const leader = await_leader();
  ASSERT_NE(leader, nullptr);
  EXPECT_EQ(get(*leader, key_), Reply::kPresent);
}

TEST_F(HostedWitnessTest, ALostWitnessIsReplaced) {
  SimNode* const lost = host();
  lost->kill();
  ASSERT_TRUE(run_until([&] { return host() != nullptr && host() != lost; }, kFailoverMs));
  run(3 * settings_.node_timeout);
  expect_failover_without_loss();
}

TEST_F(HostedWitnessTest, AThirdNodeTakesItsPlace) {
  ASSERT_TRUE(node(4).membership().replicate(node(0).id(), node(4).now()).ok());
  node(4).cluster().obey_membership();
  const auto has_three_nodes = [&] {
    return members(0) == 3 && node(0).membership().group().state().config.nodes().size() == 3;
  };
  ASSERT_TRUE(run_until(has_three_nodes, kFailoverMs));
  EXPECT_EQ(node(0).cluster().gate().routing()->members.witness, "");
}

TEST_F(HostedWitnessTest, AnEarlyReplyThatAFailoverLosesIsSetAside) {
  cut_off(0);
  ASSERT_EQ(set_nx(node(0), key_, WriteAcks::kOne), Reply::kAbsent);
  ASSERT_TRUE(run_until([&] { return admits(node(3)); }, kFailoverMs));
  heal(0);
  ASSERT_TRUE(run_until([&] { return node(0).membership().primary() && at_rest(); }, kFailoverMs));
  EXPECT_EQ(get(node(3), key_), Reply::kAbsent);
  EXPECT_TRUE(node(3).keys_set_aside().contains(key_));
}

}  // namespace
}  // namespace syntropy::testing

// Shards of two, and the witnesses that nodes of other shards run for them.
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/membership/small_cluster.h"

namespace syntropy {
namespace {

// Nodes 0 to 2 are primaries, and 3 to 5 their replicas. A replica is on the host after its primary's.
class HostedWitnessTest : public ::testing::Test {
 protected:
  static constexpr size_t kNodes = 6;
  static size_t host_of(size_t node) { return node < 3 ? node : (node + 1) % 3; }

  void SetUp() override {
    cluster.meet_all();
    cluster.run_for(3000);
    const SlotRange thirds[] = {{0, 5460}, {5461, 10922}, {10923, 16383}};
    for (size_t i = 0; i < kNodes; ++i) {
      Membership& node = cluster.node(i);
      node.set_host("host" + std::to_string(host_of(i)), cluster.now());
      ASSERT_TRUE(i < 3 ? node.add_slots({thirds[i]}, cluster.now()).ok()
                        : node.replicate(cluster.id(i - 3), cluster.now()).ok());
      cluster.settle(i);
    }
    cluster.run_for(3000);
  }

  /// kNodes if the shard of that primary has no witness.
  size_t witness_of(size_t primary) {
    size_t node = 0;
    while (node < kNodes && cluster.id(node) != cluster.node(primary).witness_host()) ++node;
    return node;
  }
  bool leads(size_t node) { return cluster.node(node).group().leadership().has_majority; }
  void each_on_host(size_t host, void (SmallCluster::*act)(size_t)) {
    for (size_t i = 0; i < kNodes; ++i) {
      if (host_of(i) == host) (cluster.*act)(i);
    }
  }

  SmallCluster cluster{kNodes};
};

TEST_F(HostedWitnessTest, EachShardOfTwoGetsAWitnessOnTheThirdHost) {
  for (size_t primary = 0; primary < 3; ++primary) {
    ASSERT_LT(witness_of(primary), kNodes);
    EXPECT_EQ(host_of(witness_of(primary)), (primary + 2) % 3);
    EXPECT_EQ(cluster.node(primary).group().state().config.members.size(), 3u);
    EXPECT_EQ(cluster.node(primary).members().size(), kNodes) << "gossip knows no witness";
  }
}

TEST_F(HostedWitnessTest, EveryShardLeadsAfterTheLossOfEachHostInTurn) {
  const auto all_lead = [&] {
    size_t leaders = 0;
    for (size_t i = 0; i < kNodes; ++i) leaders += cluster.is_alive(i) && leads(i) ? 1 : 0;
    return leaders == 3;
  };
  for (const size_t host : {0, 1, 2, 1, 0}) {
    each_on_host(host, &SmallCluster::kill);
    cluster.run_for(4000);
    ASSERT_TRUE(all_lead()) << "without host " << host;
    each_on_host(host, &SmallCluster::restart);
    cluster.run_for(6000);
  }
}

TEST_F(HostedWitnessTest, WitnessElectsNoReplicaThatIsBehindItsMark) {
  Membership& host = cluster.node(witness_of(0));
  const Term term = cluster.node(0).group().leadership().term;
  cluster.kill(0);
  host.set_witness_mark(cluster.node(3).shard(), {term, 101, true});
  EXPECT_FALSE(cluster.run_until([&] { return !cluster.node(3).primary(); }, 10'000));
  cluster.set_replication(3, 101);
  EXPECT_TRUE(cluster.run_until([&] { return leads(3); }, 10'000));
}

// The witness may have caught up long before its host does, and a restart takes nothing from it.
TEST_F(HostedWitnessTest, WitnessVotesAfterARestartOfAHostThatHasYetToCatchUp) {
  const size_t host = witness_of(0);
  MembershipState catching_up = cluster.stored(host);
  catching_up.shard.recovering = true;
  cluster.kill(0);
  cluster.restart_with(host, catching_up);
  EXPECT_TRUE(cluster.run_until([&] { return leads(3); }, 10'000));
}

TEST_F(HostedWitnessTest, WitnessWhoseHostHasADamagedLogElectsNobody) {
  const size_t host = witness_of(0);
  // This is how StateStore loads the state from a damaged disk.
  MembershipState damaged = cluster.stored(host);
  damaged.shard.recovering = true;
  for (ShardState& witness : damaged.witnesses) witness.recovering = true;
  cluster.kill(0);
  cluster.restart_with(host, damaged);
  EXPECT_FALSE(cluster.run_until([&] { return !cluster.node(3).primary(); }, 10'000));
}

TEST_F(HostedWitnessTest, LostWitnessIsReplacedAndEndsWhenItsHostReturns) {
  const size_t former = witness_of(0);
  const NodeId shard = cluster.node(0).shard();
  cluster.kill(former);
  ASSERT_TRUE(cluster.run_until([&] { return witness_of(0) != former && witness_of(0) < kNodes; }));
  cluster.restart(former);
  EXPECT_TRUE(cluster.run_until(
      [&] { return !cluster.node(former).hosted_witnesses().promise(shard); }, 60'000));
}

TEST_F(HostedWitnessTest, WitnessThatOthersReachAndThePrimaryDoesNotIsReplaced) {
  const size_t former = witness_of(0);
  cluster.cut(0, former);
  EXPECT_TRUE(cluster.run_until([&] { return witness_of(0) != former && witness_of(0) < kNodes; }));
}

TEST_F(HostedWitnessTest, WitnessLeavesWithTheSecondMember) {
  cluster.kill(3);
  ASSERT_TRUE(cluster.node(0).forget(cluster.id(3), cluster.now()).ok());
  cluster.settle(0);
  const std::vector<NodeId> alone = {cluster.id(0)};
  EXPECT_TRUE(
      cluster.run_until([&] { return cluster.node(0).group().state().config.nodes() == alone; }));
  EXPECT_TRUE(leads(0));
}

TEST(HostedWitnesses, ADataNodeWithAWitnessOfItsOwnGetsNoSecondOne) {
  SmallCluster cluster(3);
  MembershipOptions options;
  options.detector.node_timeout = 1000;
  options.place.is_witness = true;
  cluster.node(1).set_options(options, cluster.now());
  cluster.meet_all();
  cluster.run_for(3000);
  ASSERT_TRUE(cluster.node(0).add_slots(SlotRanges::all(), cluster.now()).ok());
  cluster.settle(0);
  ASSERT_TRUE(cluster.node(1).replicate(cluster.id(0), cluster.now()).ok());
  cluster.settle(1);
  cluster.run_for(6000);
  const ShardConfig& config = cluster.node(0).group().state().config;
  EXPECT_TRUE(config.contains(cluster.id(1)));
  EXPECT_EQ(config.nodes().size(), 2U);
}

TEST(HostedWitnesses, AreReadAsWrittenAndACutOneIsRefused) {
  SeededRandom random(1);
  const std::vector<ShardState> states = {{NodeId::random(random), 7}, {NodeId::random(random), 9}};
  const std::string bytes = encode_witnesses(states);
  EXPECT_EQ(*decode_witnesses(bytes), states);
  EXPECT_FALSE(decode_witnesses(bytes.substr(0, bytes.size() - 1)).ok());
}

}  // namespace
}  // namespace syntropy

// Seed names with several addresses, clusters that grow by themselves, and shards that keep their size.
#include <map>
#include <set>

#include "tests/server/cluster/quorum_scene.h"

namespace syntropy::testing {
namespace {

using ShardSizes = std::multiset<size_t>;

class FormingScene : public QuorumScene {
 protected:
  void add_nodes(size_t count) {
    for (const size_t end = nodes_.size() + count; nodes_.size() < end;) {
      const size_t index = nodes_.size();
      nodes_.push_back(std::make_unique<SimNode>(index, network_, settings_, index + 1, watch_));
    }
  }
  void start_all() {
    for (const auto& one : nodes_) {
      if (!one->up()) one->start();
    }
    run(15'000);
  }
  // Of the nodes that are up. A node that waits counts as a shard of one.
  ShardSizes shard_sizes() {
    std::map<NodeId, size_t> by_shard;
    for (const auto& one : nodes_) {
      if (one->up()) ++by_shard[one->membership().shard()];
    }
    ShardSizes sizes;
    for (const auto& [shard, size] : by_shard) sizes.insert(size);
    return sizes;
  }
  std::vector<NodeId> shards_by_node() {
    std::vector<NodeId> shards;
    shards.reserve(nodes_.size());
    for (const auto& one : nodes_) shards.push_back(one->membership().shard());
    return shards;
  }
  size_t a_replica_outside(const NodeId& shard) {
    for (const auto& one : nodes_) {
      if (one->membership().primary() && one->membership().shard() != shard) return one->index();
    }
    ADD_FAILURE() << "there is no such replica";
    return 0;
  }
};

class OneSeedName : public FormingScene {
 protected:
  OneSeedName() {
    settings_.dns = &dns_;
    settings_.formation.shape = {"shop", 1, 0};
    settings_.formation.seeds = {{kName, SimNode::kPort, SimNode::kBusPort}};
    add_nodes(3);
  }
  void list_hosts(size_t count, std::vector<std::string> hosts = {}) {
    for (size_t i = 0; i < count; ++i) hosts.push_back(node(i).host());
    dns_.set_all(kName, hosts);
  }
  void expect_one_set() {
    ASSERT_TRUE(all_have_met() && at_rest() && all_are_members());
    EXPECT_EQ(shard_sizes(), ShardSizes{3});
    for (const auto& one : nodes_) {
      EXPECT_TRUE(one->cluster().seed_problems().empty());
      EXPECT_TRUE(one->membership().group().known().others_in_seat_of(one->id()).empty());
    }
  }

  static constexpr const char* kName = "shop.example";
  MemoryDns dns_{network_};
};

TEST_F(OneSeedName, FoundsNothingUntilEachAddressHasAnswered) {
  list_hosts(3);
  node(0).start();
  node(1).start();
  run(10'000);
  EXPECT_FALSE(node(0).membership().slots().owner(0) || node(1).membership().slots().owner(0));
  ASSERT_EQ(node(0).cluster().seed_problems().size(), 1U);
  EXPECT_NE(node(0).cluster().seed_problems()[0].text.find(" at " + node(2).host()),
            std::string::npos);
  start_all();
  expect_one_set();
}

TEST_F(OneSeedName, NeedsNoAnswerFromTheOtherAddressFamily) {
  list_hosts(3, {"fd00::1"});
  start_all();
  expect_one_set();
}

TEST_F(OneSeedName, IsNoSeatOnceItHasLedToSeveralNodes) {
  for (size_t i = 0; i < 3; ++i) {
    list_hosts(i + 1);
    node(i).start();
    run(8000);
  }
  expect_one_set();
  for (const auto& one : nodes_) EXPECT_EQ(one->membership().place_of(one->id()).seed, 0U);
}

class HandMadeShards : public FormingScene {
 protected:
  // Nodes 3 and 6 are the replicas of node 0.
  void cut_off_replicas(TimeMs ms) {
    settings_.formation.migration_barrier = 1;
    // A replica that is promoted in the shard to which it has moved stays there.
    for (const size_t index : {4, 5, 7, 8}) settings_.places[index].priority = 0;
    form(3, 9);
    before_ = shards_by_node();
    cut_off(3);
    cut_off(6);
    run(ms);
  }
  std::vector<NodeId> before_;
};

TEST_F(HandMadeShards, NoReplicaLeavesForAShortCut) {
  cut_off_replicas(10'000);
  EXPECT_EQ(shards_by_node(), before_);
}

TEST_F(HandMadeShards, AReplicaReturnsAfterALongCut) {
  cut_off_replicas(25'000);
  ASSERT_EQ(shard_sizes(), (ShardSizes{2, 3, 4}));
  heal(3);
  heal(6);
  run(25'000);
  EXPECT_EQ(shards_by_node(), before_);
}

class DeclaredShards : public FormingScene {
 protected:
  void form_declared(uint32_t shards) {
    settings_.formation.migration_barrier = 1;
    settings_.declare({"", shards, 2}, 3);
    add_nodes(size_t{3} * shards);
    start_all();
    ASSERT_TRUE(all_have_met() && at_rest() && all_are_members());
  }
};

TEST_F(DeclaredShards, ASpareNodeTakesOnlyThePlaceOfAMemberThatIsGone) {
  form_declared(2);
  add_nodes(1);
  start_all();
  const size_t replica = a_replica_outside({});
  cut_off(replica);
  run(7000);
  EXPECT_FALSE(node(6).membership().primary());
  run(10'000);
  EXPECT_EQ(node(6).membership().shard(), node(replica).membership().shard());
}

TEST_F(DeclaredShards, AShardWithTooManyNodesGivesOneToAShardWithTooFew) {
  form_declared(2);
  add_nodes(1);
  start_all();
  const size_t returning = a_replica_outside({});
  const size_t lost = a_replica_outside(node(returning).membership().shard());
  node(returning).kill();
  run(20'000);
  start_all();
  ASSERT_EQ(shard_sizes(), (ShardSizes{3, 4}));
  node(lost).kill();
  run(25'000);
  EXPECT_EQ(shard_sizes(), (ShardSizes{3, 3}));
}

TEST_F(DeclaredShards, ANodeWithANewDiskReturnsToItsOwnShard) {
  form_declared(2);
  const std::vector<NodeId> before = shards_by_node();
  const size_t first = a_replica_outside({});
  const size_t second = a_replica_outside(before[first]);
  for (const auto& [emptied, down] : {std::pair(first, second), std::pair(second, first)}) {
    node(emptied).kill();
    node(down).kill();
    run(15'000);
    node(emptied).new_disk();
    node(emptied).start();
    run(10'000);
    start_all();
    EXPECT_EQ(shards_by_node(), before);
  }
}

TEST_F(DeclaredShards, AShardWithoutSlotsKeepsItsPrimaryWhileItsReplicasAreSilent) {
  form_declared(1);
  settings_.formation.shape.shards = 2;
  add_nodes(3);
  start_all();
  for (const size_t index : {3, 4, 5}) {
    if (node(index).membership().primary()) node(index).kill();
  }
  run(4000);
  add_nodes(3);
  for (const size_t index : {6, 7, 8}) node(index).start();
  run(4000);
  start_all();
  EXPECT_EQ(shard_sizes(), (ShardSizes{1, 1, 1, 3, 3}));
}

TEST_F(DeclaredShards, NewNodesMakeAShardWhenThereAreEnoughOfThem) {
  form_declared(1);
  settings_.formation.shape.shards = 2;
  add_nodes(2);
  start_all();
  EXPECT_EQ(shard_sizes(), (ShardSizes{1, 1, 3}));
  add_nodes(1);
  start_all();
  EXPECT_EQ(shard_sizes(), (ShardSizes{3, 3}));
  EXPECT_EQ(node(0).membership().slots().owner_count(), 1U);
  add_nodes(3);
  start_all();
  EXPECT_EQ(shard_sizes(), (ShardSizes{1, 1, 1, 3, 3}));
}

TEST_F(DeclaredShards, ThePrimaryOfAGrowingSetTakesNoNodeOfTheNextShard) {
  settings_.places[0].priority = 1;
  settings_.declare({"shop", 1, 2}, 3);
  add_nodes(3);
  start_all();
  settings_.formation.shape = {"", 2, 2};
  node(1).configure();
  add_nodes(3);
  start_all();
  EXPECT_EQ(shard_sizes(), (ShardSizes{1, 1, 1, 3}));
  node(0).configure();
  node(2).configure();
  run(15'000);
  EXPECT_EQ(shard_sizes(), (ShardSizes{3, 3}));
}

}  // namespace
}  // namespace syntropy::testing

// A replica that compares its rows stays electable, so the shard survives the loss of its primary.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <set>
#include <string>

#include "storage/types/set.h"
#include "tests/server/cluster/quorum_scene.h"
#include "tests/simulation/long_writes.h"

namespace syntropy::testing {
namespace {

class StagedCopy : public QuorumScene {
 protected:
  using LinkState = ReplicationStatus::Link::State;

  // Node 0 becomes the primary, and commits `key_`.
  void SetUp() override {
    settings_.part_limits.elements = 12;
    settings_.staged_bytes = 8 * 1024;
    form(1, 3);
    ASSERT_TRUE(run_until([&] { return admits(node(0)); }, kFailoverMs));
    ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
    run(1000);
  }

  void write(const std::function<void(Tick&)>& command) {
    ASSERT_TRUE(node(0).write(node(0).generation(), command).ok());
  }
  void put_keys(const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) ASSERT_TRUE(put(node(0), prefix + std::to_string(i)).ok());
  }
  /// The primary gets writes that no replica has, and all members restart. So the primary leads again, and
  /// its backlog has none of these writes.
  void restart_ahead_of_replicas() {
    for (const size_t replica : {1, 2}) node(replica).kill();
    put_keys("uncommitted", 20);
    run(50);
    node(0).kill();
    for (const auto& member : nodes_) member->start();
  }
  /// The primary runs `writes` while it is cut off. Returns its successor, when the link is whole again.
  SimNode& replace_after(const std::function<void()>& writes) {
    cut_off(0);
    writes();
    SimNode* const heir = await_heir(1, 2);
    EXPECT_NE(heir, nullptr);
    heal(0);
    return heir != nullptr ? *heir : node(1);
  }

  LinkState link_of(size_t index) { return node(index).cluster().replication().primary.state; }
  bool owes(size_t index) { return node(index).log().position().owed.has_value(); }
  /// Returns whether the replica has owed rows at any moment. No check has mended a row by then.
  bool await_copy(size_t index, SimNode& primary) {
    bool has_owed = false;
    const auto is_in_sync = [&] {
      has_owed = has_owed || owes(index);
      return node(index).log().position() == primary.log().position() &&
             link_of(index) == LinkState::kConnected;
    };
    EXPECT_TRUE(run_until(is_in_sync, kFailoverMs));
    EXPECT_EQ(node(index).keyspace().key_count(0), primary.keyspace().key_count(0));
    EXPECT_EQ(scan(node(index).engine(), {}, kRowKeysEnd), scan(primary.engine(), {}, kRowKeysEnd));
    return has_owed;
  }
  void expect_heir_with_commit() {
    const auto has_heir = [&] { return admits(node(1)) || admits(node(2)); };
    ASSERT_TRUE(run_until(has_heir, 5 * settings_.node_timeout));
    EXPECT_EQ(set_nx(admits(node(1)) ? node(1) : node(2), key_), Reply::kPresent);
  }
};

TEST_F(StagedCopy, ShardGoesOnIfItsPrimaryIsLostWhileBothReplicasCompare) {
  restart_ahead_of_replicas();
  const auto both_compare = [&] {
    return link_of(1) == LinkState::kSyncing && link_of(2) == LinkState::kSyncing;
  };
  // On slow links the copies overlap, and they have begun to store when the primary goes.
  for (const size_t replica : {1, 2})
    network_.set_link(node(0).host(), node(replica).host(), 40, 40);
  // The replica that begins first stands still until the other one has begun.
  const auto compares = [&](size_t index) { return link_of(index) == LinkState::kSyncing; };
  ASSERT_TRUE(run_until([&] { return compares(1) || compares(2); }, kFailoverMs));
  SimNode& first = node(compares(1) ? 1 : 2);
  first.stop();
  ASSERT_TRUE(run_until(both_compare, kFailoverMs));
  first.resume();
  run(20);
  ASSERT_TRUE(both_compare());
  cut_off(0);
  expect_heir_with_commit();
}

TEST_F(StagedCopy, ReplicaThatIsBehindOwesNoRowAtAnyMoment) {
  restart_ahead_of_replicas();
  ASSERT_TRUE(run_until([&] { return link_of(1) == LinkState::kSyncing; }, kFailoverMs));
  EXPECT_FALSE(await_copy(1, node(0)));
  EXPECT_TRUE(has_row(node(1), "uncommitted19"));
}

TEST_F(StagedCopy, ReplacedPrimaryTakesItsWritesBackInOneCommit) {
  std::set<std::string> members;
  for (int i = 0; i < 20; ++i) {
    const std::string_view names[] = {*members.insert(std::to_string(i)).first};
    write([&](Tick& tick) { add_members(tick, 0, other_key_, names); });
  }
  run(1000);
  SimNode& heir = replace_after([&] {
    ASSERT_TRUE(erase(node(0), key_).ok());
    ASSERT_TRUE(erase(node(0), other_key_).ok());
    put_keys("uncommitted", 20);
  });
  EXPECT_FALSE(await_copy(0, heir));
  EXPECT_EQ(members_at(node(0), other_key_), members) << "the parts must come back to life";
}

TEST_F(StagedCopy, ReplacedPrimaryWithTooManyWritesDiscardsThemInPlace) {
  SimNode& heir = replace_after([&] { put_keys("uncommitted", 500); });
  EXPECT_TRUE(await_copy(0, heir));
}

TEST_F(StagedCopy, ReplacedPrimaryThatIsFarBehindDiscardsItsWritesInPlace) {
  SimNode& heir = replace_after([&] { put_keys("uncommitted", 20); });
  cut_off(0);
  ASSERT_TRUE(run_until([&] { return admits(heir); }, kFailoverMs));
  for (const std::string& key : keys_in(SlotRanges::all(), 500)) ASSERT_TRUE(put(heir, key).ok());
  heal(0);
  EXPECT_TRUE(await_copy(0, heir));
}

TEST_F(StagedCopy, ReplacedPrimaryThatHasFlushedCopiesInPlace) {
  SimNode& heir = replace_after([&] { write([](Tick& tick) { tick.flush_db(0); }); });
  EXPECT_TRUE(await_copy(0, heir));
}

TEST_F(StagedCopy, ReplicaThatCopiesInPlaceVotesForTheOneWithAllCommits) {
  node(2).kill();
  put_keys("committed", 500);
  ASSERT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
  restart_ahead_of_replicas();
  ASSERT_TRUE(run_until([&] { return owes(2); }, kFailoverMs));
  cut_off(0);
  ASSERT_TRUE(run_until([&] { return admits(node(1)); }, kFailoverMs));
  EXPECT_EQ(set_nx(node(1), other_key_), Reply::kPresent);
}

}  // namespace
}  // namespace syntropy::testing

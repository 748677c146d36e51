// What a failover leaves out, although a client may have seen it acknowledged, is set aside by whole nodes.
// KeyspaceStoreTest in tests/server/follow has the rules for single rows.
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "tests/server/cluster/quorum_scene.h"
#include "tests/simulation/feed_clients.h"
#include "tests/support/feed_copy.h"

namespace syntropy::testing {
namespace {

class SetAsideTest : public QuorumScene {
 protected:
  using Keys = std::set<std::string>;

  /// A link that heals delivers what was sent into it, so node 0 stays cut off until it is replaced.
  void replace_node_0() {
    node(0).kill();
    ASSERT_NE(await_leader(), nullptr);
    heal(0);
  }
  /// Node 0 answers a write of `key_` early while it is cut off. It is killed, and replaced.
  void lose_early_reply() {
    ASSERT_TRUE(run_until([&] { return admits(node(0)); }, kFailoverMs));
    ASSERT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
    run(kCommitStoredMs);
    cut_off(0);
    ASSERT_EQ(set_nx(node(0), key_, WriteAcks::kOne), Reply::kAbsent);
    replace_node_0();
  }
  void take_over(size_t index) {
    run(3 * settings_.node_timeout);
    ASSERT_TRUE(
        node(index).membership().fail_over(FailoverMode::kTakeover, node(index).now()).ok());
    node(index).cluster().obey_membership();
    ASSERT_TRUE(run_until([&] { return admits(node(index)); }, kFailoverMs));
  }
  bool has_rejoined(size_t index) { return node(index).membership().primary() && at_rest(); }
  void rejoin(size_t index) {
    node(index).start();
    ASSERT_TRUE(run_until([&] { return has_rejoined(index); }, kFailoverMs));
    run(500);
  }
  void expect_only_set_aside(const Keys& keys) {
    for (const auto& one : nodes_) {
      if (!one->up()) continue;
      EXPECT_EQ(one->keys_set_aside(), keys) << one->name();
      for (const std::string& key : keys) EXPECT_FALSE(has_row(*one, key)) << one->name();
    }
  }
};

TEST_F(SetAsideTest, AnEarlyReplyThatAFailoverLosesIsSetAsideAfterARestart) {
  form(1, 3);
  lose_early_reply();
  SimNode* const heir = await_heir(1, 2);
  ASSERT_NE(heir, nullptr);
  ASSERT_TRUE(run_until([&] { return admits(*heir); }, kFailoverMs));
  ASSERT_TRUE(put(*heir, other_key_).ok());  // so the former primary's row is stale
  rejoin(0);
  expect_only_set_aside({key_});
  EXPECT_EQ(heir->keyspace().set_aside().rollbacks, 0U);
}

TEST_F(SetAsideTest, WhatATakeoverLeavesOutIsSetAside) {
  form(1, 3);
  ASSERT_TRUE(run_until([&] { return admits(node(0)); }, kFailoverMs));
  cut_off(2);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  node(1).kill();  // before it hears that the write is committed
  take_over(2);
  heal(2);
  rejoin(1);
  expect_only_set_aside({key_});
  EXPECT_EQ(node(2).keyspace().set_aside().rollbacks, 0U);
}

TEST_F(SetAsideTest, AReplicaWithAPartOfASnapshotLeadsAfterATakeover) {
  form(1, 2);
  ASSERT_TRUE(run_until([&] { return admits(node(0)); }, kFailoverMs));
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  ASSERT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
  ASSERT_TRUE(run_until([&] { return node(1).is_level_with(node(0)); }, kFailoverMs));
  run(kCommitStoredMs);
  node(0).kill();
  node(1).kill();
  ASSERT_TRUE(node(1).disk().open().ok());
  const std::string row_key = row_key_of(key_);
  const TableRecord erased{row_key, std::nullopt};
  ASSERT_TRUE(node(1).log().begin_install().ok());
  ASSERT_TRUE(node(1).log().write_to_tables({&erased, 1}).ok() && node(1).engine().flush().ok());
  node(1).disk().kill();
  node(1).start();
  take_over(1);
  EXPECT_EQ(get(node(1), other_key_), Reply::kPresent);
  rejoin(0);
  expect_only_set_aside({key_});
}

TEST_F(SetAsideTest, AnEntryThatOnlyAReplacedPrimaryHasIsPassedOn) {
  form(1, 5);
  lose_early_reply();
  SimNode* heir = await_leader();
  ASSERT_NE(heir, nullptr);
  SimNode& first_heir = *heir;
  node(0).start();
  ASSERT_TRUE(
      run_until([&] { return first_heir.keyspace().set_aside().entries != 0; }, kFailoverMs));
  for (size_t other = 1; other < nodes_.size(); ++other) cut(first_heir.index(), other);
  ASSERT_TRUE(run_until([&] { return !has_durable(node(0), key_); }, kFailoverMs));
  node(0).kill();
  first_heir.kill();
  heir = await_leader();
  ASSERT_NE(heir, nullptr);
  heal(first_heir.index());
  ASSERT_TRUE(heir->set_aside().empty());
  rejoin(first_heir.index());
  expect_only_set_aside({key_});
}

TEST_F(SetAsideTest, AtTheLimitTheNodeKeepsItsRowsAndWaits) {
  form(1, 3);
  lose_early_reply();
  SimNode* const heir = await_heir(1, 2);
  ASSERT_NE(heir, nullptr);
  run(1000);
  heir->keyspace().shared().set_aside.bytes = kMaxSetAsideBytes;
  node(0).start();
  EXPECT_FALSE(run_until([&] { return has_rejoined(0); }, 5000));
  EXPECT_TRUE(has_durable(node(0), key_));
  ASSERT_TRUE(count_set_aside(heir->keyspace()).ok());
  ASSERT_TRUE(run_until([&] { return has_rejoined(0); }, kFailoverMs));
  run(500);
  expect_only_set_aside({key_});
}

// Node 3 replicates node 0.
TEST_F(SetAsideTest, AShardKeepsItsLastSlotsUntilItsEntriesAreDropped) {
  form(3, 4);
  lose_early_reply();
  ASSERT_TRUE(run_until([&] { return admits(node(3)); }, kFailoverMs));
  rejoin(0);
  const auto moves_all = [&] {
    node(3).cluster().mover().start(node(3).membership().epochs().slots, node(1).id());
    return run_until([&] { return node(1).serves(0); }, 5000);
  };
  ASSERT_FALSE(moves_all());
  const auto drop = [](Tick& tick) { (void)drop_set_aside(tick, list_set_aside(tick)->at(0).id); };
  ASSERT_TRUE(node(3).write(node(3).generation(), drop).ok());
  run(1000);
  EXPECT_TRUE(moves_all());
}

// The salvaged member has a 6 that was never committed. To set it aside changes no key, so it is no event.
TEST_F(SetAsideTest, AFeedRepeatsNoValueWhenASalvagedMemberSetsARowAside) {
  form(1, 3);
  ASSERT_TRUE(run_until([&] { return admits(node(0)); }, kFailoverMs));
  ASSERT_TRUE(node(0).write(node(0).generation(), create_simulated_feeds).ok());
  run(1000);
  const auto count = [&](SimNode& at) {
    const auto increment = [&](Tick& tick) { EXPECT_TRUE(tick.increment(0, key_, 1).ok()); };
    ASSERT_TRUE(at.write(at.generation(), increment).ok());
    run(100);
  };
  for (int i = 0; i < 5; ++i) count(node(0));
  run(kCommitStoredMs);
  cut_off(0);
  count(node(0));
  replace_node_0();
  node(0).lose_rows(1001, 1002, nullptr, /*own_too=*/false);
  SimNode* const heir = await_heir(1, 2);
  ASSERT_NE(heir, nullptr);
  rejoin(0);
  ASSERT_EQ(heir->keys_set_aside(), Keys{key_});
  count(*heir);

  std::string values;
  for (const FeedItem& entry : read_feed(heir->keyspace(), 0, kWholeFeed)) {
    if (field_of(entry, "key") == key_) values += field_of(entry, "value");
  }
  EXPECT_EQ(values, "123456");
}

}  // namespace
}  // namespace syntropy::testing

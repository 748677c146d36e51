#include "server/cluster/state_store.h"

#include <gtest/gtest.h>

#include "storage/engine/commit_log.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/logged_memory_engine.h"
#include "tests/support/memory_disk.h"

namespace syntropy {
namespace {

using Keep = StateStore::Keep;

class StateStoreTest : public ::testing::Test {
 protected:
  StateStoreTest() : random_(1), states_(engine_) {
    membership_.id = NodeId::random(random_);
    membership_.store = 7;
  }

  SeededRandom random_;
  LoggedMemoryEngine engine_;
  StateStore states_;
  MembershipState membership_;
};

TEST_F(StateStoreTest, WhatIsSavedOutlivesTheLossOfPower) {
  membership_.ownership.last_vote_epoch = 8;
  membership_.lost_clock = 77;
  ASSERT_TRUE(states_.save(membership_, Keep::kRows).ok());
  engine_.lose_unsynced();
  const auto stored = states_.load();
  ASSERT_TRUE(stored.ok() && *stored);
  EXPECT_EQ((*stored)->membership.ownership.last_vote_epoch, 8u);
  EXPECT_EQ((*stored)->membership.lost_clock, 77u);
  EXPECT_EQ((*stored)->joining, Keep::kRows);
  engine_.fail_next_sync(Status::io_error("the disk fails"));
  EXPECT_FALSE(states_.save(membership_, Keep::kLog).ok());
}

TEST_F(StateStoreTest, StateIsDurableOnlyWithTheRowsBeforeIt) {
  testing::MemoryDisk disk(1, nullptr);
  ASSERT_TRUE(testing::put(disk.engine(), "a row of a slot that has come", "v").ok());
  ASSERT_TRUE(StateStore(disk.engine()).save(membership_, Keep::kLog).ok());
  disk.lose_all_unsynced();
  EXPECT_TRUE(StateStore(disk.engine()).load()->has_value());
  EXPECT_EQ(testing::get(disk.engine(), "a row of a slot that has come"), "v");
}

TEST_F(StateStoreTest, FollowerStoresItsVoteAndLeavesItsLogAlone) {
  testing::MemoryDisk disk(1, nullptr, {.is_member = true});
  const uint64_t end = disk.engine().log()->state().end;
  membership_.shard.promised = 9;
  membership_.shard.shard = membership_.id;
  ASSERT_TRUE(StateStore(disk.engine()).save(membership_, Keep::kLog).ok());
  EXPECT_EQ(disk.engine().log()->state().end, end);
  disk.lose_all_unsynced();
  ASSERT_TRUE(disk.open().ok());
  EXPECT_EQ((**StateStore(disk.engine()).load()).membership.shard.promised, 9U);
}

TEST_F(StateStoreTest, StoreThatHasLostRowsIsAnotherOneOfTheSameNode) {
  ASSERT_TRUE(states_.save(membership_, Keep::kLog).ok());
  const auto node = states_.lose_rows(random_);
  ASSERT_TRUE(node.ok());
  EXPECT_EQ(*node, membership_.id);
  const auto stored = states_.load();
  ASSERT_TRUE(stored.ok() && *stored);
  EXPECT_EQ((*stored)->membership.id, membership_.id);
  EXPECT_NE((*stored)->membership.store, 7u);
  EXPECT_TRUE((*stored)->membership.shard.recovering);
  EXPECT_EQ(engine_.log()->position().offset, 0U);
}

TEST_F(StateStoreTest, RowsThatWereToGoBeforeItFollowsAreNotSetAside) {
  ASSERT_TRUE(states_.save(membership_, Keep::kNothing).ok());
  ASSERT_TRUE(states_.lose_rows(random_).ok());
  EXPECT_EQ((**states_.load()).joining, Keep::kNothing);
}

TEST_F(StateStoreTest, SalvagedLogHasNothingInCommonWithItsFormerSelf) {
  ASSERT_TRUE(states_.save(membership_, Keep::kLog).ok());
  ASSERT_TRUE(testing::put(engine_, "a row", "v").ok());
  const LogPosition before = engine_.log()->position();
  ASSERT_TRUE(states_.lose_rows(random_).ok());
  engine_.lose_unsynced();
  EXPECT_EQ(testing::get(engine_, "a row"), "v");
  EXPECT_EQ(engine_.log()->position().common_offset(before), std::nullopt);
}

TEST_F(StateStoreTest, JoiningRecordsOfVersionOneAreRead) {
  ASSERT_TRUE(states_.save(membership_, Keep::kLog).ok());
  const auto load_with = [this](const std::string& record) {
    EXPECT_TRUE(engine_.put_own("cluster/joining", record).ok());
    return states_.load();
  };
  EXPECT_EQ((**load_with("\x03")).joining, Keep::kNothing);
  EXPECT_EQ((**load_with("\x04")).joining, Keep::kRows);
  EXPECT_TRUE(load_with("\x05").status().is(StatusCode::kCorruption));
}

TEST_F(StateStoreTest, HostedWitnessesAreKeptAndRecoverAfterALossOfRows) {
  ShardState witness;
  witness.shard = NodeId::random(random_);
  witness.promised = 9;
  witness.recovering = false;
  membership_.witnesses = {witness};
  ASSERT_TRUE(states_.save(membership_, Keep::kLog).ok());
  EXPECT_EQ((**states_.load()).membership.witnesses, std::vector{witness});
  ASSERT_TRUE(states_.lose_rows(random_).ok());
  witness.recovering = true;
  EXPECT_EQ((**states_.load()).membership.witnesses, std::vector{witness});
}

TEST_F(StateStoreTest, StoreOfNoClusterStaysOne) {
  const auto node = states_.lose_rows(random_);
  ASSERT_TRUE(node.ok());
  EXPECT_FALSE(*node);
  EXPECT_EQ(engine_.log()->state().role, LogRole::kAlone);
}

}  // namespace
}  // namespace syntropy

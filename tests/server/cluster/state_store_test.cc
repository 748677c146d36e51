#include "server/cluster/state_store.h"

#include <gtest/gtest.h>

#include "server/cluster/replication/follow_plan.h"
#include "storage/log/replication_log.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/memory_disk.h"
#include "tests/support/memory_engine.h"

namespace syntropy {
namespace {

using Keep = StateStore::Keep;

LineageId lineage(char letter) {
  return *LineageId::from_bytes(std::string(LineageId::kBytes, letter));
}

class StateStoreTest : public ::testing::Test {
 protected:
  StateStoreTest() : random_(1), states_(engine_) {
    membership_.id = NodeId::random(random_);
    membership_.store = 7;
  }

  void put_position(const LogPosition& position) {
    std::string history;
    encode_history(position.history, &history);
    const std::unique_ptr<EngineBatch> batch = engine_.new_batch();
    batch->put(log_history_record_key(), history);
    batch->put(log_offset_record_key(), encode_position(position));
    ASSERT_TRUE(engine_.write(*batch).ok());
  }

  LogPosition position() { return *ReplicationLog::position_in(engine_, nullptr); }

  SeededRandom random_;
  MemoryEngine engine_{nullptr};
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
  EXPECT_EQ((*stored)->joining, Keep::kRows);
}

TEST_F(StateStoreTest, RowsThatWereToGoBeforeItFollowsAreNotSetAside) {
  ASSERT_TRUE(states_.save(membership_, Keep::kNothing).ok());
  ASSERT_TRUE(states_.lose_rows(random_).ok());
  EXPECT_EQ((**states_.load()).joining, Keep::kNothing);
}

TEST_F(StateStoreTest, PrimaryThatHasItsWholeLogComparesAllRowsAllTheSame) {
  ASSERT_TRUE(states_.save(membership_, Keep::kLog).ok());
  put_position({{{lineage('a'), 0}, {lineage('b'), 500}}, 900, std::nullopt});
  ASSERT_TRUE(states_.lose_rows(random_).ok());
  EXPECT_EQ(position().offset, 900u);
  const LogPosition primary{{{lineage('a'), 0}, {lineage('b'), 500}}, 2000, std::nullopt};
  EXPECT_TRUE(plan_to_follow(primary, position()).has_tail);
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
  EXPECT_FALSE(*ReplicationLog::exists(engine_));
}

}  // namespace
}  // namespace syntropy

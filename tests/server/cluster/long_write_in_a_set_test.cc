// In a set, a long write (storage/keyspace/spool/) stays whole over a failover, and holds up no
// other write. In these scenes only the test applies spools.
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "storage/keyspace/spool/spool_applier.h"
#include "storage/types/element_writer.h"
#include "tests/server/cluster/quorum_scene.h"
#include "tests/simulation/long_writes.h"

namespace syntropy::testing {
namespace {

class LongWriteInASet : public QuorumScene {
 protected:
  static constexpr size_t kMembers = 40;
  static constexpr size_t kLongRecordBytes = size_t{1} << 20;

  // Node 0 becomes the primary.
  void SetUp() override {
    settings_.part_limits.tick_changes = settings_.part_limits.chunk_changes = 2;
    settings_.places[0].priority = 1;
    settings_.declare({"shop", 1, 2}, 3);
    for (size_t i = 0; i < 3; ++i) {
      nodes_.push_back(std::make_unique<SimNode>(i, network_, settings_, i + 1, watch_));
      node(i).start();
    }
    run(15'000);
    ASSERT_TRUE(at_rest() && all_are_members() && admits(node(0)));
  }

  /// Writes all members at node 0, or removes all but the first. `halfway` runs while the spool is open.
  void spool(bool removes = false, const std::function<void()>& halfway = {}) {
    const auto command = [&](Tick& tick) {
      ElementWriter writer(tick, {0, key_, RowKind::kSet, /*replaces=*/!removes});
      for (size_t i = removes ? 1 : 0; i < kMembers; ++i) {
        const std::string member = std::to_string(i) + padding_;
        removes ? writer.remove(member) : writer.put(member);
        if (!halfway || i != kMembers / 2) continue;
        writer.finish();  // writes the chunks so far
        halfway();
      }
      writer.finish();
    };
    ASSERT_TRUE(write_through_spool(node(0), node(0).generation(), key_, command).ok());
  }
  size_t pending(size_t index) { return node(index).keyspace().spools().pending_count(); }
  void step(size_t index) { ASSERT_TRUE(SpoolApplier(node(index).keyspace()).step().ok()); }
  void finish(size_t index) { ASSERT_TRUE(SpoolApplier(node(index).keyspace()).finish().ok()); }
  auto spool_records(size_t index) {
    return scan(node(index).engine(), kSpoolRecordsBegin, kSpoolRecordsEnd);
  }

  bool is_synced_member(size_t index, size_t primary) {
    return is_in_sync(node(index), node(primary)) && node(index).is_member();
  }
  void await_sync(size_t index, size_t primary = 0) {
    ASSERT_TRUE(run_until([&] { return is_synced_member(index, primary); }, kFailoverMs));
  }
  void restart_empty(size_t index) {
    node(index).kill();
    node(index).new_disk();
    node(index).start();
  }
  void hand_over(size_t from, size_t to) {
    ASSERT_TRUE(run_until(
        [&] { return node(from).cluster().hand_over({.to = node(to).id()}).ok(); }, kFailoverMs));
    ASSERT_TRUE(run_until([&] { return admits(node(to)); }, kFailoverMs));
  }
  /// The primary finishes its spools, and each node that is up gets that many members.
  void expect_members(size_t primary, size_t count) {
    finish(primary);
    for (size_t i = 0; i < nodes_.size(); ++i) {
      if (!node(i).up()) continue;
      if (i != primary) await_sync(i, primary);
      EXPECT_EQ(members_at(node(i), key_).size(), count) << i;
      EXPECT_EQ(pending(i), 0U) << i;
    }
  }

  /// Writes one record at node 0. The result is set when the wait for a majority has ended.
  std::shared_ptr<std::optional<Status>> write_record(size_t bytes) {
    const auto write = [&](Tick& tick) {
      tick.put(0, key_, RowKind::kString, std::string(bytes, 'x'), 0);
    };
    EXPECT_TRUE(node(0).write(node(0).generation(), write).ok());
    ClusterNode& primary = node(0).cluster();
    auto result = std::make_shared<std::optional<Status>>();
    primary.await(
        {WriteAcks::kMajority, primary.gate().routing()->quorum.term, node(0).last_write_end()},
        SimNode::kWriteAcksTimeoutMs, [result](const Status& ended) { *result = ended; });
    return result;
  }
  void expect_late_commit() {
    const auto result = write_record(kLongRecordBytes);
    const auto has_ended = [&] { return result->has_value(); };
    EXPECT_FALSE(run_until(has_ended, 2 * SimNode::kWriteAcksTimeoutMs));
    ASSERT_TRUE(run_until(has_ended, kFailoverMs));
    EXPECT_TRUE((*result)->ok()) << (*result)->message();
  }

  /// Nodes 0 and 1 commit `write` and another key. Then nodes 1 and 2 elect without these, because node 1
  /// has its disk of before. Returns the new primary when node 0 has started again.
  SimNode* roll_back(const std::function<void()>& write) {
    std::unique_ptr<MemoryDisk> copy = node(1).copy_disk();
    node(2).kill();
    write();
    EXPECT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
    run(kCommitStoredMs);
    node(0).kill();
    node(1).kill();
    node(1).replace_disk(std::move(copy));
    node(1).start();
    node(2).start();
    SimNode* const heir = await_heir(1, 2);
    node(0).start();
    return heir;
  }
  static size_t rows_set_aside(SimNode& at) {
    size_t rows = 0;
    for (const SetAsideEntry& entry : at.set_aside()) rows += entry.rows.size();
    return rows;
  }

  std::string padding_;  // of each member
};

// --- a snapshot brings the spools ------------------------------------------------------------------

TEST_F(LongWriteInASet, CopiedMemberFinishesItAfterAHandOver) {
  spool();
  step(0);
  restart_empty(1);
  await_sync(1);
  hand_over(0, 1);
  expect_members(1, kMembers);
}

TEST_F(LongWriteInASet, CopiedMemberFinishesARemovalAfterThePrimaryIsKilled) {
  spool();
  finish(0);
  node(1).kill();
  spool(/*removes=*/true);
  outrun_backlog(node(0), other_key_);
  node(1).start();
  await_sync(1);
  node(2).kill();
  ASSERT_TRUE(put(node(0), other_key_).ok());  // so only node 1 can be elected
  await_sync(1);
  node(0).kill();
  node(2).start();
  ASSERT_TRUE(run_until([&] { return admits(node(1)); }, kFailoverMs));
  expect_members(1, 1);
}

TEST_F(LongWriteInASet, CopyBringsTheChunksOfAnOpenSpool) {
  spool(/*removes=*/false, [&] {
    restart_empty(1);
    await_sync(1);
  });
  hand_over(0, 1);
  expect_members(1, kMembers);
}

TEST_F(LongWriteInASet, CopyBringsManyPagesWhileThePrimaryErasesThem) {
  padding_.assign(20'000, 'x');
  node(1).kill();
  spool();
  outrun_backlog(node(0), other_key_);
  network_.set_link(node(0).host(), node(1).host(), 5, 10);
  node(1).start();
  ASSERT_TRUE(run_until([&] { return node(1).is_installing(); }, kFailoverMs));
  // The last chunk is erased here, as if it were applied, while the snapshot is under way.
  const auto erase_last = [&](Tick& tick) {
    put_spool_record(tick.store_to_write(), *decode_spool_key(spool_records(0).rbegin()->first),
                     {});
  };
  ASSERT_TRUE(node(0).write(kSpoolGeneration, erase_last).ok());
  await_sync(1);
  EXPECT_TRUE(spool_records(1) == spool_records(0));
}

TEST_F(LongWriteInASet, CopyEndsASpoolThatThePrimaryHasFinished) {
  spool();
  await_sync(1);
  node(1).kill();
  finish(0);
  outrun_backlog(node(0), other_key_);
  node(1).start();
  expect_members(0, kMembers);
  EXPECT_TRUE(spool_records(1).empty());
}

TEST_F(LongWriteInASet, EmptyNodeBecomesAMemberThoughASpoolIsAlwaysPending) {
  restart_empty(1);
  for (int steps = 0; !is_synced_member(1, 0); ++steps) {
    ASSERT_LT(steps, 2000);
    step(0);
    if (pending(0) == 0) spool();
    run(20);
  }
  EXPECT_TRUE(spool_records(1) == spool_records(0));
  hand_over(0, 1);
  expect_members(1, kMembers);
}

// --- a failover ------------------------------------------------------------------------------------

TEST_F(LongWriteInASet, ReplicaKeepsChunksWhoseHeaderComesFromTheNextPrimary) {
  spool(/*removes=*/false, [&] {
    await_sync(2);
    node(2).kill();
  });
  hand_over(0, 1);
  node(2).start();
  await_sync(2, 1);
  hand_over(1, 2);
  expect_members(2, kMembers);
}

TEST_F(LongWriteInASet, MembersLeaveItToTheNextPrimary) {
  spool();
  hand_over(0, 1);
  await_sync(0, 1);
  await_sync(2, 1);
  run(100);
  EXPECT_EQ(set_nx(node(1), other_key_, WriteAcks::kAll), Reply::kAbsent);
  EXPECT_EQ(node(1).cluster().replication().full_syncs, 0U);
  for (const size_t index : {0, 2}) EXPECT_LT(members_at(node(index), key_).size(), kMembers);
  expect_members(1, kMembers);
}

TEST_F(LongWriteInASet, PrimaryThatReturnsWithUncommittedStepsGetsTheSpoolBack) {
  spool();
  await_sync(1);
  await_sync(2);
  cut_off(0);
  finish(0);
  const SimNode* const heir = await_heir(1, 2);
  ASSERT_NE(heir, nullptr);
  heal(0);
  await_sync(0, heir->index());
  hand_over(heir->index(), 0);
  expect_members(0, kMembers);
}

// A replica that falls behind reads on from the log on disk.
TEST_F(LongWriteInASet, StepsWaitForAMajorityAndNotForAReplicaThatStalls) {
  spool();
  await_sync(2);
  run(100);
  node(2).stop();
  finish(0);
  const SpoolApplier applier(node(0).keyspace());
  EXPECT_TRUE(applier.is_ahead_of_replicas());
  EXPECT_TRUE(run_until([&] { return !applier.is_ahead_of_replicas(); }, 500));
  node(2).resume();
  expect_members(0, kMembers);
}

// --- a long record ---------------------------------------------------------------------------------

TEST_F(LongWriteInASet, RequestWaitsWhileReplicasReceiveALongRecord) {
  for (const size_t index : {1, 2}) network_.set_link(node(0).host(), node(index).host(), 30, 40);
  expect_late_commit();
}

TEST_F(LongWriteInASet, RequestWaitsWhileReplicasStoreALongRecord) {
  for (const size_t index : {1, 2}) node(index).work().set_sync_delay(3000);
  expect_late_commit();
}

TEST_F(LongWriteInASet, RequestEndsThoughReplicasWhoseSyncsHangReceiveLaterWrites) {
  for (const size_t index : {1, 2}) node(index).work().set_sync_delay(kFailoverMs);
  const auto result = write_record(1);
  for (TimeMs waited = 0; waited < 2 * SimNode::kWriteAcksTimeoutMs; waited += 50) {
    (void)put(node(0), other_key_);
    run(50);
  }
  ASSERT_TRUE(result->has_value());
  EXPECT_FALSE((*result)->ok());
}

TEST_F(LongWriteInASet, ARolledBackWriteIsSetAsideFromItsSpool) {
  SimNode* const heir = roll_back([&] { spool(); });
  ASSERT_NE(heir, nullptr);
  ASSERT_TRUE(run_until([&] { return heir->keyspace().set_aside().entries != 0; }, kFailoverMs));
  EXPECT_EQ(pending(0), 1U) << "the node sets the rows aside without applying its spool";
  await_sync(0, heir->index());
  EXPECT_EQ(rows_set_aside(*heir), kMembers + 2) << "with the head and the other key";
  expect_members(heir->index(), 0);
}

TEST_F(LongWriteInASet, ASpoolThatTheNewPrimaryHasIsNotSetAside) {
  spool();
  await_sync(1);
  await_sync(2);
  run(100);
  SimNode* const heir = roll_back([] {});
  ASSERT_NE(heir, nullptr);
  step(heir->index());
  await_sync(0, heir->index());
  EXPECT_EQ(rows_set_aside(*heir), 1U);
  expect_members(heir->index(), kMembers);
}

}  // namespace
}  // namespace syntropy::testing

// A write that goes through a spool (storage/keyspace/spool/) stays whole in a shard. In these scenes
// only the test applies spools.
#include <gtest/gtest.h>

#include <chrono>
#include <set>
#include <string>

#include "server/services/upkeep/background_pace.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "storage/types/element_writer.h"
#include "tests/server/cluster/cluster_scene.h"
#include "tests/simulation/long_writes.h"
#include "tests/simulation/request_path.h"

namespace syntropy::testing {
namespace {

class LongWriteTest : public ClusterScene {
 protected:
  static constexpr TimeMs kLongMs = 30'000;
  static constexpr size_t kMembers = 20;

  LongWriteTest() {
    settings_.part_limits.tick_changes = settings_.part_limits.chunk_changes = 2;
    settings_.sync = SyncPolicy::kEverySecond;
    form(3, 4);
  }

  /// Writes all members, or removes all but the first.
  void spool(bool removes = false) {
    const auto command = [&](Tick& tick) {
      ElementWriter writer(tick, {0, key_, RowKind::kSet, /*replaces=*/!removes});
      for (size_t i = removes ? 1 : 0; i < kMembers; ++i)
        removes ? writer.remove(std::to_string(i)) : writer.put(std::to_string(i));
      writer.finish();
    };
    ASSERT_TRUE(write_through_spool(primary(), primary().generation(), key_, command).ok());
  }
  static size_t pending(SimNode& node) { return node.keyspace().spools().pending_count(); }
  static void finish(SimNode& node) { ASSERT_TRUE(SpoolApplier(node.keyspace()).finish().ok()); }
  void await_replica() {
    ASSERT_TRUE(run_until([&] { return replica().is_level_with(primary()); }, kLongMs));
  }
  void await_promotion() {
    ASSERT_TRUE(run_until([&] { return replica().is_writer() && replica().serves(0); }, kLongMs));
  }
  void expect_members_everywhere(size_t count) {
    const auto is_whole = [&](SimNode& node) {
      return pending(node) == 0 && members_at(node, key_).size() == count;
    };
    EXPECT_TRUE(run_until([&] { return at_rest() && is_whole(primary()) && is_whole(replica()); },
                          kLongMs));
  }

  SimNode& primary() { return node(0); }
  SimNode& replica() { return node(3); }

  const SlotRanges slots_{{0, 99}};
  const std::string key_ = keys_in(slots_, 1).front();
};

TEST_F(LongWriteTest, ReplicaLocksTheKeyUntilItsPrimaryHasFinished) {
  spool();
  await_replica();
  EXPECT_TRUE(replica().keyspace().spools().is_locked(key_, /*for_writing=*/false));
  EXPECT_FALSE(SpoolApplier(replica().keyspace()).has_work());
  finish(primary());
  expect_members_everywhere(kMembers);
  EXPECT_TRUE(scan(replica().engine(), kSpoolRecordsBegin, kSpoolRecordsEnd).empty());
}

TEST_F(LongWriteTest, PrimaryKnowsWhenItsStepsPileUpBeforeTheReplica) {
  spool();
  SpoolApplier applier(primary().keyspace());
  ASSERT_TRUE(*applier.step());  // it only looks for garbage, and may commit nothing
  await_replica();
  for (size_t steps = 0; steps <= SpoolTable::kMaxStepsAhead; ++steps) {
    EXPECT_FALSE(applier.is_ahead_of_replicas()) << steps;
    ASSERT_TRUE(*applier.step());
  }
  EXPECT_TRUE(applier.is_ahead_of_replicas());
  // Virtual time stands still, so the pace gives up.
  const auto began = std::chrono::steady_clock::now();
  pace_spool_step(primary().keyspace());
  EXPECT_GE(std::chrono::steady_clock::now() - began, std::chrono::milliseconds(100));
  EXPECT_TRUE(run_until([&] { return !applier.is_ahead_of_replicas(); }, kLongMs));
}

TEST_F(LongWriteTest, SpoolWaitsForNoReplicaThatIsGone) {
  spool();
  finish(primary());
  const SpoolApplier applier(primary().keyspace());
  ASSERT_TRUE(applier.is_ahead_of_replicas());
  replica().kill();
  EXPECT_TRUE(run_until([&] { return !applier.is_ahead_of_replicas(); }, 1000));
}

TEST_F(LongWriteTest, ReplicaThatRestartsKeepsItsSpoolAndNeedsNoSnapshot) {
  spool();
  await_replica();
  replica().kill();
  replica().start();
  EXPECT_FALSE(run_until([&] { return replica().is_installing(); }, 3000));
  EXPECT_EQ(pending(replica()), 1U);
  finish(primary());
  expect_members_everywhere(kMembers);
}

TEST_F(LongWriteTest, PromotedReplicaFinishesIt) {
  spool();
  await_replica();
  primary().kill();
  await_promotion();
  finish(replica());
  EXPECT_EQ(members_at(replica(), key_).size(), kMembers);
}

TEST_F(LongWriteTest, OldPrimaryThatFinishesLateUndoesNoLaterWrite) {
  spool();
  await_replica();
  primary().kill();
  await_promotion();
  finish(replica());
  const auto remove_last = [&](Tick& tick) {
    const std::string last = std::to_string(kMembers - 1);
    ElementChange change{last, ElementChange::What::kRemove, {}};
    tick.change_elements(0, key_, RowKind::kSet, {&change, 1});
  };
  ASSERT_TRUE(replica().write(replica().generation(), remove_last).ok());
  primary().start();
  expect_members_everywhere(kMembers - 1);
}

TEST_F(LongWriteTest, OldPrimarySetsAsideAllOfASpoolThatItHasAnsweredEarly) {
  cut_off(primary().index());
  spool();
  ASSERT_TRUE(primary().write(primary().generation(), &Tick::note_early_reply).ok());
  await_promotion();
  ASSERT_EQ(pending(replica()), 0U);
  heal(primary().index());
  ASSERT_TRUE(run_until([&] { return primary().membership().primary() && at_rest(); }, kLongMs));
  expect_members_everywhere(0);
  size_t rows = 0;
  for (const SetAsideEntry& entry : replica().set_aside()) rows += entry.rows.size();
  EXPECT_EQ(rows, kMembers + 1) << "with the head";
}

TEST_F(LongWriteTest, CopiedReplicaFinishesItWithoutTheOldPrimary) {
  replica().kill();
  spool();
  outrun_backlog(primary(), keys_in(slots_, 2).back());
  replica().start();
  run(5000);
  await_replica();
  primary().kill();
  await_promotion();
  finish(replica());
  EXPECT_EQ(members_at(replica(), key_).size(), kMembers);
}

TEST_F(LongWriteTest, OldPrimaryLeavesASpoolToTheNewOneThatHoldsIt) {
  spool();
  await_replica();
  // The old primary has one more step in its log.
  ASSERT_TRUE(*SpoolApplier(primary().keyspace()).step());
  ASSERT_TRUE(primary().engine().sync().ok());
  primary().kill();
  await_promotion();
  primary().start();
  run(5000);
  ASSERT_TRUE(at_rest());
  EXPECT_EQ(pending(primary()), 1U);
  finish(replica());
  expect_members_everywhere(kMembers);
}

TEST_F(LongWriteTest, SlotsMoveWithTheWholeValue) {
  spool();
  primary().cluster().mover().start(slots_, node(1).id());
  EXPECT_FALSE(run_until([&] { return node(1).serves(0); }, 3000));
  finish(primary());
  ASSERT_TRUE(run_until([&] { return node(1).serves(0); }, kLongMs));
  EXPECT_EQ(members_at(node(1), key_).size(), kMembers);
}

TEST_F(LongWriteTest, AMoveThatWaitsForASpoolHoldsUpOnlyNewLongWrites) {
  spool();
  primary().cluster().mover().start(slots_, node(1).id());
  const auto holds_writes = [&] { return !admit_at(primary(), key_, {}).has_value(); };
  EXPECT_FALSE(run_until(holds_writes, 3000));
  EXPECT_TRUE(primary().keyspace().spools().is_paused());
  finish(primary());
  ASSERT_TRUE(run_until([&] { return node(1).serves(0); }, kLongMs));
  EXPECT_TRUE(run_until([&] { return !primary().keyspace().spools().is_paused(); }, 1000));
}

TEST_F(LongWriteTest, OtherSlotsMoveWhileItIsPending) {
  spool();
  primary().cluster().mover().start({{100, 199}}, node(1).id());
  ASSERT_TRUE(run_until([&] { return node(1).serves(100); }, kLongMs));
  EXPECT_EQ(pending(primary()), 1U);
}

TEST_F(LongWriteTest, RemovalHoldsWhenItsSlotMovesToAFlushedShard) {
  spool();
  finish(primary());
  run(100);
  ASSERT_TRUE(node(1).write(node(1).generation(), [](Tick& tick) { tick.flush_db(0); }).ok());
  run(100);
  spool(/*removes=*/true);
  primary().cluster().mover().start(slots_, node(1).id());
  run(3000);
  EXPECT_EQ(pending(primary()), 1U) << "a burst of its commits would leave the replicas behind";
  finish(primary());
  ASSERT_TRUE(run_until([&] { return node(1).serves(0); }, kLongMs));
  EXPECT_EQ(members_at(node(1), key_).size(), 1U);
}

}  // namespace
}  // namespace syntropy::testing

#include "server/cluster/moves/slot_mover.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "tests/server/cluster/cluster_scene.h"

namespace syntropy {
namespace {

using testing::SimNode;

// Slots on their way from node 0, which 3 replicates, to node 1, which 4 replicates.
class SlotMoverTest : public testing::ClusterScene {
 protected:
  static constexpr TimeMs kLongMs = 30'000;

  SlotMoverTest() {
    settings_.sync = SyncPolicy::kEverySecond;  // what is to be on disk earlier the mover sees to
  }

  void SetUp() override { form(3, 6); }

  void fill() {
    keys_ = keys_in(slots_, 40);
    for (const std::string& key : keys_) ASSERT_TRUE(put(node(0), key).ok());
  }
  void move() { node(0).cluster().mover().start(slots_, node(1).id()); }
  bool owns(size_t index) { return node(index).membership().epochs().slots.contains(slots_); }
  bool is_given() { return !node(0).membership().epochs().given.empty(); }
  /// All is over: the slots are node 1's, and node 0 is rid of their rows.
  bool moved() {
    return owns(1) && !owns(0) &&
           std::none_of(keys_.begin(), keys_.end(),
                        [this](const std::string& key) { return has_row(node(0), key); });
  }
  void expect_durable(size_t index, const char* when) {
    for (const std::string& key : keys_) {
      ASSERT_TRUE(has_durable(node(index), key)) << key << " on node " << index << ", " << when;
    }
  }

  /// Moves the slots while a client adds keys, until they are given. Calls `check` after each event.
  void move_under_writes(const std::function<void()>& check) {
    const std::vector<std::string> keys = keys_in(slots_, 400);
    fill();
    move();
    const auto is_over = [&] {
      check();
      return is_given() || HasFailure();
    };
    while (!run_until(is_over, 2)) {
      ASSERT_LT(keys_.size(), keys.size()) << "the move doesn't end";
      const std::string& key = keys[keys_.size()];
      if (node(0).serves(slot_of(key)) && put(node(0), key).ok()) keys_.push_back(key);
    }
  }

  const SlotRanges slots_{{100, 199}};
  std::vector<std::string> keys_;
};

TEST_F(SlotMoverTest, RowsAreOnTheDiskOfTheirOwnerBeforeTheTargetGetsThem) {
  fill();
  move();
  ASSERT_TRUE(run_until(
      [&] {
        return std::any_of(keys_.begin(), keys_.end(),
                           [&](const std::string& key) { return has_row(node(1), key); });
      },
      kLongMs));
  expect_durable(0, "when the first row came to the target");
}

TEST_F(SlotMoverTest, NoRowGoesWhileItsOwnerCannotSync) {
  fill();
  fail_disk(node(0));
  move();
  run(900);
  for (const std::string& key : keys_) EXPECT_FALSE(has_row(node(1), key)) << key;
}

TEST_F(SlotMoverTest, NoRowGoesThatAReplicaOfItsOwnerLacks) {
  network_.cut(node(0).host(), node(3).host());
  fill();
  move();
  run(900);
  for (const std::string& key : keys_) EXPECT_FALSE(has_row(node(1), key)) << key;
  network_.heal(node(0).host(), node(3).host());
  EXPECT_TRUE(run_until([&] { return moved(); }, kLongMs));
}

// The replica may be promoted after a power cut. The target would hand back the rows that it has lost.
TEST_F(SlotMoverTest, NoRowGoesThatAReplicaOfItsOwnerHasNotSynced) {
  move_under_writes([&] {
    for (const std::string& key : keys_) {
      ASSERT_TRUE(!has_row(node(1), key) || has_durable(node(3), key)) << key;
    }
  });
}

TEST_F(SlotMoverTest, SlotsAreGivenWhenAReplicaOfTheTargetHasSyncedTheirRows) {
  move_under_writes([] {});
  expect_durable(4, "when the slots were given");
}

// From then on its owner doesn't look any more whether the target has them.
TEST_F(SlotMoverTest, SlotsAreGivenWhenTheirRowsAreOnTheTargetsDiskAndOnItsReplica) {
  fill();
  move();
  ASSERT_TRUE(run_until([&] { return is_given(); }, kLongMs));
  expect_durable(1, "when the slots were given");
  for (const std::string& key : keys_) EXPECT_TRUE(has_row(node(4), key)) << key;
}

TEST_F(SlotMoverTest, SlotsAreGivenDurablyBeforeTheTargetClaimsThem) {
  fill();
  move();
  ASSERT_TRUE(run_until([&] { return owns(1); }, kLongMs));
  const OwnershipState source = remembered(node(0)).ownership;
  EXPECT_TRUE(source.given.contains(slots_)) << "a restart would take them back";
  EXPECT_EQ(source.given_to, node(1).membership().shard());
  EXPECT_TRUE(remembered(node(1)).ownership.slots.contains(slots_));
}

TEST_F(SlotMoverTest, RowsStayUntilTheNewOwnerHasThemForSure) {
  fill();
  move();
  ASSERT_TRUE(run_until(
      [&] {
        for (const std::string& key : keys_) {
          EXPECT_TRUE(has_row(node(0), key) || has_durable(node(1), key)) << key;
        }
        return moved();
      },
      kLongMs));
}

TEST_F(SlotMoverTest, TargetThatCannotSyncGetsNoSlots) {
  fill();
  move();
  ASSERT_TRUE(run_until([&] { return has_row(node(1), keys_.back()); }, kLongMs));
  ASSERT_FALSE(has_durable(node(1), keys_.back()));
  fail_disk(node(1));
  run(900);
  EXPECT_FALSE(is_given());
  EXPECT_TRUE(owns(0));
  EXPECT_TRUE(run_until([&] { return moved(); }, kLongMs)) << "once the disk is well";
}

TEST_F(SlotMoverTest, SlotsStayWhileAReplicaOfTheTargetIsAway) {
  fill();
  node(4).kill();
  move();
  run(5000);
  EXPECT_FALSE(owns(1));
  EXPECT_FALSE(is_given());
  node(4).start();
  EXPECT_TRUE(run_until([&] { return moved(); }, kLongMs));
}

TEST_F(SlotMoverTest, SlotsStayWhileAReplicaOfTheirOwnerIsAway) {
  fill();
  node(3).kill();
  move();
  run(5000);
  EXPECT_FALSE(owns(1));
  EXPECT_FALSE(is_given());
  node(3).start();
  EXPECT_TRUE(run_until([&] { return moved(); }, kLongMs));
}

// They are there, and what was written lately hasn't come to them yet.
TEST_F(SlotMoverTest, SlotsStayWhileAReplicaLacksTheirLastRows) {
  for (const auto& [primary, replica] : {std::pair<size_t, size_t>(1, 4), {0, 3}}) {
    fill();
    network_.cut(node(primary).host(), node(replica).host());
    move();
    run(3000);
    EXPECT_TRUE(owns(0) && !is_given()) << "without replica " << replica;
    node(0).cluster().mover().cancel();
    network_.heal(node(primary).host(), node(replica).host());
    ASSERT_TRUE(run_until([&] { return at_rest(); }, kLongMs));
  }
  move();
  EXPECT_TRUE(run_until([&] { return moved(); }, kLongMs));
}

TEST_F(SlotMoverTest, NothingIsGrantedThatIsNotGivenDurably) {
  fill();
  move();
  ASSERT_TRUE(
      run_until([&] { return !node(0).cluster().gate().routing()->held.empty(); }, kLongMs));
  fail_disk(node(0));
  run(900);
  EXPECT_FALSE(owns(1)) << "after a restart both would own them";
  // Who can't store is silent, and may be replaced for that.
  EXPECT_TRUE(run_until([&] { return at_rest() && (owns(1) || owns(3)); }, kLongMs));
  for (const std::string& key : keys_) EXPECT_TRUE(has_row(node(owns(1) ? 1 : 3), key)) << key;
  const std::vector<SlotMigration> told = node(0).cluster().mover().migrations();
  ASSERT_EQ(told.size(), 1u);
  EXPECT_EQ(told.front().state, owns(1) ? "success" : "failed");
}

TEST_F(SlotMoverTest, StrayRowsStayUntilTheirOwnerHasThem) {
  const std::string key = keys_in(slots_, 1).front();
  cut_off(0);
  ASSERT_TRUE(put(node(2), key).ok());
  ASSERT_TRUE(run_until([&] { return !node(2).membership().epochs().spare.empty(); }, kLongMs));
  // They are offered to node 0 until node 3 takes its place.
  const auto are_safe = [&] {
    EXPECT_TRUE(has_row(node(2), key) || has_durable(node(3), key));
    return has_row(node(3), key);
  };
  ASSERT_TRUE(run_until(are_safe, kLongMs));
  heal(0);
  EXPECT_TRUE(run_until([&] { return are_safe() && !has_row(node(2), key); }, kLongMs));
}

TEST_F(SlotMoverTest, WriteThatWasJudgedBeforeTheSlotsWereGivenIsRefused) {
  fill();
  const uint64_t before = node(0).generation();
  move();
  ASSERT_TRUE(run_until([&] { return is_given(); }, kLongMs));
  const Status late = node(0).write(
      before, [&](Tick& tick) { tick.put(0, keys_.front(), RowKind::kString, "late", 0); });
  EXPECT_FALSE(late.ok());
  EXPECT_FALSE(node(0).serves(slots_.ranges().front().first));
  EXPECT_TRUE(node(0).serves(0)) << "all else goes on";
}

TEST_F(SlotMoverTest, RowsStayForAReadThatWasAdmittedBeforeTheSlotsWereGiven) {
  fill();
  std::shared_ptr<const Routing> of_reader = node(0).cluster().gate().routing();
  move();
  ASSERT_TRUE(run_until([&] { return owns(1) && !owns(0); }, kLongMs));
  run(3000);
  for (const std::string& key : keys_) EXPECT_TRUE(has_row(node(0), key)) << key;
  of_reader.reset();
  EXPECT_TRUE(run_until([&] { return moved(); }, kLongMs));
}

TEST_F(SlotMoverTest, SlotsThatWereGivenAreGrantedAfterARestart) {
  fill();
  move();
  ASSERT_TRUE(run_until([&] { return !remembered(node(0)).ownership.given.empty(); }, kLongMs));
  cut_off(1);
  node(0).lose_power();
  ASSERT_FALSE(owns(1));
  node(0).start();
  heal(1);
  EXPECT_TRUE(run_until([&] { return moved(); }, kLongMs));
  expect_durable(1, "in the end");
}

TEST_F(SlotMoverTest, RowsOfACanceledMoveLeaveTheTargetAndStayWithTheirOwner) {
  fill();
  move();
  ASSERT_TRUE(run_until([&] { return has_row(node(1), keys_.front()); }, kLongMs));
  ASSERT_EQ(node(0).cluster().mover().cancel(), 1u);
  EXPECT_TRUE(run_until(
      [&] {
        for (const std::string& key : keys_) EXPECT_TRUE(has_row(node(0), key)) << key;
        return std::none_of(keys_.begin(), keys_.end(),
                            [&](const std::string& key) { return has_row(node(1), key); });
      },
      kLongMs));
  EXPECT_TRUE(owns(0));
}

// No replica has a second copy of a row.
class LoneSlotMoverTest : public SlotMoverTest {
  void SetUp() override { form(3, 3); }
};

// The operator takes a slot away without its rows, and the last slots follow by a move at once.
TEST_F(LoneSlotMoverTest, RowsOfALostSlotAreHandedOverThoughTheLastSlotsWereGivenAway) {
  const std::string key = keys_in({{0, 0}}, 1).front();
  ASSERT_TRUE(put(node(0), key).ok());
  // Node 1 has purged since, so a copy of such an old row looks deleted to it.
  const HlcStamp written = node(0).keyspace().latest_stamp();
  run(100);
  const std::string deleted = keys_in(node(1).membership().epochs().slots, 1).front();
  ASSERT_TRUE(put(node(1), deleted).ok());
  const auto erase = [&](Tick& tick) { tick.erase(0, deleted); };
  ASSERT_TRUE(node(1).write(node(1).generation(), erase).ok());
  ASSERT_TRUE(run_until([&] { return node(1).keyspace().purged_up_to() > written; }, kLongMs));
  network_.cut(node(0).host(), node(2).host());  // so that node 0 can't hand the row over itself
  ASSERT_TRUE(node(2).membership().set_slot_owner(0, node(2).id(), node(2).now()).ok());
  node(2).cluster().obey_membership();
  ASSERT_TRUE(run_until([&] { return !node(0).membership().epochs().slots.contains(0); }, kLongMs));
  node(0).cluster().mover().start(node(0).membership().epochs().slots, node(1).id());
  ASSERT_TRUE(run_until([&] { return node(0).membership().primary() == node(1).id(); }, kLongMs));
  EXPECT_TRUE(run_until([&] { return has_row(node(1), key); }, kLongMs)) << "which passes it on";
}

TEST_F(LoneSlotMoverTest, NodeThatJoinsAnotherShardGetsRowsThatAreOlderThanItsOwnFlush) {
  const std::string key = keys_in(node(1).membership().epochs().slots, 1).front();
  ASSERT_TRUE(put(node(1), key).ok());
  run(100);
  ASSERT_TRUE(node(0).write(node(0).generation(), [](Tick& tick) { tick.flush_db(0); }).ok());
  fill();
  node(0).cluster().mover().start(node(0).membership().epochs().slots, node(1).id());
  ASSERT_TRUE(run_until([&] { return node(0).membership().primary() == node(1).id(); }, kLongMs));
  ASSERT_TRUE(run_until([&] { return at_rest() && has_row(node(0), key); }, kLongMs));
  EXPECT_EQ(node(0).keyspace().key_count(0), keys_.size() + 1);
  EXPECT_EQ(node(1).keyspace().key_count(0), keys_.size() + 1);
}

TEST_F(SlotMoverTest, SlotThatAnOperatorHasJustAssignedMovesBackWithoutDelay) {
  const uint16_t slot = node(1).membership().epochs().slots.ranges().front().first;
  for (const size_t i : {0, 1}) {
    ASSERT_TRUE(node(i).membership().set_slot_owner(slot, node(0).id(), node(i).now()).ok());
    node(i).cluster().obey_membership();
  }
  run(300);
  node(0).cluster().mover().start({{slot, slot}}, node(1).id());
  ASSERT_TRUE(run_until([&] { return node(1).serves(slot); }, kLongMs));
  EXPECT_TRUE(run_until([&] { return !is_given(); }, 500));
}

}  // namespace
}  // namespace syntropy

#include "server/cluster/moves/slot_mover.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/server/cluster/cluster_scene.h"
#include "tests/simulation/feed_clients.h"

namespace syntropy {
namespace {

using testing::SimNode;

// Slots on their way from node 0, which 3 replicates, to node 1, which 4 replicates.
class SlotMoverTest : public testing::ClusterScene {
 protected:
  static constexpr TimeMs kLongMs = 30'000;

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

TEST_F(SlotMoverTest, NoRowGoesThatIsNotCommitted) {
  // Without its replica and its witness, the owner commits nothing.
  const bool hosts_witness = node(0).membership().witness_host() == node(1).id();
  const size_t target = hosts_witness ? 2 : 1;
  for (size_t other = 1; other < 6; ++other) {
    if (other != target) network_.cut(node(0).host(), node(other).host());
  }
  fill();
  node(0).cluster().mover().start(slots_, node(target).id());
  run(900);
  for (const std::string& key : keys_) EXPECT_FALSE(has_row(node(target), key)) << key;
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
  // A node that can't store is silent, and may be replaced for that.
  ASSERT_TRUE(run_until([&] { return owns(1) || owns(4); }, kLongMs)) << "once a disk is well";
  expect_durable(owns(1) ? 1 : 4, "when the shard took the slots");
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

TEST_F(SlotMoverTest, StrayRowsStayUntilTheirOwnerSaysThatItServesTheSlots) {
  const std::string key = keys_in(slots_, 1).front();
  for (const size_t other : {0, 3}) network_.cut(node(2).host(), node(other).host());
  ASSERT_TRUE(put(node(2), key).ok());
  ASSERT_TRUE(run_until([&] { return !node(2).membership().epochs().spare.empty(); }, kLongMs));
  run(3000);
  EXPECT_TRUE(has_row(node(2), key));
  for (const size_t other : {0, 3}) network_.heal(node(2).host(), node(other).host());
  EXPECT_TRUE(run_until([&] { return !has_row(node(2), key); }, kLongMs));
  EXPECT_FALSE(has_row(node(0), key)) << "the owner has all that was committed";
}

TEST_F(SlotMoverTest, SlotsMoveOneByOneWithoutWaitingForTimers) {
  SlotMoves& mover = node(0).cluster().mover();
  const TimeMs began = network_.now();
  for (uint16_t slot = 0; slot < 20; ++slot) {
    ASSERT_TRUE(mover.order(slot, node(1).id()).ok());
    std::optional<Status> outcome;
    mover.watch([&] { return !(outcome = mover.take_outcome(slot))->is(StatusCode::kIncomplete); });
    ASSERT_TRUE(run_until([&] { return outcome && outcome->ok(); }, kLongMs));
    EXPECT_TRUE(node(1).membership().epochs().slots.contains(slot));
  }
  EXPECT_LT(network_.now() - began, 20 * 150U);
}

TEST_F(SlotMoverTest, OrderOfACanceledMoveEndsWithAnError) {
  SlotMoves& mover = node(0).cluster().mover();
  ASSERT_TRUE(mover.order(5, node(1).id()).ok());
  EXPECT_TRUE(mover.order(5, node(2).id()).is(StatusCode::kAlreadyExists));
  ASSERT_EQ(mover.cancel(), 1U);
  EXPECT_TRUE(mover.take_outcome(5).value_or(Status()).is(StatusCode::kUnavailable));
  EXPECT_FALSE(mover.take_outcome(5));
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

TEST_F(SlotMoverTest, RowsThatTheSourceFlushesDuringAMoveDoNotComeBack) {
  fill();
  move();
  ASSERT_TRUE(run_until([&] { return has_row(node(1), keys_.front()); }, kLongMs));
  ASSERT_TRUE(node(0).write(node(0).generation(), [](Tick& tick) { tick.flush_db(0); }).ok());
  ASSERT_TRUE(put(node(0), keys_.back()).ok());
  ASSERT_TRUE(run_until([&] { return owns(1); }, kLongMs));
  EXPECT_EQ(node(1).keyspace().key_count(0), 1U);
}

TEST_F(SlotMoverTest, MoveEndsWithAllRowsThoughTheTargetIsFlushedMeanwhile) {
  fill();
  move();
  ASSERT_TRUE(run_until([&] { return has_row(node(1), keys_.front()); }, kLongMs));
  ASSERT_TRUE(node(1).write(node(1).generation(), [](Tick& tick) { tick.flush_db(0); }).ok());
  ASSERT_TRUE(run_until([&] { return owns(1); }, 2000));
  EXPECT_EQ(node(1).keyspace().key_count(0), keys_.size());
}

class SlotMoverWithTombstonesTest : public SlotMoverTest {
 protected:
  SlotMoverWithTombstonesTest() { settings_.is_site = true; }
};

TEST_F(SlotMoverWithTombstonesTest, TombstonesFromBeforeTheTargetsFlushDoNotHoldAMoveUp) {
  fill();
  ASSERT_TRUE(erase(node(0), keys_.front()).ok());
  run(5);
  ASSERT_TRUE(node(1).write(node(1).generation(), [](Tick& tick) { tick.flush_db(0); }).ok());
  move();
  ASSERT_TRUE(run_until([&] { return is_given(); }, 500));
  ASSERT_TRUE(has_row(node(0), keys_.front()));
  ASSERT_TRUE(run_until([&] { return owns(1); }, kLongMs));
  EXPECT_EQ(node(1).keyspace().key_count(0), keys_.size() - 1);
}

TEST_F(SlotMoverTest, CountersThatBeginDuringAMoveToAFlushedTargetArrive) {
  ASSERT_TRUE(node(1).write(node(1).generation(), [](Tick& tick) { tick.flush_db(0); }).ok());
  const std::vector<std::string> keys = keys_in(slots_, 400);
  size_t counters = 0;
  move();
  while (!run_until([&] { return owns(1); }, 5)) {
    ASSERT_LT(counters, keys.size()) << "the move doesn't end";
    const std::string& key = keys[counters];
    const auto count = [&](Tick& tick) { ASSERT_TRUE(tick.increment(0, key, 1).ok()); };
    counters += node(0).serves(slot_of(key)) && node(0).write(node(0).generation(), count).ok();
  }
  EXPECT_GT(counters, 3U);
  EXPECT_EQ(node(1).keyspace().key_count(0), counters);
}

TEST_F(SlotMoverTest, KeysThatABrokenMoveHasLeftDoNotComeBack) {
  fill();
  move();
  ASSERT_TRUE(run_until([&] { return has_row(node(1), keys_.front()); }, kLongMs));
  ASSERT_EQ(node(0).cluster().mover().cancel(), 1U);
  const std::string stray =
      keys_in(slots_, keys_.size() + 1).back();  // the source has no tombstone
  ASSERT_TRUE(put(node(1), stray).ok());
  move();
  ASSERT_TRUE(run_until([&] { return owns(1); }, kLongMs));
  for (const size_t index : {1, 4}) {
    EXPECT_FALSE(has_row(node(index), stray));
    EXPECT_EQ(node(index).keyspace().key_count(0), keys_.size());
  }
}

// The source and the target have feeds.
class FlushedArrivalTest : public SlotMoverTest {
 protected:
  void SetUp() override {
    SlotMoverTest::SetUp();
    for (const size_t index : {0, 1})
      ASSERT_TRUE(
          node(index).write(node(index).generation(), testing::create_simulated_feeds).ok());
    fill();
  }
  void flush_target() {
    ASSERT_TRUE(node(1).write(node(1).generation(), [](Tick& tick) { tick.flush_db(0); }).ok());
  }
  /// Of the node's feed, about the slots that move.
  size_t flush_entries(size_t index) {
    const auto names_slots = [this](const FeedItem& entry) {
      return testing::field_of(entry, "event") == "flush" &&
             SlotRanges::parse(testing::field_of(entry, "slots"))->contains(slots_);
    };
    return std::ranges::count_if(testing::read_feed(node(index).keyspace(), 0, testing::kWholeFeed),
                                 names_slots);
  }
};

TEST_F(FlushedArrivalTest, FeedNamesTheSlotsThatAFlushHasEmptiedJustBeforeTheyCame) {
  move();
  ASSERT_TRUE(run_until([&] { return is_given(); }, kLongMs));
  flush_target();
  EXPECT_EQ(flush_entries(1), 0U) << "the source may yet keep them";
  ASSERT_TRUE(run_until([&] { return owns(1) && flush_entries(1) == 1; }, kLongMs));
  ASSERT_TRUE(put(node(1), keys_.front()).ok());
  EXPECT_EQ(flush_entries(1), 1U);
  EXPECT_EQ(node(1).keyspace().key_count(0), 1U);
}

TEST_F(FlushedArrivalTest, TheTargetsSuccessorNamesThemToo) {
  move();
  ASSERT_TRUE(run_until([&] { return is_given(); }, kLongMs));
  network_.cut(node(0).host(), node(1).host());
  flush_target();
  ASSERT_TRUE(run_until([&] { return node(4).keyspace().key_count(0) == 0; }, kLongMs));
  node(1).kill();
  EXPECT_TRUE(run_until([&] { return owns(4) && flush_entries(4) == 1; }, kLongMs));
}

TEST_F(FlushedArrivalTest, FeedNamesNoSlotsThatWereCopiedAgainAfterTheFlush) {
  move();
  ASSERT_TRUE(run_until([&] { return has_row(node(1), keys_.front()); }, kLongMs));
  flush_target();
  ASSERT_TRUE(run_until([&] { return moved(); }, kLongMs));
  ASSERT_TRUE(put(node(1), keys_.front()).ok());
  EXPECT_EQ(flush_entries(1), 0U);
  EXPECT_EQ(node(1).keyspace().key_count(0), keys_.size());
}

// No replica has a second copy of a row.
class LoneSlotMoverTest : public SlotMoverTest {
 protected:
  void SetUp() override { form(3, 3); }

  static void set(SimNode& at, const std::string& key, const std::string& value,
                  uint64_t expiry = 0) {
    const auto write = [&](Tick& tick) { tick.put(0, key, RowKind::kString, value, expiry); };
    ASSERT_TRUE(at.write(at.generation(), write).ok());
  }
  static std::string value_at(SimNode& at, const std::string& key) {
    Tick tick(at.keyspace());
    tick.begin_command(at.clock().wall_ms(), ReadTier::kDisk);
    const std::optional<RowView> row = tick.get(0, key);
    return row ? std::string(row->payload) : "none";
  }
  /// Stops the node with the state of a shard of version 1, which has no config.
  static void stop_as_version_1(SimNode& at, const std::function<void(OwnershipState&)>& edit) {
    MembershipState state = at.membership().state();
    edit(state.ownership);
    ASSERT_TRUE(at.engine().sync().ok());
    ASSERT_TRUE(at.engine().put_own("cluster/state", encode(state)).ok());
    ASSERT_TRUE(at.engine().put_own("cluster/shard", std::nullopt).ok());
    at.kill();
  }
};

TEST_F(LoneSlotMoverTest, KeysOfASlotThatWasAssignedElsewhereAreSetAside) {
  const std::string key = keys_in({{0, 0}}, 1).front();
  ASSERT_TRUE(put(node(0), key).ok());
  ASSERT_TRUE(drop_slot(node(0), 0).ok());
  node(0).cluster().obey_membership();
  run(5000);
  EXPECT_TRUE(has_row(node(0), key)) << "the slot may be added here again";
  ASSERT_TRUE(node(2).membership().add_slots({{0, 0}}, node(2).now()).ok());
  node(2).cluster().obey_membership();
  ASSERT_TRUE(run_until([&] { return !has_row(node(0), key); }, kLongMs));
  EXPECT_TRUE(node(0).keys_set_aside().contains(key));
}

TEST_F(LoneSlotMoverTest, ForgottenOwnerThatReturnsConcedesItsSlots) {
  fill();
  const SlotRanges slots = node(0).membership().epochs().slots;
  const NodeId forgotten = node(0).id();
  node(0).kill();
  ASSERT_TRUE(run_until(
      [&] { return node(1).membership().liveness(forgotten) == Liveness::kFailed; }, kLongMs));
  ASSERT_TRUE(node(1).membership().forget(forgotten, node(1).now()).ok());
  ASSERT_TRUE(node(1).membership().add_slots(slots, node(1).now()).ok());
  node(1).cluster().obey_membership();
  run(3000);
  node(0).start();
  ASSERT_TRUE(node(0).trees().make_ready().ok());  // a server does that in the background
  meet(1, 0);
  const auto has_conceded = [&] {
    EXPECT_FALSE(node(0).serves(100));
    return node(0).keys_set_aside().size() == keys_.size() || HasFailure();
  };
  ASSERT_TRUE(run_until(has_conceded, kLongMs));
  EXPECT_TRUE(node(0).membership().group().slots().served.empty());
  EXPECT_TRUE(node(1).serves(100));
}

TEST_F(LoneSlotMoverTest, KeysThatVersion1HadNotHandedOverAreSetAside) {
  const std::string key = keys_in(slots_, 1).front();
  SimNode& former = node(1);
  ASSERT_TRUE(put(former, key).ok());
  stop_as_version_1(former, [](OwnershipState& own) {
    std::string bytes = encode(own);
    bytes[0] = 2;  // the format of version 1.1
    own = *decode_ownership_state(bytes);
  });
  former.start();
  ASSERT_TRUE(former.trees().make_ready().ok());
  ASSERT_TRUE(run_until([&] { return former.is_writer() && !has_row(former, key); }, kLongMs));
  EXPECT_TRUE(former.keys_set_aside().contains(key));
  EXPECT_TRUE(
      run_until([&] { return former.membership().group().slots().orphaned.empty(); }, kLongMs));
}

// Version 1 served a key at the source if that had it, and else at the target.
TEST_F(LoneSlotMoverTest, SlotThatVersion1LeftOpenKeepsAllItsKeys) {
  const uint16_t slot = slot_of("b");
  SimNode& source = node(0);
  SimNode& target = node(1);
  source.clock().jump_to_ms(400);  // so its tombstones are newer than the target's rows
  set(source, "{b}stays", "source");
  set(source, "{b}both", "source");
  set(source, "{b}deleted", "old");
  ASSERT_TRUE(erase(source, "{b}deleted").ok());
  set(source, "{b}expired", "old", source.clock().wall_ms() + 1);
  for (const char* const key : {"{b}moved", "{b}both", "{b}deleted", "{b}expired", "{b}stays"})
    set(target, key, "target");
  ASSERT_TRUE(erase(target, "{b}stays").ok());
  const NodeId source_id = source.id();
  const NodeId target_id = target.id();
  stop_as_version_1(source, [&](OwnershipState& own) { own.left_migrating = {{slot, target_id}}; });
  stop_as_version_1(target, [&](OwnershipState& own) { own.left_importing = {{slot, source_id}}; });
  source.start();
  ASSERT_TRUE(run_until([&] { return source.serves(0); }, kLongMs));
  EXPECT_FALSE(source.serves(slot));
  source.lose_power();
  target.start();
  source.start();
  ASSERT_TRUE(run_until([&] { return target.serves(slot) || source.serves(slot); }, kLongMs));
  for (const char* const key : {"{b}stays", "{b}both"})
    EXPECT_EQ(value_at(target, key), "source") << key;
  for (const char* const key : {"{b}moved", "{b}deleted", "{b}expired"})
    EXPECT_EQ(value_at(target, key), "target") << key;
  EXPECT_TRUE(run_until([&] { return source.keyspace().key_count(0) == 0; }, kLongMs));
  EXPECT_TRUE(target.keys_set_aside().empty());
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

TEST_F(SlotMoverTest, SlotsThatHaveJustArrivedMoveBackWithTheirRows) {
  fill();
  move();
  ASSERT_TRUE(run_until([&] { return owns(1); }, kLongMs));
  node(1).cluster().mover().start(slots_, node(0).id());
  ASSERT_TRUE(run_until([&] { return !owns(1) && node(0).serves(100); }, 2000));
  run(3000);
  for (const std::string& key : keys_) EXPECT_TRUE(has_row(node(0), key)) << key;
}

}  // namespace
}  // namespace syntropy

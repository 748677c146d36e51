// A primary gains slots while it is being replaced, so its successor doesn't claim those slots.
#include <gtest/gtest.h>

#include <initializer_list>
#include <string>

#include "tests/server/cluster/quorum_scene.h"

namespace syntropy::testing {
namespace {

// Node 0 is cut off, and has written to an old slot and to a new one. Node 3 has replaced it.
class ReplacedPrimaryTest : public QuorumScene {
 protected:
  void SetUp() override {
    form(3, 4);
    cut_off(0);
    seize(0, {slot_, empty_slot_});
    ASSERT_TRUE(put(node(0), key_).ok() && put(node(0), gained_key_).ok());
    ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, kFailoverMs));
  }

  // CLUSTER SETSLOT NODE for each slot, and CLUSTER BUMPEPOCH.
  void seize(size_t index, std::initializer_list<uint16_t> slots) {
    SimNode& taker = node(index);
    for (const uint16_t slot : slots) {
      ASSERT_TRUE(taker.membership().set_slot_owner(slot, taker.id(), taker.now()).ok());
    }
    ASSERT_TRUE(taker.membership().bump_epoch(taker.now()).ok());
    taker.cluster().obey_membership();
  }
  bool has_given() { return !node(0).membership().epochs().given.empty(); }
  void expect_one_shard() {
    const auto is_one = [&] { return node(0).membership().primary() == node(3).id() && at_rest(); };
    ASSERT_TRUE(run_until(is_one, kFailoverMs));
    EXPECT_TRUE(node(3).serves(slot_));
    EXPECT_TRUE(has_row(node(3), key_) && has_row(node(3), gained_key_));
  }

  const std::string gained_key_ = keys_in({{6000, 6099}}, 1).front();
  const uint16_t slot_ = slot_of(gained_key_);
  const uint16_t empty_slot_ = 7000;
};

TEST_F(ReplacedPrimaryTest, GivesTheSlotToItsSuccessorAndHandsItsWritesOver) {
  heal(0);
  expect_one_shard();
}

TEST_F(ReplacedPrimaryTest, StaysAMemberUntilItsSuccessorHasTheSlot) {
  heal(0);
  cut(0, 3);
  ASSERT_TRUE(run_until([&] { return node(3).membership().slots().owner(slot_) == node(0).id(); },
                        kFailoverMs));
  run(5000);
  EXPECT_TRUE(has_given());
  EXPECT_FALSE(node(0).serves(slot_));
  EXPECT_EQ(members(3), 2u);
  EXPECT_NE(set_nx(node(3), other_key_), Reply::kAbsent) << "one of two is no majority";
  node(0).kill();
  heal(0);
  node(0).start();
  expect_one_shard();
}

TEST_F(ReplacedPrimaryTest, GivesWhatIsLeftWhenAnotherShardTakesOneOfTheSlots) {
  heal(0);
  cut(0, 3);
  ASSERT_TRUE(run_until([&] { return has_given(); }, kFailoverMs));
  run(2000);
  ASSERT_TRUE(node(0).membership().epochs().given.contains(empty_slot_));
  seize(2, {empty_slot_});
  run(2000);
  heal(0);
  expect_one_shard();
  EXPECT_TRUE(node(2).serves(empty_slot_));
}

TEST_F(ReplacedPrimaryTest, TakesTheSlotBackWhenItsSuccessorIsForgotten) {
  run(500);
  node(3).kill();
  heal(0);
  ASSERT_TRUE(run_until([&] { return has_given(); }, kFailoverMs));
  const auto is_failed = [&] {
    return node(1).membership().liveness(node(3).id()) == Liveness::kFailed;
  };
  ASSERT_TRUE(run_until(is_failed, kFailoverMs));
  forget(1, 3);
  ASSERT_TRUE(run_until([&] { return !has_given(); }, kFailoverMs));
  EXPECT_TRUE(node(0).membership().epochs().slots.contains(slot_));
}

using LostSlotTest = QuorumScene;

// Each of the two has a config without the other, so their shard splits.
TEST_F(LostSlotTest, SuccessorThatWasCutOffPurgesNothingBeforeItIsOfferedTheRows) {
  form(3, 4);
  cut_off(3);
  SimNode& heir = node(3);
  ASSERT_TRUE(run_until(
      [&] { return heir.membership().liveness(node(0).id()) != Liveness::kAlive; }, kFailoverMs));
  forget(0, 3);
  ASSERT_TRUE(node(1).membership().del_slots({{7000, 7000}}, node(1).now()).ok());
  node(1).cluster().obey_membership();
  run(5000);
  ASSERT_TRUE(node(0).membership().add_slots({{7000, 7000}}, node(0).now()).ok());
  node(0).cluster().obey_membership();
  ASSERT_TRUE(put(node(0), key_).ok());
  ASSERT_TRUE(heir.membership().fail_over(FailoverMode::kTakeover, heir.now()).ok());
  heir.cluster().obey_membership();
  run(5 * settings_.node_timeout);
  heal(3);
  cut(0, 3);
  meet(1, 3);
  ASSERT_TRUE(run_until([&] { return heir.serves(slot_of(key_)); }, kFailoverMs));
  run(settings_.node_timeout / 3);  // less than the interval of purges
  heal(3);
  run(kFailoverMs);
  ASSERT_TRUE(heir.serves(slot_of(key_)));
  EXPECT_TRUE(node(0).serves(7000));
  EXPECT_TRUE(has_row(heir, key_));
}

TEST_F(LostSlotTest, PrimaryThatKeepsOtherSlotsExecutesNoWriteThatItHasAdmittedBefore) {
  form(3, 3);
  const std::optional<Admitted> admitted = admit_at(node(0), key_);
  ASSERT_TRUE(admitted);
  SimNode& taker = node(1);
  ASSERT_TRUE(taker.membership().set_slot_owner(slot_of(key_), taker.id(), taker.now()).ok());
  ASSERT_TRUE(taker.membership().bump_epoch(taker.now()).ok());
  taker.cluster().obey_membership();
  const auto has_lost = [&] {
    return !node(0).membership().epochs().slots.contains(slot_of(key_));
  };
  ASSERT_TRUE(run_until(has_lost, kFailoverMs));
  const auto write = [&](Tick& tick) { tick.put(0, key_, RowKind::kString, "v", 0); };
  EXPECT_TRUE(execute_admitted(*admitted, write).is(StatusCode::kUnavailable));
  EXPECT_EQ(set_nx(node(0), other_key_, WriteAcks::kOne), Reply::kAbsent);
}

}  // namespace
}  // namespace syntropy::testing

// A primary gains a slot while it is being replaced, so its successor doesn't claim that slot.
#include <gtest/gtest.h>

#include <string>

#include "tests/server/cluster/quorum_scene.h"

namespace syntropy::testing {
namespace {

// Node 3 has replaced node 0, which is cut off, and has written to one of its old slots and to the new one.
class ReplacedPrimaryTest : public QuorumScene {
 protected:
  void SetUp() override {
    form(3, 4);
    cut_off(0);
    ASSERT_TRUE(node(0).membership().set_slot_owner(slot_, node(0).id(), node(0).now()).ok());
    ASSERT_TRUE(node(0).membership().bump_epoch(node(0).now()).ok());
    node(0).cluster().obey_membership();
    ASSERT_TRUE(put(node(0), key_).ok() && put(node(0), gained_key_).ok());
    ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, kFailoverMs));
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

}  // namespace
}  // namespace syntropy::testing

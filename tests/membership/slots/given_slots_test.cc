// Slots that one node gives and another takes, as far as epochs go.
#include <gtest/gtest.h>

#include <utility>

#include "membership/slots/ownership.h"
#include "tests/membership/slots/slots_support.h"

namespace syntropy {
namespace {

using testing::kLinger;
using testing::node;

Ownership owner(uint32_t number, uint64_t epoch, SlotRanges slots) {
  OwnershipState state;
  state.current_epoch = state.config_epoch = epoch;
  state.slots = std::move(slots);
  return Ownership(node(number), std::move(state));
}

void hear(Ownership* of, const Ownership& other) {
  of->set_claim(other.self(), other.claim(), kLinger);
  (void)of->take_ready();
}

TEST(GivenSlots, AreTakenAboveAClaimThatTheTakerHasNotHeardOf) {
  Ownership taker(node(1), {});
  taker.set_claim(node(2), {1, {{0, 99}}}, kLinger);
  (void)taker.take_ready();
  ASSERT_TRUE(taker.take({{0, 49}}, node(2), /*epoch=*/8));
  (void)taker.take_ready();
  // What the giver had claimed by then, and is heard of only now.
  taker.set_claim(node(2), {8, {{0, 99}, {200, 299}}}, kLinger);
  const OwnershipReady ready = taker.take_ready();
  EXPECT_EQ(taker.map().owner(0), node(1));
  EXPECT_FALSE(ready.follow) << "it becomes a replica of the giver";
}

TEST(GivenSlots, AreNotWonBackByTheGiversNextEpoch) {
  Ownership giver = owner(2, 4, {{0, 99}});
  giver.give({{0, 49}}, node(10));
  // Another node has that epoch as well; the smaller id takes a new one, later.
  giver.set_claim(node(3), {4, {{300, 300}}}, kLinger);
  (void)giver.take_ready();
  EXPECT_EQ(giver.config_epoch(), 4u);
  EXPECT_TRUE(giver.add_slots({{500, 500}}).is(StatusCode::kUnavailable));
  giver.set_claim(node(1), {5, {{0, 49}}}, kLinger);
  (void)giver.take_ready();
  EXPECT_TRUE(giver.state().given.empty());
  EXPECT_GT(giver.config_epoch(), 5u);
  EXPECT_EQ(giver.claim().slots, (SlotRanges{{50, 99}}));
  EXPECT_TRUE(giver.add_slots({{500, 500}}).ok());
}

// Each is the other's target, and neither has heard that it was given anything.
void exchange(uint64_t epoch_of_1, uint64_t epoch_of_2) {
  SCOPED_TRACE(std::to_string(epoch_of_1) + " and " + std::to_string(epoch_of_2));
  Ownership one = owner(1, epoch_of_1, {{0, 99}});
  Ownership two = owner(2, epoch_of_2, {{100, 199}});
  one.give({{0, 9}}, node(20));
  two.give({{100, 109}}, node(10));
  const auto take = [](Ownership* taker, const Ownership& giver) {
    const bool taken = taker->take(giver.state().given, giver.self(), giver.config_epoch());
    (void)taker->take_ready();
    return taken;
  };
  const bool first = take(&one, two);
  const bool second = take(&two, one);
  ASSERT_NE(first, second);
  hear(&one, two);
  hear(&two, one);
  EXPECT_TRUE(first ? take(&two, one) : take(&one, two));
  hear(&one, two);
  hear(&two, one);
  for (const Ownership* side : {&one, &two}) {
    EXPECT_TRUE(side->state().given.empty());
    EXPECT_EQ(side->map().owner(0), node(2));
    EXPECT_EQ(side->map().owner(100), node(1));
  }
  EXPECT_NE(one.config_epoch(), two.config_epoch());
}

TEST(GivenSlots, GoBothWaysAtOneTime) {
  exchange(3, 6);
  exchange(6, 3);
  exchange(5, 5);
}

}  // namespace
}  // namespace syntropy

#include "server/cluster/write_fence.h"

#include <gtest/gtest.h>

#include <memory>

namespace syntropy {
namespace {

class WriteFenceTest : public ::testing::Test {
 protected:
  /// Replaces the Routing, as ClusterNode does. True if the log has to be fenced.
  bool publish(const SlotRanges& given = {}) {
    const bool begins = fence_.next_routing(routing_, given);
    routing_ = std::make_shared<Routing>();
    return begins;
  }
  void hold(TimeMs now) {
    const auto count = [this](const Status& status) { times_held_ += status.ok() ? 1 : 0; };
    fence_.hold(slots_, count, now);
    EXPECT_FALSE(publish());
  }

  const SlotRanges slots_{{10, 20}};
  WriteFence fence_;
  std::shared_ptr<const Routing> routing_ = std::make_shared<Routing>();
  int times_held_ = 0;
};

TEST_F(WriteFenceTest, SlotsAreHeldOnlyOnceTheLogIsFenced) {
  hold(100);
  EXPECT_EQ(fence_.held(), slots_);
  EXPECT_EQ(fence_.generation(), 1u);
  ASSERT_EQ(fence_.next_deadline(), 101u);
  EXPECT_FALSE(fence_.take_due(100));
  EXPECT_TRUE(fence_.take_due(101));
  EXPECT_FALSE(fence_.take_due(102)) << "it is due once";
  EXPECT_FALSE(fence_.is_fenced());
  EXPECT_EQ(times_held_, 0);
  fence_.hold_fenced(1);
  EXPECT_TRUE(fence_.is_fenced());
  EXPECT_EQ(times_held_, 1);
}

TEST_F(WriteFenceTest, HoldWaitsForThreadsThatUseAnOlderRouting) {
  std::shared_ptr<const Routing> in_use = routing_;
  hold(100);
  EXPECT_FALSE(fence_.take_due(101));
  in_use.reset();
  EXPECT_TRUE(fence_.take_due(102));
}

TEST_F(WriteFenceTest, HoldWaitsNoLongerThanTheGracePeriod) {
  const std::shared_ptr<const Routing> in_use = routing_;
  hold(100);
  EXPECT_FALSE(fence_.take_due(100 + WriteFence::kGraceMs - 1));
  EXPECT_TRUE(fence_.take_due(100 + WriteFence::kGraceMs));
}

TEST_F(WriteFenceTest, FenceOfAReleasedHoldSaysNothingOfTheNext) {
  EXPECT_FALSE(fence_.release());
  hold(100);
  ASSERT_TRUE(fence_.take_due(101));
  EXPECT_TRUE(fence_.release());
  hold(102);
  fence_.hold_fenced(1);
  EXPECT_EQ(times_held_, 0);
  EXPECT_FALSE(fence_.is_fenced());
  fence_.hold_fenced(2);
  EXPECT_EQ(times_held_, 1);
}

TEST_F(WriteFenceTest, GivenSlotsBeginOneGenerationUnlessTheyWereHeld) {
  EXPECT_TRUE(publish(slots_));
  EXPECT_FALSE(publish(slots_));
  EXPECT_FALSE(fence_.is_fenced());
  fence_.fenced(1);
  EXPECT_TRUE(fence_.is_fenced());
  hold(100);
  EXPECT_FALSE(publish(slots_));
  EXPECT_EQ(fence_.generation(), 2u);
}

TEST_F(WriteFenceTest, LostSlotsBeginAGenerationUnlessTheyWereOnTheirWay) {
  Routing owner;
  owner.nodes.push_back({.id = owner.self, .host = "self"});
  owner.given = slots_;
  fence_.note_lost({10, 20}, owner);
  EXPECT_FALSE(publish());
  fence_.note_lost({10, 21}, owner);
  EXPECT_TRUE(publish());
}

TEST_F(WriteFenceTest, DeposedPrimaryBeginsOneGeneration) {
  fence_.depose();
  EXPECT_TRUE(publish());
  EXPECT_FALSE(publish());
  EXPECT_EQ(fence_.generation(), 1u);
}

}  // namespace
}  // namespace syntropy

#include "server/cluster/replication/follow_plan.h"

#include <gtest/gtest.h>

namespace syntropy {
namespace {

LineageId id(char letter) { return *LineageId::from_bytes(std::string(LineageId::kBytes, letter)); }

// Promoted at 100, now at 150.
const LogPosition kPrimary{{{id('a'), 0}, {id('b'), 100}}, 150, {}};

FollowPlan plan(const LogPosition& replica) { return plan_to_follow(kPrimary, replica); }

TEST(FollowPlan, ReplicaWithinThePrimarysLogJustContinues) {
  for (const uint64_t offset : {0, 80, 100}) {
    const FollowPlan it = plan({{{id('a'), 0}}, offset, {}});
    EXPECT_EQ(it.common, offset);
    EXPECT_FALSE(it.has_tail);
  }
}

TEST(FollowPlan, WhatAnOldPrimaryWroteAloneIsATail) {
  const FollowPlan it = plan({{{id('a'), 0}}, 130, {}});
  EXPECT_EQ(it.common, 100u);
  EXPECT_TRUE(it.has_tail);
}

TEST(FollowPlan, WhatARestartedPrimaryHasLostIsATail) {
  // It restarted at 120 under a new name; the replica has the old name's log up to 140.
  const LogPosition restarted{{{id('a'), 0}, {id('c'), 120}}, 125, {}};
  const FollowPlan it = plan_to_follow(restarted, {{{id('a'), 0}}, 140, {}});
  EXPECT_EQ(it.common, 120u);
  EXPECT_TRUE(it.has_tail);
}

TEST(FollowPlan, AnUnrelatedLogIsATail) {
  const FollowPlan it = plan({{{id('x'), 0}}, 10, {}});
  EXPECT_EQ(it.common, std::nullopt);
  EXPECT_TRUE(it.has_tail);
}

TEST(FollowPlan, NewNodeHasNoTail) {
  const FollowPlan it = plan({});
  EXPECT_EQ(it.common, std::nullopt);
  EXPECT_FALSE(it.has_tail);
}

TEST(FollowPlan, WhatIsOwedToALogThatThePrimaryHasIsNoTail) {
  EXPECT_FALSE(plan({{{id('a'), 0}}, 80, LogPoint{id('b'), 150}}).has_tail);
  EXPECT_FALSE(plan({{}, 0, LogPoint{id('b'), 150}}).has_tail);
}

TEST(FollowPlan, WhatIsOwedElsewhereIsATail) {
  EXPECT_TRUE(plan({{{id('a'), 0}}, 80, LogPoint{id('b'), 151}}).has_tail);
  EXPECT_TRUE(plan({{}, 0, LogPoint{id('x'), 1}}).has_tail);
  // Rows from before there was any log.
  EXPECT_TRUE(plan({{}, 0, LogPoint{}}).has_tail);
}

}  // namespace
}  // namespace syntropy

#include "server/cluster/shipping/follow_plan.h"

#include <gtest/gtest.h>

#include "membership/shard/lineage_mark.h"

namespace syntropy::shipping {
namespace {

using Action = FollowPlan::Action;

Lineage lineage_in(Term term, uint64_t start) { return {make_lineage({}, term, false), start}; }

// Term 3 has begun at 1000, and the log is kept from 500 on.
LogOffer usual_offer() { return {{{lineage_in(1, 0), lineage_in(3, 1000)}, 1400}, 500}; }

ReplicaStanding standing_at(History history, uint64_t end) {
  return {.position = {std::move(history), end}, .state = {.end = end}, .promised = 3};
}

TEST(FollowPlan, APrefixGoesOn) {
  const FollowPlan plan = make_follow_plan(usual_offer(), standing_at({lineage_in(1, 0)}, 500));
  EXPECT_EQ(plan.action, Action::kGoOn);
  EXPECT_EQ(plan.common, 500U);
  EXPECT_FALSE(plan.has_tail);
}

TEST(FollowPlan, ATailIsTruncatedAtTheCommonPoint) {
  const FollowPlan longer = make_follow_plan(usual_offer(), standing_at({lineage_in(1, 0)}, 1150));
  EXPECT_EQ(longer.action, Action::kTruncate);
  EXPECT_EQ(longer.common, 1000U);
  const FollowPlan forked =
      make_follow_plan(usual_offer(), standing_at({lineage_in(1, 0), lineage_in(2, 700)}, 900));
  EXPECT_EQ(forked.action, Action::kTruncate);
  EXPECT_EQ(forked.common, 700U);
}

TEST(FollowPlan, EachReasonLeadsToASnapshot) {
  const auto reason_for = [](const ReplicaStanding& replica) {
    const FollowPlan plan = make_follow_plan(usual_offer(), replica);
    EXPECT_EQ(plan.action, Action::kInstall);
    return plan.reason;
  };
  EXPECT_EQ(reason_for(standing_at({}, 0)), SnapshotReason::kNoSharedLineage);
  EXPECT_EQ(reason_for(standing_at({lineage_in(1, 0)}, 499)), SnapshotReason::kLogIsGone);
  ReplicaStanding replica = standing_at({lineage_in(1, 0)}, 1150);
  replica.state.min_truncation = 1001;
  EXPECT_EQ(reason_for(replica), SnapshotReason::kTailInTables);
  replica = standing_at({lineage_in(1, 0)}, 900);
  replica.has_unusable_log = true;
  EXPECT_EQ(reason_for(replica), SnapshotReason::kUnusableLog);
  replica.state.is_installing = true;
  EXPECT_EQ(reason_for(replica), SnapshotReason::kInstalling);
}

TEST(FollowPlan, ALogOfALaterTermIsNeverGivenUp) {
  for (const History& history :
       {History{lineage_in(1, 0), lineage_in(4, 900)}, History{lineage_in(4, 900)}}) {
    EXPECT_EQ(make_follow_plan(usual_offer(), standing_at(history, 980)).action,
              Action::kRefuseStalePrimary);
  }
}

TEST(FollowPlan, AfterALaterPromiseAReplicaOnlyAppends) {
  const auto action_at = [](uint64_t end) {
    ReplicaStanding replica = standing_at({lineage_in(1, 0)}, end);
    replica.promised = 4;
    return make_follow_plan(usual_offer(), replica).action;
  };
  EXPECT_EQ(action_at(900), Action::kGoOn);
  EXPECT_EQ(action_at(1150), Action::kRefuseStalePrimary);
  EXPECT_EQ(action_at(100), Action::kRefuseStalePrimary);
}

}  // namespace
}  // namespace syntropy::shipping

#include "tools/simulate/reconciliation_study.h"

#include <gtest/gtest.h>

namespace syntropy {
namespace {

Staleness tight(DeltaMethod method) { return measure_staleness(method, 250, 99); }
Staleness ample(DeltaMethod method) { return measure_staleness(method, 20'000, 99); }

TEST(ReconciliationStudy, WithRoomForAllEntriesTheMethodsAreEquallyStale) {
  const double depth = ample(DeltaOrder::kDepth).stale_entries;
  const DeltaMethod methods[] = {DeltaOrder::kDepth, DeltaOrder::kBreadth,
                                 PreciseOrder::kOldestFirst, PreciseOrder::kNewestFirst};
  for (const DeltaMethod& method : methods) {
    const double stale = ample(method).stale_entries;
    EXPECT_NEAR(stale, depth, 0.15 * depth);
    EXPECT_GT(tight(method).stale_entries, stale);
  }
}

// Why depth is the default: fewer members named in a message leave more room for entries.
TEST(ReconciliationStudy, UnderATightBudgetDepthIsFresherThanBreadthAndCheaperThanPrecise) {
  const Staleness depth = tight(DeltaOrder::kDepth);
  EXPECT_LT(depth.stale_entries, 0.8 * tight(DeltaOrder::kBreadth).stale_entries);
  EXPECT_LT(2 * depth.digest_bytes, tight(PreciseOrder::kOldestFirst).digest_bytes);
}

}  // namespace
}  // namespace syntropy

// Which falls in the number of keys count as mass deletions.
#include "server/services/health/deletion_watch.h"

#include <gtest/gtest.h>

namespace syntropy {
namespace {

TEST(DeletionWatchTest, FallIsReportedOnceWithTheMomentBeforeIt) {
  DeletionWatch watch;
  EXPECT_FALSE(watch.note({1000, 50'000, 0, 1}));
  EXPECT_FALSE(watch.note({2000, 50'000, 0, 1}));
  EXPECT_FALSE(watch.note({3000, 46'000, 0, 1}));
  EXPECT_TRUE(watch.note({4000, 45'000, 0, 1}));
  EXPECT_FALSE(watch.note({5000, 10'000, 0, 1}));
  EXPECT_EQ(watch.last_mass_deletion().before_ms, 2000u);
  EXPECT_EQ(watch.last_mass_deletion().keys, 40'000u);
}

TEST(DeletionWatchTest, ExpiryFlushesAndMovesAreNone) {
  DeletionWatch watch;
  EXPECT_FALSE(watch.note({1000, 50'000, 0, 9}));
  EXPECT_FALSE(watch.note({2000, 30'000, 20'000, 9}));
  watch.excuse();
  EXPECT_FALSE(watch.note({3000, 30'000, 20'000, 9}));  // read before the flush
  EXPECT_FALSE(watch.note({4000, 20'000, 20'000, 9}));
  EXPECT_FALSE(watch.note({5000, 20'000, 20'000, 4}));
  EXPECT_FALSE(watch.note({6000, 10'000, 20'000, 4}));
}

}  // namespace
}  // namespace syntropy

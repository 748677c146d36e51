#include "storage/keyspace/space/dead_space.h"

#include <gtest/gtest.h>

namespace syntropy {
namespace {

class DeadSpaceTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kStoreBytes = uint64_t{1000} << 20;

  // How many compactions become due in so many seconds, in each of which so much is deleted.
  int run(int seconds, uint64_t deleted_bytes) {
    int compactions = 0;
    for (int i = 0; i < seconds; ++i) {
      now_ms_ += 1000;
      space_.note_deleted(deleted_bytes);
      compactions += space_.take_if_due(now_ms_, [] { return kStoreBytes; }) ? 1 : 0;
    }
    return compactions;
  }

  DeadSpace space_;
  uint64_t now_ms_ = 0;
};

TEST_F(DeadSpaceTest, CompactsOnceWhenDeletingHasPaused) {
  EXPECT_EQ(run(100, kStoreBytes / 200), 0);
  EXPECT_EQ(run(12, 100), 1);
  EXPECT_EQ(run(100, 0), 0);
}

TEST_F(DeadSpaceTest, SmallDeletionsAddUpToATenth) {
  EXPECT_EQ(run(1, kStoreBytes / 16), 0);
  EXPECT_EQ(run(100, 0), 0);
  EXPECT_EQ(run(1, kStoreBytes / 16), 0);
  EXPECT_EQ(run(12, 0), 1);
}

TEST_F(DeadSpaceTest, TrickleOfDeletionsKeepsNoLargeOneOnTheDisk) {
  EXPECT_EQ(run(1, kStoreBytes / 8), 0);
  EXPECT_EQ(run(100, 50'000), 1);
}

TEST_F(DeadSpaceTest, SteadyLoadIsLeftToTheEngine) { EXPECT_EQ(run(10'000, 200'000), 0); }

}  // namespace
}  // namespace syntropy

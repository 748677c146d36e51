// The file of the trees and their journal together always stand for what the store has, also when
// the power is lost behind a save, or a save comes to nothing.
#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "tests/server/cluster/trees/tree_node.h"

namespace syntropy::testing {
namespace {

class SavedTrees : public ::testing::TestWithParam<bool> {
 protected:
  void put_rows(int first, int last) {
    for (int i = first; i <= last; ++i) node_.put("key" + std::to_string(i), "value");
  }
  /// They are right, and no row had to be read for that.
  void expect_ready(uint64_t rows) {
    EXPECT_EQ(node_.trees().stats().stale_slots, 0u);
    EXPECT_EQ(node_.trees().stats().rows, rows);
    EXPECT_EQ(node_.trees().stats().rows_read, 0u);
    EXPECT_EQ(node_.expect_right(), rows);
  }

  TreeNode node_{GetParam()};
};

INSTANTIATE_TEST_SUITE_P(, SavedTrees, ::testing::Bool(),
                         [](const auto& param) { return param.param ? "Replicated" : "Alone"; });

TEST_P(SavedTrees, StandForWhatIsDurable) {
  put_rows(1, 100);
  ASSERT_TRUE(node_.trees().save().ok());
  node_.lose_power();
  expect_ready(100);
}

TEST_P(SavedTrees, AreNotAheadOfAStoreThatCouldNotSync) {
  put_rows(1, 50);
  ASSERT_TRUE(node_.trees().save().ok());
  put_rows(51, 100);
  node_.engine().fail_next_sync(Status::io_error("injected"));
  EXPECT_FALSE(node_.trees().save().ok());
  node_.lose_power();
  EXPECT_EQ(node_.expect_right(), 50u);
  put_rows(51, 60);  // under the numbers of the commits that were lost
  node_.crash();
  expect_ready(60);
}

TEST_P(SavedTrees, AreAsTheyWereWhenTheFileCannotBeWritten) {
  put_rows(1, 50);
  ASSERT_TRUE(node_.trees().save().ok());
  put_rows(51, 100);
  const std::string in_the_way = node_.dir() + "/sums.new";
  std::filesystem::create_directory(in_the_way);
  EXPECT_FALSE(node_.trees().save().ok());
  put_rows(101, 110);
  node_.crash();
  expect_ready(110);
  std::filesystem::remove(in_the_way);
  ASSERT_TRUE(node_.trees().save().ok());
  put_rows(111, 120);
  node_.crash();
  expect_ready(120);
}

}  // namespace
}  // namespace syntropy::testing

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
                         [](const auto& param) { return param.param ? "Site" : "Alone"; });

TEST_P(SavedTrees, StandForWhatIsDurable) {
  put_rows(1, 100);
  ASSERT_TRUE(node_.trees().save().ok());
  node_.lose_power();
  expect_ready(100);
}

TEST_P(SavedTrees, LeaveOutWhatAReaderHasCountedBeyondTheCheckpoint) {
  put_rows(1, 50);
  ASSERT_TRUE(node_.engine().flush().ok());
  put_rows(40, 100);
  EXPECT_EQ(node_.root().rows, 100U);
  ASSERT_TRUE(node_.trees().save().ok());
  EXPECT_EQ(node_.trees().stats().journal_bytes, 0U);
  put_rows(90, 110);
  node_.crash();
  expect_ready(110);
}

TEST_P(SavedTrees, LoseWithThePowerWhatTheStoreLoses) {
  put_rows(1, 50);
  ASSERT_TRUE(node_.engine().flush().ok());
  put_rows(40, 70);
  ASSERT_TRUE(node_.engine().sync().ok());
  put_rows(1, 100);
  EXPECT_EQ(node_.root().rows, 100U);
  node_.lose_power();
  expect_ready(70);
}

TEST_P(SavedTrees, AreNotAheadOfAStoreThatCouldNotSync) {
  put_rows(1, 50);
  ASSERT_TRUE(node_.trees().save().ok());
  put_rows(51, 100);
  node_.engine().fail_next_sync(Status::io_error("injected"));
  EXPECT_FALSE(node_.trees().save().ok());
  node_.lose_power();
  EXPECT_EQ(node_.expect_right(), 50u);
  put_rows(51, 60);  // at the offsets of the commits that were lost
  node_.crash();
  expect_ready(60);
}

TEST_P(SavedTrees, AreAsTheyWereWhenTheFileCannotBeWritten) {
  put_rows(1, 50);
  ASSERT_TRUE(node_.trees().save().ok());
  put_rows(51, 100);
  ASSERT_TRUE(node_.engine().flush().ok());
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

TEST_P(SavedTrees, CloseAGapInTheJournal) {
  put_rows(1, 50);
  std::filesystem::remove_all(node_.dir());
  ASSERT_TRUE(node_.engine().flush().ok());
  EXPECT_NE(node_.trees().stats().journal_error, "");
  std::filesystem::create_directory(node_.dir());
  ASSERT_TRUE(node_.trees().save().ok());
  EXPECT_EQ(node_.trees().stats().journal_error, "");
  node_.crash();
  expect_ready(50);
}

TEST_P(SavedTrees, KeepWhatWasRebuilt) {
  put_rows(1, 50);
  node_.run_without_trees([](Tick& tick) { tick.put(0, "k", RowKind::kString, "v", 0); },
                          /*is_killed=*/true);
  ASSERT_TRUE(node_.trees().make_ready().ok());
  ASSERT_TRUE(node_.trees().save().ok());
  node_.lose_power();
  expect_ready(51);
}

TEST_P(SavedTrees, OfAnotherStoreAreNotUsed) {
  TreeNode other(GetParam());
  put_rows(1, 9);
  for (int i = 1; i <= 9; ++i) other.put("yek" + std::to_string(i), "value");
  node_.restart();
  other.restart();
  ASSERT_EQ(node_.engine().log()->state().written_back, other.engine().log()->state().written_back);
  node_.close();
  std::filesystem::remove_all(node_.dir());
  std::filesystem::copy(other.dir(), node_.dir());
  node_.open();
  EXPECT_EQ(node_.trees().stats().stale_slots, kSlotCount);
  EXPECT_EQ(node_.expect_right(), 9U);
}

// Each change of the disk is the last one in some round: also that between the journal and the checkpoint.
TEST_P(SavedTrees, SurviveAnEndAtEachStepOfAWriteBack) {
  put_rows(1, 30);
  MemoryDisk& disk = node_.engine().disk();
  for (uint64_t changes = 0;; ++changes) {
    put_rows(1, 30);
    ASSERT_TRUE(node_.engine().sync().ok());
    disk.plan_end_after(changes);
    ASSERT_TRUE(node_.engine().flush().ok());
    if (!disk.has_passed_end()) break;
    node_.crash();
    expect_ready(30);
  }
  disk.plan_end_after(std::nullopt);
}

TEST_P(SavedTrees, CountASegmentOnceThoughItsWriteBackFails) {
  MemoryDisk& disk = node_.engine().disk();
  for (const bool fails_sync : {false, true}) {
    put_rows(1, 30);
    const Status error = Status::io_error("injected");
    fails_sync ? disk.tables().fail_next_sync(error) : disk.tables().fail_next_write(error);
    EXPECT_FALSE(node_.engine().flush().ok());
    expect_ready(30);
    disk.mend();
    ASSERT_TRUE(node_.engine().flush().ok());
    expect_ready(30);
    node_.crash();
    expect_ready(30);
  }
}

TEST_P(SavedTrees, FollowALogThatRestartsAfterAFailedSync) {
  MemoryDisk& disk = node_.engine().disk();
  put_rows(1, 30);
  ASSERT_TRUE(node_.engine().sync().ok());
  put_rows(20, 50);
  disk.log().fail_next_sync(Status::io_error("injected"));
  EXPECT_FALSE(disk.engine().sync().ok());
  disk.mend();
  put_rows(45, 60);
  expect_ready(60);
  ASSERT_TRUE(node_.engine().sync().ok());
  node_.lose_power();
  expect_ready(60);
}

// The start may then lack commits that the restart of the log repeats without their marks.
TEST_P(SavedTrees, AreRightAfterAnEndWithinSuchARestart) {
  MemoryDisk& disk = node_.engine().disk();
  for (int changes = 0;; ++changes) {
    put_rows(1, 10);
    ASSERT_TRUE(node_.engine().sync().ok());
    put_rows(5, 20 + changes);
    disk.log().fail_next_sync(Status::io_error("injected"));
    EXPECT_FALSE(disk.engine().sync().ok());
    disk.plan_end_after(changes);
    disk.mend();
    if (!disk.has_passed_end()) break;
    node_.lose_power();
    expect_sums_of_records(node_.trees());
    ASSERT_TRUE(node_.engine().flush().ok());
    node_.crash();
    expect_sums_of_records(node_.trees());
  }
  disk.plan_end_after(std::nullopt);
}

}  // namespace
}  // namespace syntropy::testing

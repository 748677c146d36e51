#include "server/cluster/trees/tree_journal.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <iterator>
#include <string>

#include "server/cluster/trees/slot_marks.h"
#include "server/cluster/trees/tree_file.h"
#include "storage/base/random.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing {
namespace {

class TreeJournalTest : public ::testing::Test {
 protected:
  static LogPoint point(uint64_t offset, uint64_t lineage = 1) {
    SeededRandom random(lineage);
    return {LineageId::random(random), offset};
  }
  /// It adds one row and one key to slot 3.
  static TreeChanges segment(const LogPoint& from, const LogPoint& to) {
    TreeChanges changes{.from = from, .to = to, .keys = std::vector<int32_t>(kSlotCount)};
    changes.keys[3] = 1;
    changes.added = {mark_row(3, 0, "key", std::to_string(from.offset))};
    return changes;
  }
  void append_up_to(uint64_t end) {
    for (uint64_t at = 0; at < end; at += 100) journal_.append(segment(point(at), point(at + 100)));
  }
  /// How many rows the next start finds.
  Result<uint64_t> replay(const LogPoint& from, const LogPoint& checkpoint) {
    StoredTree tree{.point = from};
    if (Status done = TreeJournal(path_).replay(checkpoint, &tree); !done.ok()) return done;
    EXPECT_EQ(tree.totals.keys[3], static_cast<int64_t>(tree.sums.tree->rows()));
    return tree.sums.tree->rows();
  }
  int64_t files() const { return std::distance(std::filesystem::directory_iterator(path_), {}); }

  TempDir dir_;
  const std::string path_ = dir_ / ".";
  TreeJournal journal_{path_};
};

TEST_F(TreeJournalTest, GivesBackWhatItTookAndReadsNoPartOfIt) {
  TreeChanges given = segment(point(5), point(900, 2));
  given.clears = given.dead_rows = true;
  given.databases = 6;
  given.keys[kSlotCount - 1] = -70'000;
  given.stale.set(0).set(kSlotCount - 1);
  given.removed = {mark_row(9, UINT32_MAX, "a", "b"), mark_record("\x83\x01\x02 owner key", "page")};
  const std::string bytes = encode_tree_changes(given);
  const Result<TreeChanges> read = decode_tree_changes(bytes);
  ASSERT_TRUE(read.ok());
  EXPECT_TRUE(read->from == given.from && read->to == given.to);
  EXPECT_TRUE(read->clears && read->dead_rows);
  EXPECT_EQ(read->databases, 6U);
  EXPECT_TRUE(read->keys == given.keys && read->stale == given.stale);
  EXPECT_TRUE(read->removed == given.removed && read->added == given.added);
  for (size_t at = 0; at < bytes.size(); ++at) {
    std::string damaged = bytes;
    damaged[at] ^= 4;
    EXPECT_FALSE(decode_tree_changes(damaged).ok()) << at;
    std::string cut = bytes.substr(0, at);
    append_file_check(&cut);
    EXPECT_EQ(decode_tree_changes(cut).ok(), cut == bytes) << at;
  }
}

TEST_F(TreeJournalTest, DropsWhatIsBeyondTheCheckpoint) {
  append_up_to(500);
  EXPECT_EQ(*replay(point(100), point(300)), 2U);
  EXPECT_EQ(files(), 2);
}

TEST_F(TreeJournalTest, IsNotReplayedOverAHole) {
  append_up_to(200);
  journal_.append(segment(point(300), point(400)));
  EXPECT_TRUE(replay(point(0), point(400)).status().is(StatusCode::kIncomplete));
}

TEST_F(TreeJournalTest, IsNotReplayedIntoAnotherLog) {
  append_up_to(200);
  EXPECT_TRUE(replay(point(0), point(200, 2)).status().is(StatusCode::kIncomplete));
  EXPECT_TRUE(replay(point(0, 2), point(200)).status().is(StatusCode::kIncomplete));
  EXPECT_TRUE(replay(point(0), point(150)).status().is(StatusCode::kIncomplete));
  EXPECT_TRUE(replay(point(200), point(100)).status().is(StatusCode::kIncomplete));
}

TEST_F(TreeJournalTest, ForgetsFilesThatAreSavedAndThoseOfOthers) {
  append_up_to(500);
  ASSERT_TRUE(write_tree_file(dir_ / "journal-0000000000099999", "of an older version").ok());
  const uint64_t bytes = journal_.stats().bytes;
  journal_.forget(300);
  EXPECT_EQ(files(), 2);
  EXPECT_EQ(journal_.stats().files, 2U);
  EXPECT_LT(journal_.stats().bytes, bytes / 2);
  EXPECT_EQ(*replay(point(300), point(500)), 2U);
}

TEST_F(TreeJournalTest, ReportsAGapUntilTheTreesAreSavedBehindIt) {
  std::filesystem::create_directory(dir_ / "journal-0000000000000064.new");
  append_up_to(300);
  EXPECT_FALSE(journal_.stats().status.ok());
  journal_.forget(100);
  EXPECT_FALSE(journal_.stats().status.ok());
  journal_.forget(200);
  EXPECT_TRUE(journal_.stats().status.ok());
  EXPECT_EQ(*replay(point(200), point(300)), 1U);
}

}  // namespace
}  // namespace syntropy::testing

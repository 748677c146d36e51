#include "storage/log/site_log.h"

#include <gtest/gtest.h>

#include <string>

namespace syntropy {
namespace {

class SiteLogTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kBacklogBytes = 4096;
  static constexpr uint64_t kReaderBytes = 20'000;

  SiteLogTest() { log_.begin_lineage(lineage('a')); }

  static LineageId lineage(char letter) {
    return *LineageId::from_bytes(std::string(LineageId::kBytes, letter));
  }
  void commit(int records, size_t value_bytes = 100) {
    for (int i = 0; i < records; ++i) {
      log_.builder().add_row("key", std::string(value_bytes, 'x'));
      ASSERT_TRUE(log_.stage().ok());
      ASSERT_TRUE(log_.publish());
    }
  }

  SiteLog log_{{.backlog_bytes = kBacklogBytes, .reader_bytes = kReaderBytes}};
};

TEST_F(SiteLogTest, RecordOfAFailedCommitIsNeverPublished) {
  log_.builder().add_row("key", "lost");
  ASSERT_TRUE(log_.stage().ok());
  ASSERT_TRUE(log_.stage().ok());  // the next commit has no rows
  EXPECT_FALSE(log_.publish());
  EXPECT_EQ(log_.offset(), 0U);
}

TEST_F(SiteLogTest, BacklogKeepsItsBytesAndNoMore) {
  commit(100);
  const uint64_t end = log_.offset();
  EXPECT_GE(log_.held_bytes(), kBacklogBytes);
  EXPECT_LT(log_.held_bytes(), kBacklogBytes + 300);
  EXPECT_EQ(log_.backlog_begin(), end - log_.held_bytes());
  EXPECT_TRUE(log_.read(0, 10).status().is(StatusCode::kNotFound));
  EXPECT_TRUE(log_.read(end + 1, 10).status().is(StatusCode::kNotFound));
  EXPECT_EQ(*log_.read(end, 10), "");
}

TEST_F(SiteLogTest, ReadsTheSameBytesWhereverItIsCut) {
  commit(10);
  const std::string all = *log_.read(0, SIZE_MAX);
  std::string pieces;
  while (pieces.size() < all.size()) pieces += *log_.read(pieces.size(), 77);
  EXPECT_EQ(pieces, all);
}

TEST_F(SiteLogTest, RecordLargerThanTheBacklogStaysUntilTheNextOne) {
  commit(1, 2 * kBacklogBytes);
  EXPECT_TRUE(log_.covers(0));
  commit(1, 2 * kBacklogBytes);
  EXPECT_FALSE(log_.covers(0));
}

TEST_F(SiteLogTest, ReaderHoldsWhatItHasYetToReadWithinABound) {
  SiteLogReader reader(log_, 0);
  commit(100);
  EXPECT_EQ(reader.read(SIZE_MAX)->size(), log_.offset());
  EXPECT_LT(log_.held_bytes(), kBacklogBytes + 300);
  commit(300);
  EXPECT_LT(log_.held_bytes(), kReaderBytes + 300);
  EXPECT_TRUE(reader.read(1).status().is(StatusCode::kNotFound));
}

TEST_F(SiteLogTest, NoLinkResumesInAnotherLineage) {
  commit(1);
  const LogPoint before = log_.end();
  EXPECT_TRUE(log_.contains(before));
  log_.begin_lineage({});
  EXPECT_FALSE(log_.contains(log_.end())) << "a follower has no log";
  log_.begin_lineage(lineage('b'));
  EXPECT_FALSE(log_.contains(before));
  EXPECT_FALSE(log_.contains({lineage('b'), 0}));
  EXPECT_FALSE(log_.covers(0));
  EXPECT_EQ(log_.end(), (LogPoint{lineage('b'), before.offset}));
}

}  // namespace
}  // namespace syntropy

#include "server/backup/journal_files.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

class JournalFilesTest : public ::testing::Test {
 protected:
  // Commits that end at 110, 120 and 130.
  void SetUp() override {
    JournalFiles files(folder_, 100);
    for (const uint64_t end : {110U, 120U, 130U}) {
      ASSERT_TRUE(files.write({end, 5, "items"}).ok());
      files.confirm();
    }
    path_ = files.path_of(files.file_behind(100));
  }

  static std::vector<uint64_t> ends_in(const JournalFiles& files) {
    std::vector<uint64_t> ends;
    for (uint64_t offset = files.begin(); offset < files.end(); offset = ends.back()) {
      const JournalFiles::File file = files.file_behind(offset);
      const std::string bytes = *read_journal_file(files.path_of(file), 0, file.bytes);
      for (std::string_view rest = bytes; !rest.empty();)
        ends.push_back(take_journal_entry(&rest)->end);
    }
    return ends;
  }

  testing::TempDir temp_;
  const std::string folder_ = temp_.path();
  std::string path_;
};

TEST_F(JournalFilesTest, AnEntryWhoseCommitWasLostInAKillIsDropped) {
  JournalFiles files(folder_, 120);
  ASSERT_TRUE(files.write({125, 6, "other"}).ok());
  files.confirm();
  EXPECT_EQ(ends_in(files), (std::vector<uint64_t>{110, 120, 125}));
}

TEST_F(JournalFilesTest, AJournalThatEndsBeforeTheLogIsOfNoUse) {
  const JournalFiles files(folder_, 140);
  EXPECT_EQ(files.begin(), 140U);
  EXPECT_EQ(files.bytes(), 0U);
}

TEST_F(JournalFilesTest, ATornEntryLeavesNoHole) {
  std::filesystem::resize_file(path_, std::filesystem::file_size(path_) - 1);
  EXPECT_EQ(JournalFiles(folder_, 130).begin(), 130U);
}

TEST_F(JournalFilesTest, AnEntryOfAFailedCommitIsTakenBack) {
  JournalFiles files(folder_, 130);
  ASSERT_TRUE(files.write({140, 6, "failed"}).ok());
  ASSERT_TRUE(files.take_back().ok());
  ASSERT_TRUE(files.write({135, 6, "next"}).ok());
  files.confirm();
  EXPECT_EQ(ends_in(JournalFiles(folder_, 135)), (std::vector<uint64_t>{110, 120, 130, 135}));
}

}  // namespace
}  // namespace syntropy

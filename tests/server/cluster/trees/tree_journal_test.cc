#include "server/cluster/trees/tree_journal.h"

#include <gtest/gtest.h>
#include <xxhash.h>

#include <filesystem>
#include <fstream>
#include <map>

#include "storage/base/coding.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing {
namespace {

std::vector<MarkChange> changes_of(uint64_t commit, size_t count) {
  std::vector<MarkChange> changes;
  for (size_t i = 0; i < count; ++i) changes.push_back({{commit, i}, {commit + 1, i}});
  return changes;
}

void append(TreeJournal& journal, uint64_t commit, size_t count) {
  journal.append({commit, KilledRows::kNone, 1, changes_of(commit, count)});
}

// The commits that a journal has, with how many changes each.
std::map<uint64_t, size_t> read(const std::string& dir, uint64_t after, uint64_t last,
                                StatusCode expected = StatusCode::kOk) {
  TreeJournal journal(dir);
  std::map<uint64_t, size_t> seen;
  const Status status = journal.replay(after, last, [&](const TreeCommit& commit) {
    seen[commit.commit] = commit.changes.size();
    const std::vector<MarkChange> wanted = changes_of(commit.commit, commit.changes.size());
    for (size_t i = 0; i < wanted.size(); ++i) {
      EXPECT_EQ(commit.changes[i].before, wanted[i].before);
      EXPECT_EQ(commit.changes[i].after, wanted[i].after);
    }
  });
  EXPECT_TRUE(expected == StatusCode::kOk ? status.ok() : status.is(expected)) << status.message();
  return seen;
}

TEST(TreeJournal, GivesBackWhatItTook) {
  const TempDir dir;
  {
    TreeJournal journal(dir.path());
    // Several windows, records across their ends, one larger than a window.
    for (uint64_t commit = 1; commit <= 300; ++commit) append(journal, commit, commit * 7 % 600);
    append(journal, 301, 100'000);
    ASSERT_TRUE(journal.status().ok()) << journal.status().message();
  }
  EXPECT_EQ(read(dir.path(), 0, 301).size(), 301u);
  EXPECT_EQ(read(dir.path(), 299, 301), (std::map<uint64_t, size_t>{{300, 300}, {301, 100'000}}));
}

const std::vector<std::pair<MarkChange, uint64_t>> kShapesWithBytes = {
    {{{0xAAAAAAAA'B1111111, 1}, {0xAAAAAAAA'B2222222, UINT64_MAX}}, 29},
    {{{0xAAAAAAAA'B1111111, 1}, {0xAAAAAAAA'B1111111, 1}}, 29},
    {{{0xAAAAAAAA'B1111111, 1}, {0xAAAAAAAB'B1111111, 2}}, 33},
    {{{}, {0xAAAAAAAA'B1111111, 3}}, 18},
    {{{}, {7, 3}}, 14},
    {{{7, 3}, {}}, 18},
    {MarkChange::of_keys({.slot = 16383, .delta = 1}), 4},
    {MarkChange::of_keys({.slot = 0, .delta = -1}), 12},
    {MarkChange::of_unhashed(kPositions - 1), 12}};

void expect_only_change(const std::string& dir, const MarkChange& wanted) {
  std::vector<MarkChange> found;
  const Status status = TreeJournal(dir).replay(0, 1, [&](const TreeCommit& commit) {
    EXPECT_EQ(commit.killed, KilledRows::kAll);
    found.assign(commit.changes.begin(), commit.changes.end());
  });
  ASSERT_TRUE(status.ok() && found.size() == 1) << status.message();
  EXPECT_EQ(found[0].before, wanted.before);
  EXPECT_EQ(found[0].after, wanted.after);
}

TEST(TreeJournal, PacksEachShapeOfChangeAndReadsNoPartOfOne) {
  for (const auto& [change, bytes] : kShapesWithBytes) {
    const TempDir dir;
    TreeJournal journal(dir.path());
    journal.append({1, KilledRows::kAll, 1, {&change, 1}});
    EXPECT_EQ(journal.bytes(), 24 + bytes);
    expect_only_change(dir.path(), change);
    std::filesystem::resize_file(*std::filesystem::directory_iterator(dir.path()), 23 + bytes);
    EXPECT_TRUE(read(dir.path(), 0, 1, StatusCode::kIncomplete).empty());
  }
}

TEST(TreeJournal, ReadsTheRecordsOfOlderVersions) {
  for (const auto& [change, bytes] : kShapesWithBytes) {
    std::string head;
    put_fixed64_le(&head, 1);
    put_fixed64_le(&head, 1);
    put_fixed32_le(&head, 1 | 2 << 24);
    std::string body;
    for (const RowMark& mark : {change.before, change.after}) {
      put_fixed64_le(&body, mark.element);
      put_fixed64_le(&body, mark.check);
    }
    const uint64_t seed = XXH3_64bits(head.data(), head.size());
    put_fixed32_le(&head, static_cast<uint32_t>(XXH3_64bits_withSeed(body.data(), 32, seed)));
    const TempDir dir;
    std::ofstream(dir / "journal-0000000000000001") << head << body;
    expect_only_change(dir.path(), change);
  }
}

TEST(TreeJournal, DropsWhatTheStoreDoesNotHave) {
  const TempDir dir;
  {
    TreeJournal journal(dir.path());
    for (uint64_t commit = 1; commit <= 9; ++commit) append(journal, commit, 1);
    journal.begin_file();
    append(journal, 10, 1);
  }
  EXPECT_EQ(read(dir.path(), 0, 5).size(), 5u);
  // The next life writes other commits in their place.
  {
    TreeJournal journal(dir.path());
    append(journal, 6, 2);
    append(journal, 7, 2);
  }
  EXPECT_EQ(read(dir.path(), 5, 7), (std::map<uint64_t, size_t>{{6, 2}, {7, 2}}));
  EXPECT_EQ(read(dir.path(), 5, 9, StatusCode::kIncomplete).size(), 2u);
}

TEST(TreeJournal, TakesBackTheLastCommit) {
  const TempDir dir;
  {
    TreeJournal journal(dir.path());
    append(journal, 1, 3);
    append(journal, 2, 3);
    journal.undo();
    append(journal, 2, 1);
  }
  EXPECT_EQ(read(dir.path(), 0, 2), (std::map<uint64_t, size_t>{{1, 3}, {2, 1}}));
}

void remove_forgotten(TreeJournal& journal, uint64_t commit) {
  for (const std::string& path : journal.forget(commit)) EXPECT_TRUE(std::filesystem::remove(path));
}

TEST(TreeJournal, ForgetsFilesThatAreSaved) {
  const TempDir dir;
  TreeJournal journal(dir.path());
  append(journal, 1, 10);
  journal.begin_file();
  append(journal, 2, 10);
  append(journal, 3, 10);
  journal.begin_file();
  append(journal, 4, 10);
  remove_forgotten(journal, 2);  // the file of 2 holds 3 as well
  EXPECT_EQ(read(dir.path(), 1, 4).size(), 3u);
  remove_forgotten(journal, 3);
  EXPECT_EQ(read(dir.path(), 3, 4).size(), 1u);
  EXPECT_EQ(read(dir.path(), 2, 4, StatusCode::kIncomplete).size(), 0u);
}

TEST(TreeJournal, ForgetsAllWhenNothingCameSince) {
  const TempDir dir;
  {
    TreeJournal journal(dir.path());
    append(journal, 1, 10);
    append(journal, 2, 10);
  }
  TreeJournal journal(dir.path());
  ASSERT_TRUE(journal.replay(0, 2, [](const TreeCommit&) {}).ok());
  EXPECT_GT(journal.bytes(), 0u);
  append(journal, 3, 10);
  journal.begin_file();
  remove_forgotten(journal, 3);
  EXPECT_TRUE(std::filesystem::is_empty(dir.path()));
  EXPECT_EQ(journal.bytes(), 0u);
  append(journal, 4, 10);
  EXPECT_EQ(read(dir.path(), 3, 4).size(), 1u);
}

// As on a disk that is full, of a file system that reserves nothing.
TEST(TreeJournal, NeedsNoPagesBehindTheFile) {
  const TempDir dir;
  {
    TreeJournal journal(dir.path());
    append(journal, 1, 10);
    for (const auto& file : std::filesystem::directory_iterator(dir.path())) {
      std::filesystem::resize_file(file.path(), 0);
    }
    append(journal, 2, 10);
    journal.undo();
    append(journal, 2, 10);
  }
  EXPECT_TRUE(read(dir.path(), 0, 2, StatusCode::kIncomplete).empty());
}

// The first version had reserved room behind the records.
TEST(TreeJournal, ReadsOverZerosAtTheEndOfAFile) {
  const TempDir dir;
  {
    TreeJournal journal(dir.path());
    append(journal, 1, 3);
    for (const auto& file : std::filesystem::directory_iterator(dir.path())) {
      std::filesystem::resize_file(file.path(), 256 << 10);
    }
    journal.begin_file();
    append(journal, 2, 3);
  }
  EXPECT_EQ(read(dir.path(), 0, 2), (std::map<uint64_t, size_t>{{1, 3}, {2, 3}}));
}

TEST(TreeJournal, NoticesThatItHasNoRoom) {
  TreeJournal journal("/nonexistent");
  append(journal, 1, 1);
  EXPECT_FALSE(journal.status().ok());
  append(journal, 2, 1);
  journal.undo();
}

}  // namespace
}  // namespace syntropy::testing

#include "server/cluster/trees/commit_marks.h"

#include <gtest/gtest.h>
#include <xxhash.h>

#include <string>

#include "server/cluster/trees/pending_segments.h"
#include "server/cluster/trees/slot_marks.h"
#include "storage/base/random.h"
#include "storage/engine/wal/log_format.h"
#include "storage/row/local_keys.h"

namespace syntropy::testing {
namespace {

// A commit that changes a row for the first time, a meta record, and an index record once more.
class CommitMarksTest : public ::testing::Test {
 protected:
  static RowRef block_of(const std::string& key, std::string_view value) {
    return RowBlock::make(XXH3_64bits(key.data(), key.size()), key, value);
  }
  static std::string row_key_of(std::string_view key) {
    std::string row_key;
    encode_row_key(0, key, {}, &row_key);
    return row_key;
  }
  std::string encoded(bool is_owed) const {
    std::string bytes;
    encode_commit_marks(
        rows_, /*dead_rows=*/true, changes_, [&](uint32_t) { return is_owed; }, &bytes);
    return bytes;
  }

  const RowRef row_ = block_of(row_key_of("key"), "row");
  const RowRef page_ = block_of(kPartPagePrefix + row_key_of("hash"), "page");
  const RowRef drained_ = block_of(row_key_of("drained"), "row");
  const std::string meta_ = meta_key("clock");
  const std::vector<CommitChange> changes_ = {
      {row_->key(), 7, /*is_first=*/true}, {meta_, 1}, {page_->key(), 2, false, /*erases=*/true}};
  const RowChanges rows_ = {
      .rows = {{row_.get(), row_.get(), true, true}, {page_.get(), page_.get(), true, false}},
      .dropped = {drained_.get()},
      .kept = {},
      .keys = {{5, -1}, {kSlotCount - 1, 300}}};
};

TEST_F(CommitMarksTest, OnlyTheFirstChangeOfASegmentCarriesAMark) {
  CommitMarks marks;
  ASSERT_TRUE(marks.decode(encoded(/*is_owed=*/true), changes_));
  EXPECT_TRUE(marks.dead_rows);
  ASSERT_EQ(marks.records.size(), 2U);
  EXPECT_TRUE(marks.records[0].replaced ==
              mark_row(slot_of("key"), row_hash("key"), row_->key(), "row"));
  EXPECT_TRUE(marks.records[0].is_covered);
  EXPECT_TRUE(marks.records[1].replaced == RowMark());
  EXPECT_FALSE(marks.records[1].is_covered);
  EXPECT_TRUE(marks.dropped == std::vector{mark_record(drained_->key(), "row")});
  ASSERT_EQ(marks.keys.size(), 2U);
  EXPECT_EQ(marks.keys[0].delta, -1);
  EXPECT_EQ(marks.keys[1].delta, 300);

  ASSERT_TRUE(marks.decode(encoded(/*is_owed=*/false), changes_));
  EXPECT_TRUE(marks.records[1].replaced == mark_record(page_->key(), "page"));
  EXPECT_TRUE(is_index_mark(marks.records[1].replaced));
  EXPECT_EQ(slot_of_mark(marks.records[1].replaced), slot_of("hash"));
}

TEST_F(CommitMarksTest, IllFormedOnesMakeAllSlotsStaleAndHarmNothingElse) {
  const std::string bytes = encoded(/*is_owed=*/false);
  const auto stale_slots_after = [&](const std::string& attached) {
    PendingSegments pending(/*has_log=*/true);
    pending.reset({}, {.dead_rows = true}, 0);
    std::string attachments;
    add_attachment(AttachmentTag::kTrees, attached, &attachments);
    pending.apply({.end = 100, .changes = changes_, .attachments = attachments});
    return pending.stats().stale_slots;
  };
  EXPECT_EQ(stale_slots_after(bytes), 0U);
  EXPECT_EQ(stale_slots_after(bytes + "x"), kSlotCount);
  for (size_t size = 1; size < bytes.size(); ++size)
    EXPECT_EQ(stale_slots_after(bytes.substr(0, size)), kSlotCount) << size;
  SeededRandom random(1);
  for (int round = 0; round < 2000; ++round) {
    std::string damaged = bytes;
    damaged[random.below(damaged.size())] = static_cast<char>(random.next());
    const bool is_sound = CommitMarks().decode(damaged, changes_);
    EXPECT_TRUE(stale_slots_after(damaged) == kSlotCount || is_sound);
  }
}

}  // namespace
}  // namespace syntropy::testing

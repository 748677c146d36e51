#include "storage/row/life.h"

#include <gtest/gtest.h>

#include "storage/row/part.h"

namespace syntropy {
namespace {

constexpr HlcStamp kFlushedUpTo = 100;

Life life(RowKind kind, HlcStamp stamp, uint64_t expires_at_ms, bool drained) {
  const RowView row{kind, {stamp, 1}, expires_at_ms, {}};
  return life_of(row, kFlushedUpTo, [&] { return drained; });
}

TEST(Life, OfEveryRowIsWhatTheFirstOfItsEndsSays) {
  EXPECT_EQ(life(RowKind::kString, kFlushedUpTo, 0, false), Life::kFlushed);
  EXPECT_EQ(life(RowKind::kTombstone, kFlushedUpTo, 0, false), Life::kFlushed);
  EXPECT_EQ(life(RowKind::kString, kFlushedUpTo, 5, true), Life::kFlushed);
  EXPECT_EQ(life(RowKind::kTombstone, kFlushedUpTo + 1, 0, false), Life::kDeleted);
  EXPECT_EQ(life(RowKind::kString, kFlushedUpTo + 1, 5, true), Life::kDrained);
  EXPECT_EQ(life(RowKind::kString, kFlushedUpTo + 1, 5, false), Life::kCounted);
  EXPECT_EQ(life(RowKind::kCounter, kFlushedUpTo + 1, 0, false), Life::kCounted);
}

TEST(Life, OnlyARowWithAnExpiryIsAskedWhetherItWasDrained) {
  EXPECT_EQ(life(RowKind::kString, kFlushedUpTo + 1, 0, true), Life::kCounted);
}

TEST(Life, DeadRowsAreCoveredWhereOthersMayHaveToHearOfThem) {
  for (const bool dead_rows : {false, true}) {
    const PartOwner owner{0, "k", RowKind::kHash};
    const std::string first = owner.head_key();
    EXPECT_TRUE(is_covered(Life::kDeleted, dead_rows, owner.part_key("f")));
    EXPECT_TRUE(is_covered(Life::kCounted, dead_rows, first));
    EXPECT_EQ(is_covered(Life::kDeleted, dead_rows, first), dead_rows);
    EXPECT_EQ(is_covered(Life::kDrained, dead_rows, first), dead_rows);
    EXPECT_FALSE(is_covered(Life::kFlushed, dead_rows, first));
  }
}

}  // namespace
}  // namespace syntropy

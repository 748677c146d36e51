// Bulk work passes through the dirty set in bounded memory.
#include "storage/engine/bulk_work.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "storage/engine/logged/bulk_share.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/memory_disk.h"

namespace syntropy {
namespace {

constexpr int64_t kShareBytes = 16 << 10;

class BulkWritesTest : public ::testing::Test {
 protected:
  static constexpr int kRows = 2000;

  BulkWritesTest() {
    disk_.kill();
    disk_.options().buffer_bytes = 16 << 20;
    disk_.options().bulk_bytes = kShareBytes;
    EXPECT_TRUE(disk_.open().ok());
    EXPECT_TRUE(engine().flush().ok());
  }
  LoggedEngine& engine() { return disk_.engine(); }

  // Returns the most memory that the dirty set has taken.
  uint64_t put_rows(const std::string& prefix, bool is_bulk) {
    const BulkWork bulk(is_bulk);
    uint64_t most = 0;
    for (int i = 0; i < kRows; ++i) {
      EXPECT_TRUE(testing::put(engine(), prefix + std::to_string(i), std::string(100, 'v')).ok());
      most = std::max(most, disk_.dirty_bytes());
    }
    return most;
  }

  testing::MemoryDisk disk_{1, nullptr};
};

TEST(BulkWork, EndsWithItsScope) {
  {
    const BulkWork outer(true);
    {
      const BulkWork inner(false);
      EXPECT_FALSE(BulkWork::active());
    }
    EXPECT_TRUE(BulkWork::active());
  }
  EXPECT_FALSE(BulkWork::active());
}

TEST_F(BulkWritesTest, AreWrittenBackLongBeforeTheSegmentIsFull) {
  EXPECT_LT(put_rows("bulk", /*is_bulk=*/true), 2 * kShareBytes);
  EXPECT_GT(put_rows("client", /*is_bulk=*/false), 10 * kShareBytes);
  disk_.kill();
  EXPECT_EQ(testing::scan(engine(), "a", "d").size(), 2U * kRows);
}

TEST_F(BulkWritesTest, HaveTheRowsOfClientsWrittenBackInPieces) {
  put_rows("client", /*is_bulk=*/false);
  uint64_t syncs = disk_.tables().syncs();
  ASSERT_TRUE(engine().flush().ok());
  EXPECT_EQ(disk_.tables().syncs(), syncs + 1);

  const std::string value(4 * kShareBytes, 'v');
  for (int i = 0; i < 40; ++i)
    ASSERT_TRUE(testing::put(engine(), "long" + std::to_string(i), value).ok());
  syncs = disk_.tables().syncs();
  const BulkWork bulk(true);
  ASSERT_TRUE(testing::put(engine(), "bulk", value).ok());
  ASSERT_TRUE(testing::put(engine(), "bulk", value + value).ok());
  EXPECT_TRUE(engine().is_behind());
  ASSERT_TRUE(engine().flush().ok());
  EXPECT_GE(disk_.tables().syncs(), syncs + 3);
  EXPECT_FALSE(engine().is_behind());
}

TEST(BulkShare, WaitsUntilFrozenSegmentsAreWrittenBack) {
  BulkShare share(kShareBytes);
  share.note_write(kShareBytes - 1, /*is_bulk=*/true);
  EXPECT_FALSE(share.wants_write_back());
  share.note_write(1, /*is_bulk=*/true);
  EXPECT_TRUE(share.wants_write_back());
  share.note_frozen();
  EXPECT_FALSE(share.wants_write_back() || share.must_wait());
  share.note_write(3 * kShareBytes, /*is_bulk=*/true);
  EXPECT_TRUE(share.must_wait());
  share.note_written_back();
  EXPECT_FALSE(share.must_wait());
}

TEST(BulkShare, BusyClientsKeepTheirLongSegments) {
  BulkShare share(kShareBytes);
  for (int i = 0; i < 1000; ++i) {
    share.note_write(1000, /*is_bulk=*/false);
    share.note_write(1000, /*is_bulk=*/true);
  }
  EXPECT_FALSE(share.wants_write_back());
}

TEST(BulkShare, EarlierWritesOfClientsGiveLittleRoom) {
  BulkShare share(kShareBytes);
  share.note_write(100 * kShareBytes, /*is_bulk=*/false);
  EXPECT_FALSE(share.wants_write_back());
  share.note_write(2 * kShareBytes, /*is_bulk=*/true);
  EXPECT_TRUE(share.wants_write_back());
}

}  // namespace
}  // namespace syntropy

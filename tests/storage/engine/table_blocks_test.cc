#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <thread>

#include "storage/base/random.h"
#include "storage/engine/rocks/rocks_engine.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

class TableBlocksTest : public ::testing::Test {
 protected:
  static constexpr int kRows = 5000;

  void SetUp() override {
    RocksOptions options;
    options.dir = dir_ / "store";
    // Every write-back has the checkpoint record, so it overlaps the last file and no other.
    options.target_file_bytes = 64 << 10;
    options.compression = "none";
    Result<std::unique_ptr<Engine>> opened = open_rocks_engine(options, nullptr);
    ASSERT_TRUE(opened.ok()) << opened.status().message();
    engine_ = *std::move(opened);
  }

  // Into new files, which replace those that had these rows.
  void write_rows(const std::string& prefix) {
    const std::unique_ptr<EngineBatch> batch = engine_->new_batch();
    for (int i = 0; i < kRows; ++i) batch->put(prefix + std::to_string(i), std::string(100, 'v'));
    ASSERT_TRUE(engine_->write(*batch).ok());
    ASSERT_TRUE(engine_->compact(prefix, prefix + '\xFF').ok());
  }

  void read_rows(const std::string& prefix) {
    for (int i = 0; i < kRows; ++i) ASSERT_TRUE(testing::get(*engine_, prefix + std::to_string(i)));
  }

  uint64_t cached_after_a_flush() {
    EXPECT_TRUE(testing::put(*engine_, "z", "").ok());
    EXPECT_TRUE(engine_->flush().ok());
    return engine_->block_cache_use().held_bytes;
  }

  const testing::TempDir dir_;
  std::unique_ptr<Engine> engine_;
};

TEST_F(TableBlocksTest, SteadyWritesDontFillTheCache) {
  write_rows("a");
  const uint64_t at_first = cached_after_a_flush();
  for (int round = 0; round < 20; ++round) write_rows("a");
  EXPECT_LT(cached_after_a_flush(), 2 * at_first);
}

TEST_F(TableBlocksTest, OnlyBlocksOfDeletedFilesGo) {
  write_rows("a");
  read_rows("a");
  const uint64_t of_one_prefix = cached_after_a_flush();
  write_rows("b");
  read_rows("b");
  ASSERT_GT(cached_after_a_flush(), of_one_prefix * 3 / 2);
  write_rows("b");
  const uint64_t left = cached_after_a_flush();
  EXPECT_GE(left, of_one_prefix * 3 / 4);
  EXPECT_LT(left, of_one_prefix * 3 / 2);
}

TEST_F(TableBlocksTest, BlocksOfDeletedFilesGoWithoutAFurtherFlush) {
  write_rows("a");
  read_rows("a");
  const uint64_t with_blocks = engine_->block_cache_use().held_bytes;
  write_rows("a");
  // A thread of RocksDB deletes the files.
  for (uint64_t now_ms = 1; engine_->block_cache_use().held_bytes > with_blocks / 2; ++now_ms) {
    ASSERT_LT(now_ms, 10'000'000U) << "the blocks stay";
    engine_->tend(now_ms);
    std::this_thread::yield();
  }
}

// By these misses the node divides its memory between the block cache and the row cache.
TEST_F(TableBlocksTest, ACacheThatIsTooSmallCountsTheMissesThatMoreMemoryWouldSave) {
  constexpr uint64_t kFiles = 16;
  for (uint64_t file = 0; file < kFiles; ++file) write_rows(std::string(1, 'a' + file));
  SeededRandom random(1);
  const auto near_misses_after_reads = [&] {
    for (int i = 0; i < 100'000; ++i) {
      const std::string prefix(1, 'a' + random.below(kFiles));
      EXPECT_TRUE(testing::get(*engine_, prefix + std::to_string(random.below(kRows))));
    }
    return engine_->block_cache_use().near_misses;
  };
  EXPECT_EQ(near_misses_after_reads(), 0u);
  engine_->set_block_cache_bytes(engine_->block_cache_use().held_bytes / 2);
  EXPECT_GT(near_misses_after_reads(), 0u);
}

}  // namespace
}  // namespace syntropy

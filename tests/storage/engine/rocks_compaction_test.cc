// What compactions cost, and what they hold up.
#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <thread>

#include "storage/engine/rocks/rocks_engine.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

// Holds each compaction at its first row, from close() to open(). A flush by the test passes.
class CompactionGate final : public PurgeFilter {
 public:
  void close() { is_closed_ = true; }
  void open() {
    is_closed_ = false;
    is_closed_.notify_all();
  }
  bool may_drop(std::string_view, std::string_view) const override {
    if (std::this_thread::get_id() != test_thread_) is_closed_.wait(true);
    return false;
  }

 private:
  const std::thread::id test_thread_ = std::this_thread::get_id();
  std::atomic<bool> is_closed_{false};
};

class RocksCompaction : public ::testing::Test {
 protected:
  static constexpr int kRows = 20'000;
  static constexpr size_t kRowBytes = 400;

  void SetUp() override { open(); }
  void TearDown() override { gate_.open(); }

  void open() {
    engine_.reset();
    RocksOptions options;
    options.dir = store_;
    options.compression = "none";
    Result<std::unique_ptr<Engine>> opened = open_rocks_engine(options, &gate_);
    ASSERT_TRUE(opened.ok()) << opened.status().message();
    engine_ = *std::move(opened);
  }

  void write_one_file() {
    const std::unique_ptr<EngineBatch> batch = engine_->new_batch();
    for (int i = 0; i < kRows; ++i)
      batch->put("row" + std::to_string(i), std::string(kRowBytes, 'v'));
    ASSERT_TRUE(engine_->write(*batch).ok());
    ASSERT_TRUE(engine_->flush().ok());
  }

  // Files that overlap can't be moved down without reading them.
  void write_overlapping_files(int count) {
    for (int i = 0; i < count; ++i) {
      for (const char* key : {"a", "z"}) ASSERT_TRUE(testing::put(*engine_, key, "v").ok());
      ASSERT_TRUE(engine_->flush().ok());
    }
  }

  /// Of this process. 0 if the kernel doesn't count them.
  static uint64_t read_calls() {
    std::ifstream counters("/proc/self/io");
    uint64_t count = 0;
    for (std::string name; counters >> name >> count;) {
      if (name == "syscr:") return count;
    }
    return 0;
  }

  /// The last of the store's files whose names contain `part`.
  std::string newest_file(const std::string& part) const {
    std::string newest;
    for (const auto& entry : std::filesystem::directory_iterator(store_)) {
      if (entry.path().filename().string().find(part) != std::string::npos)
        newest = std::max(newest, entry.path().string());
    }
    return newest;
  }

  bool stops_writes_for_waiting_files() const {
    std::ifstream options(newest_file("OPTIONS-"));
    const std::string text{std::istreambuf_iterator<char>(options), {}};
    return text.find("level0_stop_writes_trigger=2147483647") == std::string::npos;
  }

  const testing::TempDir dir_;
  const std::string store_ = dir_ / "store";
  CompactionGate gate_;
  std::unique_ptr<Engine> engine_;
};

// The snapshot may have a patch chain over the stored row.
TEST_F(RocksCompaction, KeepsALongDeadRowWhileASnapshotHasItsKeyDirty) {
  struct : PurgeFilter {
    bool may_drop(std::string_view key, std::string_view) const override { return key == "row"; }
  } all;
  RocksOptions options;
  options.dir = dir_ / "purged";
  const std::unique_ptr<Engine> engine = *open_rocks_engine(options, &all);
  ASSERT_TRUE(testing::put(*engine, "row", "short").ok());
  std::unique_ptr<EngineSnapshot> snapshot = engine->snapshot();
  ASSERT_TRUE(engine->flush().ok());
  ASSERT_TRUE(testing::put(*engine, "row", std::string(5000, 'v')).ok());
  ASSERT_TRUE(engine->compact("", "").ok());
  EXPECT_TRUE(testing::get(*engine, "row"));
  snapshot.reset();
  ASSERT_TRUE(engine->compact("", "").ok());
  EXPECT_FALSE(testing::get(*engine, "row"));
}

TEST_F(RocksCompaction, ReadsManyBlocksAtOnce) {
  write_one_file();
  write_one_file();
  const uint64_t before = read_calls();
  if (before == 0) GTEST_SKIP() << "the kernel doesn't count reads";
  ASSERT_TRUE(engine_->compact("", "").ok());
  const uint64_t blocks = 2 * kRows * kRowBytes / RocksOptions().block_bytes;
  EXPECT_LT(read_calls() - before, blocks / 4);
}

TEST_F(RocksCompaction, WritersArePacedOnlyWhileMoreThanTwentyFilesWait) {
  write_overlapping_files(1);
  ASSERT_TRUE(engine_->compact("", "").ok());  // with the file that a new store begins with
  gate_.close();
  write_overlapping_files(20);
  engine_->tend(0);
  EXPECT_FALSE(engine_->is_behind());
  write_overlapping_files(1);
  engine_->tend(0);
  EXPECT_TRUE(engine_->is_behind());
  gate_.open();
  ASSERT_TRUE(engine_->compact("", "").ok());
  engine_->tend(0);
  EXPECT_FALSE(engine_->is_behind());
}

TEST_F(RocksCompaction, WritesAreNotHeldUpWhileItCatchesUpAfterDamage) {
  write_one_file();
  ASSERT_TRUE(engine_->compact("", "").ok());
  std::fstream(newest_file(".sst"), std::ios::in | std::ios::out).seekp(100) << "damage";
  open();
  EXPECT_FALSE(engine_->compact("", "").ok());
  engine_->tend(0);  // pauses compactions
  ASSERT_EQ(engine_->damaged_files().size(), 1u);
  ASSERT_TRUE(engine_->replace_damaged(engine_->damaged_files()[0]).ok());
  write_overlapping_files(50);
  gate_.close();
  engine_->tend(0);  // lets them begin
  engine_->tend(0);
  EXPECT_FALSE(stops_writes_for_waiting_files());
  gate_.open();
  ASSERT_TRUE(engine_->compact("", "").ok());
  engine_->tend(0);
  EXPECT_TRUE(stops_writes_for_waiting_files());
}

}  // namespace
}  // namespace syntropy

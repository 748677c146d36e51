// Snapshots between stores in real files, sound and damaged.
#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>

#include "tests/server/cluster/snapshot/snapshot_member.h"
#include "tests/support/soak.h"
#include "tests/support/temp_dir.h"

namespace syntropy::testing {
namespace {

RocksOptions files_in(const std::string& dir) {
  RocksOptions options;
  options.dir = dir;
  options.block_cache_bytes = 1 << 20;
  return options;
}

// Several blocks of the largest table file. Returns its path.
std::filesystem::path damage_largest_table(const std::string& dir) {
  namespace fs = std::filesystem;
  fs::path largest;
  for (const fs::directory_entry& entry : fs::directory_iterator(dir)) {
    if (entry.path().extension() != ".sst") continue;
    if (largest.empty() || entry.file_size() > fs::file_size(largest)) largest = entry.path();
  }
  std::fstream file(largest, std::ios::in | std::ios::out | std::ios::binary);
  for (const uintmax_t share : {8U, 4U, 3U}) {
    file.seekp(static_cast<std::streamoff>(fs::file_size(largest) / share));
    file.write("damaged", 7);
  }
  return largest;
}

class FileSnapshot : public ::testing::Test {
 protected:
  void SetUp() override { primary_.lead(); }

  /// Both have the same keys in table files, half of which expire.
  void fill_both() {
    primary_.write([](Tick& tick) {
      for (int i = 0; i < 20'000; ++i) {
        tick.put(0, "key" + std::to_string(i), RowKind::kString, std::string(200, 'v'),
                 i % 2 == 0 ? 0 : tick.now_ms() + 100'000);
      }
    });
    primary_.write_back();
    follower_.replay(primary_);
    follower_.write_back();
    ASSERT_TRUE(follower_.trees().make_ready().ok());
  }

  TempDir dir_;
  SnapshotMember primary_{31, files_in(dir_ / "primary")};
  SnapshotMember follower_{32, files_in(dir_ / "follower")};
};

// SYNTROPY_SOAK sets the number of keys. The time is that of both sides, on one thread.
TEST_F(FileSnapshot, EmptyMemberKeepsSeveralRequestsInFlight) {
  const auto keys = static_cast<int>(soak_rounds(40'000));
  primary_.put_many(0, keys, std::string(keys > 100'000 ? 100 : 1000, 'v'));
  primary_.write_back();
  ASSERT_TRUE(primary_.trees().make_ready().ok());
  const auto begun = std::chrono::steady_clock::now();
  const SnapshotOutcome outcome = install_snapshot(primary_, follower_);
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begun;
  RecordProperty("seconds", std::to_string(took.count()));
  ASSERT_TRUE(outcome.is_done) << outcome.status.message();
  EXPECT_EQ(follower_.keyspace().key_count(0), static_cast<uint64_t>(keys));
  EXPECT_GE(outcome.max_outstanding, 3U);
  follower_.expect_sound();
}

TEST_F(FileSnapshot, DamagedFileOfTheFollowerIsReplaced) {
  fill_both();
  const std::filesystem::path damaged = damage_largest_table(dir_ / "follower");
  // The follower's expiry index keeps the records of some keys that it can't read and the primary has changed.
  primary_.put_many(0, 10'000, "changed");
  EXPECT_TRUE(install_snapshot(primary_, follower_).status.is(StatusCode::kCorruption));
  const SnapshotOutcome outcome = install_snapshot(primary_, follower_);
  ASSERT_TRUE(outcome.is_done) << outcome.status.message();
  EXPECT_TRUE(follower_.engine().damaged_files().empty());
  EXPECT_FALSE(std::filesystem::exists(damaged));
  expect_same_store(primary_, follower_);
}

// A replay reads no row, and the commits say which marks they replace. So the trees stay right without a snapshot.
TEST_F(FileSnapshot, FollowerReplaysOverItsDamagedFileAndIsMended) {
  fill_both();
  const std::filesystem::path damaged = damage_largest_table(dir_ / "follower");
  primary_.put_many(0, 19'900, "changed");
  primary_.write([](Tick& tick) {
    for (int i = 0; i < 20'000; i += 5) tick.erase(0, "key" + std::to_string(i));
  });
  follower_.replay(primary_);
  StoreMender mender(follower_.engine(), &follower_.trees(), only_peer(primary_));
  while (mender.stats().cold.passes == 0) ASSERT_NE(mender.check_cold(kPositions), 0U);
  ASSERT_FALSE(follower_.engine().damaged_files().empty());
  for (int attempt = 0; attempt < 3; ++attempt) mender.mend();
  EXPECT_FALSE(std::filesystem::exists(damaged));
  expect_same_store(primary_, follower_);
}

TEST_F(FileSnapshot, DamagedFollowerKeepsItsLogWhileThePrimaryIsDamagedToo) {
  fill_both();
  damage_largest_table(dir_ / "primary");
  ASSERT_TRUE(TreeVerifier(primary_.trees()).verify({0, kSlotCount - 1}).ok());
  follower_.snapshots().suspect_damage();
  EXPECT_TRUE(install_snapshot(primary_, follower_).status.is(StatusCode::kUnavailable));
  EXPECT_FALSE(follower_.log().state().is_installing);
}

TEST_F(FileSnapshot, PrimaryReportsItsDamagedFileAndLeavesNoRowOut) {
  primary_.put_many(0, 20'000, std::string(200, 'v'));
  primary_.write_back();
  const std::filesystem::path damaged = damage_largest_table(dir_ / "primary");
  for (int attempt = 0; attempt < 2; ++attempt) {
    const Status status = install_snapshot(primary_, follower_).status;
    EXPECT_TRUE(status.is(StatusCode::kCorruption));
    EXPECT_TRUE(status.message().contains(damaged.filename().string())) << status.message();
    EXPECT_TRUE(follower_.log().state().is_installing);
  }
}

}  // namespace
}  // namespace syntropy::testing

// Backups in the formats of earlier versions are read, and a folder goes on with the present format.
#include <gtest/gtest.h>

#include <string>

#include "server/backup/backup_folder.h"
#include "server/backup/local_store.h"
#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

constexpr uint64_t kOldBackupId = 0xAB;

// The parameter is the format of backup 1, which is archived up to the time 1500 and has one event.
class OldBackupTest : public ::testing::TestWithParam<int> {
 protected:
  OldBackupTest() {
    const std::unique_ptr<BackupStore> store = make_local_store(dir_.path());
    const auto file = [&](const std::string& name, uint64_t seed) {
      return BlockFile{store.get(), nullptr, "backup-000001." + name, seed};
    };
    const bool has_id = GetParam() == 3 || GetParam() == 5 || GetParam() == 7;
    const std::string prefix = has_id ? "00000000000000ab." : "";
    Backup backup;
    backup.number = 1;
    backup.id = kOldBackupId;
    backup.time_ms = 1000;
    backup.shards = {{"node:1", SlotRanges::all(), ""}};
    Result<BlockWriter> rows = BlockWriter::create(file(prefix + "rows", kOldBackupId));
    EXPECT_TRUE(rows->append("rows").ok());
    backup.rows_bytes = rows->bytes();
    std::string manifest = encode_manifest(backup);
    manifest[0] = static_cast<char>(GetParam());
    std::string coverage;
    put_fixed64_le(&coverage, 0);
    put_fixed64_le(&coverage, 1500);
    if (has_point()) put_log_point(point_, &coverage);
    coverage += "\1\1\7\5flush";
    EXPECT_TRUE(replace_block_file(file(prefix + "coverage", kOldBackupId), coverage).ok());
    EXPECT_TRUE(replace_block_file(file("manifest", 0), manifest).ok());
  }

  static bool has_point() { return GetParam() >= 6; }

  testing::TempDir dir_;
  const LogPoint point_{*LineageId::from_bytes(std::string(LineageId::kBytes, 'x')), 77};
};

TEST_P(OldBackupTest, IsWholeAfterThisVersionHasGoneOnInItsFolder) {
  BackupFolder writer = *BackupFolder::open_for_writing({dir_.path()});
  if (has_point()) {
    ASSERT_TRUE(writer.add_part(1).ok());
  }
  Backup next = *writer.begin();
  next.parent_id = kOldBackupId;
  next.shards = {{"node:1", SlotRanges::all(), ""}};
  ASSERT_TRUE(BlockWriter::create(writer.rows_file(next)).ok() && writer.add(next).ok());

  const BackupFolder folder = *BackupFolder::open({dir_.path()});
  const Backup& old = folder.catalog().at(1);
  EXPECT_TRUE(old.damage.ok() && old.archive_damage.ok() && old.archive_cut.ok());
  EXPECT_EQ(old.archived_ms, 1500U);
  EXPECT_EQ(old.events.at(0).text, "flush");
  EXPECT_EQ(old.point, has_point() ? std::optional(point_) : std::nullopt);
  EXPECT_EQ(old.parts.size(), has_point() ? 1U : 0U);
  const Backup& added = folder.catalog().at(2);
  EXPECT_EQ(added.format, kBackupFormat);
  EXPECT_FALSE(added.point.has_value());
  EXPECT_EQ(chain_of(folder.catalog(), added)->size(), 2U);
}

INSTANTIATE_TEST_SUITE_P(Formats, OldBackupTest, ::testing::Range(1, 8));

}  // namespace
}  // namespace syntropy

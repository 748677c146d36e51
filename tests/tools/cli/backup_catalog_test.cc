#include "server/backup/backup_catalog.h"

#include <gtest/gtest.h>

#include "storage/log/backup_item.h"

namespace syntropy {
namespace {

// Backup n is of second n, and archived for half a second. 1 and 3 are full ones.
BackupCatalog four_backups() {
  BackupCatalog catalog;
  for (uint64_t n = 1; n <= 4; ++n) {
    Backup& backup = catalog[n];
    backup.number = backup.id = n;
    backup.parent_id = n % 2 == 0 ? n - 1 : 0;
    backup.time_ms = n * 1000;
    backup.archived_ms = backup.time_ms + 500;
    backup.rows_bytes = 100;
    backup.shards = {{"node:1", SlotRanges::all(), ""}};
  }
  return catalog;
}

TEST(BackupCatalogTest, AMomentIsFoundExactlyOrNotAtAll) {
  const BackupCatalog catalog = four_backups();
  for (const uint64_t ms : {1000, 1001, 2500, 4500}) {
    const Result<RestorePoint> point = find_restore_point(catalog, {}, ms);
    ASSERT_TRUE(point.ok()) << ms;
    EXPECT_EQ(point->time_ms(), ms);
    EXPECT_EQ(point->backup->number, ms / 1000);
  }
  for (const uint64_t ms : {999, 1501, 1999, 4501})
    EXPECT_FALSE(find_restore_point(catalog, {}, ms).ok()) << ms;
  EXPECT_EQ(find_restore_point(catalog, {}, {})->time_ms(), 4500u);
}

TEST(BackupCatalogTest, DamageNeverSelectsAnOlderMoment) {
  BackupCatalog catalog = four_backups();
  catalog[4].archive_damage = Status::corruption("damaged");
  EXPECT_FALSE(find_restore_point(catalog, {}, {}).ok());
  EXPECT_TRUE(find_restore_point(catalog, 4, {}).ok());
}

TEST(BackupCatalogTest, AFullBackupFollowsLargeIncrementsOrABrokenChain) {
  BackupCatalog catalog = four_backups();
  EXPECT_EQ(next_parent(catalog), &catalog[4]);
  ++catalog[4].rows_bytes;
  EXPECT_EQ(next_parent(catalog), nullptr);
  catalog = four_backups();
  catalog[3].id = 77;
  EXPECT_EQ(next_parent(catalog), nullptr);
}

TEST(BackupCatalogTest, OnlyWholeChainsGo) {
  EXPECT_EQ(first_needed(four_backups(), 2999), 1u);
  EXPECT_EQ(first_needed(four_backups(), 9000), 3u);
}

TEST(BackupCatalogTest, TimesNeedAZone) {
  for (const char* text : {"1970-01-02 00:00:01.250 UTC", "1970-01-02T00:00:01.25Z",
                           "1970-01-02T01:30:01.2509+01:30", "@86401.25"})
    EXPECT_EQ(moment_text(*parse_moment(text)), "1970-01-02 00:00:01.250 UTC") << text;
  for (const char* text :
       {"", "@", "@-1", "@1x", "@1798196000000", "2026-01-01 00:00:00", "2026-02-30T00:00:00Z"})
    EXPECT_FALSE(parse_moment(text).ok()) << text;
}

TEST(BackupFormatTest, TruncatedBytesAreRefused) {
  std::string item;
  put_backup_item(&item, {BackupItem::Kind::kFlush, 300, {"\1\0", 2}});
  EXPECT_EQ(item, std::string("\x02\xAC\x02\x02\x01\x00\x00", 7));
  for (size_t size = 1; size <= item.size(); ++size)
    EXPECT_EQ(parse_backup_items(item.substr(0, size)).ok(), size == item.size());
  const std::string manifest = encode_manifest(four_backups()[2]);
  for (size_t size = 0; size <= manifest.size(); ++size)
    EXPECT_EQ(decode_manifest(manifest.substr(0, size)).ok(), size == manifest.size());
}

}  // namespace
}  // namespace syntropy

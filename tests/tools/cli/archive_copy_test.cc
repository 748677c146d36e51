// Restores from a copy of a backup folder whose files are of different moments, missing or torn.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <set>
#include <string>
#include <thread>

#include "server/backup/archive_reach.h"
#include "server/backup/backup_audit.h"
#include "server/backup/local_store.h"
#include "storage/base/slot.h"
#include "tests/support/temp_dir.h"
#include "tools/cli/backup/restore_state.h"

namespace syntropy {
namespace {

// Backup 1 is of the time 1000. Its archive has two shards; keys with the tag {b} are of the first.
class ArchiveCopyTest : public ::testing::Test {
 protected:
  using Keys = std::set<std::string>;

  ArchiveCopyTest() {
    add_backup(1, 1000, "{b}saved");
    changes_ = *BlockWriter::create(folder_.changes_file(folder_.catalog().at(1)));
  }

  static std::string row_item(const std::string& key) {
    std::string row_key;
    std::string row;
    std::string item;
    encode_row_key(0, key, {}, &row_key);
    encode_row({RowKind::kString, {5, 1}, 0, "v"}, &row);
    put_backup_row(&item, row_key, row);
    return item;
  }
  void add_backup(uint64_t number, uint64_t time_ms, const std::string& key) {
    Backup backup;
    backup.number = backup.id = number;
    backup.parent_id = number - 1;
    backup.time_ms = time_ms;
    std::string databases;
    put_backup_item(&databases, {BackupItem::Kind::kDatabases, 0, {}, {"\0\0", 2}});
    backup.shards = {{"a:1", {{0, 8191}}, databases}, {"b:1", {{8192, 16383}}, databases}};
    Result<BlockWriter> rows = BlockWriter::create(folder_.rows_file(backup));
    ASSERT_TRUE(rows->append(row_item(key)).ok());
    backup.rows_bytes = rows->bytes();
    ASSERT_TRUE(folder_.add(backup).ok());
  }
  void commit(uint64_t time_ms, const std::string& key) {
    std::string block;
    put_backup_item(&block, {BackupItem::Kind::kShard, slot_of(key) / 8192u});
    put_backup_item(&block, {BackupItem::Kind::kTime, time_ms});
    ASSERT_TRUE(changes_.append(block + row_item(key)).ok());
  }
  void commit(size_t shard, uint64_t time_ms, const BackupItem& item) {
    std::string block;
    put_backup_item(&block, {BackupItem::Kind::kShard, shard});
    put_backup_item(&block, {BackupItem::Kind::kTime, time_ms});
    put_backup_item(&block, item);
    ASSERT_TRUE(changes_.append(block).ok());
  }
  void set_slots(size_t shard, uint64_t time_ms, const SlotRanges& slots) {
    std::string encoded;
    slots.encode(&encoded);
    commit(shard, time_ms, {BackupItem::Kind::kSlots, 0, {}, encoded});
  }
  void mark(uint64_t time_ms) {
    for (const size_t shard : {0, 1})
      ASSERT_TRUE(changes_.append(archive_mark(shard, time_ms)).ok());
  }
  void cover(uint64_t time_ms) {
    ASSERT_TRUE(folder_.set_coverage(1, {time_ms, changes_.bytes()}).ok());
  }
  /// `name` is as "1.rows". The id of each backup here is its number.
  std::string file(std::string name) const {
    if (!name.ends_with("manifest")) name.insert(2, std::string(15, '0') + name.substr(0, 2));
    return dir_ / ("backup-00000" + name);
  }
  void cut(const std::string& name, uint64_t bytes) const {
    std::filesystem::resize_file(file(name), bytes);
  }

  /// The moment, and the keys in `keys_`. 0: the restore is refused.
  uint64_t restore(const RestoreSelection& selection = {}) {
    const Result<BackupFolder> copy = BackupFolder::open({dir_.path()});
    const Result<RestorePoint> point = find_restore_point(copy->catalog(), {}, {});
    if (!point.ok()) return 0;
    shortfalls_ = point->shortfalls.size();
    keys_.clear();
    RestoreState state(*copy, *point, selection, [](auto...) { return Status(); });
    Status done = state.load(dir_.path());
    if (done.ok()) {
      done = state.for_each([this](uint16_t, const RestoredValue& value) {
        keys_.emplace(value.key);
        return Status();
      });
    }
    return done.ok() ? point->time_ms() : 0;
  }

  /// What the next rounds of the audit find.
  std::optional<BackupAudit::Finding> audit() {
    std::optional<BackupAudit::Finding> finding;
    for (const uint64_t goal = audit_.rounds() + 2; !finding && audit_.rounds() < goal;
         std::this_thread::yield())
      finding = audit_.tend(folder_);
    return finding;
  }

  testing::TempDir dir_;
  BackupFolder folder_ = *BackupFolder::open_for_writing({dir_.path()});
  BackupAudit audit_{{dir_.path()}, BackupAudit::Pace{0, 1 << 20}};
  BlockWriter changes_;
  Keys keys_;
  size_t shortfalls_ = 0;
};

TEST_F(ArchiveCopyTest, AuditFindsChangesThatWereCutAndThenAppendedTo) {
  commit(1100, "{b}1");
  cover(1100);
  EXPECT_FALSE(audit());
  cut("1.changes", 5);
  commit(1200, "{b}2");
  cover(1200);
  const auto finding = audit();
  ASSERT_TRUE(finding);
  EXPECT_EQ(finding->loss, BackupLoss::kNewest);
}

TEST_F(ArchiveCopyTest, AuditFindsWrongBytesInTheRowsOfAParent) {
  add_backup(2, 2000, "{b}later");
  std::fstream(file("1.rows"), std::ios::in | std::ios::out).seekp(20) << "wrong";
  const auto finding = audit();
  ASSERT_TRUE(finding);
  EXPECT_EQ(finding->loss, BackupLoss::kNewest);
}

TEST_F(ArchiveCopyTest, AuditReportsTheLostArchiveOfAnOlderBackupOnce) {
  commit(1100, "{b}1");
  cover(1100);
  add_backup(2, 2000, "{b}later");
  std::filesystem::remove(file("1.changes"));
  const auto finding = audit();
  ASSERT_TRUE(finding);
  EXPECT_EQ(finding->loss, BackupLoss::kOlder);
  EXPECT_FALSE(audit());
}

TEST_F(ArchiveCopyTest, FolderThatEndsBeforeTheAnnouncedMomentIsNoProof) {
  cover(1100);
  EXPECT_TRUE(BackupFolder::read_newest({dir_.path()}, 1100).ok());
  EXPECT_EQ(BackupFolder::read_newest({dir_.path()}, 1101).status().code(),
            StatusCode::kCorruption);
}

TEST(LocalStoreTest, OnlyALaterPrimaryOfTheSetTakesTheLockAndTheFormerOneThenChangesNothing) {
  const testing::TempDir dir;
  const auto former = make_local_store(dir.path(), {"set", 2});
  ASSERT_TRUE(former->lock().ok());
  for (const BackupWriter& other :
       {BackupWriter{}, BackupWriter{"set", 1}, BackupWriter{"other", 3}})
    EXPECT_EQ(make_local_store(dir.path(), other)->lock().code(), StatusCode::kUnavailable);
  const auto later = make_local_store(dir.path(), {"set", 3});
  ASSERT_TRUE(later->lock().ok());
  ASSERT_TRUE(later->add("file", "later").ok());
  EXPECT_FALSE(later->add("file", "again").ok());
  EXPECT_FALSE(former->replace("file", "former").ok());
  EXPECT_FALSE(former->remove("file").ok());
  EXPECT_EQ(*later->read("file"), "later");
}

TEST_F(ArchiveCopyTest, TornChangesRestoreTheMomentThatAllShardsHave) {
  commit(1100, "{b}1");
  commit(1150, "{a}1");
  commit(1150, "{a}2");
  commit(1200, "{b}2");
  commit(1150, "{a}3");
  const uint64_t torn = changes_.bytes() - 1;
  mark(1300);
  cover(1300);
  EXPECT_EQ(restore(), 1300u);
  EXPECT_EQ(shortfalls_, 0u);
  cut("1.changes", torn);
  EXPECT_EQ(restore(), 1149u);
  EXPECT_EQ(keys_, (Keys{"{b}saved", "{b}1"}));
  EXPECT_EQ(shortfalls_, 1u);
  std::filesystem::remove(file("1.changes"));
  EXPECT_EQ(restore(), 1000u);
  EXPECT_EQ(keys_, Keys{"{b}saved"});
}

TEST_F(ArchiveCopyTest, ChangesBeyondAnOlderCoverageCountUpToTheirMarks) {
  commit(1100, "{b}1");
  mark(1200);
  cover(1200);
  commit(1300, "{b}2");
  mark(1400);
  commit(1500, "{b}unproved");
  commit(1500, "{a}unproved");
  EXPECT_EQ(restore(), 1400u);
  EXPECT_EQ(keys_, (Keys{"{b}saved", "{b}1", "{b}2"}));
  cut("1.coverage", 20);
  EXPECT_EQ(restore(), 1400u);
  std::filesystem::remove(file("1.coverage"));
  EXPECT_EQ(restore(), 1400u);
}

TEST_F(ArchiveCopyTest, BackupThatWasCopiedInPartGivesWayToTheArchiveBeforeIt) {
  commit(1100, "{b}1");
  cover(2100);
  add_backup(2, 2000, "{b}1");
  add_backup(3, 3000, "{b}later");
  EXPECT_EQ(restore(), 3000u);
  cut("2.rows", 5);
  EXPECT_EQ(restore(), 2100u);
  EXPECT_EQ(keys_, (Keys{"{b}saved", "{b}1"}));
  EXPECT_EQ(shortfalls_, 1u);
  cut("2.manifest", 0);
  EXPECT_EQ(restore(), 2100u);
  std::filesystem::remove(file("2.manifest"));
  EXPECT_EQ(restore(), 2100u);
  cut("1.rows", 5);
  EXPECT_EQ(restore(), 0u);
}

TEST_F(ArchiveCopyTest, FormerArchiveWinsIfItReachesFurtherThanWhatIsLeftOfTheNext) {
  commit(2050, "{b}late");
  cover(2100);
  add_backup(2, 2000, "{b}1");
  ASSERT_TRUE(folder_.set_coverage(2, {2500, 100}).ok());
  EXPECT_EQ(restore(), 2100u);
  EXPECT_TRUE(keys_.contains("{b}late"));
}

TEST_F(ArchiveCopyTest, DamageIsNotTakenForAnIncompleteCopy) {
  add_backup(2, 2000, "{b}1");
  std::fstream(file("2.manifest"), std::ios::in | std::ios::out).seekp(20).put('!');
  EXPECT_EQ(restore(), 0u);
}

TEST_F(ArchiveCopyTest, FlushHoldsForTheSlotsThatItsShardHadThen) {
  const BackupItem flush{BackupItem::Kind::kFlush, 9, {"\0\0", 2}};
  commit(1100, "{a}1");
  commit(0, 1200, flush);
  set_slots(0, 1300, {{4000, 8191}});
  set_slots(1, 1300, {{0, 3999}, {8192, 15000}});
  set_slots(0, 1400, {{4000, 8191}, {15001, 16383}});
  cover(1500);
  EXPECT_EQ(restore(), 1500u);
  EXPECT_EQ(keys_, Keys{"{a}1"});
  commit(0, 1600, flush);
  cover(1700);
  EXPECT_EQ(restore(), 1700u);
  EXPECT_EQ(keys_, Keys{});
}

TEST_F(ArchiveCopyTest, SlotRangesSelectSavedAndArchivedKeys) {
  for (const char* key : {"{b}1", "{c}1", "{a}1"}) commit(1100, key);  // slots 3300, 7365, 15495
  cover(1200);
  EXPECT_EQ(restore({.db = {}, .slots = *SlotRanges::parse("15495, 0-3300"), .key = {}}), 1200u);
  EXPECT_EQ(keys_, (Keys{"{b}saved", "{b}1", "{a}1"}));
  EXPECT_EQ(restore({.db = {}, .slots = *SlotRanges::parse("3301-15494"), .key = {}}), 1200u);
  EXPECT_EQ(keys_, Keys{"{c}1"});
  for (const char* wrong : {"", ",", "5-4", "16384", "1-", "-1", "1-2-3", "x"})
    EXPECT_FALSE(SlotRanges::parse(wrong).ok()) << wrong;
}

}  // namespace
}  // namespace syntropy

// What a node gives to an archiver.
#include "server/commands/server/backup_session.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "server/services/replica_feed.h"
#include "storage/log/backup_item.h"
#include "tests/support/test_services.h"

namespace syntropy {
namespace {

class BackupSessionTest : public ::testing::Test {
 protected:
  void SetUp() override {
    node_.context.feed = &feed_;
    node_.clients.add(client_);
    ASSERT_TRUE(BackupSession::open(node_.context, client_->id, BackupSession::Mode::kFollow).ok());
    session_ = BackupSession::of(node_.context, client_->id);
  }

  Status commit_key(std::string_view key) {
    Tick tick(*node_.keyspace);
    tick.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    tick.put(0, key, RowKind::kString, "v", 0);
    return tick.commit();
  }
  std::string archived_keys() {
    const std::string changes = session_->take_changes()->items;
    const Result<std::vector<BackupItem>> items = parse_backup_items(changes);
    std::string keys;
    for (const BackupItem& item : *items) {
      if (item.kind == BackupItem::Kind::kRow) keys.append(decode_row_key(item.key)->key) += " ";
    }
    return keys;
  }

  testing::TestServices node_;
  ReplicaFeed feed_{*node_.keyspace, node_.config, node_.clock, {}};
  const std::shared_ptr<Client> client_ = std::make_shared<Client>();
  std::shared_ptr<BackupSession> session_;
};

TEST_F(BackupSessionTest, FailedCommitIsNotArchived) {
  ASSERT_TRUE(commit_key("before").ok());
  node_.engine.fail_next_write(Status::no_space("No space left on device"));
  ASSERT_FALSE(commit_key("refused").ok());
  EXPECT_EQ(archived_keys(), "before ");
  ASSERT_TRUE(node_.engine.recover().ok());
  ASSERT_TRUE(commit_key("after").ok());
  EXPECT_EQ(archived_keys(), "after ");
}

TEST_F(BackupSessionTest, PresentMillisecondIsNotComplete) {
  EXPECT_EQ(session_->take_changes()->complete_ms, node_.clock.wall_ms() - 1);
}

TEST(CommitRecordTest, ChunkHasOneSetOfSlots) {
  const SlotRanges half{{0, 8191}};
  CommitRecord record;
  record.reset(SlotRanges::all(), 100);
  record.add(1, 110, "first");
  record.change_slots(2, half);
  record.add(3, 120, "second");
  record.add(4, 130, {});
  const CommitRecord::Chunk before = record.take();
  EXPECT_EQ(std::tuple(before.offset, before.slots, before.next_ms),
            std::tuple(110, SlotRanges::all(), 2));
  const CommitRecord::Chunk after = record.take();
  EXPECT_EQ(std::tuple(after.offset, after.slots, after.next_ms.has_value()),
            std::tuple(130, half, false));
  EXPECT_TRUE(after.items.ends_with("second"));
  EXPECT_EQ(record.bytes(), 0u);
}

TEST(CommitRecordTest, StandbyKeepsTheCommitThatReachesBeyondTheArchive) {
  CommitRecord record;
  record.reset(SlotRanges::all(), 100);
  record.add(1, 110, "archived");
  record.add(2, 120, "in part");
  record.discard_up_to(119);
  const std::string items = record.take().items;
  EXPECT_TRUE(items.ends_with("in part"));
  EXPECT_EQ(items.find("archived"), items.npos);
}

}  // namespace
}  // namespace syntropy

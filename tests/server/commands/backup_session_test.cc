// What a node gives to an archiver.
#include "server/commands/server/backup_session.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <tuple>

#include "server/services/replica_feed.h"
#include "storage/log/backup_item.h"
#include "tests/support/fake_cluster.h"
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
  std::string archived_keys() { return keys_of(session_->take_changes()->items); }
  static std::string keys_of(const std::string& changes) {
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

TEST_F(BackupSessionTest, CommitHasItsOwnTimeHoweverLateItIsRead) {
  node_.clock.advance_ms(5);
  const uint64_t written_ms = node_.clock.wall_ms();
  ASSERT_TRUE(commit_key("key").ok());
  node_.clock.advance_ms(5000);
  const std::string changes = session_->take_changes()->items;
  const BackupItem first = parse_backup_items(changes)->front();
  EXPECT_EQ(std::tuple(first.kind, first.number), std::tuple(BackupItem::Kind::kTime, written_ms));
}

TEST_F(BackupSessionTest, SessionKeepsTheLogUntilItsClientIsGone) {
  const CommitLog& log = *node_.engine.log();
  const auto write_back = [&] {
    EXPECT_TRUE(commit_key("key").ok() && node_.engine.flush().ok());
    return log.state().begin;
  };
  const uint64_t begin = write_back();
  EXPECT_EQ(write_back(), begin);
  EXPECT_EQ(archived_keys(), "key key ");
  session_.reset();
  client_->shared.closing = true;
  feed_.tend();
  const uint64_t later_begin = write_back();
  EXPECT_EQ(later_begin, log.state().written_back);
  EXPECT_EQ(node_.keyspace->interest().in_archive, 0U);
}

class ShardSessionTest : public BackupSessionTest {
 protected:
  ShardSessionTest() { node_.context.cluster = &cluster_; }

  void change_routing(const std::function<void(Routing&)>& change) {
    Routing routing = cluster_.current_routing();
    change(routing);
    routing.serial = cluster_.gate().routing()->serial + 1;
    cluster_.gate().publish(std::make_shared<const Routing>(std::move(routing)));
  }

  testing::FakeCluster cluster_{
      {{.id = testing::node_id('1'), .slots = SlotRanges::all(), .epoch = 1, .port = 7001}}};
};

// The archiver asks only after the slot has left and returned.
TEST_F(ShardSessionTest, ReplyHasOneSetOfSlots) {
  const SlotRanges moved{{slot_of("moved"), slot_of("moved")}};
  ASSERT_TRUE(commit_key("moved").ok());
  change_routing([&](Routing& routing) { routing.given = moved; });
  ASSERT_TRUE(commit_key("moved").ok() && commit_key("stays").ok());
  change_routing([](Routing& routing) { routing.given = {}; });
  ASSERT_TRUE(commit_key("moved").ok());
  using Reply = std::tuple<std::string, uint32_t, bool>;
  for (const Reply& expected :
       {Reply("moved ", kSlotCount, true), Reply("stays ", kSlotCount - 1, true),
        Reply("moved ", kSlotCount, false)}) {
    const BackupSession::Changes changes = *session_->take_changes();
    EXPECT_EQ(Reply(keys_of(changes.items), changes.slots.count(), changes.has_more), expected);
  }
}

TEST_F(ShardSessionTest, FormerPrimaryGivesOnlyItsOwnCommits) {
  ASSERT_TRUE(commit_key("own").ok());
  change_routing([](Routing& routing) { routing.primary = testing::node_id('2'); });
  ASSERT_TRUE(commit_key("followed").ok());
  const BackupSession::Changes changes = *session_->take_changes();
  EXPECT_EQ(std::tuple(keys_of(changes.items), changes.complete_ms),
            std::tuple(std::string("own "), uint64_t{0}));
  EXPECT_EQ(session_->take_changes().status().message(), "this node is no longer a primary");
}

}  // namespace
}  // namespace syntropy

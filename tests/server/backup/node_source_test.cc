// A node's own archive goes on over restarts, power cuts and faults of the disk, or says why it can't.
#include "server/backup/node_source.h"

#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "server/services/replica_feed.h"
#include "server/services/upkeep/disk_reserve.h"
#include "storage/keyspace/tick.h"
#include "storage/upkeep/discard.h"
#include "tests/support/memory_disk.h"
#include "tests/support/test_services.h"

namespace syntropy {
namespace {

using Strings = std::map<std::string, std::string>;

// One life of a standalone node with `backup-to`, on a disk that outlasts it.
struct ArchivingNode {
  ArchivingNode(testing::TestServices& services, Engine& engine, uint32_t databases)
      : keyspace(open_keyspace(services, engine, databases)),
        context{.config = services.config,
                .keyspace = *keyspace,
                .engine = engine,
                .clock = services.clock,
                .clients = services.clients,
                .pubsub = services.pubsub,
                .stats = services.stats,
                .slowlog = services.slowlog,
                .latency = services.latency,
                .snapshots = services.snapshots,
                .pause = services.pause,
                .durability = services.durability,
                .purge = services.purge,
                .run_id = {},
                .config_file = {},
                .executable = {},
                .port = 0,
                .started_ms = 0,
                .shutdown = {},
                .active_io_threads = {},
                .stall = {}},
        feed(*keyspace, services.config, services.clock, {}),
        kept(context, engine.log()->state().begin),
        source(context, kept, stopping) {
    context.feed = &feed;
    ++keyspace->interest().in_archive;
    engine.log()->set_backlog_bytes(0);
  }

  static std::unique_ptr<Keyspace> open_keyspace(testing::TestServices& services, Engine& engine,
                                                 uint32_t databases) {
    KeyspaceOptions options;
    options.new_writer_id = 7;
    options.databases = databases;
    options.row_cache_bytes = size_t{1} << 20;
    return *Keyspace::open(engine, services.clock, services.purge, options);
  }

  std::unique_ptr<Keyspace> keyspace;
  ServerContext context;
  ReplicaFeed feed;
  KeptLog kept;
  std::atomic<bool> stopping{false};
  NodeSource source;
  std::unique_ptr<ChangeSource> changes;
};

class NodeSourceTest : public ::testing::Test {
 protected:
  NodeSourceTest() {
    start();
    FrozenShards frozen = *node_->source.freeze(1);
    backup_.time_ms = frozen.time_ms;
    backup_.shards = frozen.shards;
    node_->changes = std::move(frozen.changes);
    archive();
  }

  void start(uint32_t databases = 16) {
    EXPECT_TRUE(disk_.open().ok());
    node_.emplace(services_, disk_.engine(), databases);
  }
  Status resume() {
    Result<FrozenShards> resumed = node_->source.resume(backup_);
    if (resumed.ok()) node_->changes = std::move(resumed->changes);
    return resumed.status();
  }

  void set(const std::string& key, const std::string& value) {
    Tick tick(*node_->keyspace);
    tick.begin_command(services_.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    tick.put(0, key, RowKind::kString, value, 0);
    EXPECT_TRUE(tick.commit().ok());
  }
  void fill_segments() {
    for (int i = 0; i < 400; ++i) set("filler" + std::to_string(i), std::string(200, 'x'));
    EXPECT_TRUE(disk_.engine().flush().ok());
  }

  /// Polls, and saves the result as an archiver does.
  void archive() {
    ArchiveEvents events;
    do {
      for (const ChangeSource::Commits& commits :
           node_->changes->poll(ChangeSource::Round::kUsual, events))
        items_ += commits.items;
    } while (node_->changes->is_behind());
    backup_.point = node_->changes->point();
    backup_.archived_ms = node_->changes->reach_ms();
    node_->kept.keep_from(backup_.point->offset);
  }
  /// Long enough for the archiver to sync the log itself.
  void wait_and_archive() {
    services_.clock.advance_ms(1000);
    archive();
  }

  static void note_row(std::string_view key, std::string_view row, Strings* strings) {
    (*strings)[std::string(decode_row_key(key)->key)] = decode_row(row)->payload;
  }
  Strings archived() const {
    Strings strings;
    const std::vector<BackupItem> items = *parse_backup_items(items_);
    for (const BackupItem& item : items) {
      if (item.kind == BackupItem::Kind::kRow) note_row(item.key, item.value, &strings);
    }
    return strings;
  }
  Strings stored() {
    Strings strings;
    const auto at = disk_.engine().iterate({}, "\x40", nullptr);
    for (at->seek({}); at->valid(); at->next()) note_row(at->key(), at->value(), &strings);
    return strings;
  }

  testing::TestServices services_;
  testing::MemoryDisk disk_{1, nullptr, {.buffer_bytes = 16 << 10, .backlog_bytes = 1 << 30}};
  std::optional<ArchivingNode> node_;
  Backup backup_;
  std::string items_;
};

TEST_F(NodeSourceTest, PowerCutsLeaveNoGap) {
  SeededRandom random(1);
  for (int life = 0; life < 40 && !HasFailure(); ++life) {
    SCOPED_TRACE(life);
    for (uint64_t writes = random.below(300); writes > 0; --writes) {
      set(std::to_string(random.below(200)), std::to_string(random.next()));
      services_.clock.advance_ms(random.below(10));
      EXPECT_TRUE(!random.one_in(50) || disk_.engine().sync().ok());
      // In every other life the folder is away.
      if (life % 2 == 0 && random.one_in(10)) archive();
    }
    node_.reset();
    life % 3 == 0 ? disk_.lose_power() : disk_.lose_all_unsynced();
    start();
    const Status resumed = resume();
    ASSERT_TRUE(resumed.ok()) << resumed.message();
    wait_and_archive();
    EXPECT_EQ(node_->changes->trouble(), "");
    EXPECT_EQ(archived(), stored());
    EXPECT_EQ(backup_.archived_ms, services_.clock.wall_ms() - 1);
  }
}

TEST_F(NodeSourceTest, CommitIsArchivedOnceItIsSynced) {
  wait_and_archive();
  set("first", "1");
  wait_and_archive();
  set("second", "2");
  const uint64_t written_ms = services_.clock.wall_ms();
  services_.clock.advance_ms(10);
  archive();
  EXPECT_EQ(archived(), (Strings{{"first", "1"}}));
  EXPECT_LT(backup_.archived_ms, written_ms);
  wait_and_archive();
  EXPECT_EQ(archived(), stored());
}

TEST_F(NodeSourceTest, CleanStopKeepsWhatTheArchiveLacks) {
  fill_segments();
  EXPECT_TRUE(disk_.engine().close().ok());
  node_.reset();
  disk_.kill();
  start();
  ASSERT_TRUE(resume().ok());
  wait_and_archive();
  EXPECT_EQ(archived(), stored());
}

TEST_F(NodeSourceTest, ArchivedSegmentsAreRemoved) {
  const uint64_t begin = disk_.engine().log()->state().begin;
  fill_segments();
  EXPECT_EQ(disk_.engine().log()->state().begin, begin);
  EXPECT_GT(node_->kept.bytes(), 80'000U);
  wait_and_archive();
  EXPECT_EQ(node_->kept.bytes(), 0U);
  set("last", "1");
  EXPECT_TRUE(disk_.engine().flush().ok());
  EXPECT_GT(disk_.engine().log()->state().begin, begin + 80'000);
}

TEST_F(NodeSourceTest, FullDiskGivesUpTheLogAndTheGapIsReported) {
  for (int i = 0; i < 20; ++i) fill_segments();
  node_->context.disk->measure({.volume_bytes = uint64_t{1} << 30}, {});
  node_->kept.tend();
  fill_segments();
  wait_and_archive();
  EXPECT_NE(node_->changes->trouble().find("outgrown"), std::string::npos);
  EXPECT_FALSE(resume().ok());
}

TEST_F(NodeSourceTest, FailedSyncLeavesNoGap) {
  set("synced", "1");
  wait_and_archive();
  set("synced", "2");
  set("unsynced", "3");
  disk_.log().fail_next_sync(Status::io_error("Input/output error"));
  wait_and_archive();
  EXPECT_EQ(archived(), (Strings{{"synced", "1"}}));
  disk_.mend();
  set("later", "4");
  wait_and_archive();
  EXPECT_EQ(node_->changes->trouble(), "");
  EXPECT_EQ(archived(), stored());
}

TEST_F(NodeSourceTest, WriteWithoutArchivingEndsTheArchive) {
  --node_->keyspace->interest().in_archive;
  set("unnoted", "1");
  wait_and_archive();
  EXPECT_NE(node_->changes->trouble().find("without archiving"), std::string::npos);
  EXPECT_LT(backup_.archived_ms, services_.clock.wall_ms() - 1000);
}

TEST_F(NodeSourceTest, DiscardedDataEndsTheArchive) {
  set("key", "1");
  wait_and_archive();
  ASSERT_TRUE(discard_rows(*node_->keyspace).ok());
  wait_and_archive();
  EXPECT_NE(node_->changes->trouble().find("discarded its data"), std::string::npos);
}

// A restore would leave out the keys of the databases for which the archive has no number.
TEST_F(NodeSourceTest, StartWithMoreDatabasesBeginsANewBackup) {
  node_.reset();
  disk_.kill();
  start(32);
  EXPECT_NE(resume().message().find("more databases"), std::string::npos);
}

TEST_F(NodeSourceTest, PointOfAnotherLogIsRefused) {
  SeededRandom random(99);
  backup_.point->lineage = LineageId::random(random);
  EXPECT_FALSE(resume().ok());
}

}  // namespace
}  // namespace syntropy

// What a node's log gives to an archiver leads to the node's rows: at any moment, with patches and spools,
// and over a failover to a standby.
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "server/commands/server/backup_session.h"
#include "server/services/clients/key_watch.h"
#include "server/services/replica_feed.h"
#include "storage/keyspace/spool/spool_writer.h"
#include "storage/merge/log_applier.h"
#include "storage/merge/row_merger.h"
#include "storage/merge/sites/site_rows.h"
#include "storage/types/types.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/part_sweeper.h"
#include "tests/server/dispatch/random_writes.h"
#include "tests/server/dispatch/spooling_node.h"
#include "tests/support/memory_disk.h"
#include "tests/support/soak.h"
#include "tools/cli/backup/archived_rows.h"

namespace syntropy {
namespace {

using namespace testing;  // NOLINT: the vocabulary of these tests

using RowMap = std::map<std::string, std::string, std::less<>>;

constexpr uint64_t kShortSegmentBytes = 32 << 10;

size_t count_items(std::string_view items, BackupItem::Kind kind) {
  return static_cast<size_t>(
      std::ranges::count(*parse_backup_items(items), kind, &BackupItem::kind));
}

size_t count_patches(std::string_view items) {
  return count_items(items, BackupItem::Kind::kRangePatch) +
         count_items(items, BackupItem::Kind::kElementPatch);
}

// The rows of a backup after the archived items. A removed row is empty.
RowMap restored_rows(const RowMap& saved, std::string_view items) {
  ArchivedRows archived(std::make_unique<MemoryEngine>());
  const std::vector<BackupItem> parsed = *parse_backup_items(items);
  for (const BackupItem& item : parsed) {
    using Kind = BackupItem::Kind;
    if (item.kind == Kind::kRow || item.is_patch() || item.kind == Kind::kSpool) {
      EXPECT_TRUE(archived.add(0, item).ok());
    }
  }
  const auto saved_row = [&](std::string_view row_key) -> Result<std::string_view> {
    const auto found = saved.find(row_key);
    return found == saved.end() ? std::string_view() : found->second;
  };
  const Status finished = archived.finish(saved_row, [](auto...) { return Status(); });
  EXPECT_TRUE(finished.ok()) << finished.message();
  RowMap rows = saved;
  for (ArchivedRows::Cursor at = archived.rows(); at.valid(); at.next())
    rows[std::string(at.row().key)] = at.row().value;
  return rows;
}

void expect_same_rows(RowMap restored, RowMap stored) {
  for (const auto& [key, row] : restored) stored.try_emplace(key);
  for (const auto& [key, row] : stored)
    ASSERT_EQ(restored[key], row) << ::testing::PrintToString(key);
}

// A node with rows of all sizes, on which the test plays the archiver.
class ArchivedNode : public SpoolingNode {
 public:
  explicit ArchivedNode(uint32_t seed = 1, size_t row_cache_bytes = size_t{256} << 20)
      : SpoolingNode(true, row_cache_bytes), random(seed) {
    context.feed = &feed_;
    PartLimits& limits = keyspace->shared().part_limits;
    limits.elements = limits.ordered_elements = 20;
  }

  BackupSession& open() {
    const auto client = std::make_shared<Client>();
    client->id = ++last_client_;
    clients.add(client);
    EXPECT_TRUE(BackupSession::open(context, client->id, BackupSession::Mode::kFollow).ok());
    return *BackupSession::of(context, client->id);
  }

  void write_randomly() {
    const std::string digit = std::to_string(random() % 3);
    const std::string key = "hslzx"[random() % 5] + digit;
    switch (random() % 8) {
      case 0:
        ask(random_long_write(random, key, last_id_));
        break;
      case 1:
      case 2:
        ask(random_filler(random, key, last_id_));
        break;
      case 3:
        ask({"MULTI"});
        for (uint32_t i = random() % 4; i < 4; ++i) ask(small_change(digit));
        ask({"EXEC"});
        break;
      default:
        ask(small_change(digit));
    }
    if (random() % 150 == 0) ask({"FLUSHDB"});
    if (random() % 3 == 0) step();
    if (random() % 16 != 0) return;
    clock.advance_ms(random() % 200);
    ASSERT_TRUE(expire_due(*keyspace, clock.wall_ms(), 1000).ok());
    ASSERT_TRUE(PartSweeper(*keyspace).step().ok());
  }

  bool has_chains() { return engine.disk().chained_bytes() != 0; }
  LogApplier applier() { return LogApplier(*keyspace); }
  ReplicationLog& log() { return *keyspace->replication_log(); }

  RowMap stored_rows() {
    RowMap rows;
    for (const auto& [key, row] : scan(engine, {}, kRowKeysEnd)) rows[key] = unless_tombstone(row);
    return rows;
  }

  /// Those of `rows` that belong to a key now.
  RowMap living(const RowMap& rows) {
    std::map<uint16_t, HlcStamp> flushed = flush_stamps(engine);
    const auto living_row = [&](std::string_view key) -> std::optional<RowView> {
      const auto found = rows.find(key);
      if (found == rows.end() || found->second.empty()) return std::nullopt;
      const RowView row = *decode_row(found->second);
      const bool is_dead =
          row.version.stamp <= flushed[database_of_row(key)] || row.expired(clock.wall_ms());
      return is_dead ? std::nullopt : std::optional(row);
    };
    RowMap alive = rows;
    std::erase_if(alive, [&](const auto& stored) {
      const std::optional<RowView> row = living_row(stored.first);
      if (!row || !has_subkey(stored.first)) return !row;
      const PartOwner owner = owner_of(*decode_row_key(stored.first));
      const std::optional<RowView> head = living_row(owner.head_key());
      return !head || row->version <= part_floor(*head, owner.kind);
    });
    return alive;
  }

  std::mt19937 random;

 private:
  Words small_change(const std::string& digit) {
    const auto number = [&](uint32_t below) { return std::to_string(random() % below); };
    const std::string text(random() % 400, static_cast<char>('a' + random() % 26));
    const std::string key = "wqtbp"[random() % 5] + digit;
    const std::vector<Words> forms = {{"HSET", "w" + digit, number(18), text},
                                      {"HSET", "w" + digit, number(18), text, number(18), text},
                                      {"HDEL", "w" + digit, number(18)},
                                      {"HINCRBY", "w" + digit, "n", "1"},
                                      {"RPUSH", "q" + digit, text, text},
                                      {"LPOP", "q" + digit, number(4)},
                                      {"SETRANGE", "t" + digit, number(5000), text},
                                      {"SET", "t" + digit, text + text},
                                      {"SETBIT", "b" + digit, number(100'000), "1"},
                                      {"PFADD", "p" + digit, number(9999), number(9999)},
                                      {"PEXPIRE", key, number(3000)},
                                      {random() % 8 == 0 ? "DEL" : "PERSIST", key}};
    return forms[random() % forms.size()];
  }

  ReplicaFeed feed_{*keyspace, config, clock, {}};
  uint64_t last_client_ = 1000;
  uint64_t last_id_ = 0;
};

RowMap saved_rows(BackupSession& session) {
  const Result<BackupPage> page = session.read_rows({}, kRowKeysEnd, {});
  EXPECT_EQ(page->next, kRowKeysEnd);
  session.close_rows();
  return restored_rows({}, page->items);
}

std::string all_changes(BackupSession& session) {
  std::string items;
  for (bool has_more = true; has_more;) {
    const Result<BackupSession::Changes> changes = session.take_changes();
    EXPECT_TRUE(changes.ok()) << changes.status().message();
    has_more = changes.ok() && changes->has_more;
    if (changes.ok()) items += changes->items;
  }
  return items;
}

TEST(ArchiveModel, EachMomentHasTheRowsThatItsWritesLeadTo) {
  size_t range_patches = 0;
  size_t element_patches = 0;
  size_t pending = 0;
  size_t chained = 0;
  for (uint32_t seed = 1; seed <= quick_share(soak_rounds(12)) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    ArchivedNode node(seed, seed % 4 == 1 ? 1 << 20 : 256 << 20);  // a small cache has ghosts
    SeededRandom random(seed);
    // Short segments have patch chains.
    if (seed % 3 != 0) node.engine.log()->limit_segments(kShortSegmentBytes);
    if (seed % 2 == 0) {
      ASSERT_TRUE(node.keyspace->start_replication({}, LineageId::random(random)).ok());
    }
    if (seed % 3 == 0) node.context.watch->set_notifications(UINT32_MAX);  // no row stays partial
    for (int i = 0; i < 300; ++i) node.write_randomly();
    BackupSession& session = node.open();
    const RowMap saved = saved_rows(session);
    std::string items;
    for (int i = 0; i < 1500 && !HasFailure(); ++i) {
      node.write_randomly();
      chained += node.has_chains() ? 1 : 0;
      if (node.random() % (node.pending() != 0 ? 8 : 100) != 0) continue;
      items += all_changes(session);
      const RowMap restored = restored_rows(saved, items);
      pending += node.pending();
      while (node.step()) {
      }
      SCOPED_TRACE(i);
      expect_same_rows(node.living(restored), node.living(node.stored_rows()));
    }
    range_patches += count_items(items, BackupItem::Kind::kRangePatch);
    element_patches += count_items(items, BackupItem::Kind::kElementPatch);
  }
  EXPECT_GT(range_patches, 200U);
  EXPECT_GT(element_patches, 200U);
  EXPECT_GT(pending, 5U);
  EXPECT_GT(chained, 0U);
}

// Does what the session of a standby does, which needs a cluster.
class StandbyLog {
 public:
  explicit StandbyLog(ArchivedNode& node)
      : node_(node), kept_(node.context, node.engine.log()->state().applied) {
    ++node.keyspace->interest().in_archive;
  }

  /// The archive ends at that point. Errors as KeptLog::find().
  Status keep_from(const LogPoint& point) {
    const Result<uint64_t> offset = kept_.find(point.offset);
    if (!offset.ok()) return offset.status();
    kept_.keep_from(*offset);
    start_ = {*offset, point, SlotRanges::all()};
    return {};
  }
  /// The commits since the last call, or since that point.
  std::string take(uint64_t max_point = UINT64_MAX) {
    if (!reader_) reader_.emplace(*node_.keyspace, start_);
    std::string items;
    for (bool has_more = true; has_more;) {
      const Result<ArchiveReader::Chunk> chunk =
          reader_->read({.now_ms = node_.clock.wall_ms(),
                         .end = node_.engine.log()->state().applied,
                         .max_point = max_point});
      EXPECT_TRUE(chunk.ok()) << chunk.status().message();
      has_more = chunk.ok() && chunk->has_more;
      if (chunk.ok()) items += chunk->items;
    }
    return items;
  }

 private:
  ArchivedNode& node_;
  KeptLog kept_;
  ArchiveReader::Start start_;
  std::optional<ArchiveReader> reader_;
};

LogPoint present_point(ArchivedNode& node) {
  const LogPosition position = archive_position(*node.keyspace);
  return {position.lineage(), position.offset};
}

// A primary and its replica, which takes several records at once.
struct ArchivedPair {
  explicit ArchivedPair(uint32_t seed) : primary(seed), replica(seed + 1000), lineages(seed) {
    const LineageId first = LineageId::random(lineages);
    const ReplicationLogOptions options{.min_patch_saving = seed % 2 == 0 ? 256U : 1U};
    EXPECT_TRUE(primary.keyspace->start_replication(options, first).ok());
    EXPECT_TRUE(replica.keyspace->start_replication(options, first).ok());
    EXPECT_TRUE(replica.applier().stop_writing().ok());
    EXPECT_TRUE(replica.applier().follow(primary.log().position().history, 0, {}).ok());
  }

  void catch_up() {
    replica.clock.advance_ms(primary.clock.wall_ms() - replica.clock.wall_ms());
    while (replica.log().offset() < primary.log().offset()) {
      const uint64_t offset = replica.log().offset();
      const Status appended =
          replica.applier().append(offset, *primary.log().read(offset, SIZE_MAX));
      ASSERT_TRUE(appended.ok()) << appended.message();
    }
  }
  void write(size_t commands, uint32_t catches_up_one_in) {
    for (size_t i = 0; i < commands; ++i) {
      primary.write_randomly();
      if (catches_up_one_in != 0 && primary.random() % catches_up_one_in == 0) catch_up();
    }
  }

  ArchivedNode primary;
  ArchivedNode replica;
  SeededRandom lineages;
};

TEST(ArchiveModel, StandbyGoesOnBehindAnyCommitOfItsPrimary) {
  size_t followed_patches = 0;
  size_t own_patches = 0;
  const size_t seeds = quick_share(soak_rounds(24));
  for (uint32_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    ArchivedPair pair(seed);
    ArchivedNode& replica = pair.replica;
    if (seed % 4 != 0) {
      pair.primary.engine.log()->limit_segments(kShortSegmentBytes);
      replica.engine.log()->limit_segments(kShortSegmentBytes);
    }
    pair.write(300, 10);
    BackupSession& session = pair.primary.open();
    const RowMap saved = saved_rows(session);
    pair.write(pair.primary.random() % 50, 10);
    pair.catch_up();
    StandbyLog standby(replica);
    pair.write(pair.primary.random() % 300, 10);
    std::string items = all_changes(session);
    ASSERT_TRUE(standby.keep_from(present_point(pair.primary)).ok());
    // The archive ends among the records that the replica takes next.
    pair.write(40, 0);
    items += all_changes(session);
    const LogPoint archived = present_point(pair.primary);
    pair.write(40, 0);
    pair.catch_up();
    ASSERT_TRUE(standby.keep_from(archived).ok());
    for (int i = 0; i < 8 && !HasFailure(); ++i) {
      const bool is_promoted = i >= 4;
      if (i == 4) {
        ASSERT_TRUE(replica.applier().begin_lineage(LineageId::random(pair.lineages)).ok());
      }
      if (is_promoted) {
        for (int k = 0; k < 50; ++k) replica.write_randomly();
      } else {
        pair.write(30, 10);
      }
      while ((is_promoted ? replica : pair.primary).step()) {
      }
      if (!is_promoted) pair.catch_up();
      const std::string taken = standby.take();
      (is_promoted ? own_patches : followed_patches) += count_patches(taken);
      items += taken;
      SCOPED_TRACE(i);
      expect_same_rows(replica.living(restored_rows(saved, items)),
                       replica.living(replica.stored_rows()));
    }
  }
  EXPECT_GT(followed_patches, 5 * seeds);
  EXPECT_GT(own_patches, 5 * seeds);
}

// Each node removes flushed rows when it likes.
TEST(ArchiveModel, StandbyPatchesNoFlushedRow) {
  ArchivedPair pair(1);
  StandbyLog standby(pair.replica);
  ASSERT_TRUE(standby.keep_from(present_point(pair.primary)).ok());
  const std::vector<Words> commands = {{"SET", "first", "commit"},
                                       {"SET", "long", std::string(5000, 'x')},
                                       {"SETRANGE", "long", "7", "y"},
                                       {"FLUSHDB"},
                                       {"SET", "long", std::string(5000, 'x')}};
  for (const Words& command : commands) {
    pair.primary.ask(command);
    pair.catch_up();
    EXPECT_EQ(count_patches(standby.take()), command[0] == "SETRANGE" ? 1U : 0U);
  }
}

// The former primary may have taken a backup without that row, by a clock that was ahead.
TEST(ArchiveModel, RowOfAnotherWriterThatExpiresSoonIsNoBase) {
  ArchivedNode node;
  node.engine.log()->limit_segments(4096);  // a row without a patch must not become a chain
  const auto change = [&node](uint64_t life_ms) {
    Tick tick(*node.keyspace);
    tick.begin_command(node.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    const std::string key = std::to_string(life_ms);
    const std::string text(5000, 'x');
    std::string row_key;
    encode_row_key(0, key, {}, &row_key);
    std::string row;
    encode_row({RowKind::kString, {1, 99}, node.clock.wall_ms() + life_ms, text}, &row);
    EXPECT_TRUE(RowMerger(tick).merge_row(row_key, row).ok() && tick.commit().ok());
    BackupSession& session = node.open();
    EXPECT_TRUE(node.engine.flush().ok());
    node.ask({"SETRANGE", key, "7", "y"});
    return count_patches(all_changes(session));
  };
  EXPECT_EQ(change(30'000), 0U);
  EXPECT_EQ(change(90'000), 1U);
}

TEST(ArchiveModel, CommitWaitsForTheCommitPoint) {
  ArchivedPair pair(1);
  StandbyLog log(pair.primary);
  ASSERT_TRUE(log.keep_from(present_point(pair.primary)).ok());
  pair.primary.ask({"SET", "committed", "1"});
  const uint64_t committed = pair.primary.log().offset();
  pair.primary.ask({"SET", "uncommitted", "1"});
  EXPECT_EQ(count_items(log.take(committed), BackupItem::Kind::kRow), 1U);
  EXPECT_EQ(count_items(log.take(), BackupItem::Kind::kRow), 1U);
}

TEST(ArchiveModel, StandbyWhoseLogHasJumpedDoesNotGoOnFromBefore) {
  ArchivedPair pair(1);
  StandbyLog standby(pair.replica);
  const auto write = [&pair](const char* key) {
    pair.primary.ask({"SET", key, "v"});
    return present_point(pair.primary);
  };
  const LogPoint before = write("followed");
  pair.catch_up();
  ASSERT_TRUE(standby.keep_from(before).ok());
  const LogPoint skipped = write("skipped");
  ASSERT_TRUE(pair.replica.applier()
                  .follow(pair.primary.log().position().history, skipped.offset, {})
                  .ok());
  write("later");
  pair.catch_up();
  EXPECT_FALSE(standby.keep_from(before).ok());
  EXPECT_TRUE(standby.keep_from(skipped).ok());
}

class ArchiveTest : public ::testing::Test {
 protected:
  ArchiveTest() {
    node_.ask({"SET", "long", std::string(5000, 'x')});
    node_.fill({"ZADD", "ranking"}, 0, 40, 2);
  }

  ArchivedNode node_;
};

TEST_F(ArchiveTest, FirstChangeOfASavedRowIsAPatch) {
  BackupSession& session = node_.open();
  node_.ask({"SETRANGE", "long", "7", "y"});
  EXPECT_LT(all_changes(session).size(), 100U);
}

TEST_F(ArchiveTest, CollectionGetsAnElementPatchAndStringARangePatch) {
  node_.ask({"HSET", "hash", "long", std::string(5000, 'x')});
  BackupSession& session = node_.open();
  node_.ask({"HSET", "hash", "short", "y"});
  node_.ask({"SETRANGE", "long", "7", "y"});
  const std::string items = all_changes(session);
  EXPECT_EQ(count_items(items, BackupItem::Kind::kRow), 0U);
  EXPECT_EQ(count_items(items, BackupItem::Kind::kElementPatch), 1U);
  EXPECT_EQ(count_items(items, BackupItem::Kind::kRangePatch), 1U);
}

// The backup has the hash without its histories, so a patch of the stored row would not fit.
TEST(ArchiveModel, StoreThatHasLeftItsSitesPatchesNoRowWithHistories) {
  ArchivedPair pair(1);
  ArchivedNode& node = pair.primary;
  const auto change_store = [&node](const std::function<Status(Tick&)>& change) {
    Tick tick(*node.keyspace);
    tick.begin_command(node.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    ASSERT_TRUE(change(tick).ok() && tick.commit().ok());
  };
  change_store([](Tick& tick) {
    return write_site_list(tick, {.self = 1, .sites = {{.id = 1, .name = "eu"}}});
  });
  node.ask({"HSET", "hash", "long", std::string(5000, 'x')});
  node.ask({"HINCRBY", "hash", "count", "1"});
  change_store(remove_site_rows);
  BackupSession& session = node.open();
  for (const char* const value : {"1", "2"}) node.ask({"HSET", "hash", "short", value});
  const std::string items = all_changes(session);
  EXPECT_EQ(count_items(items, BackupItem::Kind::kRow), 2U);
  EXPECT_EQ(count_patches(items), 0U);
}

TEST_F(ArchiveTest, RowThatTheBackupLeavesOutIsNoBase) {
  for (const Words& kill : {Words{"FLUSHDB"}, Words{"PEXPIRE", "long", "1"}}) {
    node_.ask({"SET", "long", std::string(5000, 'x')});
    node_.ask(kill);
    node_.clock.advance_ms(10);
    ASSERT_TRUE(expire_due(*node_.keyspace, node_.clock.wall_ms(), 1000).ok());
    BackupSession& session = node_.open();
    const RowMap saved = saved_rows(session);
    node_.ask({"SET", "long", std::string(5000, 'x')});
    expect_same_rows(node_.living(restored_rows(saved, all_changes(session))),
                     node_.living(node_.stored_rows()));
  }
}

// The log has such a row whole, or as a chain on a base that only the tables have.
TEST_F(ArchiveTest, FirstChangeInEachSegmentIsAPatch) {
  BackupSession& session = node_.open();
  const RowMap saved = saved_rows(session);
  for (const uint64_t segment_bytes : {0, 4096}) {
    node_.engine.log()->limit_segments(segment_bytes);
    ASSERT_TRUE(node_.engine.flush().ok());
    node_.ask({"SETRANGE", "long", "7", std::to_string(segment_bytes)});
    EXPECT_EQ(node_.has_chains(), segment_bytes != 0);
  }
  const std::string items = all_changes(session);
  EXPECT_LT(items.size(), 200U);
  expect_same_rows(restored_rows(saved, items), node_.stored_rows());
}

TEST_F(ArchiveTest, SwapComesBeforeTheFlushAndTheRowsOfItsCommit) {
  using Kind = BackupItem::Kind;
  BackupSession& session = node_.open();
  for (const Words& command :
       {Words{"MULTI"}, {"SWAPDB", "0", "1"}, {"FLUSHDB"}, {"SET", "key", "v"}, {"EXEC"}})
    node_.ask(command);
  const std::string changes = all_changes(session);
  const std::vector<BackupItem> items = *parse_backup_items(changes);
  std::vector<Kind> kinds;
  std::ranges::transform(items, std::back_inserter(kinds), &BackupItem::kind);
  EXPECT_EQ(kinds, (std::vector{Kind::kTime, Kind::kDatabases, Kind::kFlush, Kind::kRow}));
}

TEST_F(ArchiveTest, SpoolWhoseFirstChunksAreNotRecordedIsMadeAgain) {
  const std::string_view keys[] = {"ranking", "copy"};
  Tick reader(*node_.keyspace);
  SpoolWriter spool(*node_.keyspace);
  reader.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
  ASSERT_TRUE(spool.begin(reader, keys));
  ASSERT_TRUE(copy_value(reader, *find_value(reader, 0, "ranking"), 0, "copy").ok());
  node_.open();
  Tick tick(*node_.keyspace);
  tick.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  EXPECT_EQ(spool.commit(tick), SpoolWriter::Outcome::kStale);
}

TEST_F(ArchiveTest, SpoolsWaitForASlowArchiverButNotForOneThatHangs) {
  const SpoolTable& spools = node_.keyspace->spools();
  BackupSession& session = node_.open();
  const auto fall_behind = [&] {
    constexpr size_t kBytes = 200'000;
    for (size_t i = 0; i <= BackupSession::kBrakeBytes / kBytes; ++i)
      node_.ask({"SET", "long", std::string(kBytes, static_cast<char>(i))});
  };
  fall_behind();
  EXPECT_TRUE(spools.is_braked());
  all_changes(session);
  EXPECT_FALSE(spools.is_braked());
  fall_behind();
  node_.clock.advance_ms(BackupSession::kBrakeTimeoutMs);
  node_.ask({"SET", "short", "v"});
  EXPECT_FALSE(spools.is_braked());
}

}  // namespace
}  // namespace syntropy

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
#include "storage/keyspace/commit/database_order.h"
#include "storage/keyspace/follow/member_keyspace.h"
#include "storage/keyspace/spool/spool_writer.h"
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
  CommitLog& log() { return *engine.log(); }

  RowMap stored_rows() {
    RowMap rows;
    for (const auto& [key, row] : scan(engine, {}, kRowKeysEnd)) rows[key] = unless_tombstone(row);
    // A member writes this row at SWAPDB. An archive has the numbers of the databases as an item instead.
    rows.erase(database_order_row_key());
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
    // Short segments have patch chains.
    if (seed % 3 != 0) node.engine.log()->limit_segments(kShortSegmentBytes);
    if (seed % 2 == 0) {
      ASSERT_TRUE(node.keyspace->become_site().ok());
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

LogPoint present_point(ArchivedNode& node) {
  const LogPosition position = node.log().position();
  return {position.lineage(), position.offset};
}

// A leader and its follower. The leader's writes count as committed, also while the follower lacks them.
struct ArchivedPair {
  explicit ArchivedPair(uint32_t seed)
      : primary(seed),
        replica(seed + 1000),
        leader(*MemberKeyspace::open(*primary.keyspace)),
        follower(*MemberKeyspace::open(*replica.keyspace)),
        lineages(seed) {
    primary.log().set_backlog_bytes(kMaxArchiveLagBytes);
    EXPECT_TRUE(leader->lead(LineageId::random(lineages)).ok() && follower->follow().ok());
    install();
  }

  /// The follower gives up its log, and goes on where the leader's newest segment begins. No row is copied.
  void install() {
    const Result<LogPoint> start = primary.log().begin_segment();
    ASSERT_TRUE(start.ok() && follower->begin_install().ok());
    ASSERT_TRUE(follower->finish_install(primary.log().position().history, start->offset).ok());
    catch_up();
  }
  static void commit(ArchivedNode& node) {
    ASSERT_TRUE(node.engine.sync().ok());
    node.log().set_committed(node.log().state().end);
  }
  void catch_up() {
    commit(primary);
    replica.clock.advance_ms(primary.clock.wall_ms() - replica.clock.wall_ms());
    std::string commits;
    for (const uint64_t end = replica.log().state().end;
         end + commits.size() < primary.log().state().end;) {
      const Result<CommitLog::Piece> piece =
          primary.log().read(end + commits.size(), size_t{1} << 20, ReadTier::kDisk);
      ASSERT_TRUE(piece.ok() && !piece->bytes.empty());
      commits += piece->bytes;
    }
    ASSERT_TRUE(commits.empty() || replica.log().append(commits).ok());
    commit(replica);
    for (auto applied = CommitLog::Applied::kMore; applied != CommitLog::Applied::kAll;) {
      const Result<CommitLog::Applied> step = follower->apply(size_t{100} << 10);
      ASSERT_TRUE(step.ok()) << step.status().message();
      applied = *step;
      ASSERT_TRUE(applied != CommitLog::Applied::kNoRoom || replica.engine.flush().ok());
    }
  }
  void write(size_t commands, uint32_t catches_up_one_in) {
    for (size_t i = 0; i < commands; ++i) {
      primary.write_randomly();
      commit(primary);
      if (catches_up_one_in != 0 && primary.random() % catches_up_one_in == 0) catch_up();
    }
  }

  ArchivedNode primary;
  ArchivedNode replica;
  std::unique_ptr<MemberKeyspace> leader;
  std::unique_ptr<MemberKeyspace> follower;
  SeededRandom lineages;
};

std::string read_to_end(ArchiveReader& reader, ArchivedNode& node) {
  std::string items;
  for (bool has_more = true; has_more;) {
    const Result<ArchiveReader::Chunk> chunk =
        reader.read({.now_ms = node.clock.wall_ms(), .end = node.log().state().applied});
    EXPECT_TRUE(chunk.ok()) << chunk.status().message();
    has_more = chunk.ok() && chunk->has_more;
    if (chunk.ok()) items += chunk->items;
  }
  return items;
}

// The replica does what the session of a standby does, which needs a cluster.
TEST(ArchiveModel, StandbyGoesOnBehindAnyCommitOfItsPrimary) {
  size_t followed_patches = 0;
  size_t own_patches = 0;
  const size_t seeds = quick_share(soak_rounds(24));
  for (uint32_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    ArchivedPair pair(seed);
    ArchivedNode& replica = pair.replica;
    if (seed % 4 != 0) {
      pair.primary.log().limit_segments(kShortSegmentBytes);
      replica.log().limit_segments(kShortSegmentBytes);
    }
    pair.write(300, 10);
    BackupSession& session = pair.primary.open();
    const RowMap saved = saved_rows(session);
    KeptLog kept(replica.context, replica.log().state().begin);
    ++replica.keyspace->interest().in_archive;
    pair.write(pair.primary.random() % 400, 10);
    ArchivedPair::commit(pair.primary);
    std::string items = all_changes(session);
    const LogPoint archived = present_point(pair.primary);
    kept.keep_from(archived.offset);
    pair.write(40, 0);
    pair.catch_up();
    ASSERT_TRUE(kept.leads_on_from(archived).ok());
    ArchiveReader reader(replica.engine, {archived, SlotRanges::all()});
    for (int i = 0; i < 8 && !HasFailure(); ++i) {
      const bool is_promoted = i >= 4;
      if (i == 4) {
        ASSERT_TRUE(pair.follower->lead(LineageId::random(pair.lineages)).ok());
      }
      ArchivedNode& writer = is_promoted ? replica : pair.primary;
      for (int k = 0; k < 40; ++k) {
        writer.write_randomly();
        ArchivedPair::commit(writer);
      }
      while (writer.step()) ArchivedPair::commit(writer);
      if (!is_promoted) pair.catch_up();
      const std::string taken = read_to_end(reader, replica);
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
  BackupSession& session = pair.primary.open();
  pair.primary.ask({"SET", "committed", "1"});
  pair.catch_up();
  pair.primary.ask({"SET", "uncommitted", "1"});
  EXPECT_EQ(count_items(all_changes(session), BackupItem::Kind::kRow), 1U);
  pair.catch_up();
  EXPECT_EQ(count_items(all_changes(session), BackupItem::Kind::kRow), 1U);
}

TEST(ArchiveModel, StandbyThatHasInstalledASnapshotDoesNotGoOnFromBefore) {
  ArchivedPair pair(1);
  const KeptLog kept(pair.replica.context, pair.replica.log().state().begin);
  pair.primary.ask({"SET", "followed", "v"});
  pair.catch_up();
  const LogPoint before = present_point(pair.primary);
  ASSERT_TRUE(kept.leads_on_from(before).ok());
  pair.primary.ask({"SET", "skipped", "v"});
  pair.install();
  EXPECT_FALSE(kept.leads_on_from(before).ok());
  EXPECT_TRUE(kept.leads_on_from(present_point(pair.primary)).ok());
}

// The backup has a write that the log no longer has.
TEST(ArchiveModel, ArchiveThatBeginsBehindAnUncommittedWriteEndsWhenThatIsTruncated) {
  ArchivedPair pair(1);
  const uint64_t committed = pair.primary.log().state().committed;
  pair.primary.ask({"SET", "uncommitted", "1"});
  ArchiveReader reader(pair.primary.engine, {present_point(pair.primary), SlotRanges::all()});
  ASSERT_TRUE(pair.leader->follow().ok() && pair.leader->truncate(committed).ok());
  EXPECT_FALSE(reader.read({.now_ms = pair.primary.clock.wall_ms(), .end = committed}).ok());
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
  ArchivedNode node;
  ASSERT_TRUE(node.keyspace->become_site().ok());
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

// MemberKeyspace, one moment at a time. member_model_test.cc mixes them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "storage/keyspace/feeds/old_expiry_report.h"
#include "storage/keyspace/large/field_counts.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/row/local_keys.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/part_sweeper.h"
#include "storage/upkeep/size_census.h"
#include "tests/server/follow/member_node.h"
#include "tests/support/engine_helpers.h"

namespace syntropy::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class MemberKeyspaceTest : public ::testing::Test {
 protected:
  MemberKeyspaceTest() { leader_.lead(); }

  void replicate(const std::vector<std::string>& words) {
    EXPECT_NE(leader_.ask(words).front(), '-') << words.front();
    follower_.catch_up(leader_);
  }
  /// The follower's events of that command.
  std::vector<std::string> events_of(const std::vector<std::string>& words) {
    follower_.heard().events.clear();
    replicate(words);
    return follower_.heard().events;
  }
  void advance_ms(uint64_t ms) {
    leader_.clock().advance_ms(ms);
    follower_.clock().advance_ms(ms);
  }
  /// Closes the segment, so that all so far can reach the tables.
  void close_segment() {
    ASSERT_TRUE(leader_.log().begin_segment().ok());
    follower_.catch_up(leader_);
    ASSERT_TRUE(leader_.engine().flush().ok());
    ASSERT_TRUE(follower_.engine().flush().ok());
  }
  /// The leader loses all that the follower lacks.
  void cut_leaders_tail() {
    ASSERT_TRUE(leader_.member().follow().ok());
    const Status truncated = leader_.member().truncate(follower_.state().end);
    ASSERT_TRUE(truncated.ok()) << truncated.message();
  }
  static size_t stored_rows(MemberNode& node) {
    return scan(node.engine(), {}, kRowKeysEnd).size();
  }

  MemberNode leader_{1};
  MemberNode follower_{2};
};

TEST_F(MemberKeyspaceTest, FollowerShowsOnlyWhatIsCommittedAndNoStaleRow) {
  replicate({"SET", "k", "1"});
  EXPECT_EQ(follower_.ask({"GET", "k"}), bulk("1"));
  leader_.ask({"SET", "k", "2"});
  follower_.receive(leader_, leader_.state().end);
  follower_.commit(0);
  EXPECT_EQ(follower_.ask({"GET", "k"}), bulk("1"));
  follower_.catch_up(leader_);
  EXPECT_EQ(follower_.ask({"GET", "k"}), bulk("2"));
}

TEST_F(MemberKeyspaceTest, RowThatWasMissedBeforeAReplayIsNotCachedAfterIt) {
  RowCache& cache = follower_.keyspace().shared().cache;
  const RowCache::Lookup missed = cache.lookup(1, "k");
  replicate({"SET", "k", "1"});
  cache.fill(RowBlock::make(1, "k", "old"), missed.generation);
  EXPECT_FALSE(cache.lookup(1, "k").row);
}

TEST_F(MemberKeyspaceTest, UnreadFollowerTouchesNoCache) {
  for (int i = 0; i < 100; ++i) replicate({"SET", std::to_string(i), "v"});
  RowCache& cache = follower_.keyspace().shared().cache;
  EXPECT_EQ(cache.stats().hits + cache.stats().misses, 0U);
  EXPECT_FALSE(cache.begin_replay());
  cache.end_replay();
  EXPECT_EQ(follower_.keyspace().key_count(0), 100U);
}

TEST_F(MemberKeyspaceTest, ReaderWithoutTheLockSeesWholeCommits) {
  constexpr int kCommits = 500;
  replicate({"MSET", "a", "0", "b", "0"});
  std::atomic<bool> is_done{false};
  std::jthread reader([&] {
    Tick tick(follower_.keyspace());
    const auto read = [&](std::string_view key) {
      tick.begin_command(0, ReadTier::kDisk);
      const std::optional<RowView> row = tick.get(0, key);
      return row ? std::stoi(std::string(row->payload)) : -1;
    };
    for (int seen = 0, turn = 0; !is_done; ++turn) {
      const int now = read(turn % 2 == 0 ? "a" : "b");
      ASSERT_GE(now, seen);
      seen = now;
    }
  });
  for (int i = 1; i <= kCommits; ++i)
    replicate({"MSET", "a", std::to_string(i), "b", std::to_string(i)});
  is_done = true;
}

TEST_F(MemberKeyspaceTest, FollowerRefusesWritesAndItsReadsWriteNothing) {
  replicate({"SET", "k", "1", "PX", "10"});
  advance_ms(10);
  EXPECT_THAT(follower_.ask({"SET", "other", "1"}), HasSubstr("follows another one"));
  EXPECT_EQ(follower_.ask({"GET", "k"}), kNull);
  EXPECT_EQ(follower_.ask({"DBSIZE"}), integer(1)) << "until the leader drains it";
  Tick tick(follower_.keyspace());
  tick.begin_command(follower_.clock().wall_ms(), ReadTier::kDisk);
  tick.note_expired_keys();
  EXPECT_FALSE(tick.get(0, "k"));
  EXPECT_FALSE(tick.bury_expired_keys());
  ASSERT_TRUE(tick.commit().ok());
  replicate({"DBSIZE"});
  // Nor does a clock that is behind the leader's watermark.
  follower_.clock().set_wall_ms(leader_.clock().wall_ms() - 1000);
  EXPECT_EQ(follower_.ask({"DBSIZE"}), integer(0));
  EXPECT_EQ(follower_.ask({"GET", "k"}), kNull);
}

TEST_F(MemberKeyspaceTest, TruncationBringsBackFlushedAndDrainedRows) {
  replicate({"SET", "flushed", "1"});
  replicate({"SELECT", "1"});
  replicate({"SET", "drained", "1", "PX", "10"});
  close_segment();
  leader_.clock().advance_ms(20);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(leader_.ask({"DBSIZE"}), integer(0));
  leader_.ask({"SELECT", "0"});
  leader_.ask({"FLUSHDB"});
  leader_.compact();
  cut_leaders_tail();
  leader_.compact();
  EXPECT_EQ(leader_.ask({"GET", "flushed"}), bulk("1"));
  EXPECT_EQ(stored_rows(leader_), 2U);
  EXPECT_EQ(leader_.keyspace().key_count(1), 1U);
}

TEST_F(MemberKeyspaceTest, PromotionDoesNotSettleAnUncommittedFlush) {
  replicate({"SET", "k", "1"});
  close_segment();
  const uint64_t before = leader_.state().end;
  leader_.ask({"FLUSHDB"});
  follower_.receive(leader_, leader_.state().end);
  follower_.lead();
  EXPECT_EQ(follower_.ask({"GET", "k"}), kNull);
  follower_.compact();
  ASSERT_TRUE(follower_.member().follow().ok());
  ASSERT_TRUE(follower_.member().truncate(before).ok());
  EXPECT_EQ(follower_.ask({"GET", "k"}), bulk("1"));
}

TEST_F(MemberKeyspaceTest, CommittedFlushFreesAllMembersAndCannotBeCutAnyMore) {
  replicate({"SET", "k", "1", "EX", "100"});
  close_segment();
  const uint64_t before = leader_.state().end;
  replicate({"FLUSHDB"});
  for (MemberNode* const node : {&leader_, &follower_}) {
    node->compact();
    EXPECT_EQ(stored_rows(*node), 0U);
    EXPECT_THAT(scan(node->engine(), expiry_position(0), expiry_keys_end()), IsEmpty());
  }
  EXPECT_GT(follower_.state().min_truncation, before);
  EXPECT_TRUE(follower_.member().truncate(before).is(StatusCode::kInvalidArgument));
}

TEST_F(MemberKeyspaceTest, FollowersOwnClockDropsNothing) {
  replicate({"SET", "k", "1", "PX", "1000"});
  close_segment();
  follower_.clock().advance_ms(5000);
  ASSERT_TRUE(expire_due(follower_.keyspace(), follower_.clock().wall_ms(), 100).ok());
  follower_.compact();
  replicate({"PERSIST", "k"});
  EXPECT_EQ(follower_.ask({"GET", "k"}), bulk("1"));
}

TEST_F(MemberKeyspaceTest, KeyThatALeadersWrongClockHasKilledStaysDeadOnAFollower) {
  const uint64_t now_ms = leader_.clock().wall_ms();
  replicate({"SET", "k", "1", "EX", "100"});
  close_segment();
  leader_.clock().set_wall_ms(now_ms + 200'000);
  for (int i = 0; i < 2; ++i) replicate({"DBSIZE"});
  leader_.compact();
  ASSERT_EQ(stored_rows(leader_), 0U);
  leader_.clock().set_wall_ms(now_ms);
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(expire_due(leader_.keyspace(), now_ms, 100).ok());
  follower_.catch_up(leader_);
  EXPECT_EQ(follower_.ask({"GET", "k"}), kNull);
}

TEST_F(MemberKeyspaceTest, LastingOverrunConcernsOnlyTheRowsFromBeforeIt) {
  const uint64_t now_ms = leader_.clock().wall_ms();
  const auto run_ahead_and_back = [&](uint64_t ahead_ms) {
    leader_.clock().set_wall_ms(now_ms + ahead_ms);
    for (int i = 0; i < 2; ++i) replicate({"DBSIZE"});
    leader_.clock().set_wall_ms(now_ms);
    replicate({"DBSIZE"});
  };
  replicate({"SET", "old", "1", "EX", "1000"});
  run_ahead_and_back(2'000'000);
  // This is above the bound of the clock, which is all that a follower knows of the moment.
  leader_.clock().set_wall_ms(now_ms + 3'000'000);
  leader_.ask({"SET", "lasting", "1"});
  leader_.clock().set_wall_ms(now_ms);
  replicate({"SET", "new", "1", "EX", "100"});
  for (MemberNode* const node : {&leader_, &follower_}) {
    Tick tick(node->keyspace());
    tick.begin_command(now_ms, ReadTier::kDisk);
    const std::optional<RowView> row = tick.get(0, "new");
    ASSERT_TRUE(row);
    EXPECT_FALSE(tick.store().expiry().is_in_doubt(*row));
    EXPECT_FALSE(tick.get(0, "old"));
    EXPECT_FALSE(tick.holds_lock());
  }

  const uint64_t end = leader_.state().end;
  advance_ms(100);
  ASSERT_TRUE(expire_due(leader_.keyspace(), leader_.clock().wall_ms(), 100).ok());
  EXPECT_EQ(leader_.state().end, end) << "an idle leader makes no commit in each round";

  run_ahead_and_back(200'000);  // within the first overrun
  EXPECT_EQ(leader_.ask({"GET", "new"}), kNull);
  EXPECT_EQ(follower_.ask({"GET", "new"}), kNull);
}

TEST_F(MemberKeyspaceTest, FollowerCountsTheStoredBytesAsItsLeaderDoes) {
  replicate({"SET", "early", "counted by the census"});
  for (MemberNode* const node : {&leader_, &follower_}) {
    node->keyspace().sizes().set_wanted(true);
    for (SizeCensus census(node->keyspace()); *census.advance(100);) continue;
  }
  const SizeLedger& own = follower_.keyspace().sizes();
  const SizeLedger& leaders = leader_.keyspace().sizes();
  const std::vector<std::vector<std::string>> writes = {
      {"SET", "k", "1", "PX", "10"},
      {"APPEND", "early", "more"},
      {"HSET", "h", "a", "1", "b", "2", "c", "3", "d", "4", "e", "5"},
      {"HSET", "h", "a", "a longer value", "f", "6"},
      {"HDEL", "h", "b"},
      {"HPEXPIRE", "h", "10", "FIELDS", "1", "c"},
      {"SADD", "s", "1", "2", "3", "4", "5"},
      {"PEXPIRE", "s", "10"},
      {"DBSIZE"},
      {"DEL", "h"},
      {"FLUSHDB"},
      {"SET", "late", "1"}};
  for (const std::vector<std::string>& words : writes) {
    if (words.front() == "DBSIZE") advance_ms(20);
    replicate(words);
    ASSERT_EQ(own.state(), SizeLedger::State::kComplete) << words.front();
    EXPECT_EQ(own.bytes(), leaders.bytes()) << words.front();
    for (const bool expiring : {false, true})
      EXPECT_EQ(own.keys(expiring), leaders.keys(expiring)) << words.front();
  }
  EXPECT_NE(own.bytes(), 0U);
}

TEST_F(MemberKeyspaceTest, PromotedFollowerWritesAboveALeaderWhoseClockWasAhead) {
  leader_.clock().advance_ms(3'600'000);
  replicate({"SET", "k", "1"});
  follower_.lead();
  EXPECT_GE(follower_.keyspace().clock_stamp(), leader_.keyspace().latest_stamp());
  follower_.ask({"FLUSHDB"});
  EXPECT_EQ(follower_.ask({"GET", "k"}), kNull);
}

TEST_F(MemberKeyspaceTest, WatchOnAFollowerSeesAKeyThatComesAndGoes) {
  replicate({"SET", "other", "1"});
  follower_.ask({"WATCH", "k"});
  replicate({"SET", "k", "1"});
  replicate({"DEL", "k"});
  follower_.ask({"MULTI"});
  follower_.ask({"GET", "k"});
  EXPECT_EQ(follower_.ask({"EXEC"}), kNullArray);
}

TEST_F(MemberKeyspaceTest, PendingSpoolLocksItsKeyUntilAPromotedFollowerFinishesIt) {
  std::vector<std::string> words = {"SADD", "source"};
  for (int i = 0; i < 40; ++i) words.push_back(std::to_string(i));
  replicate(words);
  replicate({"SUNIONSTORE", "s", "source"});
  ASSERT_EQ(follower_.keyspace().spools().pending_count(), 1U);
  EXPECT_EQ(follower_.ask({"SMEMBERS", "s"}), "waits");
  follower_.lead();
  EXPECT_EQ(follower_.ask({"SCARD", "s"}), integer(40));
}

TEST_F(MemberKeyspaceTest, ReadsFailDuringAnInstallAlsoAfterARestart) {
  replicate({"SET", "k", "1"});
  EXPECT_EQ(follower_.ask({"GET", "k"}), bulk("1"));
  leader_.ask({"SET", "k", "2"});
  const uint64_t offset = leader_.log().begin_segment()->offset;
  ASSERT_TRUE(follower_.member().begin_install().ok());
  for (const bool restarts : {false, true}) {
    if (restarts) follower_.restart(/*loses_power=*/true);
    for (const auto& words : {std::vector<std::string>{"GET", "k"}, {"DBSIZE"}, {"KEYS", "*"}})
      EXPECT_THAT(follower_.ask(words), HasSubstr("is copying the data")) << words.front();
  }
  follower_.copy_records(leader_);
  ASSERT_TRUE(follower_.member().finish_install(leader_.log().position().history, offset).ok());
  EXPECT_EQ(follower_.ask({"GET", "k"}), bulk("2"));
}

TEST_F(MemberKeyspaceTest, FollowerKeepsTombstonesOnceItsLeaderDoes) {
  ASSERT_TRUE(leader_.keyspace().become_site().ok());
  replicate({"SET", "k", "1"});
  replicate({"DEL", "k"});
  close_segment();
  follower_.compact();
  EXPECT_EQ(stored_rows(follower_), 1U);
}

TEST_F(MemberKeyspaceTest, TruncationTakesBackThatDeadRowsAreKept) {
  follower_.catch_up(leader_);
  ASSERT_TRUE(leader_.keyspace().become_site().ok());
  cut_leaders_tail();
  EXPECT_FALSE(leader_.keyspace().covers_dead_rows());
}

// As the store of a shard of versions 1.x does.
TEST_F(MemberKeyspaceTest, StoreThatKeptDeadRowsAndIsNoSiteLosesThemAll) {
  ASSERT_TRUE(leader_.keyspace().become_site().ok());
  for (const char* const key : {"deleted", "drained", "emptied"})
    replicate({"HSET", key, "a", "1", "b", "2", "c", "3", "d", "4", "e", "5"});
  replicate({"DEL", "deleted"});
  replicate({"PEXPIRE", "drained", "10"});
  replicate({"HPEXPIRE", "emptied", "10", "FIELDS", "5", "a", "b", "c", "d", "e"});
  advance_ms(20);
  replicate({"DBSIZE"});
  close_segment();
  ASSERT_TRUE(leader_.member().follow().ok());
  leader_.lead();
  const auto expire = [this] {
    ASSERT_TRUE(expire_due(leader_.keyspace(), leader_.clock().wall_ms(), 100).ok());
  };
  const size_t rows = stored_rows(leader_);
  expire();
  EXPECT_FALSE(leader_.keyspace().covers_dead_rows());
  close_segment();
  leader_.compact();
  EXPECT_EQ(stored_rows(leader_), rows) << "the pass has not ended";
  expire();
  for (PartSweeper sweeper(leader_.keyspace()); *sweeper.step();) continue;
  close_segment();
  for (MemberNode* const node : {&leader_, &follower_}) {
    node->compact();
    EXPECT_EQ(stored_rows(*node), 0U);
  }
}

TEST_F(MemberKeyspaceTest, ExpiryThatAPrimaryOfVersion1HasReportedGetsNoSecondEntry) {
  replicate({"SET", "drained", "1", "PX", "10"});
  replicate({"SET", "replaced", "1", "PX", "10"});
  replicate({"SET", "later", "1", "PX", "30"});
  replicate({"FEED", "CREATE", "f", "PREFIX", "", "EVENTS", "expired", "MAXLEN", "10"});
  Tick tick(leader_.keyspace());
  tick.begin_command(leader_.clock().wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  write_feed_row(tick.store_to_write(), old_expiry_report_key(),
                 encode_watermark({leader_.clock().wall_ms() + 20, {}}));
  ASSERT_TRUE(tick.commit().ok());
  advance_ms(40);
  replicate({"SET", "replaced", "2"});
  EXPECT_EQ(leader_.ask({"DBSIZE"}), integer(1));
  EXPECT_EQ(leader_.ask({"XLEN", "f"}), integer(1));
}

TEST_F(MemberKeyspaceTest, NewLeaderWritesAboveTheClockOfALostDisk) {
  SeededRandom random(9);
  follower_.catch_up(leader_);
  for (const uint64_t ahead_ms : {10'000, 3'600'000}) {
    const HlcStamp lost = hlc_stamp(follower_.clock().wall_ms() + ahead_ms, 0);
    ASSERT_TRUE(follower_.member().lead(LineageId::random(random), lost).ok());
    follower_.ask({"SET", "k", "v"});
    EXPECT_GT(follower_.keyspace().latest_stamp(), lost);
    ASSERT_TRUE(follower_.member().follow().ok());
  }
}

TEST_F(MemberKeyspaceTest, FieldThatALaterWriteDropsIsReportedAsExpired) {
  replicate({"HSET", "h", "stays", "1", "expires", "2"});
  replicate({"HPEXPIRE", "h", "10", "FIELDS", "1", "expires"});
  ++follower_.keyspace().interest().in_events;
  advance_ms(20);
  EXPECT_THAT(events_of({"HSET", "h", "later", "3"}), ElementsAre("hexpired h", "hset h"));
}

TEST_F(MemberKeyspaceTest, EventsComeFromTheChangedRows) {
  EXPECT_THAT(events_of({"SET", "unheard", "1"}), IsEmpty());
  ++follower_.keyspace().interest().in_events;
  EXPECT_THAT(events_of({"SET", "k", "1", "PX", "10"}), ElementsAre("new k", "set k", "expire k"));
  EXPECT_THAT(events_of({"HSET", "h", "a", "1", "b", "2"}), ElementsAre("new h", "hset h"));
  EXPECT_THAT(events_of({"HDEL", "h", "a"}), ElementsAre("hdel h"));
  EXPECT_THAT(events_of({"DEL", "unheard"}), ElementsAre("del unheard"));
  advance_ms(10);
  EXPECT_THAT(events_of({"DBSIZE"}), ElementsAre("expired k"));
  EXPECT_FALSE(follower_.heard().rearranged);
  replicate({"FLUSHDB"});
  EXPECT_TRUE(follower_.heard().rearranged);
}

TEST_F(MemberKeyspaceTest, ExpiredFieldsCauseEventsAndAreCounted) {
  ++follower_.keyspace().interest().in_events;
  replicate({"HSET", "small", "a", "1", "b", "2"});
  replicate({"HSET", "large", "a", "1", "b", "2", "c", "3", "d", "4", "e", "5"});
  replicate({"HPEXPIRE", "small", "10", "FIELDS", "1", "a"});
  replicate({"HPEXPIRE", "large", "20", "FIELDS", "1", "a"});
  const auto expiring_hashes = [this] {
    EXPECT_TRUE(expire_due(follower_.keyspace(), follower_.clock().wall_ms(), 1).ok());
    return follower_.keyspace().fields().hashes(0).expiring;
  };
  EXPECT_EQ(expiring_hashes(), 2U);
  advance_ms(10);
  EXPECT_THAT(events_of({"DBSIZE"}), ElementsAre("hexpired small"));
  advance_ms(10);
  EXPECT_THAT(events_of({"DBSIZE"}), ElementsAre("hexpired large"));
  EXPECT_EQ(expiring_hashes(), 0U);
}

TEST_F(MemberKeyspaceTest, WaitingReadersHearOfEntriesAndCachesOfATruncation) {
  ++follower_.keyspace().interest().in_fills;
  replicate({"XADD", "x", "1", "f", "v"});
  EXPECT_THAT(follower_.heard().filled, ElementsAre("x"));
  ++leader_.keyspace().interest().in_events;
  leader_.ask({"SET", "k", "1"});
  cut_leaders_tail();
  EXPECT_TRUE(leader_.heard().rearranged);
}

TEST_F(MemberKeyspaceTest, ReadWaitsOnlyForTheCommitsOfItsSlot) {
  const SlotOffsets& offsets = leader_.keyspace().writer_role().slot_offsets();
  const uint64_t begun = leader_.state().end;
  leader_.ask({"SET", "a", "1"});
  const uint64_t after_a = leader_.state().end;
  leader_.ask({"SET", "b", "1"});
  EXPECT_EQ(offsets.of(slot_of("a")), after_a);
  EXPECT_EQ(offsets.of(slot_of("b")), leader_.state().end);
  EXPECT_EQ(offsets.of(slot_of("c")), begun);
}

TEST_F(MemberKeyspaceTest, PausedLeadersLogStandsStill) {
  replicate({"SET", "k", "1", "PX", "10"});
  advance_ms(10);
  leader_.keyspace().writer_role().set_paused(true);
  const uint64_t end = leader_.state().end;
  EXPECT_THAT(leader_.ask({"SET", "other", "1"}), HasSubstr("paused"));
  EXPECT_EQ(leader_.ask({"DBSIZE"}), integer(1));
  EXPECT_EQ(leader_.state().end, end);
}

}  // namespace
}  // namespace syntropy::testing

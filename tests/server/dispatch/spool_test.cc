// Long writes that go through a spool (storage/keyspace/spool/) are whole, and only the clients of
// their keys wait.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "server/commands/server/store_dump.h"
#include "server/dispatch/transaction_copies.h"
#include "server/services/clients/key_watch.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "storage/keyspace/spool/spool_writer.h"
#include "storage/row/library_row.h"
#include "storage/types/ordered_reader.h"
#include "storage/types/streams/stream.h"
#include "storage/types/types.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/part_sweeper.h"
#include "tests/server/dispatch/spooling_node.h"
#include "tests/storage/keyspace/derived_records.h"

namespace syntropy {
namespace {

using namespace testing;  // NOLINT: the vocabulary of these tests

using Words = std::vector<std::string>;

class SpoolTest : public ::testing::Test {
 protected:
  SpoolTest() {
    node_.fill({"ZADD", "new"}, 0, 30, 2);
    node_.fill({"ZADD", "live"}, 20, 60, 2);
  }

  void rename() {
    ASSERT_EQ(node_.ask({"RENAME", "new", "live"}), kOk);
    ASSERT_EQ(node_.pending(), 1U);
  }
  void finish() {
    while (node_.step()) {
    }
  }
  void evict(std::string_view key) {
    Tick tick(*node_.keyspace);
    tick.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    ASSERT_TRUE(tick.erase(0, key) && tick.commit().ok());
  }
  bool waits(const std::string& bytes) {
    Session& session = node_.connect();
    node_.exchange(session, bytes);
    return session.wait() == Session::Wait::kPause;
  }
  /// The reply of EXEC.
  std::string transact(const std::vector<Words>& commands) {
    EXPECT_EQ(node_.ask({"MULTI"}), kOk);
    for (const Words& words : commands) EXPECT_EQ(node_.ask(words), "+QUEUED\r\n");
    return node_.ask({"EXEC"});
  }
  /// Copies "new" to "live" as a worker does. `meanwhile` runs before the commit.
  SpoolWriter::Outcome copy_around(const std::function<void()>& meanwhile) {
    const std::string_view keys[] = {"new", "live"};
    Tick reader(*node_.keyspace);
    SpoolWriter spool(*node_.keyspace);
    reader.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
    EXPECT_TRUE(spool.begin(reader, keys));
    EXPECT_TRUE(copy_value(reader, *find_value(reader, 0, "new"), 0, "live").ok());
    meanwhile();
    Tick tick(*node_.keyspace);
    tick.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    const SpoolWriter::Outcome outcome = spool.commit(tick);
    EXPECT_TRUE(tick.commit().ok());
    return outcome;
  }

  SpoolingNode node_;
  Session& other_ = node_.connect();
};

TEST_F(SpoolTest, OnlyClientsOfTheValueWaitWhileItIsApplied) {
  rename();
  EXPECT_EQ(node_.exchange(other_, "EXISTS new\r\nZADD new 1 a\r\nDBSIZE\r\n"),
            integer(0) + integer(1) + integer(2));
  for (const char* const bytes :
       {"ZUNION 1 live\r\n", "EXISTS live new\r\n", "SORT_RO live BY w*\r\n",
        "OBJECT FREQ live\r\n", "SET live 1\r\n", "DEL live\r\n", "MULTI\r\nZCARD live\r\nEXEC\r\n",
        "EVAL \"return redis.pcall('ZCARD', 'live')\" 0\r\n", "WATCH live\r\n",
        "ZUNIONSTORE live 1 new\r\n", "BZPOPMIN live 0\r\n"}) {
    EXPECT_TRUE(waits(bytes)) << bytes;
  }
  EXPECT_EQ(node_.ask({"ZINTERCARD", "1", "live"}), integer(30));
  EXPECT_EQ(node_.pending(), 0U);
}

TEST_F(SpoolTest, ReadsOfACopyDoNotWaitWhateverBecomesOfItsSource) {
  rename();
  node_.fill({"ZADD", "new"}, 100, 105, 2);
  while (node_.pending() != 0) {
    EXPECT_EQ(node_.exchange(other_, "ZCARD live\r\nZRANGE live -1 -1\r\nZSCORE live 40\r\n"),
              integer(30) + array({bulk("29")}) + "$-1\r\n");
    node_.step();
  }
  EXPECT_EQ(node_.keyspace->spools().source_of(0, "live"), nullptr);
  EXPECT_EQ(node_.ask({"ZRANGE", "live", "-1", "-1"}), array({bulk("29")}));
}

TEST_F(SpoolTest, CopyOutlivesAFlushOfTheDatabaseOfItsSource) {
  ASSERT_EQ(node_.ask({"COPY", "new", "copy", "DB", "1"}), integer(1));
  for (const char* const bytes : {"FLUSHDB\r\n", "SWAPDB 1 2\r\n", "SELECT 2\r\n"})
    ASSERT_EQ(node_.exchange(other_, bytes), kOk);
  EXPECT_EQ(node_.exchange(other_, "ZCARD copy\r\n"), integer(30));
  EXPECT_EQ(node_.pending(), 1U);
  EXPECT_EQ(node_.ask({"ZCARD", "copy"}), integer(0));
}

TEST_F(SpoolTest, SourceIsNotReadOnceTheCopyIsGone) {
  const std::function<void()> ways[] = {[&] { node_.ask({"FLUSHDB"}); }, [&] { evict("live"); },
                                        [&] { node_.clock.advance_ms(2000); }};
  for (const auto& way : ways) {
    node_.fill({"ZADD", "new"}, 0, 30, 2);
    ASSERT_EQ(node_.ask({"EXPIRE", "new", "1"}), integer(1));
    rename();
    way();
    EXPECT_EQ(node_.ask({"ZCARD", "live"}), integer(0));
    finish();
  }
}

TEST_F(SpoolTest, SourceIsNotReadOnceTheCopyHasChanged) {
  rename();
  Tick merging(*node_.keyspace);  // as another node's row, it doesn't wait for the spool
  merging.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
  merging.begin_write();
  ASSERT_TRUE(merging.set_expiry(0, "live", node_.clock.wall_ms() + 5000) && merging.commit().ok());
  EXPECT_EQ(node_.ask({"PTTL", "live"}), integer(5000));
}

TEST_F(SpoolTest, ReaderOfACopyTracksTheCopyAndNotItsSource) {
  ASSERT_EQ(node_.exchange(other_, "HELLO 3\r\nCLIENT TRACKING on\r\n").front(), '%');
  rename();
  EXPECT_EQ(node_.exchange(other_, "ZCARD live\r\n"), integer(30));
  const auto tracked = [&] {
    return node_.ask({"INFO", "stats"}).find("tracking_total_keys:1\r\n") != std::string::npos;
  };
  EXPECT_TRUE(tracked());
  node_.ask({"SET", "new", "1"});
  EXPECT_TRUE(tracked());
  EXPECT_EQ(node_.command_totals("zcard").calls, 1U);
}

TEST_F(SpoolTest, OnlyAFewSourcesAreKept) {
  for (size_t i = 0; i <= SpoolTable::kMaxSources; ++i) {
    const std::string copy = "copy" + std::to_string(i);
    ASSERT_EQ(node_.ask({"COPY", "new", copy}), integer(1));
    EXPECT_EQ(waits("ZCARD " + copy + "\r\n"), i == SpoolTable::kMaxSources);
  }
  finish();
  rename();
  EXPECT_FALSE(waits("ZCARD live\r\n"));
}

TEST_F(SpoolTest, SourceGoesWithItsSpoolAlsoIfTheCommitFails) {
  for (const bool fails : {false, true}) {
    std::weak_ptr<const EngineSnapshot> snapshot;
    {
      const std::string_view keys[] = {"new", "live"};
      Tick reader(*node_.keyspace);
      SpoolWriter spool(*node_.keyspace);
      reader.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
      ASSERT_TRUE(spool.begin(reader, keys));
      ASSERT_TRUE(copy_value(reader, *find_value(reader, 0, "new"), 0, "live").ok());
      snapshot = reader.long_command().snapshot();
      Tick tick(*node_.keyspace);
      tick.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
      tick.begin_write();
      ASSERT_EQ(spool.commit(tick), SpoolWriter::Outcome::kWritten);
      if (fails) node_.engine.fail_next_write(Status::io_error("no space"));
      ASSERT_EQ(tick.commit().ok(), !fails);
      node_.engine.mend();
    }
    finish();
    EXPECT_TRUE(snapshot.expired()) << fails;
  }
}

TEST_F(SpoolTest, LongWalkLeavesTheIoThreadEarly) {
  node_.fill({"RPUSH", "l"}, 0, 70'000);
  Tick tick(*node_.keyspace);
  tick.begin_command(node_.clock.wall_ms(), ReadTier::kMemory);
  const OrderedReader list(tick, 0, "l", RowKind::kList);
  size_t visited = 0;
  list.walk(list.all(), false, [&](auto, auto) { return ++visited < 3000; });
  EXPECT_FALSE(tick.long_command().is_too_long()) << "it has stopped early";
  list.walk(list.all(), false, [&](auto, auto) { return ++visited != 0; });
  EXPECT_TRUE(tick.long_command().is_too_long());
  EXPECT_LT(visited, 8000U);
}

TEST_F(SpoolTest, LongSortWaitsForAHashThatItsPatternNames) {
  node_.fill({"RPUSH", "l"}, 0, 9000);
  node_.fill({"HSET", "h"}, 0, 40, 2);
  for (const char* const command : {"SORT_RO", "SORT"}) {
    ASSERT_EQ(node_.ask({"COPY", "h", "w8999", "REPLACE"}), integer(1));
    Words words = {command, "l", "DESC", "LIMIT", "0", "1"};
    std::vector<std::string> fields;
    for (int i = 0; i < 40; ++i) {
      words.insert(words.end(), {"GET", "w*->" + std::to_string(i)});
      fields.push_back(bulk(std::to_string(i)));
    }
    EXPECT_TRUE(waits(request(words))) << command;
    finish();
    EXPECT_EQ(node_.ask(words), array(fields));
  }
}

TEST_F(SpoolTest, ScriptIsNotTriedAgainWhileItsKeyIsLocked) {
  for (const std::string prelude : {"", "redis.call('SCAN', 0) "}) {
    ASSERT_EQ(node_.ask({"COPY", "new", "live", "REPLACE"}), integer(1));
    node_.exchange(other_, request({"EVAL", prelude + "return redis.call('ZCARD', 'live')", "0"}));
    const uint64_t retries = node_.stat(kScriptRetries);
    ASSERT_EQ(other_.wait(), Session::Wait::kPause);
    other_.resume();
    EXPECT_EQ(node_.exchange(other_, {}), "");
    EXPECT_EQ(node_.stat(kScriptRetries), retries) << prelude;
    finish();
    other_.resume();
    EXPECT_EQ(node_.exchange(other_, {}), integer(30));
  }
}

TEST_F(SpoolTest, LongSortMergesItsRunsInEitherOrder) {
  node_.fill({"RPUSH", "l"}, 0, 9000);
  const auto first_three = [&](Words options) {
    options.insert(options.begin(), {"SORT", "l", "LIMIT", "1", "3"});
    const uint64_t writes = node_.engine.writes();
    const std::string reply = node_.ask(options);
    EXPECT_GT(node_.engine.writes(), writes + 100) << "the runs go to the store";
    EXPECT_EQ(node_.spool_records(), 0U);
    return reply;
  };
  EXPECT_EQ(first_three({}), array({bulk("1"), bulk("2"), bulk("3")}));
  EXPECT_EQ(first_three({"DESC"}), array({bulk("8998"), bulk("8997"), bulk("8996")}));
  EXPECT_EQ(first_three({"ALPHA", "DESC"}), array({bulk("998"), bulk("997"), bulk("996")}));
  // An empty weight is above none. Elements with the same weight keep their order.
  ASSERT_EQ(node_.ask({"MSET", "w7000", "", "w20", ""}), kOk);
  EXPECT_EQ(first_three({"BY", "w*", "ALPHA", "DESC"}),
            array({bulk("7000"), bulk("0"), bulk("1")}));
}

TEST_F(SpoolTest, EmptyElementsWithoutAWeightKeepTheirPlaces) {
  for (int i = 0; i < 100; ++i) node_.ask({"RPUSH", "l", "", std::to_string(i)});
  EXPECT_EQ(node_.ask({"SORT", "l", "BY", "w*", "ALPHA"}), node_.ask({"LRANGE", "l", "0", "-1"}));
}

TEST_F(SpoolTest, LongSortThatMeetsNoNumberLeavesNoRun) {
  node_.fill({"RPUSH", "l"}, 0, 9000);
  ASSERT_EQ(node_.ask({"RPUSH", "l", "word"}), integer(9001));
  EXPECT_EQ(node_.ask({"SORT", "l", "STORE", "live"}),
            "-ERR One or more scores can't be converted into double\r\n");
  finish();
  EXPECT_EQ(node_.spool_records(), 0U);
  EXPECT_EQ(node_.ask({"ZCARD", "live"}), integer(40));
}

TEST_F(SpoolTest, TransactionWaitsForAHashThatAPatternOfSortNames) {
  node_.fill({"HSET", "h"}, 0, 40, 2);
  ASSERT_EQ(node_.ask({"RPUSH", "l", "7"}), integer(1));
  for (const char* const command : {"SORT_RO", "SORT"}) {
    ASSERT_EQ(node_.ask({"COPY", "h", "w7", "REPLACE"}), integer(1));
    EXPECT_EQ(transact({{command, "l", "GET", "other*"}}), array({array({"$-1\r\n"})}));
    ASSERT_EQ(node_.pending(), 1U);
    EXPECT_EQ(transact({{"PING"}, {command, "l", "GET", "w*->39"}}),
              array({"+PONG\r\n", array({bulk("39")})}));
  }
}

TEST_F(SpoolTest, TransactionWaitsForAKeyThatItsLongScriptFinds) {
  const auto size_of = [](const std::string& key) {
    return Words{"EVAL", "redis.call('SCAN', 0) return redis.call('ZCARD', ARGV[1])", "0", key};
  };
  rename();
  EXPECT_EQ(transact({{"INCR", "n"}, size_of("other")}), array({integer(1), integer(0)}));
  ASSERT_EQ(node_.pending(), 1U) << "it has not waited";
  ASSERT_EQ(node_.stat(kLongScripts), 1U);
  EXPECT_EQ(transact({{"INCR", "n"}, size_of("live")}), array({integer(2), integer(30)}));
}

TEST_F(SpoolTest, TransactionWaitsForAllKeysIfItHasAScriptAndCannotBeRepeated) {
  rename();
  EXPECT_EQ(transact({{"INCR", "n"},
                      {"CLIENT", "SETNAME", "once"},
                      {"EVAL", "return redis.call('ZCARD', 'live')", "0"}}),
            array({integer(1), std::string(kOk), integer(30)}));
  EXPECT_EQ(node_.command_totals("incr").calls, 1U);
}

TEST_F(SpoolTest, TransactionThatWaitsRunsOnceAndWhole) {
  rename();
  node_.exchange(other_, "MULTI\r\nINCR n\r\nZCARD live\r\nEXEC\r\n");
  ASSERT_EQ(other_.wait(), Session::Wait::kPause);
  finish();
  other_.resume();
  EXPECT_EQ(node_.exchange(other_, {}), array({integer(1), integer(30)}));
}

TEST_F(SpoolTest, TransactionSpoolsItsRename) {
  const std::string ok(kOk);
  EXPECT_EQ(transact({{"DEL", "live"},
                      {"RENAME", "new", "live"},
                      {"EXPIRE", "live", "9"},
                      {"ZADD", "new", "1", "a"}}),
            array({integer(1), ok, integer(1), integer(1)}));
  EXPECT_EQ(node_.pending(), 1U);
  EXPECT_EQ(node_.exchange(other_, "ZCARD new\r\nZCARD live\r\n"), integer(1) + integer(30));
  EXPECT_EQ(node_.ask({"TTL", "live"}) + node_.ask({"ZCARD", "live"}), integer(9) + integer(30));
  EXPECT_EQ(node_.command_totals("rename").calls, 1U);
}

TEST_F(SpoolTest, CopyLivesAsLongAsItsTransactionSays) {
  ASSERT_EQ(node_.ask({"EXPIRE", "new", "1"}), integer(1));
  transact({{"RENAME", "live", "old"}, {"EXPIRE", "old", "1"}});
  transact({{"RENAME", "new", "live"}, {"EXPIRE", "live", "9"}});
  node_.clock.advance_ms(2000);
  EXPECT_EQ(node_.ask({"ZCARD", "old"}) + node_.ask({"ZCARD", "live"}), integer(0) + integer(30));
}

TEST_F(SpoolTest, TransactionSpoolsBothRenamesOfASwap) {
  transact({{"RENAME", "live", "old"}, {"RENAME", "new", "live"}});
  EXPECT_EQ(node_.exchange(other_, "ZCARD old\r\nZCARD live\r\nEXISTS new\r\n"),
            integer(40) + integer(30) + integer(0));
  EXPECT_EQ(node_.pending(), 2U);
  finish();
  EXPECT_EQ(node_.ask({"ZINTERCARD", "2", "old", "live"}), integer(10));
  check_derived(*node_.keyspace, node_.clock.wall_ms());
}

TEST_F(SpoolTest, TransactionThatMayReadItsCopyIsOneCommit) {
  node_.fill({"HSET", "h"}, 0, 40, 2);
  ASSERT_EQ(node_.ask({"HEXPIRE", "h", "9", "FIELDS", "1", "0"}), array({integer(1)}));
  for (const Words& later : std::vector<Words>{{"HLEN", "copy"},
                                               {"EXPIRE", "copy", "9"},
                                               {"SORT", "new", "BY", "cop*->1"},
                                               {"SELECT", "0"},
                                               {"DEBUG", "DIGEST"},
                                               {"EVAL", "return 1", "0"}}) {
    transact({{"COPY", "h", "copy", "REPLACE"}, later});
    EXPECT_EQ(node_.pending(), 0U) << later[0];
  }
}

TEST_F(SpoolTest, TransactionOfALinkedSiteIsOneCommit) {
  node_.exchange(other_, "MULTI\r\nRENAME new live\r\n");
  Tick tick(*node_.keyspace);
  tick.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  EXPECT_EQ(TransactionCopies::find(other_.client(), tick).size(), 1U);
  const std::string list = encode_site_list(
      {.self = 2, .sites = {{.id = 2, .name = "own", .standing = SiteStanding::kActive}}});
  std::string row;
  encode_row({RowKind::kString, {1, 1}, 0, list}, &row);
  node_.keyspace->shared().site.note_row(site_list_row_key(), row);
  EXPECT_EQ(TransactionCopies::find(other_.client(), tick).size(), 0U);
}

TEST_F(SpoolTest, TransactionWhoseWatchedKeyHasChangedLeavesNoSpool) {
  ASSERT_EQ(node_.ask({"WATCH", "turn"}), kOk);
  ASSERT_EQ(node_.exchange(other_, "INCR turn\r\n"), integer(1));
  EXPECT_EQ(transact({{"RENAME", "new", "live"}}), "*-1\r\n");
  finish();
  EXPECT_EQ(node_.spool_records(), 0U);
  EXPECT_EQ(node_.ask({"ZCARD", "new"}) + node_.ask({"ZCARD", "live"}), integer(30) + integer(40));
}

TEST_F(SpoolTest, CopyThatWasRefusedAheadOfItsTransactionRunsAgainInIt) {
  EXPECT_EQ(transact({{"DEL", "live"}, {"RENAMENX", "new", "live"}}),
            array({integer(1), integer(1)}));
  EXPECT_EQ(node_.ask({"ZCARD", "live"}), integer(30));
}

TEST_F(SpoolTest, BlockedClientIsServedFromTheWholeValue) {
  node_.exchange(other_, "BZPOPMAX fresh 0\r\n");
  ASSERT_EQ(node_.ask({"RENAME", "new", "fresh"}), kOk);
  const auto serve = [&] {
    Tick tick(*node_.keyspace);
    const auto config = node_.config.current();
    Turn turn{tick, node_.stats.slot(0), *config, node_.clock.wall_ms(), Turn::Clock::now()};
    BlockedClients(node_.context).serve(turn);
    EXPECT_TRUE(tick.commit().ok());
    return turn.served.empty() ? "" : turn.served.front().reply;
  };
  EXPECT_EQ(serve(), "");
  finish();
  EXPECT_EQ(serve(), array({bulk("fresh"), bulk("29"), bulk("29")}));
}

TEST_F(SpoolTest, BlockingPopsOfManyElementsAreSpooled) {
  node_.fill({"RPUSH", "l"}, 0, 30);
  EXPECT_TRUE(node_.ask({"BLMPOP", "0", "1", "l", "LEFT", "COUNT", "20"}).ends_with(bulk("19")));
  EXPECT_TRUE(node_.ask({"BZMPOP", "0", "1", "new", "MIN", "COUNT", "20"}).ends_with(bulk("19")));
  EXPECT_EQ(node_.pending(), 2U);
  EXPECT_EQ(node_.ask({"LLEN", "l"}) + node_.ask({"ZCARD", "new"}), integer(10) + integer(10));
}

TEST_F(SpoolTest, DeliveryOfManyEntriesAndTheTrimOfAnXaddAreSpooled) {
  for (int i = 1; i <= 30; ++i) node_.ask({"XADD", "x", std::to_string(i), "f", "v"});
  ASSERT_EQ(node_.ask({"XGROUP", "CREATE", "x", "g", "0"}), kOk);
  node_.ask({"XREADGROUP", "GROUP", "g", "c", "COUNT", "10", "STREAMS", "x", ">"});
  EXPECT_EQ(node_.pending(), 0U);
  node_.ask({"XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", ">"});
  EXPECT_EQ(node_.pending(), 1U);
  EXPECT_EQ(node_.ask({"XACK", "x", "g", "1", "30"}), integer(2));
  EXPECT_EQ(node_.ask({"XADD", "x", "MAXLEN", "15", "31", "f", "v"}), bulk("31-0"));
  EXPECT_EQ(node_.pending(), 1U);
  EXPECT_EQ(node_.ask({"XLEN", "x"}), integer(15));
}

TEST_F(SpoolTest, WhileItIsFilledItsKeysAreReadButNotWritten) {
  const auto outcome = copy_around([&] {
    EXPECT_NE(node_.spool_records(), 0U);
    EXPECT_EQ(node_.exchange(other_, "ZCARD new\r\nZCARD live\r\n"), integer(30) + integer(40));
    EXPECT_TRUE(waits("ZADD new 1 a\r\n"));
    EXPECT_TRUE(waits("SET live 1\r\n"));
    node_.keyspace->spools().set_may_have_garbage(true);
    finish();  // the chunks are no garbage
  });
  EXPECT_EQ(outcome, SpoolWriter::Outcome::kWritten);
  finish();
  EXPECT_EQ(node_.ask({"ZCARD", "live"}), integer(30));
}

TEST_F(SpoolTest, NothingIsWrittenIfASourceHasGoneMeanwhile) {
  ASSERT_EQ(node_.ask({"PEXPIRE", "new", "10"}), integer(1));
  EXPECT_EQ(copy_around([&] { node_.clock.advance_ms(20); }), SpoolWriter::Outcome::kStale);
  finish();
  EXPECT_EQ(node_.spool_records(), 0U);
  EXPECT_EQ(node_.ask({"ZCARD", "live"}), integer(40));
}

TEST_F(SpoolTest, ValueThatGoesWhileItIsAppliedStaysGone) {
  const std::function<void()> ways[] = {
      [&] { node_.ask({"FLUSHALL"}); },
      [&] {
        evict("live");
        node_.clock.advance_ms(60'000);  // the sweeper pauses after a merge
        for (PartSweeper sweeper(*node_.keyspace); *sweeper.step();) {
        }
        // As a compaction forgets the tombstone.
        const std::unique_ptr<EngineBatch> batch = node_.engine.new_batch();
        batch->erase(TickStore(node_.keyspace->shared()).first_row_key(0, "live"));
        ASSERT_TRUE(node_.engine.write(*batch).ok());
        node_.keyspace->shared().cache.set_capacity(0);
      }};
  for (const auto& way : ways) {
    node_.fill({"ZADD", "new"}, 0, 30, 2);
    rename();
    way();
    finish();
    EXPECT_EQ(node_.spool_records(), 0U);
    EXPECT_EQ(count_listed_parts(*node_.keyspace).value(), 0U);
    node_.fill({"ZADD", "live"}, 100, 110, 2);
    EXPECT_EQ(node_.ask({"ZCARD", "live"}), integer(10));
    check_derived(*node_.keyspace, node_.clock.wall_ms());
  }
}

TEST_F(SpoolTest, HashOutlivesTheFieldsThatWereAppliedFirst) {
  const std::string_view keys[] = {"h"};
  {
    Tick reader(*node_.keyspace);
    SpoolWriter spool(*node_.keyspace);
    reader.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
    ASSERT_TRUE(spool.begin(reader, keys));
    spool.replace(0, "h", RowKind::kHash, 0);
    for (int i = 0; i < 12; ++i)
      spool.add({std::to_string(i), {}, "v", i < 9 ? node_.clock.wall_ms() + 5 : 0});
    Tick tick(*node_.keyspace);
    tick.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    ASSERT_EQ(spool.commit(tick), SpoolWriter::Outcome::kWritten);
    ASSERT_TRUE(tick.commit().ok());
  }
  node_.clock.advance_ms(10);
  ASSERT_TRUE(expire_due(*node_.keyspace, node_.clock.wall_ms(), 100).ok());
  EXPECT_EQ(node_.ask({"HLEN", "h"}), integer(3));
  check_derived(*node_.keyspace, node_.clock.wall_ms());
}

TEST_F(SpoolTest, AnotherStartFinishesItFromAnyStep) {
  rename();
  do {
    MemoryEngine copy;
    for (const auto& [key, value] : scan(node_.engine, {}, {}))
      ASSERT_TRUE(put(copy, key, value).ok());
    const auto keyspace = Keyspace::open(copy, node_.clock, node_.purge, {}).value();
    EXPECT_EQ(keyspace->spools().is_locked("live", false), node_.pending() != 0);
    ASSERT_TRUE(SpoolApplier(*keyspace).finish().ok());
    EXPECT_EQ(count_listed_parts(*keyspace).value(), 30U);
    check_derived(*keyspace, node_.clock.wall_ms());
  } while (node_.step());
}

TEST_F(SpoolTest, ClientsGetTheErrorWhileItCannotGoOn) {
  rename();
  while (node_.keyspace->spools().may_have_garbage()) node_.step();
  node_.engine.fail_next_read(Status::io_error("the disk is gone"));
  EXPECT_FALSE(SpoolApplier(*node_.keyspace).step().ok());
  EXPECT_NE(node_.exchange(other_, "ZCARD live\r\n").find("the disk is gone"), std::string::npos);
  EXPECT_TRUE(node_.step());
  finish();
  EXPECT_EQ(node_.ask({"ZCARD", "live"}), integer(30));
}

TEST_F(SpoolTest, FailedChunkLeavesBothKeysAsTheyWere) {
  node_.engine.fail_next_write(Status::io_error("no space"));
  EXPECT_EQ(node_.ask({"RENAME", "new", "live"}).front(), '-');
  node_.engine.mend();
  EXPECT_EQ(node_.ask({"ZCARD", "new"}) + node_.ask({"ZCARD", "live"}), integer(30) + integer(40));
}

TEST_F(SpoolTest, DumpHasWholeValues) {
  rename();
  const StoreDump dump(node_.context, 0);
  EXPECT_TRUE(dump.status().ok());
  EXPECT_EQ(node_.pending(), 0U);
}

TEST_F(SpoolTest, ListenerThatNeedsWholeCommandsGetsOneCommit) {
  std::atomic<uint32_t>& interest = node_.keyspace->interest().in_whole_commands;
  EXPECT_EQ(copy_around([&] { ++interest; }), SpoolWriter::Outcome::kStale);
  EXPECT_EQ(node_.ask({"RENAME", "new", "live"}), kOk);
  EXPECT_EQ(node_.pending(), 0U);
}

TEST_F(SpoolTest, PoppedMembersAreGoneAndEachIsAsLikely) {
  std::vector<int> times(40);
  for (int round = 0; round < 200; ++round) {
    node_.fill({"SADD", "s"}, 0, 40);
    const std::string reply = node_.ask({"SPOP", "s", "10"});
    ASSERT_EQ(node_.pending(), 1U);
    const Words popped = split_replies(reply.substr(reply.find('\n') + 1));
    ASSERT_EQ(popped.size(), 10U);
    ASSERT_EQ(node_.ask({"SCARD", "s"}), integer(30));
    for (const std::string& member : popped) {
      ASSERT_EQ(node_.ask({"SISMEMBER", "s", unwrapped(member)}), integer(0));
      ++times[std::stoul(unwrapped(member))];
    }
  }
  EXPECT_GT(std::ranges::min(times), 15);  // 50 on average, with a deviation of 6
  EXPECT_LT(std::ranges::max(times), 90);
}

TEST_F(SpoolTest, RestoreTakesPiecesAndRefusesAMemberThatComesTwice) {
  ValueContent set{.type = ValueShape::kSet, .text = {}, .elements = {}};
  for (int i = 0; i < 5000; ++i) set.elements.push_back({std::to_string(i), {}});
  EXPECT_EQ(node_.ask({"RESTORE", "s", "0", encode_dump_value(set)}), kOk);
  EXPECT_EQ(node_.ask({"SCARD", "s"}), integer(5000));
  set.elements.push_back({"1", {}});
  EXPECT_EQ(node_.ask({"RESTORE", "live", "0", encode_dump_value(set), "REPLACE"}),
            error("ERR Bad data format"));
  finish();
  EXPECT_EQ(node_.spool_records(), 0U);
  EXPECT_EQ(node_.ask({"ZCARD", "live"}), integer(40));
}

TEST_F(SpoolTest, RestoreTakesAStreamInPiecesWithItsTwinsAndPendingEntries) {
  ValueContent dumped{.type = ValueShape::kStream, .text = {}, .elements = {}};
  StreamContent& stream = dumped.stream;
  // Three entries have each id, so no piece ends at a round number.
  for (uint64_t i = 3; i < 6003; ++i)
    stream.entries.push_back({{i / 3, 0}, {"f", std::to_string(i)}});
  stream.last_id = {3000, 0};
  stream.entries_added = 7000;
  StreamContent::Group& group = stream.groups["g"];
  group.last_id = stream.last_id;
  group.consumers["c"] = 1;
  for (const uint64_t ms : {1U, 683U, 684U, 2000U, 2500U}) group.pending[{ms, 0}] = {"c", 1, 1};
  const std::string payload = encode_dump_value(dumped);

  SpoolingNode plain(false);
  plain.keyspace->shared().part_limits.tick_changes = 10'000;
  for (SpoolingNode* const node : {&node_, &plain})
    ASSERT_EQ(node->ask({"RESTORE", "live", "5000", payload, "REPLACE"}), kOk);
  ASSERT_EQ(node_.pending(), 1U);
  ASSERT_EQ(plain.pending(), 0U);
  EXPECT_TRUE(unwrapped(node_.ask({"DUMP", "live"})) == payload);
  EXPECT_EQ(node_.ask({"PTTL", "live"}), integer(5000));
  const Words read = {"XREADGROUP", "GROUP", "g", "c", "STREAMS", "live", "0"};
  EXPECT_EQ(node_.ask(read), plain.ask(read));
  EXPECT_EQ(node_.ask({"XLEN", "live"}), integer(6000));
}

class SpoolTestOfFeed : public SpoolTest {
 protected:
  SpoolTestOfFeed() {
    EXPECT_EQ(node_.ask({"FEED", "CREATE", "f", "PREFIX", "k", "MAXLEN", "100"}), kOk);
    for (int i = 0; i < 100; ++i) EXPECT_EQ(node_.ask({"SET", "k", std::to_string(i)}), kOk);
  }
};

TEST_F(SpoolTestOfFeed, ANewPrimaryGoesOnWithASpoolOnlyOnceItClaimsItsSlots) {
  ASSERT_EQ(node_.ask({"RENAME", "new", "k:renamed"}), kOk);
  ASSERT_EQ(node_.pending(), 1U);
  node_.keyspace->feeds().set_claim({}, 1);
  finish();
  EXPECT_EQ(node_.pending(), 1U);
  node_.keyspace->feeds().set_claim(SlotRanges::all(), 2);
  finish();
  EXPECT_EQ(node_.pending(), 0U);
}

TEST_F(SpoolTestOfFeed, ALongTrimLocksOnlyTheReadersOfTheFeed) {
  // The write leaves an entry in the tick of the trim.
  const std::string trim =
      request({"SET", "k", "before"}) + request({"XTRIM", "f", "MAXLEN", "10"});
  ASSERT_EQ(node_.exchange(node_.connect(), trim), std::string(kOk) + integer(90));
  ASSERT_EQ(node_.pending(), 1U);
  EXPECT_TRUE(waits(request({"XLEN", "f"})));
  EXPECT_TRUE(waits(request({"FEED", "DROP", "f"})));
  // These would push the feed beyond its MAXLEN, if the entries of the spool counted.
  for (int i = 0; i < 20; ++i)
    ASSERT_EQ(node_.exchange(node_.connect(), request({"SET", "k", "during"})), kOk);
  EXPECT_EQ(node_.ask({"XLEN", "f"}), integer(30));
  EXPECT_TRUE(node_.ask({"FEED", "INFO", "f"}).contains(bulk("entries-added") + integer(121)));
}

TEST_F(SpoolTestOfFeed, EntriesThatComeWhileATrimIsSpooledStay) {
  const std::string_view keys[] = {"f"};
  Tick reader(*node_.keyspace);
  SpoolWriter spool(*node_.keyspace);
  reader.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
  ASSERT_TRUE(spool.begin(reader, keys));
  ASSERT_EQ(Stream(reader, 0, "f").trim({.max_length = 10}), 90U);
  ASSERT_EQ(node_.ask({"SET", "k", "meanwhile"}), kOk);
  Tick tick(*node_.keyspace);
  tick.begin_command(node_.clock.wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  ASSERT_EQ(spool.commit(tick), SpoolWriter::Outcome::kWritten);
  ASSERT_TRUE(tick.commit().ok());
  EXPECT_EQ(node_.ask({"XLEN", "f"}), integer(11));
}

TEST_F(SpoolTest, TrimThatKeepsLittleWritesOnlyThat) {
  ASSERT_EQ(node_.ask({"EXPIRE", "live", "100"}), integer(1));
  EXPECT_EQ(node_.ask({"ZREMRANGEBYRANK", "live", "1", "-2"}), integer(38));
  EXPECT_EQ(node_.pending(), 0U);
  EXPECT_EQ(node_.ask({"ZRANGE", "live", "0", "-1"}), array({bulk("20"), bulk("59")}));
  EXPECT_EQ(node_.ask({"TTL", "live"}), integer(100));
}

}  // namespace
}  // namespace syntropy

// MULTI, EXEC and WATCH over the dispatcher.
#include <gtest/gtest.h>

#include "storage/merge/row_purger.h"
#include "tests/server/test_node.h"

namespace syntropy {
namespace {

using namespace testing;  // NOLINT: the vocabulary of these tests

class TransactionTest : public ::testing::Test {
 protected:
  std::string send(std::string_view bytes) { return node_.exchange(session_, bytes); }
  std::string other(std::string_view bytes) { return node_.exchange(other_, bytes); }

  TestNode node_;
  Session& session_ = node_.connect();
  Session& other_ = node_.connect();
  const std::string ok_{kOk};
  const std::string queued_{kQueued};
};

TEST_F(TransactionTest, QueuedCommandsAreExecutedTogether) {
  EXPECT_EQ(send("MULTI\r\nSET k 1\r\nINCR k\r\nGET k\r\n"), ok_ + queued_ + queued_ + queued_);
  EXPECT_EQ(other("GET k\r\n"), kNull);
  EXPECT_EQ(send("EXEC\r\nEXEC\r\n"),
            array({ok_, integer(2), bulk("2")}) + error("ERR EXEC without MULTI"));
  EXPECT_EQ(other("GET k\r\n"), bulk("2"));
}

TEST_F(TransactionTest, EachCommandOfATransactionIsCountedByItself) {
  send("MULTI\r\nSET k 1\r\nGET k\r\nGET k\r\nEXEC\r\n");
  EXPECT_EQ(node_.command_totals("get").calls, 2u);
  EXPECT_EQ(node_.command_totals("set").calls, 1u);
  EXPECT_EQ(node_.command_totals("exec").calls, 1u);
  EXPECT_EQ(node_.stat(kKeyspaceHits), 2u);
}

TEST_F(TransactionTest, CommandThatFailsWhenExecutedDoesNotStopTheOthers) {
  EXPECT_EQ(send("SET k text\r\nMULTI\r\nINCR k\r\nSET j 1\r\nEXEC\r\n"),
            ok_ + ok_ + queued_ + queued_ +
                array({error("ERR value is not an integer or out of range"), ok_}));
  EXPECT_EQ(other("GET j\r\n"), bulk("1"));
}

TEST_F(TransactionTest, CommandRefusedWhileQueueingAbortsAll) {
  EXPECT_EQ(send("MULTI\r\nSET k 1\r\nNOSUCH\r\nSET j 1\r\nEXEC\r\nGET k\r\nGET j\r\n"),
            ok_ + queued_ + error("ERR unknown command 'NOSUCH', with args beginning with: ") +
                queued_ + error("EXECABORT Transaction discarded because of previous errors.") +
                std::string(kNull) + std::string(kNull));
}

TEST_F(TransactionTest, NestingAndWatchInsideAreErrorsThatAbortNothing) {
  EXPECT_EQ(send("MULTI\r\nMULTI\r\nWATCH k\r\nSET k 1\r\nEXEC\r\n"),
            ok_ + error("ERR MULTI calls can not be nested") +
                error("ERR WATCH inside MULTI is not allowed") + queued_ + array({ok_}));
}

TEST_F(TransactionTest, DiscardForgetsQueueAndWatch) {
  EXPECT_EQ(send("WATCH k\r\nMULTI\r\nSET k 1\r\nDISCARD\r\nDISCARD\r\nGET k\r\n"),
            ok_ + ok_ + queued_ + ok_ + error("ERR DISCARD without MULTI") + std::string(kNull));
  EXPECT_EQ(other("SET k 2\r\n"), kOk);
  EXPECT_EQ(send("MULTI\r\nGET k\r\nEXEC\r\n"), ok_ + queued_ + array({bulk("2")}));
}

TEST_F(TransactionTest, WatchedKeyThatChangedMakesExecNull) {
  EXPECT_EQ(send("SET k 1\r\nWATCH k\r\nMULTI\r\nSET k 9\r\n"), ok_ + ok_ + ok_ + queued_);
  EXPECT_EQ(other("SET k 1\r\n"), kOk);  // the same value is a change as well
  EXPECT_EQ(send("EXEC\r\nGET k\r\n"), std::string(kNullArray) + bulk("1"));
  // The watch is gone with it.
  EXPECT_EQ(send("MULTI\r\nSET k 9\r\nEXEC\r\n"), ok_ + queued_ + array({ok_}));
}

TEST_F(TransactionTest, WatchedKeyThatWasTouchedByItsOwnClientCountsToo) {
  EXPECT_EQ(send("WATCH k\r\nSET k 1\r\nMULTI\r\nGET k\r\nEXEC\r\n"),
            ok_ + ok_ + ok_ + queued_ + std::string(kNullArray));
}

TEST_F(TransactionTest, WatchedKeyThatExpiredIsAChange) {
  EXPECT_EQ(send("SET k 1 PX 10\r\nWATCH k\r\nMULTI\r\nSET j 1\r\n"), ok_ + ok_ + ok_ + queued_);
  node_.clock.advance_ms(10);
  EXPECT_EQ(send("EXEC\r\n"), kNullArray);
}

TEST_F(TransactionTest, WatchedKeyThatCameAndWentIsAChange) {
  EXPECT_EQ(send("WATCH k\r\nMULTI\r\nGET k\r\n"), ok_ + ok_ + queued_);
  EXPECT_EQ(other("SET k 1\r\nDEL k\r\n"), ok_ + integer(1));
  EXPECT_EQ(send("EXEC\r\n"), kNullArray);
}

TEST_F(TransactionTest, WatchSeesAKeyComeAndGoWhileAStampIsFarAhead) {
  node_.keyspace->shared().versions.follow(hlc_stamp(node_.clock.wall_ms() + 3'600'000, 0));
  send("SET n 1\r\n");
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(send("WATCH k\r\nMULTI\r\n"), ok_ + ok_);
    EXPECT_EQ(other("SET k 1\r\nDEL k\r\n"), ok_ + integer(1));
    EXPECT_EQ(send("EXEC\r\n"), kNullArray) << round;
  }
  EXPECT_EQ(send("WATCH k\r\nMULTI\r\nEXEC\r\n"), ok_ + ok_ + array({}));
}

TEST_F(TransactionTest, WatchSeesWhatASwapTakesAway) {
  for (const char* change : {"SET k 1\r\nSWAPDB 0 1\r\n", "SET k 1\r\nDEL k\r\nSWAPDB 1 0\r\n",
                             "SELECT 1\r\nSET k 1\r\nSELECT 0\r\nSWAPDB 0 1\r\nSWAPDB 0 1\r\n"}) {
    send("FLUSHALL\r\nWATCH k\r\nMULTI\r\n");
    other(change);
    EXPECT_EQ(send("EXEC\r\n"), kNullArray) << change;
  }
}

TEST_F(TransactionTest, SwapThatLeavesAWatchedKeyMissingIsNoChange) {
  for (const char* change : {"SWAPDB 0 1\r\nSELECT 1\r\nSET k 1\r\nSELECT 0\r\n",
                             "SELECT 1\r\nSET k 1\r\nDEL k\r\nSELECT 0\r\nSWAPDB 0 1\r\n",
                             "SELECT 1\r\nSET k 1\r\nSELECT 0\r\nSWAPDB 1 2\r\n"}) {
    send("FLUSHALL\r\nWATCH k\r\nMULTI\r\n");
    other(change);
    EXPECT_EQ(send("EXEC\r\n"), array({})) << change;
  }
}

TEST_F(TransactionTest, OnlyEntriesAndTheKeyItselfBreakTheWatchOfAStream) {
  const auto breaks = [&](std::string_view change) {
    send("DEL s\r\nXADD s 1-1 f v\r\nWATCH s\r\nMULTI\r\n");
    other(change);
    return send("EXEC\r\n") != array({});
  };
  EXPECT_FALSE(breaks("XGROUP CREATE s g 0\r\nXREADGROUP GROUP g c STREAMS s >\r\n"));
  EXPECT_TRUE(breaks("XADD s 2-1 f v\r\nXDEL s 2-1\r\n"));
  EXPECT_TRUE(breaks("EXPIRE s 100\r\nPERSIST s\r\n"));
  EXPECT_TRUE(breaks("RENAME s t\r\nRENAME t s\r\n"));
  EXPECT_TRUE(breaks("DEL s\r\nXADD s 1-1 f v\r\n"));
}

TEST_F(TransactionTest, PurgeBreaksOnlyTheWatchOfAKeyThatCameAndWent) {
  Session& quiet = node_.connect();
  node_.exchange(quiet, "WATCH j\r\nMULTI\r\n");
  send("WATCH k\r\nMULTI\r\n");
  other("SET k 1\r\n");
  other("DEL k\r\n");
  Tick tick(*node_.keyspace);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  std::string row_key;
  encode_row_key(0, "k", {}, &row_key);
  RowPurger(tick).raise_purge_watermark(tick.latest_stamp());
  ASSERT_TRUE(*RowPurger(tick).purge_row(row_key, tick.latest_stamp()));
  ASSERT_TRUE(tick.commit().ok());
  EXPECT_EQ(send("EXEC\r\n"), "*-1\r\n");
  EXPECT_EQ(node_.exchange(quiet, "EXEC\r\n"), array({}));
  // This watch began at another node, before the purge.
  EXPECT_TRUE(send("MULTI\r\nCLIENT WATCH-AT k 0 0\r\nEXEC\r\n").ends_with("with WATCH\r\n"));
}

TEST_F(TransactionTest, UnwatchForgives) {
  EXPECT_EQ(send("WATCH k\r\n"), kOk);
  EXPECT_EQ(other("SET k 1\r\n"), kOk);
  EXPECT_EQ(send("UNWATCH\r\nMULTI\r\nGET k\r\nEXEC\r\n"),
            ok_ + ok_ + queued_ + array({bulk("1")}));
}

TEST_F(TransactionTest, TransactionsOfOneTickDoNotInterleave) {
  node_.begin_tick();
  node_.run(session_, "MULTI\r\nINCR k\r\nINCR k\r\nGET k\r\n");
  node_.run(other_, "MULTI\r\nINCR k\r\nGET k\r\nEXEC\r\n");
  node_.run(session_, "EXEC\r\n");
  ASSERT_TRUE(node_.end_tick().ok());
  EXPECT_EQ(TestNode::take_output(other_),
            ok_ + queued_ + queued_ + array({integer(1), bulk("1")}));
  EXPECT_EQ(TestNode::take_output(session_),
            ok_ + queued_ + queued_ + queued_ + array({integer(2), integer(3), bulk("3")}));
}

TEST_F(TransactionTest, SelectInsideHoldsForWhatFollows) {
  EXPECT_EQ(
      send("MULTI\r\nSELECT 1\r\nSET k 1\r\nSELECT 0\r\nGET k\r\nEXEC\r\n"),
      ok_ + queued_ + queued_ + queued_ + queued_ + array({ok_, ok_, ok_, std::string(kNull)}));
}

TEST_F(TransactionTest, ColdRowsAreFetchedBeforeAnythingIsExecuted) {
  send("SET a 1\r\nSET b 2\r\nSET w 3\r\nWATCH w\r\n");
  node_.keyspace->set_row_cache_bytes(0);
  node_.keyspace->set_row_cache_bytes(1 << 20);
  node_.engine.set_cold(true);
  node_.begin_tick();
  node_.run(session_, "MULTI\r\nINCR a\r\nINCR b\r\nEXEC\r\nPING\r\n");
  EXPECT_EQ(session_.wait(), Session::Wait::kFetch);
  EXPECT_EQ(session_.misses().size(), 3u);
  ASSERT_TRUE(node_.end_tick().ok());
  EXPECT_EQ(TestNode::take_output(session_), ok_ + queued_ + queued_);
  node_.serve_fetch(session_);
  EXPECT_EQ(node_.exchange(session_, {}), array({integer(2), integer(3)}) + "+PONG\r\n");
  EXPECT_EQ(node_.command_totals("incr").calls, 2u);
  EXPECT_EQ(node_.command_totals("exec").calls, 1u);
}

TEST_F(TransactionTest, AbortedExecReadsNothing) {
  send("SET a 1\r\n");
  node_.keyspace->set_row_cache_bytes(0);
  node_.engine.set_cold(true);
  EXPECT_EQ(send("MULTI\r\nGET a\r\nNOSUCH\r\n"),
            ok_ + queued_ + error("ERR unknown command 'NOSUCH', with args beginning with: "));
  EXPECT_EQ(send("EXEC\r\n"), error("EXECABORT Transaction discarded because of previous errors."));
  EXPECT_EQ(node_.stat(kFetches), 0u);
}

// --- Large values --------------------------------------------------------------------------------

TEST_F(TransactionTest, OnlyALongReadLeavesTheIoThread) {
  std::vector<std::string> push = {"RPUSH", "l"};
  push.resize(9002, std::string(300, 'v'));  // too long for the order index
  send(request(push));
  const auto wait_of = [&](const std::string& commands) {
    send("MULTI\r\n" + commands);
    node_.begin_tick();
    node_.run(session_, "EXEC\r\n");
    EXPECT_TRUE(node_.end_tick().ok());
    const Session::Wait wait = session_.wait();
    if (wait == Session::Wait::kNone) TestNode::take_output(session_);
    return wait;
  };
  EXPECT_EQ(wait_of("LLEN l\r\nLRANGE l 0 9\r\n"), Session::Wait::kNone);
  EXPECT_EQ(wait_of("SET k 1\r\nLPOS l x\r\n"), Session::Wait::kNone);
  ASSERT_EQ(wait_of("LPOS l x\r\nGET k\r\n"), Session::Wait::kWorker);
  EXPECT_EQ(other("SET k 2\r\n"), ok_);
  node_.serve_worker(session_);
  EXPECT_EQ(send(""), array({std::string(kNull), bulk("2")}));
  EXPECT_EQ(node_.command_totals("lrange").calls, 1u);
  EXPECT_EQ(node_.command_totals("lpos").calls, 2u);

  send("WATCH k\r\n");
  ASSERT_EQ(wait_of("LPOS l x\r\n"), Session::Wait::kWorker);
  other("SET k 3\r\n");
  node_.serve_worker(session_);
  EXPECT_EQ(send(""), kNullArray);
}

// --- CLIENT REPLY --------------------------------------------------------------------------------

std::string confirmation(std::string_view kind, std::string_view verb, std::string_view name,
                         int64_t count) {
  return std::string(kind) + "3\r\n" + bulk(verb) + bulk(name) + integer(count);
}

// They are pushes, as redis-server 7.0.15 has it.
TEST_F(TransactionTest, ConfirmationsOfSubscribeComeThoughRepliesAreOff) {
  EXPECT_EQ(send("CLIENT REPLY OFF\r\nSUBSCRIBE a b\r\nPING\r\nPUNSUBSCRIBE p\r\nGET k\r\n"
                 "UNSUBSCRIBE a b\r\nCLIENT REPLY ON\r\n"),
            confirmation("*", "subscribe", "a", 1) + confirmation("*", "subscribe", "b", 2) +
                confirmation("*", "punsubscribe", "p", 2) +
                confirmation("*", "unsubscribe", "a", 1) +
                confirmation("*", "unsubscribe", "b", 0) + ok_);
  EXPECT_EQ(send("CLIENT REPLY SKIP\r\nSSUBSCRIBE s\r\nPING\r\n"),
            confirmation("*", "ssubscribe", "s", 1) + array({bulk("pong"), bulk("")}));
}

TEST_F(TransactionTest, OfASilentTransactionTheyComeAlone) {
  session_.client().protocol = 3;
  EXPECT_EQ(send("CLIENT REPLY OFF\r\nMULTI\r\nSET k 1\r\nSUBSCRIBE a\r\nGET k\r\nEXEC\r\n"
                 "CLIENT REPLY ON\r\nGET k\r\n"),
            confirmation(">", "subscribe", "a", 1) + ok_ + bulk("1"));
}

}  // namespace
}  // namespace syntropy

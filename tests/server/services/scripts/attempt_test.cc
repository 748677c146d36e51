// Scripts that are tried several times, or whose writes don't last.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/server/test_node.h"

namespace syntropy {
namespace {

using namespace testing;  // NOLINT: the vocabulary of these tests

std::string eval(const std::string& code) { return request({"EVAL", code, "0"}); }

std::string load_returning(const std::string& value) {
  return request(
      {"FUNCTION", "LOAD", "REPLACE",
       "#!lua name=a\nredis.register_function('f', function() return " + value + " end)"});
}

class AttemptTest : public ::testing::Test {
 protected:
  AttemptTest() {
    listener_.client().push = [this](const std::string&) { ++messages_; };
    node_.exchange(listener_, "SUBSCRIBE news\r\n");
    run(eval("for i = 0, 1000 do redis.call('MSET', i, i + 1) end"));
  }

  std::string run(const std::string& bytes) { return node_.exchange(session_, bytes); }

  void make_cold() {
    node_.keyspace->set_row_cache_bytes(0);
    node_.keyspace->set_row_cache_bytes(16 << 20);
    node_.engine.set_cold(true);
  }

  /// Each key names the next one.
  static std::string follow_chain(int links) {
    return eval("redis.call('INCR', 0) local at = redis.call('PUBLISH', 'news', 'x') for i = 1, " +
                std::to_string(links) + " do at = redis.call('GET', at) end return at");
  }

  TestNode node_;
  Session& session_ = node_.connect();
  Session& listener_ = node_.connect();
  int messages_ = 0;
};

TEST_F(AttemptTest, AColdRowParksTheScriptAndLeavesNothingOfIt) {
  make_cold();
  run("STRLEN 0\r\n");
  node_.begin_tick();
  node_.run(session_, follow_chain(1));
  EXPECT_FALSE(node_.has_writes());
  ASSERT_TRUE(node_.end_tick().ok());
  EXPECT_EQ(messages_, 0);
  node_.serve_fetch(session_);
  EXPECT_EQ(run(""), bulk("2"));
  EXPECT_EQ(messages_, 1);
  for (const char* name : {"eval", "incr", "publish", "get"}) {
    EXPECT_EQ(node_.command_totals(name).calls, name[0] == 'e' ? 2u : 1u) << name;
  }
}

TEST_F(AttemptTest, AThousandColdRowsAreReadWithoutTheLock) {
  make_cold();
  EXPECT_EQ(run(follow_chain(1000)), bulk("1001"));
  EXPECT_EQ(node_.stat(kLongScripts), 0u);
  EXPECT_EQ(node_.stat(kScriptRetries), 3u);
  EXPECT_EQ(node_.command_totals("get").calls, 1000u);
  EXPECT_EQ(messages_, 1);
  EXPECT_EQ(run("GET 0\r\n"), bulk("2"));
}

TEST_F(AttemptTest, RowsThatOnlyAWriteNamesAreFetchedBetweenTries) {
  make_cold();
  EXPECT_EQ(run(eval("local at = 1 for i = 1, 20 do at = redis.call('GETDEL', at) end return at")),
            bulk("21"));
  EXPECT_EQ(node_.stat(kLongScripts), 0u);
}

TEST_F(AttemptTest, ATransactionIsTriedAgainAsAWhole) {
  make_cold();
  run("MULTI\r\nINCR 0\r\nPUBLISH news y\r\n" + follow_chain(10) + "SELECT 1\r\n");
  EXPECT_EQ(run("EXEC\r\n"), array({integer(2), integer(1), bulk("11"), std::string(kOk)}));
  EXPECT_EQ(messages_, 2);
  EXPECT_EQ(node_.stat(kLongScripts), 0u);
}

TEST_F(AttemptTest, WatchLastsBetweenTheTries) {
  make_cold();
  run("WATCH 0\r\nMULTI\r\n" + follow_chain(1));
  node_.begin_tick();
  node_.run(session_, "EXEC\r\n");
  ASSERT_TRUE(node_.end_tick().ok());
  node_.exchange(node_.connect(), "SET 0 7\r\n");
  node_.serve_fetch(session_);
  EXPECT_EQ(run(""), kNullArray);
}

TEST_F(AttemptTest, AScriptThatMayWriteWaitsForAPause) {
  EXPECT_EQ(run("CLIENT PAUSE 1000 WRITE\r\n" + eval("#!lua flags=no-writes\nreturn 1") +
                eval("return 2")),
            std::string(kOk) + integer(1));
  EXPECT_EQ(session_.wait(), Session::Wait::kPause);
}

TEST_F(AttemptTest, TooManyWritesAreRolledBack) {
  run("CONFIG SET script-memory-limit 8mb\r\n");
  EXPECT_THAT(run(eval("redis.call('PUBLISH', 'news', 'x') local s = string.rep('x', 1e5) "
                       "for i = 1, 1000 do redis.pcall('SET', i, s) end")),
              ::testing::StartsWith("-OOM "));
  EXPECT_EQ(run("GET 1\r\n"), bulk("2"));
  EXPECT_EQ(messages_, 0);
}

TEST_F(AttemptTest, AFailedCommitTakesBackScriptsAndLibraries) {
  run(load_returning("1"));
  node_.begin_tick();
  node_.run(session_, follow_chain(1) + load_returning("2") + "FCALL f 0\r\n");
  node_.engine.fail_next_write(Status::no_space("No space left on device"));
  EXPECT_FALSE(node_.end_tick().ok());
  EXPECT_THAT(split_replies(TestNode::take_output(session_)),
              ::testing::Each(::testing::StartsWith("-MISCONF ")));
  ASSERT_TRUE(node_.engine.recover().ok());
  EXPECT_EQ(run("GET 0\r\nFCALL f 0\r\n"), bulk("1") + integer(1));
}

}  // namespace
}  // namespace syntropy

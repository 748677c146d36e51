// Short requests that ask for much memory or work. tests/e2e/budget_test.py measures real processes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/commands/table.h"
#include "server/execution/execution.h"
#include "server/protocol/resp/quoting.h"
#include "tests/server/test_node.h"

namespace syntropy::testing {
namespace {

using Words = std::vector<std::string>;

Words repeating(Words words, size_t times, const Words& more) {
  while (times-- > 0) words.append_range(more);
  return words;
}

Words counting(Words words, size_t times, size_t copies = 1) {
  for (size_t i = 0; i < times; ++i) words.insert(words.end(), copies, std::to_string(i));
  return words;
}

class Budget : public ::testing::Test {
 protected:
  Budget() {
    EXPECT_EQ(run({"CONFIG", "SET", "request-budget", "2mb"}), kOk);
    run({"SET", "s", large_});
    run({"HSET", "h", "f", large_});
  }

  std::string run(const Words& words) { return node_.exchange(session_, request(words)); }
  /// The reply to EXEC.
  std::string run_together(const std::vector<Words>& commands) {
    run({"MULTI"});
    for (const Words& words : commands) EXPECT_EQ(run(words), kQueued);
    return run({"EXEC"});
  }
  static bool is_refusal(std::string_view reply) {
    return reply.starts_with("-ERR the request exceeds its budget of ") &&
           reply.find('\n') == reply.size() - 1;
  }

  const std::string large_ = std::string(200'000, 'x');
  TestNode node_;
  Session& session_ = node_.connect();
};

TEST_F(Budget, ANameThatIsRepeatedCannotMultiplyAReply) {
  constexpr size_t kTimes = 1000;
  run({"XADD", "x", "1-1", "f", large_});
  run({"XGROUP", "CREATE", "x", "g", "0"});
  run({"XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", ">"});
  run({"SADD", "set", large_});
  run({"ZADD", "z", "1", large_});
  run({"RPUSH", "l", large_});
  const std::string pending = run({"XPENDING", "x", "g", "-", "+", "1"});
  for (const Words& words : {
           repeating({"MGET"}, kTimes, {"s"}),
           repeating({"HMGET", "h"}, kTimes, {"f"}),
           repeating({"HGETEX", "h", "EX", "9", "FIELDS", "1000"}, kTimes, {"f"}),
           repeating(repeating({"XREAD", "STREAMS"}, kTimes, {"x"}), kTimes, {"0"}),
           repeating(repeating({"XREADGROUP", "GROUP", "g", "c", "STREAMS"}, kTimes, {"x"}), kTimes,
                     {"0"}),
           repeating({"XCLAIM", "x", "g", "other", "0"}, kTimes, {"1-1"}),
           repeating({"COMMAND", "DOCS"}, kTimes, {"client"}),
           repeating({"SORT", "l", "ALPHA"}, kTimes, {"GET", "#"}),
           repeating({"SORT", "l", "ALPHA", "STORE", "d"}, kTimes, {"GET", "#"}),
           repeating({"ZUNION", "1000"}, kTimes, {"z"}),
           repeating({"BITOP", "XOR", "d"}, kTimes, {"s"}),
           Words{"HRANDFIELD", "h", "-1000", "WITHVALUES"},
           Words{"HRANDFIELD", "h", "-4000000000000000000"},
           Words{"SRANDMEMBER", "set", "-1000"},
           Words{"ZRANDMEMBER", "z", "-1000"},
       }) {
    EXPECT_TRUE(is_refusal(run(words))) << words[0];
  }
  EXPECT_EQ(run({"HTTL", "h", "FIELDS", "1", "f"}), array({integer(-1)}));
  EXPECT_EQ(run({"XPENDING", "x", "g", "-", "+", "1"}).substr(0, 24), pending.substr(0, 24));
  EXPECT_EQ(run({"EXISTS", "d"}), integer(0));
  EXPECT_EQ(run({"HRANDFIELD", "h", "-1000"}), array(Words(1000, bulk("f"))));
}

TEST_F(Budget, ALongKeyCannotBeMultipliedByItsElements) {
  for (const size_t members : {600U, 5000U}) {  // in one tick, and by a spool
    EXPECT_TRUE(is_refusal(run(counting({"SADD", large_}, 2 * members))));
    EXPECT_EQ(run({"EXISTS", large_}), integer(0));
  }
}

TEST_F(Budget, ARequestWhoseCostFollowsItsInputIsNotRefused) {
  constexpr size_t kElements = 30'000;
  const std::string huge(size_t{12} << 20, 'y');
  EXPECT_EQ(run({"SET", "huge", huge}), kOk);
  EXPECT_TRUE(run({"GET", "huge"}) == bulk(huge));
  EXPECT_EQ(run({"BITOP", "NOT", "inverse", "huge"}), integer(std::ssize(huge)));
  const std::string dump = run({"DUMP", "huge"});
  const size_t begin = dump.find('\n') + 1;
  EXPECT_EQ(run({"RESTORE", "again", "0", dump.substr(begin, dump.size() - begin - 2)}), kOk);
  run(counting({"SADD", "set"}, kElements));
  run(counting({"ZADD", "z"}, kElements, 2));
  run(counting({"HSET", "hash"}, kElements, 2));
  run(counting({"RPUSH", "l"}, kElements));
  for (const Words& words : std::vector<Words>{{"HGETALL", "hash"},
                                               {"LRANGE", "l", "0", "-1"},
                                               {"SORT", "l"},
                                               {"SUNION", "set", "absent"},
                                               {"ZUNION", "2", "z", "set", "WITHSCORES"},
                                               {"DUMP", "z"},
                                               {"COPY", "hash", "copy", "REPLACE"},
                                               {"ZUNIONSTORE", "union", "2", "z", "set"}}) {
    // In this transaction, no spool takes the writes.
    EXPECT_TRUE(run_together({{"SELECT", "0"}, words}).starts_with("*2\r\n")) << words[0];
    EXPECT_FALSE(run(words).starts_with('-')) << words[0];
  }
}

TEST_F(Budget, ATransactionOverBudgetLeavesNoWriteAndNoMessage) {
  int messages = 0;
  Session& listener = node_.connect();
  listener.client().push = [&](const std::string&) { ++messages; };
  node_.exchange(listener, "SUBSCRIBE news\r\n");
  std::vector<Words> commands = {{"PUBLISH", "news", "x"}, {"SELECT", "1"}, {"SET", "a", large_}};
  commands.insert(commands.end(), 100, {"GET", "a"});
  EXPECT_TRUE(is_refusal(run_together(commands)));
  EXPECT_EQ(messages, 0);
  EXPECT_EQ(run({"STRLEN", "s"}), integer(std::ssize(large_)));  // in database 0
  EXPECT_EQ(run_together({{"PUBLISH", "news", "x"}, {"SELECT", "1"}, {"EXISTS", "a"}}),
            array({integer(1), std::string(kOk), integer(0)}));
  EXPECT_EQ(messages, 1);
}

TEST_F(Budget, AScriptOverBudgetIsRolledBackWhateverItCatches) {
  for (const char* code : {
           "local t = {} for i = 1, 1000 do t[i] = redis.call('GET', 's') .. i end",
           "for i = 1, 1000 do redis.pcall('COPY', 's', i) end",
           "local t = {} for i = 1, 1000 do t[i] = 's' end redis.pcall('MGET', unpack(t))",
           "local s, t = redis.call('GET', 's'), {} for i = 1, 1000 do t[i] = s end return t",
           "local s = redis.call('GET', 's') for i = 1, 1000 do redis.call('PUBLISH', 'c', s) end",
           "pcall(string.rep, 'x', 1e8)",
           "pcall(string.find, string.rep('a', 100), 'a*a*a*a*a*a*a*a*b')",
           "pcall(string.gsub, string.rep('a', 1e5), '.-b', '')",
       }) {
    EXPECT_TRUE(is_refusal(run({"EVAL", std::string("redis.call('SET', 'a', 1) ") + code, "0"})))
        << code;
    EXPECT_EQ(run({"EXISTS", "a", "1"}), integer(0));
  }
  EXPECT_EQ(run({"EVAL", "for i = 1, 200 do redis.call('BITCOUNT', 's') end return 1", "0"}),
            integer(1));
}

TEST_F(Budget, AGlobPatternCannotTakeQuadraticTime) {
  run({"SET", std::string(20'000, 'a'), "v"});
  const std::string pattern = "*" + std::string(10'000, '?') + "b*";
  EXPECT_TRUE(is_refusal(run({"KEYS", pattern})));
  EXPECT_TRUE(is_refusal(run({"SCAN", "0", "MATCH", pattern})));
  node_.exchange(node_.connect(), request({"PSUBSCRIBE", pattern}));
  EXPECT_TRUE(is_refusal(run({"PUBLISH", std::string(20'000, 'a'), "x"})));
}

// A '#' stands for a small value, and then for one that is stored in parts.
constexpr auto kCommands = std::to_array<const char*>({"SADD s# a b",
                                                       "SREM s# 1 2",
                                                       "SPOP s# 5",
                                                       "SRANDMEMBER s# 5",
                                                       "SRANDMEMBER s# -5",
                                                       "SMOVE s# s1 3",
                                                       "SUNIONSTORE d s# s1",
                                                       "SINTER s# s2",
                                                       "SDIFF s# s1",
                                                       "SSCAN s# 0",
                                                       "SORT s# GET h1->* STORE d",
                                                       "ZADD z# 5 a",
                                                       "ZINCRBY z# 9 3",
                                                       "ZPOPMIN z# 3",
                                                       "ZPOPMAX z#",
                                                       "ZREMRANGEBYRANK z# 2 9",
                                                       "ZRANK z# 7",
                                                       "ZRANGE z# 2 9 BYSCORE",
                                                       "ZRANGE z# [1 [5 BYLEX",
                                                       "ZINTERSTORE d 2 z# s1",
                                                       "ZRANDMEMBER z# 3",
                                                       "ZMPOP 1 z# MIN",
                                                       "GEOSEARCH z# FROMMEMBER 1 BYRADIUS 1 m",
                                                       "HSET h# a b",
                                                       "HDEL h# 1",
                                                       "HINCRBY h# 2 1",
                                                       "HEXPIRE h# 9 FIELDS 1 3",
                                                       "HGETDEL h# FIELDS 1 4",
                                                       "HGETALL h#",
                                                       "HRANDFIELD h#",
                                                       "LPUSH l# a",
                                                       "RPOP l#",
                                                       "LPOP l# 3",
                                                       "LINSERT l# BEFORE 7 a",
                                                       "LSET l# 5 a",
                                                       "LREM l# 1 7",
                                                       "LTRIM l# 2 -3",
                                                       "LPOS l# 9",
                                                       "LMOVE l# l1 LEFT RIGHT",
                                                       "LINDEX l# 4",
                                                       "XADD x# MAXLEN 15 * a b",
                                                       "XDEL x# 3",
                                                       "XTRIM x# MINID 5",
                                                       "XREADGROUP GROUP g c COUNT 2 STREAMS x# >",
                                                       "XAUTOCLAIM x# g e 0 0",
                                                       "XACK x# g 2",
                                                       "XPENDING x# g",
                                                       "XINFO STREAM x#",
                                                       "XINFO STREAM x# FULL",
                                                       "XGROUP DESTROY x# g",
                                                       "XREVRANGE x# + - COUNT 2",
                                                       "APPEND b# a",
                                                       "GETBIT b# 9",
                                                       "SETBIT b# 9 1",
                                                       "BITFIELD b# INCRBY u8 8 1",
                                                       "BITPOS b# 1",
                                                       "BITOP ONE d b# b1",
                                                       "GETDEL b#",
                                                       "LCS b1 b#",
                                                       "INCRBYFLOAT b# 1",
                                                       "PFADD p# b",
                                                       "PFMERGE d p#",
                                                       "COPY z# d",
                                                       "RENAME l# d",
                                                       "COPY x# d",
                                                       "DUMP h#",
                                                       "DUMP x#",
                                                       "DEL s# x#",
                                                       "EXPIRE z# 9",
                                                       "OBJECT ENCODING s#",
                                                       "MEMORY USAGE l#",
                                                       "RANDOMKEY"});

// Runs the command with more and more budget, until that is enough. Nothing is committed.
void refuse_at_every_step(TestNode& node, Client& client, const std::string& line) {
  SCOPED_TRACE(line);
  Words words;
  ASSERT_TRUE(split_inline(line, &words));
  const std::vector<std::string_view> args(words.begin(), words.end());
  const CommandSpec* spec = find_command(args[0]);
  if (!spec->subcommands.empty()) spec = find_subcommand(*spec, args[1]);
  for (const bool lacks_memory : {false, true}) {
    RunOutcome outcome = RunOutcome::kFailed;
    for (uint64_t left = 1; outcome != RunOutcome::kDone; left += 1 + (left / 4)) {
      constexpr uint64_t kBytes = RequestBudget::kDefaultBaseBytes;
      RequestBudget budget({});
      ASSERT_TRUE(lacks_memory
                      ? budget.take_bytes(kBytes - (64 * left))
                      : budget.take_steps((kBytes / RequestBudget::kBaseBytesPerStep) - left));
      Tick tick(*node.keyspace);
      std::string bytes;
      ReplyWriter reply(&bytes, 2, &budget);
      Call call{args, *spec, client, tick, reply, node.context, node.clock.wall_ms()};
      const RunTerms terms{.now_ms = call.now_ms, .lock = lock_for(*spec), .budget = &budget};
      outcome = run_command(tick, terms, [&] { spec->handler(call); });
      ASSERT_EQ(outcome != RunOutcome::kDone, budget.is_exceeded());
      ASSERT_TRUE(outcome == RunOutcome::kDone || !tick.has_writes());
    }
  }
}

// A refusal may come between any two reads of a command, and no handler may stumble over it.
TEST_F(Budget, ACommandCanBeRefusedAtEveryStep) {
  run({"CONFIG", "SET", "request-budget", "128mb"});
  for (const auto& [suffix, size] : {std::pair{"1", size_t{20}}, std::pair{"2", size_t{1100}}}) {
    run(counting({"SADD", std::string("s") + suffix}, size));
    run(counting({"ZADD", std::string("z") + suffix}, size, 2));
    run(counting({"HSET", std::string("h") + suffix}, size, 2));
    run(counting({"RPUSH", std::string("l") + suffix}, size));
    const std::string stream = std::string("x") + suffix;
    for (size_t i = 1; i <= size; ++i)
      run({"XADD", stream, std::to_string(i), "f", std::string(200, 'v')});
    run({"XGROUP", "CREATE", stream, "g", "0"});
    run({"XREADGROUP", "GROUP", "g", "c", "COUNT", "10", "STREAMS", stream, ">"});
    run({"SETRANGE", std::string("b") + suffix, std::to_string(20 * size), "x"});
    run({"PFADD", std::string("p") + suffix, "a"});
  }
  for (const char* const pattern : kCommands) {
    for (const char suffix : {'1', '2'}) {
      std::string line = pattern;
      std::ranges::replace(line, '#', suffix);
      refuse_at_every_step(node_, session_.client(), line);
    }
  }
}

}  // namespace
}  // namespace syntropy::testing

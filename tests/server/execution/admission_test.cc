// What the dispatcher decides before a request runs: marks for a proxy's link, and scripts' flags.
#include <gtest/gtest.h>

#include <string>

#include "server/proxy/link_protocol.h"
#include "server/services/scripts/scripting.h"
#include "tests/server/test_node.h"
#include "tests/support/fake_cluster.h"

namespace syntropy::testing {
namespace {

TEST(Queueing, OnlyResetItselfRunsAtOnce) {
  TestNode node;
  Session& session = node.connect();
  EXPECT_EQ(node.exchange(session, "MULTI\r\nSLOWLOG RESET\r\nRESET\r\nEXEC\r\n"),
            "+OK\r\n+QUEUED\r\n+RESET\r\n" + error("ERR EXEC without MULTI"));
}

class LinkMarks : public ::testing::Test {
 protected:
  LinkMarks() {
    node_.context.cluster = &cluster_;
    EXPECT_EQ(node_.exchange(link_, request({std::string(kCheckpoint), "token"})), "+token\r\n");
  }

  TestNode node_;
  // "b" is this node's key, and "a" the other's.
  FakeCluster cluster_{{{.id = node_id('1'), .slots = {{0, 8000}}, .epoch = 1, .port = 7001},
                        {.id = node_id('2'), .slots = {{8001, 16383}}, .epoch = 2, .port = 7002}}};
  Session& link_ = node_.connect();
  const std::string mark_{kRefusalMark};
  const std::string moved_ = "MOVED 15495 127.0.0.1:7002";
};

TEST_F(LinkMarks, ARefusalIsMarkedAndAScriptsErrorIsNot) {
  EXPECT_EQ(node_.exchange(link_, "GET a\r\n"), mark_ + error(moved_));
  EXPECT_EQ(node_.exchange(link_, request({"EVAL", "return {err=ARGV[1]}", "1", "b", moved_})),
            error(moved_));
  EXPECT_EQ(node_.exchange(node_.connect(), "GET a\r\n"), error(moved_));
}

TEST_F(LinkMarks, AFailedCommitIsMarkedOnlyIfNothingWasApplied) {
  link_.output() = kOk;
  link_.replace_replies({{0, kOk.size()}}, "CLUSTERDOWN no", /*undone=*/true);
  EXPECT_EQ(TestNode::take_output(link_), mark_ + error("CLUSTERDOWN no"));
  link_.output() = kOk;
  link_.replace_replies({{0, kOk.size()}}, "CLUSTERDOWN no", /*undone=*/false);
  EXPECT_EQ(TestNode::take_output(link_), error("CLUSTERDOWN no"));
}

TEST_F(LinkMarks, AConnectionThatHasChangedFailsItsCheckpoint) {
  ASSERT_EQ(node_.exchange(link_, "MULTI\r\n"), kOk);
  EXPECT_NE(node_.exchange(link_, request({std::string(kCheckpoint), "token"})), "+token\r\n");
}

class ScriptAdmission : public ::testing::Test {
 protected:
  ScriptAdmission() {
    const std::string library =
        "#!lua name=lib\n"
        "redis.register_function{function_name='look', callback=function() return 1 end, "
        "flags={'no-writes'}}\n"
        "redis.register_function('change', function() return 2 end)";
    EXPECT_EQ(send(request({"FUNCTION", "LOAD", library})), bulk("lib"));
  }
  std::string send(std::string_view bytes) { return node_.exchange(session_, bytes); }
  void pause_writes() { ASSERT_EQ(send("CLIENT PAUSE 100000 WRITE\r\n"), kOk); }

  TestNode node_;
  Session& session_ = node_.connect();
};

TEST_F(ScriptAdmission, TheFirstCallOfAFunctionWithoutWritesPassesAPauseOfWrites) {
  pause_writes();
  EXPECT_EQ(send("FCALL look 0\r\n"), integer(1));
  EXPECT_EQ(send("FCALL change 0\r\n"), "");
  EXPECT_EQ(session_.wait(), Session::Wait::kPause);
}

TEST_F(ScriptAdmission, AFunctionIsKnownBeforeItsFirstCallAfterAStart) {
  node_.context.scripting = make_scripting();
  pause_writes();
  EXPECT_EQ(send("FCALL look 0\r\n"), integer(1));
}

TEST_F(ScriptAdmission, ScriptsAndTransactionsWithoutWritesPassAPauseOfWrites) {
  const std::string script = "#!lua flags=no-writes\nreturn 3";
  const std::string sha = send(request({"SCRIPT", "LOAD", script})).substr(5, 40);
  pause_writes();
  const std::string calls = request({"EVAL", script, "0"}) + request({"EVALSHA", sha, "0"});
  const std::string queued(kQueued);
  EXPECT_EQ(
      send("MULTI\r\nFCALL look 0\r\n" + calls + "EXEC\r\n"),
      std::string(kOk) + queued + queued + queued + array({integer(1), integer(3), integer(3)}));
  EXPECT_EQ(send(calls), integer(3) + integer(3));
  EXPECT_EQ(send(request({"EVAL", "return 4", "0"})), "");
}

TEST_F(ScriptAdmission, WhatRedisReplicatesWaitsInAPauseOfWrites) {
  pause_writes();
  for (const char* line :
       {"PUBLISH c m\r\n", "PFCOUNT k\r\n", "MULTI\r\nSPUBLISH c m\r\nEXEC\r\n"}) {
    Session& session = node_.connect();
    node_.exchange(session, line);
    EXPECT_EQ(session.wait(), Session::Wait::kPause) << line;
  }
}

TEST_F(ScriptAdmission, AFunctionThatIsReplacedHasItsNewFlags) {
  ASSERT_EQ(send("FCALL look 0\r\n"), integer(1));
  ASSERT_EQ(send(request({"FUNCTION", "LOAD", "REPLACE",
                          "#!lua name=lib\nredis.register_function('look', function() end)"})),
            bulk("lib"));
  pause_writes();
  EXPECT_EQ(send("FCALL look 0\r\n"), "");
}

}  // namespace
}  // namespace syntropy::testing

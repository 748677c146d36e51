// Requests of a pipeline that are executed together (server/execution/series.h): nobody can tell.
#include "server/execution/series.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "server/services/clients/key_watch.h"
#include "tests/server/test_node.h"

namespace syntropy {
namespace {

using namespace testing;  // NOLINT: the vocabulary of these tests

using Words = std::vector<std::string>;

std::string repeated(std::string_view bytes, size_t times) {
  std::string all;
  while (times-- > 0) all += bytes;
  return all;
}

// Requests that are alike but for their last word. Some are refused.
std::vector<Words> random_series(std::mt19937& random) {
  const std::vector<Words> forms = {
      {"RPUSH", "l", "?"},
      {"RPUSH", "l", "?"},
      {"LPUSH", "l", "a", "?"},
      {"lpush", "m", "?"},
      {"LPOP", "l"},
      {"LPOP", "l"},
      {"RPOP", "l"},
      {"RPOP", "m"},
      {"LPOP", "l", "2"},
      {"RPUSH", "text", "?"},
      {"LPOP", "s"},
      {"XADD", "s", "*", "f", "?"},
      {"XADD", "s", "MAXLEN", "7", "*", "f", "?"},
      {"XADD", "s", "maxlen", "=", "0", "*", "f", "?"},
      {"XADD", "s", "MAXLEN", "~", "20", "*", "f", "?"},
      {"XADD", "s", "MAXLEN", "-1", "*", "f", "?"},
      {"XADD", "s", "MAXLEN", "~", "5"},
      {"XADD", "s", "MINID", "~", "20", "*", "f", "?"},
      {"XADD", "s", "1-1", "f", "?"},
      {"XADD", "s", "*", "f", "v", "?"},
      {"XADD", "s", "NOMKSTREAM", "*", "f", "?"},
      {"XADD", "l", "*", "f", "?"},
      {"XSETID", "s", "18446744073709551615-18446744073709551610"},
      {"DEL", "s"},
      {"PEXPIRE", "l", "100000"},
  };
  std::vector<Words> requests(1 + random() % (random() % 4 == 0 ? 200 : 20),
                              forms[random() % forms.size()]);
  for (Words& words : requests) {
    if (words.back() == "?")
      words.back() = std::to_string(random()) + std::string(random() % 16 == 0 ? 5000 : 0, 'x');
  }
  return requests;
}

TEST(Series, RepliesDataAndCountsAreThoseOfRequestsThatComeOneByOne) {
  const std::string look =
      "LRANGE l 0 -1\r\nLRANGE m 0 -1\r\nPTTL l\r\nXINFO STREAM s FULL COUNT 0\r\n";
  for (uint32_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    TestNode piped(seed % 4 == 0 ? 0 : TestNode::kRowCacheBytes);
    TestNode single;
    Session& piping = piped.connect();
    Session& waiting = single.connect();
    piped.exchange(piping, "SET text 1\r\n");
    single.exchange(waiting, "SET text 1\r\n");
    for (int round = 0; round < 15; ++round) {
      std::string pipeline;
      std::string replies;
      for (int i = 0; i < 4; ++i) {
        for (const Words& words : random_series(random)) {
          pipeline += request(words);
          replies += single.exchange(waiting, request(words));
        }
      }
      const size_t cut = random() % pipeline.size();
      const std::string first = piped.exchange(piping, pipeline.substr(0, cut));
      ASSERT_EQ(first + piped.exchange(piping, pipeline.substr(cut)), replies);
      ASSERT_EQ(piped.exchange(piping, look), single.exchange(waiting, look));
    }
    for (const char* name : {"rpush", "lpush", "lpop", "rpop", "xadd"}) {
      EXPECT_EQ(piped.command_totals(name).calls, single.command_totals(name).calls) << name;
      EXPECT_EQ(piped.command_totals(name).failed, single.command_totals(name).failed) << name;
    }
  }
}

class SeriesTest : public ::testing::Test {
 protected:
  TestNode node_;
  Session& a_ = node_.connect();
  Session& b_ = node_.connect();
  const std::string push_ = request({"RPUSH", "q", "v"});
  const std::string pop_ = request({"LPOP", "q"});
};

TEST_F(SeriesTest, ColdElementsAreFetchedAtOnce) {
  constexpr size_t kElements = 40;  // spread, and still in one leaf of the order index
  const std::string value(PartLimits().collection_bytes / kElements, 'v');
  node_.exchange(a_, repeated(request({"RPUSH", "q", value}), kElements));
  node_.keyspace->set_row_cache_bytes(0);
  node_.keyspace->set_row_cache_bytes(TestNode::kRowCacheBytes);
  node_.engine.set_cold(true);
  node_.exchange(a_, "LINDEX q -1\r\n");
  const uint64_t fetches = node_.stat(kFetches);
  EXPECT_EQ(node_.exchange(a_, repeated(pop_, 20)), repeated(bulk(value), 20));
  EXPECT_EQ(node_.stat(kFetches), fetches + 1);
}

TEST_F(SeriesTest, EndsWithTheTurn) {
  node_.begin_tick(/*max_commands=*/3);
  node_.run(a_, repeated(push_, 5));
  ASSERT_TRUE(node_.end_tick().ok());
  EXPECT_EQ(TestNode::take_output(a_), integer(1) + integer(2) + integer(3));
  EXPECT_EQ(node_.exchange(a_, ""), integer(4) + integer(5));
}

TEST_F(SeriesTest, LongElementsDoNotMakeATurnLong) {
  const std::string value(size_t{400} << 10, 'v');
  node_.exchange(a_, repeated(request({"RPUSH", "q", value}), 8));
  node_.begin_tick();
  node_.run(a_, repeated(pop_, 8));
  ASSERT_TRUE(node_.end_tick().ok());
  EXPECT_EQ(split_replies(TestNode::take_output(a_)).size(), 3U);
}

TEST_F(SeriesTest, EachReplyBecomesAnErrorIfTheCommitFails) {
  node_.begin_tick();
  node_.run(a_, repeated(push_, 3) + "PING\r\n");
  node_.engine.fail_next_write(Status::no_space("No space left on device"));
  ASSERT_FALSE(node_.end_tick().ok());
  EXPECT_EQ(TestNode::take_output(a_),
            repeated(error(disk_error(node_.engine.health())), 3) + "+PONG\r\n");
}

TEST_F(SeriesTest, AClientThatWaitsIsServedBetweenTwoPushes) {
  node_.begin_tick();
  node_.run(b_, "BLPOP q 0\r\n");
  node_.run(a_, repeated(push_, 3));
  ASSERT_TRUE(node_.end_tick().ok());
  EXPECT_EQ(TestNode::take_output(a_), integer(1) + integer(1) + integer(2));
}

TEST_F(SeriesTest, EachPushOfAPipelineSendsItsEvent) {
  ASSERT_TRUE(node_.config.set({{"notify-keyspace-events", "El"}}).ok());
  node_.context.watch->set_notifications(node_.config.current()->monitor.keyspace_events);
  std::string events;
  b_.client().push = [&events](const std::string& bytes) { events += bytes; };
  node_.exchange(b_, "SUBSCRIBE __keyevent@0__:rpush\r\n");
  EXPECT_EQ(node_.exchange(a_, repeated(push_, 3)), integer(1) + integer(2) + integer(3));
  EXPECT_EQ(events, repeated(array({bulk("message"), bulk("__keyevent@0__:rpush"), bulk("q")}), 3));
}

TEST_F(SeriesTest, OnlyTheReplyThatIsToBeSkippedIsSkipped) {
  EXPECT_EQ(node_.exchange(a_, "CLIENT REPLY SKIP\r\n" + repeated(push_, 3)),
            integer(2) + integer(3));
}

TEST_F(SeriesTest, InATransactionEachIsQueued) {
  EXPECT_EQ(node_.exchange(a_, "MULTI\r\n" + repeated(push_, 2) + "DISCARD\r\nLLEN q\r\n"),
            std::string(kOk) + repeated(kQueued, 2) + std::string(kOk) + integer(0));
}

}  // namespace
}  // namespace syntropy

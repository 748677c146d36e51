// Clients that share an I/O thread.
#include "server/network/io_thread.h"

#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <future>
#include <string>
#include <thread>

#include "tests/server/network/pool_peer.h"
#include "tests/server/test_node.h"

namespace syntropy::testing {
namespace {

class IoThreadTest : public ::testing::Test {
 protected:
  IoThreadTest() { pool_.start(); }
  ~IoThreadTest() override { pool_.stop(std::chrono::steady_clock::now()); }

  // While it is held the thread does nothing. Just before, it looks at its sockets.
  struct Hold {
    std::promise<void> begun;
    std::promise<void> end;
  };
  void post(Hold& hold) {
    pool_.next().post([&hold] {
      hold.begun.set_value();
      hold.end.get_future().wait();
    });
  }

  TestNode node_;
  std::atomic<uint64_t> stall_until_us_{0};
  Workers workers_{node_.stats, 1, 1};
  IoPool pool_{1, /*fixed=*/true, node_.context, node_.durability, workers_, stall_until_us_};
};

TEST_F(IoThreadTest, NobodyWaitsForAnothersLongPipeline) {
  const PoolPeer greedy = connect(pool_);
  const PoolPeer other = connect(pool_);
  Hold first;
  Hold second;
  post(first);
  first.begun.get_future().wait();
  std::string pipeline;
  for (int i = 0; i < 12'000; ++i) pipeline += "INCR n\r\n";
  ASSERT_TRUE(greedy.peer->send(pipeline));
  post(second);
  first.end.set_value();
  second.begun.get_future().wait();  // it knows of the pipeline
  ASSERT_TRUE(other.peer->send("GET n"));
  second.end.set_value();
  // It tells how many commands went before.
  ASSERT_TRUE(other.peer->read_line().starts_with('$'));
  EXPECT_LE(std::stoi(other.peer->read_line()), static_cast<int>(TickBudget::kCommands));
}

// A flush that stops before the socket is full gets no edge from the kernel.
TEST(EventLoop, RearmedSocketIsWritableAgainWithoutAnEdge) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  const Descriptor ours(ends[0]);
  const Descriptor theirs(ends[1]);
  int writable = 0;
  EventLoop loop([&](void*, EventLoop::SocketEvent event) { writable += event.writable; });
  ASSERT_TRUE(loop.add(ours.get(), &writable));
  for (int i = 0; i < 2; ++i) loop.run(/*wait=*/false);
  EXPECT_EQ(writable, 1);
  loop.rearm(ours.get(), &writable);
  for (int i = 0; i < 2; ++i) loop.run(/*wait=*/false);
  EXPECT_EQ(writable, 2);
}

// An element that goes straight to a client that waits for it.
class HandOverTest : public IoThreadTest {
 protected:
  /// Returns how often the engine was written to. Reads one line of the reply to `push`.
  uint64_t hand_over(const std::string& push, std::string_view wait = "BLPOP q 0") {
    EXPECT_EQ(waiter_.peer->call("PING\r\n" + std::string(wait)), "+PONG\r\n");
    const uint64_t before = node_.engine.writes();
    EXPECT_TRUE(pusher_.peer->call(push).starts_with(':'));
    std::string line = waiter_.peer->read_line();
    while (line.starts_with('*') || line.starts_with('$') || line == "q\r\n")
      line = waiter_.peer->read_line();
    EXPECT_EQ(line, "v\r\n");
    return node_.engine.writes() - before;
  }

  const PoolPeer waiter_ = connect(pool_);
  const PoolPeer pusher_ = connect(pool_);
};

TEST_F(HandOverTest, WritesNothing) {
  EXPECT_EQ(hand_over("RPUSH q v"), 0U);
  EXPECT_EQ(pusher_.peer->call("EXISTS q"), ":0\r\n");
}

TEST_F(HandOverTest, WritesWhatIsLeftOver) {
  EXPECT_EQ(hand_over("RPUSH q v w"), 1U);
  EXPECT_EQ(pusher_.peer->call("LLEN q"), ":1\r\n");
}

TEST_F(HandOverTest, WritesWhatIsMovedOn) {
  EXPECT_EQ(hand_over("RPUSH q v", "BRPOPLPUSH q taken 0"), 1U);
  EXPECT_EQ(pusher_.peer->call("LLEN taken"), ":1\r\n");
}

TEST_F(HandOverTest, WritesWhatIsDeletedBesideIt) {
  ASSERT_EQ(pusher_.peer->call("RPUSH stored v"), ":1\r\n");
  hand_over("DEL stored\r\nRPUSH q v");
  ASSERT_EQ(pusher_.peer->read_line(), ":1\r\n");
  EXPECT_EQ(pusher_.peer->call("EXISTS stored"), ":0\r\n");
}

TEST_F(HandOverTest, IsSeenByWatch) {
  ASSERT_EQ(pusher_.peer->call("WATCH q"), kOk);
  hand_over("RPUSH q v");
  ASSERT_EQ(pusher_.peer->call("MULTI"), kOk);
  EXPECT_EQ(pusher_.peer->call("EXEC"), kNullArray);
  EXPECT_EQ(hand_over("RPUSH q v"), 0U);
}

TEST_F(IoThreadTest, WhoHasNotLoggedInLeavesLittleUnread) {
  const PoolPeer stranger = connect(pool_);
  pool_.next().post([client = stranger.client] { client->authenticated = false; });
  std::string pipeline;
  for (int i = 0; i < 20'000; ++i) pipeline += "PING\r\n";  // the replies are longer
  (void)stranger.peer->send(pipeline + "QUIT");  // it may be closed before it has sent all
  while (!stranger.peer->read_line().empty()) {
  }
  EXPECT_EQ(node_.stat(kOutputLimitClosed), 1u);
}

class StrangersTest : public IoThreadTest {
 protected:
  StrangersTest() {
    EXPECT_TRUE(node_.config.set({{"requirepass", "pw"}, {"authentication-timeout", "100"}}).ok());
  }

  // Until its password has to wait.
  void wait_for_its_turn(const PoolPeer& client) {
    while (!client.client->shared.blocked.load()) std::this_thread::yield();
  }

  PoolPeer connect_stranger() {
    PoolPeer stranger = connect(pool_);
    pool_.next().post([client = stranger.client] { client->authenticated = false; });
    EXPECT_TRUE(stranger.peer->call("PING").starts_with("-NOAUTH "));
    return stranger;
  }
};

TEST_F(StrangersTest, WhoNeverLogsInIsClosed) {
  const PoolPeer member = connect(pool_);
  const PoolPeer stranger = connect_stranger();
  node_.clock.advance_ms(100'001);
  EXPECT_EQ(stranger.peer->read_line(), "");
  EXPECT_EQ(member.peer->call("PING"), "+PONG\r\n");
}

TEST_F(StrangersTest, TheyHaveLittleTimeWhenPlacesRunShort) {
  ASSERT_TRUE(node_.config.set({{"maxclients", "2"}}).ok());
  const PoolPeer member = connect(pool_);
  const PoolPeer stranger = connect_stranger();
  node_.clock.advance_ms(10'001);
  EXPECT_EQ(stranger.peer->read_line(), "");
  EXPECT_EQ(member.peer->call("PING"), "+PONG\r\n");
}

TEST_F(StrangersTest, WhoGuessesDoesNotKeepARightPasswordOut) {
  const PoolPeer guesser = connect_stranger();
  const PoolPeer member = connect_stranger();
  std::string guesses;
  for (int i = 0; i < 100; ++i) guesses += "AUTH wrong" + std::to_string(i) + "\r\n";
  ASSERT_TRUE(guesser.peer->send(guesses));
  for (uint64_t i = 0; i < LoginThrottle::kAtOnce; ++i) guesser.peer->read_line();
  ASSERT_TRUE(member.peer->send("AUTH pw"));
  wait_for_its_turn(member);
  node_.clock.advance_ms(LoginThrottle::kIntervalMs);
  EXPECT_TRUE(guesser.peer->read_line().starts_with("-WRONGPASS "));
  node_.clock.advance_ms(LoginThrottle::kIntervalMs);
  while (member.peer->arrived() == RespPeer::Arrived::kNothing &&
         guesser.peer->arrived() == RespPeer::Arrived::kNothing) {
    std::this_thread::yield();
  }
  EXPECT_EQ(member.peer->arrived(), RespPeer::Arrived::kBytes);
}

TEST_F(StrangersTest, TheTimeBeginsAgainWithReset) {
  const PoolPeer member = connect(pool_);
  const PoolPeer stranger = connect_stranger();
  node_.clock.advance_ms(99'999);
  EXPECT_EQ(member.peer->call("RESET"), "+RESET\r\n");
  node_.clock.advance_ms(2);
  EXPECT_EQ(stranger.peer->read_line(), "");
  EXPECT_EQ(member.peer->call("AUTH pw"), kOk);
}

}  // namespace
}  // namespace syntropy::testing

// Clients of an I/O thread whose requests wait: for elements, for the client to read its replies, for
// replicas and the disk, or for the proxy.
#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <thread>

#include "server/network/io_pool.h"
#include "server/proxy/proxy_pool.h"
#include "server/services/clients/key_watch.h"
#include "tests/server/network/resp_peer.h"
#include "tests/server/test_node.h"
#include "tests/support/fake_cluster.h"

namespace syntropy::testing {
namespace {

class WaitingClients : public ::testing::Test {
 protected:
  static constexpr int kTimeoutSeconds = 20;  // only a test that fails waits so long

  // Reads and writes give up after kTimeoutSeconds.
  struct Peer : RespPeer {
    Peer(int socket, std::shared_ptr<Client> of) : RespPeer(socket), fd(socket), client(of) {}

    bool send_all(std::string_view bytes) const {
      return ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes);
    }
    std::string read(size_t size) const {
      std::string bytes(size, '\0');
      const ssize_t got = ::recv(fd, bytes.data(), size, MSG_WAITALL);
      bytes.resize(static_cast<size_t>(std::max<ssize_t>(got, 0)));
      return bytes;
    }
    void expect(const std::string& replies) const { EXPECT_EQ(read(replies.size()), replies); }

    const int fd;
    const std::shared_ptr<Client> client;
  };

  explicit WaitingClients(SyncPolicy policy = SyncPolicy::kNever)
      : durability_(std::make_unique<Durability>(node_.engine, node_.clock, policy,
                                                 Durability::Events{})) {}
  void SetUp() override { pool_.start(); }
  void TearDown() override {
    pool_.stop(std::chrono::steady_clock::now());
    workers_.stop();
    node_.context.proxy = nullptr;
    proxy_.reset();
    durability_.reset();
  }

  /// Before SetUp(): the node owns all slots, and nobody listens at its address.
  void join_cluster() {
    node_.context.cluster = &cluster_;
    proxy_ = std::make_unique<ProxyPool>(node_.context, [this](Descriptor socket) {
      pool_.serve_own(std::move(socket), std::make_shared<Client>());
    });
    node_.context.proxy = proxy_.get();
  }

  std::unique_ptr<Peer> connect(bool proxied = false) {
    std::array<int, 2> ends{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
    const timeval timeout{kTimeoutSeconds, 0};
    for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO})
      EXPECT_EQ(::setsockopt(ends[1], SOL_SOCKET, option, &timeout, sizeof(timeout)), 0);
    const auto client = std::make_shared<Client>();
    client->authenticated = true;
    client->proxied = proxied;
    pool_.next().adopt(Descriptor(ends[0]), client);
    return std::make_unique<Peer>(ends[1], client);
  }

  template <class Condition>
  static bool eventually(const Condition& condition) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(kTimeoutSeconds);
    while (!condition() && std::chrono::steady_clock::now() < end) std::this_thread::yield();
    return condition();
  }
  bool has_waiters(size_t count) {
    return eventually([&] { return node_.context.watch->waiters().size() == count; });
  }
  /// Runs `act` on the I/O thread, between two ticks.
  template <class Act>
  void on_thread(const Act& act) {
    const auto task = std::make_shared<std::packaged_task<void()>>(act);
    const std::future<void> done = task->get_future();
    pool_.next().post([task] { (*task)(); });
    done.wait();
  }
  static std::string times(size_t count, const std::string& bytes) {
    std::string all;
    while (count-- > 0) all += bytes;
    return all;
  }

  // More than the kernel holds of a socket.
  const std::string ballast_ = request({"EXISTS", std::string(size_t{4} << 20, 'k')});
  const std::string value_ = std::string(size_t{256} << 10, 'v');
  TestNode node_;
  FakeCluster cluster_{{{.id = node_id('1'), .slots = {{0, 16383}}, .epoch = 1}}};
  std::unique_ptr<Durability> durability_;
  std::atomic<uint64_t> stall_until_us_{0};
  Workers workers_{node_.stats, 1, 1};
  IoPool pool_{1, /*fixed=*/true, node_.context, *durability_, workers_, stall_until_us_};
  std::unique_ptr<ProxyPool> proxy_;
};

TEST_F(WaitingClients, OneThatSentMuchMoreAndLeftTakesNoElement) {
  auto waiter = connect();
  ASSERT_TRUE(waiter->send_all("BLPOP q 0\r\n" + ballast_));
  waiter.reset();
  EXPECT_TRUE(has_waiters(0));
  const auto pusher = connect();
  EXPECT_EQ(pusher->call("RPUSH q v"), integer(1));
  EXPECT_EQ(pusher->call("LLEN q"), integer(1));
}

TEST_F(WaitingClients, OneThatLeftDuringAPauseTakesNoElement) {
  const auto other = connect();
  ASSERT_EQ(other->call("RPUSH q v"), integer(1));
  ASSERT_EQ(other->call("CLIENT PAUSE 100000 WRITE"), kOk);
  ASSERT_TRUE(connect()->send_all("BLPOP q 0\r\n" + ballast_));
  EXPECT_TRUE(eventually([&] { return node_.clients.size() == 1; }));
  ASSERT_EQ(other->call("CLIENT UNPAUSE"), kOk);
  EXPECT_EQ(other->call("LLEN q"), integer(1));
}

TEST_F(WaitingClients, WhatWasSentBehindAWaitIsExecutedAfterIt) {
  const auto waiter = connect();
  ASSERT_TRUE(waiter->send_all("BLPOP q 0\r\nINCR n\r\n" + ballast_ + "INCR n\r\n"));
  ASSERT_EQ(connect()->call("RPUSH q v"), integer(1));
  waiter->expect(array({bulk("q"), bulk("v")}) + integer(1) + integer(0) + integer(2));
}

TEST_F(WaitingClients, InputBehindAWaitEndsAtTheQueryLimit) {
  ASSERT_TRUE(node_.config.set({{"client-query-buffer-limit", "1mb"}}).ok());
  EXPECT_FALSE(connect()->send_all("BLPOP q 0\r\n" + ballast_));
  EXPECT_EQ(node_.stat(kQueryLimitClosed), 1U);
}

TEST_F(WaitingClients, EachIsServedFromItsOwnDatabase) {
  const auto waiter = connect();
  const auto pusher = connect();
  ASSERT_EQ(waiter->call("SELECT 1\r\nBLPOP q 0"), kOk);
  ASSERT_TRUE(has_waiters(1));
  ASSERT_TRUE(pusher->send("RPUSH q zero\r\nSELECT 1\r\nRPUSH q one\r\nSELECT 0\r\nLLEN q"));
  waiter->expect(array({bulk("q"), bulk("one")}));
  pusher->expect(integer(1) + std::string(kOk) + integer(1) + std::string(kOk) + integer(1));
}

TEST_F(WaitingClients, AnErrorThatEndsAWaitIsCounted) {
  const auto waiter = connect();
  ASSERT_TRUE(waiter->send("BLPOP q 0"));
  ASSERT_TRUE(has_waiters(1));
  ASSERT_EQ(connect()->call("CLIENT UNBLOCK " + std::to_string(waiter->client->id) + " ERROR"),
            integer(1));
  ASSERT_TRUE(waiter->read_line().starts_with("-UNBLOCKED "));
  EXPECT_EQ(node_.stats.errors()["UNBLOCKED"], 1U);
  EXPECT_EQ(node_.command_totals("blpop").calls, 1U);
  EXPECT_EQ(node_.command_totals("blpop").failed, 1U);
}

TEST_F(WaitingClients, AUserThatHasLostItsRightTakesNoElement) {
  const auto other = connect();
  const auto waiter = connect();
  ASSERT_EQ(other->call("ACL SETUSER worker on nopass ~* +@all"), kOk);
  ASSERT_EQ(waiter->call("AUTH worker any"), kOk);
  ASSERT_TRUE(waiter->send("BLPOP q 0"));
  ASSERT_TRUE(has_waiters(1));
  ASSERT_EQ(other->call("ACL SETUSER worker resetkeys"), kOk);
  ASSERT_EQ(other->call("RPUSH q a"), integer(1));
  EXPECT_TRUE(waiter->read_line().starts_with("-NOPERM "));
  EXPECT_EQ(other->call("LLEN q"), integer(1));
}

TEST_F(WaitingClients, AReaderOfAFeedGetsNoKeyThatItMayNoLongerRead) {
  const auto reader = connect();
  const auto other = connect();
  ASSERT_EQ(other->call("ACL SETUSER app on nopass ~f %R~card:* +@all"), kOk);
  ASSERT_EQ(reader->call("AUTH app any"), kOk);
  ASSERT_EQ(reader->call("FEED CREATE f PREFIX card: MAXLEN 10"), kOk);
  ASSERT_TRUE(reader->send("XREAD BLOCK 0 STREAMS f 0"));
  ASSERT_TRUE(has_waiters(1));
  ASSERT_EQ(other->call("ACL SETUSER app resetkeys ~f"), kOk);
  ASSERT_EQ(other->call("SET card:1 secret"), kOk);
  ASSERT_TRUE(reader->read_line().starts_with("-NOPERM "));
  EXPECT_TRUE(reader->call("XRANGE f - +").starts_with("-NOPERM "));
}

TEST_F(WaitingClients, UnreadRepliesStopExecutionButNotReading) {
  constexpr size_t kGets = 160;
  const auto greedy = connect();
  ASSERT_TRUE(greedy->send_all(request({"SET", "k", value_})));
  greedy->expect(std::string(kOk));
  ASSERT_TRUE(greedy->send_all(times(kGets, "GET k\r\n") + ballast_ + "INCR n\r\n"));
  ASSERT_EQ(::shutdown(greedy->fd, SHUT_WR), 0);
  // Each of these ticks would give the greedy client a turn.
  const auto other = connect();
  for (size_t i = 0; i < kGets; ++i) ASSERT_EQ(other->call("PING"), "+PONG\r\n");
  const size_t unread = node_.command_totals("get").calls * value_.size();
  EXPECT_GE(unread, Session::kMaxUnreadBytes);
  EXPECT_LE(unread, Session::kMaxUnreadBytes + (size_t{3} << 20));
  const std::string reply = bulk(value_);
  for (size_t i = 0; i < kGets; ++i) ASSERT_TRUE(greedy->read(reply.size()) == reply) << i;
  greedy->expect(integer(0) + integer(1));
}

class WaitingForCopies : public WaitingClients {
 protected:
  WaitingForCopies() : WaitingClients(SyncPolicy::kAlways) {
    join_cluster();
    cluster_.gate().set_commit_point(
        {cluster_.gate().routing()->quorum.term});  // no replica has anything
  }

  /// The reply to a write of a client that wants all copies, once the replicas have said `copies`.
  std::string write(const Status& copies) {
    const auto writer = connect();
    EXPECT_EQ(writer->call("CLIENT WRITE-ACKS ALL"), kOk);
    return ask(*writer, "SET k v", copies);
  }
  /// The reply to a request that must wait until the replicas have said `copies`.
  std::string ask(Peer& client, std::string_view command, const Status& copies) {
    EXPECT_TRUE(client.send(command));
    bool asked = false;
    EXPECT_TRUE(eventually([&] {
      on_thread([&] { asked = !cluster_.awaits.empty(); });
      return asked;
    }));
    on_thread([&] { EXPECT_EQ(client.arrived(), RespPeer::Arrived::kNothing); });
    if (asked) cluster_.awaits.front()(copies);
    return client.read_line();
  }
};

TEST_F(WaitingForCopies, OkNeedsTheOwnSyncBesideTheReplicas) {
  node_.engine.fail_next_sync(Status::io_error("injected"));
  node_.engine.fail_next_recover(Status::io_error("injected"));
  EXPECT_TRUE(write(Status()).starts_with("-MISCONF "));
}

TEST_F(WaitingForCopies, OkNeedsTheReplicasBesideTheOwnSync) {
  EXPECT_TRUE(write(Status::unavailable("too few")).starts_with("-NOREPLICAS "));
  EXPECT_EQ(node_.stats.errors()["NOREPLICAS"], 1U);
  EXPECT_EQ(node_.command_totals("set").failed, 1U);
}

TEST_F(WaitingForCopies, EarlyRepliesDoNotWaitAndOtherReadersDo) {
  const auto early = connect();
  const auto waiter = connect();
  for (Peer* client : {early.get(), waiter.get()})
    ASSERT_EQ(client->call("CLIENT WRITE-ACKS 1"), kOk);
  ASSERT_TRUE(waiter->send("BLPOP q 0"));
  ASSERT_TRUE(has_waiters(1));
  EXPECT_EQ(early->call("RPUSH q a b"), integer(2));
  waiter->expect(array({bulk("q"), bulk("a")}));
  EXPECT_EQ(early->call("LLEN q"), integer(1));
  EXPECT_EQ(early->call("DBSIZE"), integer(1));
  EXPECT_TRUE(
      ask(*connect(), "LLEN q", Status::unavailable("too few")).starts_with("-NOREPLICAS "));
}

TEST_F(WaitingForCopies, AnEarlyReplyStillNeedsTheOwnSync) {
  const auto early = connect();
  ASSERT_EQ(early->call("CLIENT WRITE-ACKS 1"), kOk);
  node_.engine.fail_next_sync(Status::io_error("injected"));
  node_.engine.fail_next_recover(Status::io_error("injected"));
  EXPECT_TRUE(early->call("SET k v").starts_with("-MISCONF "));
}

class OwnProxyPart : public WaitingClients {
 protected:
  OwnProxyPart() { join_cluster(); }
};

TEST_F(OwnProxyPart, NeedsNoAddressAndNoLogin) {
  const auto client = connect(/*proxied=*/true);
  ASSERT_TRUE(client->send("MSET a 1 {a}b 2\r\nDBSIZE\r\nMGET a {a}b\r\nFLUSHALL\r\nDBSIZE"));
  client->expect(std::string(kOk) + integer(2) + array({bulk("1"), bulk("2")}) + std::string(kOk) +
                 integer(0));
  EXPECT_EQ(node_.clients.size(), 1U);
}

TEST_F(OwnProxyPart, AScriptsErrorIsNotFollowed) {
  // Behind a request for all primaries, all requests go through the proxy.
  const auto client = connect(/*proxied=*/true);
  const std::string script = "redis.call('INCR', KEYS[1]) return {err=ARGV[1]}";
  const std::string text = "TRYAGAIN " + std::string(200'000, 'x');
  ASSERT_TRUE(client->send_all("DBSIZE\r\n" +
                               request({"EVAL", script, "1", "a", text.substr(0, 20)}) +
                               request({"EVAL", script, "1", "a", text}) + "GET a\r\n"));
  const std::string replies = integer(0) + error(text.substr(0, 20)) + error(text) + bulk("2");
  EXPECT_TRUE(client->read(replies.size()) == replies);
}

}  // namespace
}  // namespace syntropy::testing

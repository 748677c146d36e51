// An embedded node in a program that forks. A child reports by its exit code.
#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <array>
#include <csignal>
#include <filesystem>
#include <functional>

#include "server/system/descriptor.h"
#include "syntropy/node.h"
#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

using namespace std::chrono_literals;

class EmbeddedFork : public ::testing::Test {
 protected:
  using Config = std::vector<std::pair<std::string, std::string>>;
  static constexpr unsigned kHangSeconds = 30;

  void SetUp() override {
#if defined(__SANITIZE_THREAD__) || defined(__SANITIZE_ADDRESS__)
    GTEST_SKIP() << "a sanitizer's own locks and threads don't survive a fork";
#endif
  }

  Result<Node> try_open(const std::string& name, Config config = {}) {
    config.emplace_back("io-threads", "1");
    return Node::open({.dir = dir_ / name, .config = config});
  }
  Node open(const std::string& name, Config config = {}) {
    Result<Node> node = try_open(name, std::move(config));
    EXPECT_TRUE(node.ok()) << node.status().message();
    return std::move(*node);
  }

  /// The child ends by exit(), with what `body` returns, or by SIGALRM if it hangs.
  static pid_t start_child(const std::function<int()>& body) {
    (void)std::fflush(nullptr);
    const pid_t child = ::fork();
    if (child != 0) return child;
    ::alarm(kHangSeconds);
    std::exit(body());
  }
  /// Its exit code, or the negative number of the signal that has ended it.
  static int await_child(pid_t child) {
    int status = 0;
    EXPECT_EQ(::waitpid(child, &status, 0), child);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
  }
  static int in_child(const std::function<int()>& body) { return await_child(start_child(body)); }

  /// With port 0, a socket that is bound to a free port; otherwise one that is connected to `port`.
  static Descriptor loopback_socket(uint16_t* port) {
    Descriptor socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in address{AF_INET, htons(*port), {htonl(INADDR_LOOPBACK)}, {}};
    auto* const general = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof(address);
    EXPECT_EQ((*port == 0 ? ::bind : ::connect)(socket.get(), general, size), 0);
    if (*port == 0 && ::getsockname(socket.get(), general, &size) == 0)
      *port = ntohs(address.sin_port);
    return socket;
  }

  testing::TempDir dir_;
};

TEST_F(EmbeddedFork, EachCallOfAChildFailsAndTheParentsWritesLast) {
  Node node = open("data");
  Result<NodeSession> session = node.session();
  const Descriptor socket(*node.connect());
  ASSERT_TRUE(node.put("before", "v").ok());
  const auto count_successes = [&] {
    WriteBatch batch;
    batch.put("child", "v");
    const std::vector<Status> results = {node.put("child", "v"),
                                         node.write(batch),
                                         node.get("before").status(),
                                         node.erase("before").status(),
                                         node.fields("h").status(),
                                         node.pop_front("l").status(),
                                         node.add_entry("s", {{"f", "v"}}).status(),
                                         node.entries("s").status(),
                                         node.create_group("s", "g").status(),
                                         node.increment("n").status(),
                                         node.put_if("before", "v", "w").status(),
                                         node.execute({"FLUSHALL"}).status(),
                                         node.transact({{"PING"}}).status(),
                                         node.session().status(),
                                         node.connect().status(),
                                         session->execute({"FLUSHALL"}).status(),
                                         session->transact({{"PING"}}).status(),
                                         node.scan("", [](auto, auto) { return true; }),
                                         node.count().status(),
                                         node.flush(),
                                         node.snapshot().status(),
                                         node.compare(node).status(),
                                         node.on_change({}),
                                         node.on_conflict({}),
                                         node.join({.port = 1}),
                                         node.sync(1s),
                                         node.unsent().status(),
                                         node.site_status().status(),
                                         try_open("data").status(),
                                         try_open("other").status(),
                                         node.close()};
    int successes = ::write(socket.get(), "FLUSHALL\r\n", 10) < 0 ? 0 : 1;
    for (const Status& result : results) successes += result.message().contains("forked") ? 0 : 1;
    { const NodeSession destroyed = std::move(*session); }
    { const Node destroyed = std::move(node); }
    return successes;
  };
  EXPECT_EQ(in_child(count_successes), 0);

  for (int i = 0; i < 10; ++i) ASSERT_TRUE(node.put(std::to_string(i), "v").ok());
  EXPECT_EQ(session->execute({"DBSIZE"})->integer, 11);
  ASSERT_TRUE(node.close().ok());
  EXPECT_EQ(*open("data").count(), 11U);
}

TEST_F(EmbeddedFork, AKilledParentKeepsWhatItWroteAfterAChildsPut) {
  const auto parent = [&] {
    Node node = open("data");
    (void)in_child([&] { return node.put("child", "v").ok() ? 1 : 0; });
    for (int i = 0; i < 10; ++i) (void)node.put(std::to_string(i), "v");
    return std::raise(SIGKILL);
  };
  EXPECT_EQ(in_child(parent), -SIGKILL);
  Node node = open("data");
  EXPECT_EQ(*node.count(), 10U);
  EXPECT_EQ(node.execute({"CONFIG", "GET", "appendfsync"})->elements.at(1).text, "always");
}

TEST_F(EmbeddedFork, AChildsExitKeepsItsCodeAndItsOutput) {
  const Node node = open("data");
  const std::string path = dir_ / "output";
  EXPECT_EQ(
      in_child([&] { return std::fputs("unflushed", std::fopen(path.c_str(), "w")) > 0 ? 7 : 1; }),
      7);
  EXPECT_EQ(std::filesystem::file_size(path), 9U);
}

TEST_F(EmbeddedFork, ChildrenOpenNodesOnceTheParentHasClosedItsOwn) {
  ASSERT_TRUE(open("data").put("parent", "v").ok());
  for (const char* const key : {"first", "second"}) {
    const auto write_and_save = [&] {
      Result<Node> node = try_open("data");
      return node.ok() && node->put(key, "v").ok() && node->snapshot().ok() ? 0 : 1;
    };
    EXPECT_EQ(in_child(write_and_save), 0);
  }
  EXPECT_EQ(*open("data").count(), 3U);
}

TEST_F(EmbeddedFork, AChildKeepsNoPortAndNoConnection) {
  uint16_t port = 0;
  uint16_t bus_port = 0;
  { const std::array taken = {loopback_socket(&port), loopback_socket(&bus_port)}; }
  const Config config = {{"port", std::to_string(port)},
                         {"cluster-enabled", "yes"},
                         {"cluster-port", std::to_string(bus_port)}};
  Node node = open("data", config);
  const Descriptor client = loopback_socket(&port);
  std::array<char, 16> bytes{};
  ASSERT_EQ(::write(client.get(), "PING\r\n", 6), 6);
  ASSERT_GT(::read(client.get(), bytes.data(), bytes.size()), 0);

  std::array<int, 2> ends{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()), 0);
  Descriptor ours(ends[0]);
  Descriptor theirs(ends[1]);
  const pid_t child = start_child([&] {
    ours.close();
    (void)!::write(theirs.get(), bytes.data(), 1);
    return static_cast<int>(::read(theirs.get(), bytes.data(), 1));  // until the parent hangs up
  });
  theirs.close();
  ASSERT_GT(::read(ours.get(), bytes.data(), bytes.size()), 0);

  EXPECT_TRUE(node.close().ok());
  pollfd ended{client.get(), POLLRDHUP, 0};
  EXPECT_EQ(::poll(&ended, 1, 10'000), 1);
  const Result<Node> again = try_open("data", config);
  EXPECT_TRUE(again.ok()) << again.status().message();
  ours.close();
  EXPECT_EQ(await_child(child), 0);
}

TEST_F(EmbeddedFork, ASpawnedProgramInheritsNoSocket) {
  uint16_t port = 0;
  uint16_t bus_port = 0;
  { const std::array taken = {loopback_socket(&port), loopback_socket(&bus_port)}; }
  const auto count_sockets = [] {
    // system() runs no handlers for forks.
    // NOLINTNEXTLINE(bugprone-command-processor): the shell is what is tested
    return WEXITSTATUS(std::system("exit $(ls -l /proc/$$/fd | grep -c socket:)"));
  };
  const int before = count_sockets();
  const Node node = open("data", {{"port", std::to_string(port)},
                                  {"unixsocket", dir_ / "socket"},
                                  {"cluster-enabled", "yes"},
                                  {"cluster-port", std::to_string(bus_port)}});
  EXPECT_EQ(count_sockets(), before);
}

}  // namespace
}  // namespace syntropy

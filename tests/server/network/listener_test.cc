// Clients that come when there is no place for them.
#include "server/network/listener.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <chrono>
#include <string>

#include "tests/server/network/resp_peer.h"
#include "tests/server/test_node.h"

namespace syntropy::testing {
namespace {

/// While it lives the process can open nothing.
class NoDescriptorsLeft {
 public:
  NoDescriptorsLeft() {
    EXPECT_EQ(::getrlimit(RLIMIT_NOFILE, &before_), 0);
    const Descriptor next(::dup(STDERR_FILENO));
    rlimit none = before_;
    none.rlim_cur = static_cast<rlim_t>(next.get());
    EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &none), 0);
  }
  ~NoDescriptorsLeft() { EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &before_), 0); }
  NoDescriptorsLeft(const NoDescriptorsLeft&) = delete;
  NoDescriptorsLeft& operator=(const NoDescriptorsLeft&) = delete;

 private:
  rlimit before_{};
};

class ListenerTest : public ::testing::Test {
 protected:
  ListenerTest() {
    Config config;
    config.network.port = 0;
    config.network.unix_socket = path_;
    EXPECT_TRUE(listener_.open(config).ok());
    pool_.start();
  }
  ~ListenerTest() override { pool_.stop(std::chrono::steady_clock::now()); }

  // Lets the listener work until the client has heard something; not for ever.
  void serve(RespPeer& client) {
    for (int i = 0; i < 5 && client.arrived() == RespPeer::Arrived::kNothing; ++i) {
      loop_.run_one();
    }
    EXPECT_NE(client.arrived(), RespPeer::Arrived::kNothing);
  }

  TestNode node_;
  std::atomic<uint64_t> stall_until_us_{0};
  Workers workers_{node_.stats, 1, 1};
  IoPool pool_{1, /*fixed=*/true, node_.context, node_.durability, workers_, stall_until_us_};
  TempDir dir_;
  const std::string path_ = dir_.path() + "/socket";
  boost::asio::io_context loop_;
  Listener listener_{loop_, node_.context, node_.stats.slot(2), pool_};
};

TEST_F(ListenerTest, WithoutADescriptorLeftClientsAreToldAtOnce) {
  RespPeer first(path_);
  RespPeer second(path_);
  {
    const NoDescriptorsLeft none;
    serve(first);
    serve(second);
  }
  EXPECT_EQ(first.read_line(), "-ERR max number of clients reached\r\n");
  EXPECT_EQ(second.read_line(), "-ERR max number of clients reached\r\n");
  EXPECT_EQ(node_.stat(kConnectionsRejected), 2u);

  RespPeer third(path_);
  while (node_.clients.size() == 0) loop_.run_one();
  EXPECT_EQ(third.call("PING"), "+PONG\r\n");
}

}  // namespace
}  // namespace syntropy::testing

#include "server/protocol/client/node_connection.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>

#include <array>
#include <thread>

namespace syntropy {
namespace {

// The test is the server, on a free port of the loopback.
class NodeConnectionTest : public ::testing::Test {
 protected:
  void SetUp() override {
    sockaddr_in bound{};
    bound.sin_family = AF_INET;
    bound.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(bound);
    ASSERT_EQ(::bind(listener_.get(), reinterpret_cast<sockaddr*>(&bound), size), 0);
    ASSERT_EQ(::getsockname(listener_.get(), reinterpret_cast<sockaddr*>(&bound), &size), 0);
    address_.port = ntohs(bound.sin_port);
    address_.timeout_s = 60;
  }

  NodeConnection connect() {
    EXPECT_EQ(::listen(listener_.get(), 1), 0);
    Result<NodeConnection> connection = NodeConnection::open(address_);
    server_ = Descriptor(::accept(listener_.get(), nullptr, nullptr));
    return std::move(*connection);
  }

  void answer(std::string_view bytes) const {
    EXPECT_EQ(::send(server_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL), std::ssize(bytes));
  }

  Descriptor listener_{::socket(AF_INET, SOCK_STREAM, 0)};
  Descriptor server_;
  NodeAddress address_;
};

TEST_F(NodeConnectionTest, RefusalNamesTheAddress) {
  EXPECT_EQ(NodeConnection::open(address_).status().message(),
            "no node answers at " + address_.text() + ": Connection refused");
}

TEST_F(NodeConnectionTest, SilenceTimesOut) {
  NodeConnection connection = connect();
  connection.set_timeout_s(0.01);
  EXPECT_EQ(connection.call({"PING"}).status().message(),
            "the node at " + address_.text() + " does not answer PING: timed out");
}

TEST_F(NodeConnectionTest, ErrorReplyFailsTheCall) {
  NodeConnection connection = connect();
  answer("-ERR no\r\n");
  EXPECT_EQ(connection.call({"PING"}).status().message(),
            "the node at " + address_.text() + " answers PING with: ERR no");
}

TEST_F(NodeConnectionTest, RepliesBeforeTheEndOfTheStreamCount) {
  NodeConnection connection = connect();
  connection.queue({"A"});
  connection.queue({"B"});
  ASSERT_TRUE(connection.flush().ok());
  answer(":1\r\n");
  ::shutdown(server_.get(), SHUT_WR);
  EXPECT_EQ(connection.receive()->integer, 1);
  EXPECT_EQ(connection.receive().status().message(), "it closed the connection");
}

TEST_F(NodeConnectionTest, ServerThatWritesBeforeItReadsIsNotWaitedFor) {
  const std::string large(size_t{32} << 20, 'x');  // more than the sockets hold
  std::jthread server;
  NodeConnection connection = connect();
  server = std::jthread([&] {
    answer("$" + std::to_string(large.size()) + "\r\n" + large + "\r\n");
    std::array<char, 65536> ignored;
    while (::recv(server_.get(), ignored.data(), ignored.size(), 0) > 0) {
    }
  });
  const Result<std::string> echoed = connection.call_text({"ECHO", large});
  ASSERT_TRUE(echoed.ok()) << echoed.status().message();
  EXPECT_TRUE(*echoed == large);
}

}  // namespace
}  // namespace syntropy

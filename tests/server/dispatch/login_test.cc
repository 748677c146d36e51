// Passwords that are wrong, in all the ways in which they can be sent.
#include <gtest/gtest.h>

#include "server/services/clients/login_throttle.h"
#include "tests/server/test_node.h"

namespace syntropy {
namespace {

using namespace testing;  // NOLINT: the vocabulary of these tests

constexpr std::string_view kWrongPass =
    "WRONGPASS invalid username-password pair or user is disabled.";
constexpr int kAtOnce = static_cast<int>(LoginThrottle::kAtOnce);

class LoginTest : public ::testing::Test {
 protected:
  LoginTest() { EXPECT_TRUE(node_.config.set({{"requirepass", "right"}}).ok()); }

  Session& connect(uint64_t network) {
    Session& session = node_.connect();
    session.client().authenticated = false;
    session.client().network = network;
    return session;
  }
  /// The command with a wrong password that nobody has sent yet.
  std::string guess(std::string_view command) {
    return std::string(command) + " wrong" + std::to_string(++guesses_) + "\r\n";
  }
  /// How many wrong ones are answered in a pipeline before it has to wait.
  int answered(Session& session, std::string_view attempt, int attempts) {
    std::string pipeline;
    for (int i = 0; i < attempts; ++i) pipeline += guess(attempt);
    const std::vector<std::string> replies = split_replies(node_.exchange(session, pipeline));
    for (const std::string& reply : replies) EXPECT_EQ(reply, error(kWrongPass));
    return static_cast<int>(replies.size());
  }
  /// What the I/O thread does ten times a second.
  std::string ask_again(Session& session) {
    EXPECT_EQ(session.wait(), Session::Wait::kLogin);
    session.resume();
    return node_.exchange(session, {});
  }
  void next_interval() { node_.clock.advance_ms(LoginThrottle::kIntervalMs); }

  int guesses_ = 0;
  TestNode node_;
  Session& guesser_ = connect(1);
};

TEST_F(LoginTest, APipelineOfGuessesIsSlowedDown) {
  EXPECT_EQ(answered(guesser_, "AUTH", 100), kAtOnce);
  EXPECT_EQ(ask_again(guesser_), "");
  next_interval();
  EXPECT_EQ(ask_again(guesser_), error(kWrongPass));
  EXPECT_EQ(node_.command_totals("auth").calls, uint64_t{kAtOnce} + 1);
}

TEST_F(LoginTest, HelloCountsAsWell) {
  EXPECT_EQ(answered(guesser_, "HELLO 3 AUTH default", 100), kAtOnce);
  EXPECT_EQ(answered(connect(1), "AUTH default", 1), 0);
}

TEST_F(LoginTest, OthersAreNotHeldUp) {
  Session& member = connect(1);
  EXPECT_EQ(node_.exchange(member, "AUTH right\r\n"), kOk);
  answered(guesser_, "AUTH", 100);
  EXPECT_EQ(node_.exchange(member, "SET k 1\r\nAUTH right\r\n"),
            std::string(kOk) + std::string(kOk));
  EXPECT_EQ(node_.exchange(connect(2), "AUTH right\r\n"), kOk);
  EXPECT_EQ(node_.exchange(connect(1), "PING\r\n"), error("NOAUTH Authentication required."));
}

TEST_F(LoginTest, ARightPasswordWaitsForItsAddressAndIsThenTakenAtOnce) {
  answered(guesser_, "AUTH", kAtOnce);
  Session& member = connect(1);
  Session& second = connect(1);
  EXPECT_EQ(node_.exchange(member, "AUTH right\r\nPING\r\n"), "");
  EXPECT_EQ(node_.exchange(second, "HELLO 2 AUTH default right\r\n"), "");
  next_interval();
  EXPECT_EQ(ask_again(member), std::string(kOk) + "+PONG\r\n");
  EXPECT_TRUE(ask_again(second).starts_with("*14\r\n"));
}

TEST_F(LoginTest, ClientsWithOneStalePasswordDelayNobody) {
  for (int i = 0; i < 150; ++i)
    EXPECT_EQ(node_.exchange(connect(1), "AUTH stale\r\n"), error(kWrongPass));
  EXPECT_EQ(node_.exchange(connect(1), "AUTH right\r\n"), kOk);
  EXPECT_EQ(answered(guesser_, "AUTH", 100), kAtOnce - 1);
}

TEST_F(LoginTest, APasswordThatWasOnceRightIsNoGuess) {
  const auto login = [](int number) { return "AUTH former" + std::to_string(number) + "\r\n"; };
  for (int i = 0; i < 150; ++i) {
    ASSERT_TRUE(node_.config.set({{"requirepass", "former" + std::to_string(i)}}).ok());
    EXPECT_EQ(node_.exchange(connect(1), login(i)), kOk);
  }
  ASSERT_TRUE(node_.config.set({{"requirepass", "right"}}).ok());
  for (int i = 0; i < 150; ++i) EXPECT_EQ(node_.exchange(connect(1), login(i)), error(kWrongPass));
  EXPECT_EQ(answered(guesser_, "AUTH", 100), kAtOnce);
}

TEST_F(LoginTest, AStalePasswordDoesNotShowItselfByGoingAhead) {
  EXPECT_EQ(node_.exchange(connect(1), "AUTH stale\r\n"), error(kWrongPass));
  answered(guesser_, "AUTH", 100);
  EXPECT_EQ(node_.exchange(connect(1), "AUTH stale\r\n"), "");
}

TEST_F(LoginTest, ATransactionIsNoWayAround) {
  // It logged in before the password was changed.
  guesser_.client().authenticated = true;
  std::string guesses = "MULTI\r\n";
  for (int i = 0; i < 100; ++i) guesses += guess("AUTH");
  const std::string replies = node_.exchange(guesser_, guesses + "EXEC\r\n");
  const auto count = [&](std::string_view text) {
    int found = 0;
    for (size_t at = 0; (at = replies.find(text, at)) != std::string::npos; ++at) ++found;
    return found;
  };
  EXPECT_EQ(count("-WRONGPASS "), kAtOnce);
  EXPECT_EQ(count("-ERR the password was not checked"), 100 - kAtOnce);

  EXPECT_EQ(node_.exchange(guesser_, "MULTI\r\nAUTH right\r\nEXEC\r\n"),
            std::string(kOk) + std::string(kQueued));
  next_interval();
  EXPECT_EQ(ask_again(guesser_), array({std::string(kOk)}));
}

TEST_F(LoginTest, WithoutAPasswordNobodyGuesses) {
  ASSERT_TRUE(node_.config.set({{"requirepass", ""}}).ok());
  Session& open = node_.connect();
  for (int i = 0; i < 3 * kAtOnce; ++i) {
    EXPECT_TRUE(node_.exchange(open, "AUTH x\r\n").starts_with("-ERR AUTH <password> called"));
  }
}

}  // namespace
}  // namespace syntropy

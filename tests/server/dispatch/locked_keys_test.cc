// Each command of the table waits for a key that a long write has locked, however it is sent.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <string>
#include <vector>

#include "server/commands/table.h"
#include "tests/server/dispatch/spooling_node.h"

namespace syntropy {
namespace {

class LockedKeyTest : public ::testing::Test {
 protected:
  using Request = std::vector<std::string>;

  /// The shortest request for the key "live". All other arguments are 1.
  static Request request_for(const CommandSpec& spec) {
    Request words(static_cast<size_t>(std::abs(spec.arity)), "1");
    const CommandSpec* const container = container_of(spec);
    if (container != nullptr) words[0] = container->name;
    words[container != nullptr ? 1 : 0] = spec.name;
    const std::vector<std::string_view> args(words.begin(), words.end());
    const std::vector<size_t> keys = key_positions(spec, args);
    for (const size_t at : keys) words[at] = "live";
    return keys.empty() ? Request() : words;
  }

  static Request in_script(const std::string& prelude, Request words) {
    words.insert(words.begin(), {"EVAL", prelude + " return redis.pcall(unpack(ARGV))", "0"});
    return words;
  }

  /// Renames a value of the command's type to "live", and returns the reply to the last request.
  std::string reply_after_rename(testing::SpoolingNode& node, std::string_view group,
                                 const std::vector<Request>& requests) {
    node.ask({"DEL", "live"});
    if (group == "stream") {
      for (int i = 1; i <= 20; ++i) node.ask({"XADD", "new", std::to_string(i), "f", "v"});
    } else if (group == "list" || group == "set") {
      node.fill({group == "list" ? "RPUSH" : "SADD", "new"}, 0, 20);
    } else {
      node.fill({group == "hash" ? "HSET" : "ZADD", "new"}, 0, 20, 2);
    }
    EXPECT_EQ(node.ask({"RENAME", "new", "live"}), testing::kOk);
    EXPECT_EQ(node.pending(), &node == &spooling_ ? 1U : 0U) << "only one node locks the key";
    std::string reply;
    for (const Request& words : requests) reply = node.ask(words);
    while (node.step()) {
    }
    return reply;
  }

  void expect_same_reply(const CommandSpec& spec, const std::vector<Request>& requests) {
    const std::string reply = reply_after_rename(spooling_, spec.group, requests);
    const std::string expected = reply_after_rename(plain_, spec.group, requests);
    ASSERT_NE(expected, "");
    // These replies depend on chance, or on how the value is stored.
    if (spec.tips.find("nondeterministic") != std::string_view::npos || spec.name == "usage" ||
        spec.name == "watch-state") {
      EXPECT_EQ(reply.substr(0, 1), expected.substr(0, 1));
      EXPECT_THAT(reply, ::testing::Not(::testing::HasSubstr("a long write")));
    } else {
      EXPECT_EQ(reply, expected);
    }
  }

  testing::SpoolingNode spooling_;
  testing::SpoolingNode plain_{false};
};

TEST_F(LockedKeyTest, EachCommandWaitsAloneInATransactionAndInAScript) {
#ifdef __SANITIZE_THREAD__
  GTEST_SKIP() << "the stack traces that this sanitizer keeps of it take more than 20 GB";
#endif
  size_t commands = 0;
  for (const CommandSpec* spec : all_commands_and_subcommands()) {
    // MIGRATE would connect to a host. The keys of the others are channels.
    if (spec->name == "migrate" || spec->group == "pubsub") continue;
    const Request words = request_for(*spec);
    if (words.empty()) continue;
    SCOPED_TRACE(testing::request(words));
    ++commands;
    const Request script = in_script("", words);
    const Request long_script = in_script("redis.call('SCAN', 0)", words);
    expect_same_reply(*spec, {words});
    expect_same_reply(*spec, {script});
    expect_same_reply(*spec, {long_script});
    expect_same_reply(*spec, {{"MULTI"}, words, {"EXEC"}});
    expect_same_reply(*spec, {{"MULTI"}, {"DBSIZE"}, words, {"EXEC"}});
    expect_same_reply(*spec, {{"MULTI"}, long_script, {"EXEC"}});
    expect_same_reply(*spec, {{"MULTI"}, {"DBSIZE"}, script, {"EXEC"}});
  }
  EXPECT_GT(commands, 150U);
}

}  // namespace
}  // namespace syntropy

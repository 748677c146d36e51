// RENAME, COPY, MOVE and RESTORE keep a value whole, with its expiry, for every type and size.
#include <algorithm>
#include <string>
#include <tuple>
#include <vector>

#include "tests/server/commands/command_fixture.h"

namespace syntropy {
namespace {

struct MovedType {
  const char* name;
  std::vector<std::string> add;  // one element to the key "k"; # stands for its number
  const char* read;              // everything; % stands for the key
  bool has_order = true;
};

const MovedType kMovedTypes[] = {
    {"String", {"APPEND", "k", std::string(60, '#')}, "GET %"},
    {"Hash", {"HSET", "k", "f#", "v#"}, "HGETALL %", false},
    {"Set", {"SADD", "k", "#"}, "SORT %"},
    {"List", {"LPUSH", "k", "#"}, "LRANGE % 0 -1"},
    {"SortedSet", {"ZADD", "k", "-#.5", "m#"}, "ZRANGE % 0 -1 WITHSCORES"},
    {"Stream", {"XADD", "k", "#-1", "f", "#"}, "XRANGE % - +"},
};

std::string with_word(std::string text, char mark, const std::string& word) {
  for (size_t at = 0; (at = text.find(mark, at)) != text.npos;) text.replace(at, 1, word);
  return text;
}

class KeyMoves : public CommandFixture, public ::testing::WithParamInterface<std::tuple<int, int>> {
 protected:
  void SetUp() override {
    client_.db = 3;
    for (int i = 1; i <= std::get<1>(GetParam()); ++i) {
      std::vector<std::string> args = type().add;
      for (std::string& arg : args) arg = with_word(arg, '#', std::to_string(i));
      ASSERT_NE(run_args(args).front(), '-');
    }
    ASSERT_EQ(show("PEXPIRE k 5000"), "1");
    before_ = read("k");
  }

  static const MovedType& type() { return kMovedTypes[std::get<0>(GetParam())]; }
  std::string read(const std::string& key) {
    std::string shown = show(with_word(type().read, '%', key));
    if (!type().has_order) std::ranges::sort(shown);
    return shown;
  }
  void expect_whole(const std::string& key) {
    EXPECT_EQ(read(key), before_);
    EXPECT_EQ(ttl_ms(key), 5000);
  }

  std::string before_;
};

INSTANTIATE_TEST_SUITE_P(Commands, KeyMoves,
                         ::testing::Combine(::testing::Range(0, int{std::size(kMovedTypes)}),
                                            ::testing::Values(3, 550)),
                         [](const auto& test) {
                           return kMovedTypes[std::get<0>(test.param)].name +
                                  std::to_string(std::get<1>(test.param));
                         });

TEST_P(KeyMoves, RenameReplacesTheTargetWithValueAndExpiry) {
  run("HSET to old 1");
  EXPECT_EQ(show("RENAME k to"), "OK");
  expect_whole("to");
  EXPECT_EQ(ttl_ms("k"), -2);
}

TEST_P(KeyMoves, ACopyIsWholeAndOutlivesItsSource) {
  EXPECT_EQ(show("COPY k to"), "1");
  expect_whole("k");
  run("DEL k");
  expect_whole("to");
}

TEST_P(KeyMoves, MoveTakesItToTheOtherDatabase) {
  EXPECT_EQ(show("MOVE k 1"), "1");
  EXPECT_EQ(ttl_ms("k"), -2);
  client_.db = 1;
  expect_whole("k");
}

TEST_P(KeyMoves, RestoreBringsBackWhatWasDumped) {
  EXPECT_EQ(run_args({"RESTORE", "to", "5000", show("DUMP k")}), kOkReply);
  expect_whole("to");
}

TEST_P(KeyMoves, AWriteKeepsTheExpiryAndNothingOutlivesIt) {
  std::vector<std::string> args = type().add;
  for (std::string& arg : args) arg = with_word(arg, '#', "999");
  run_args(args);
  EXPECT_EQ(ttl_ms("k"), 5000);
  advance_ms(5001);
  run_args(args);
  EXPECT_EQ(ttl_ms("k"), -1);
  args[1] = "fresh";
  run_args(args);
  EXPECT_EQ(read("k"), read("fresh"));
}

}  // namespace
}  // namespace syntropy

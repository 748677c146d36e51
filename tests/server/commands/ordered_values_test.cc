// Lists and sorted sets, in one row and spread over many. tests/e2e/ordered_types_test.py compares
// random commands with Redis; these are the results that applications rely on most.
#include <string>

#include "tests/server/commands/command_fixture.h"

namespace syntropy {
namespace {

// The parameter: whether the values are spread.
class OrderedValues : public CommandFixture, public ::testing::WithParamInterface<bool> {
 protected:
  void SetUp() override {
    run("RPUSH l a b a c a");
    run("ZADD z 1 a 2 b 2 c 4 d");
    if (!GetParam()) return;
    // A value stays spread when it shrinks.
    const std::string filler(PartLimits().collection_bytes, 'f');
    run_args({"RPUSH", "l", filler});
    run_args({"ZADD", "z", "9", filler});
    run("LTRIM l 0 4");
    run("ZREMRANGEBYSCORE z 9 9");
  }

  std::string list() { return show("LRANGE l 0 -1"); }
  std::string members(const std::string& key = "z") {
    return show("ZRANGE " + key + " 0 -1 WITHSCORES");
  }
};

INSTANTIATE_TEST_SUITE_P(Commands, OrderedValues, ::testing::Bool(),
                         [](const auto& test) { return test.param ? "Spread" : "OneRow"; });

TEST_P(OrderedValues, PushesAndPopsUseTheirEnds) {
  EXPECT_EQ(show("LPUSH l x y"), "7");
  EXPECT_EQ(show("RPOP l 2"), "[a c]");
  EXPECT_EQ(show("LMPOP 2 absent l LEFT COUNT 3"), "[l [y x a]]");
  EXPECT_EQ(show("LPOP l 9"), "[b a]");
  EXPECT_EQ(show("RPUSHX l x"), "0");
  EXPECT_EQ(show("EXISTS l"), "0");
}

TEST_P(OrderedValues, LremTakesSoManyFromTheEndThatItsSignNames) {
  EXPECT_EQ(show("LREM l -2 a"), "2");
  EXPECT_EQ(list(), "[a b c]");
}

TEST_P(OrderedValues, LtrimKeepsItsRange) {
  EXPECT_EQ(show("LTRIM l 1 -2"), "OK");
  EXPECT_EQ(list(), "[b a c]");
}

TEST_P(OrderedValues, LinsertAndLsetChangeOnePlace) {
  EXPECT_EQ(show("LINSERT l AFTER b x"), "6");
  EXPECT_EQ(show("LSET l -2 y"), "OK");
  EXPECT_EQ(list(), "[a b x a y a]");
  EXPECT_EQ(show("LPOS l a RANK -1 COUNT 2"), "[5 3]");
}

TEST_P(OrderedValues, InsertionsBetweenTheLastTwoKeepTheOrder) {
  std::string left = "a", right = "b a c a";
  for (int i = 0; i < 150; ++i) {
    const std::string pivot = i == 0 ? "b" : std::to_string(i - 1), added = std::to_string(i);
    run("LINSERT l " + std::string(i % 2 == 0 ? "BEFORE " : "AFTER ") + pivot + " " + added);
    if (i % 2 == 0) left += " " + added;
    if (i % 2 == 1) right = added + " " + right;
  }
  EXPECT_EQ(list(), "[" + left + " " + right + "]");
}

TEST_P(OrderedValues, LmoveLosesNoElementAndDoublesNone) {
  run("SET text v");
  EXPECT_THAT(show("LMOVE l text LEFT LEFT"), ::testing::StartsWith("WRONGTYPE"));
  EXPECT_EQ(show("LMOVE l l LEFT RIGHT"), "a");
  EXPECT_EQ(show("LMOVE l other LEFT RIGHT"), "b");
  EXPECT_EQ(list(), "[a c a a]");
  EXPECT_EQ(show("LRANGE other 0 -1"), "[b]");
}

TEST_P(OrderedValues, ZaddObeysItsConditions) {
  EXPECT_EQ(show("ZADD z GT CH 0 a 3 b"), "1");
  EXPECT_EQ(show("ZADD z LT CH 9 c 0 d"), "1");
  EXPECT_EQ(show("ZADD z NX 9 a 7 e"), "1");
  EXPECT_EQ(show("ZADD z XX 9 f"), "0");
  EXPECT_EQ(members(), "[d 0 a 1 c 2 b 3 e 7]");
}

TEST_P(OrderedValues, AnOpenBoundLeavesItsScoreOut) {
  EXPECT_EQ(show("ZRANGE z (4 (1 BYSCORE REV"), "[c b]");
  EXPECT_EQ(show("ZREMRANGEBYSCORE z -inf (2"), "1");
  EXPECT_EQ(members(), "[b 2 c 2 d 4]");
}

TEST_P(OrderedValues, ZpopTakesFromItsEnd) {
  EXPECT_EQ(show("ZPOPMIN z 2"), "[a 1 b 2]");
  EXPECT_EQ(show("ZPOPMAX z"), "[d 4]");
  EXPECT_EQ(show("ZRANK z c"), "0");
}

TEST_P(OrderedValues, AStoredResultReplacesTheTargetAndItsExpiry) {
  run("ZADD other 10 a 10 x");
  run("PEXPIRE other 5000");
  EXPECT_EQ(show("ZINTERSTORE other 2 z other WEIGHTS 2 1"), "1");
  EXPECT_EQ(members("other"), "[a 12]");
  EXPECT_EQ(ttl_ms("other"), -1);
  EXPECT_EQ(show("ZRANGESTORE other z 9 10"), "0");
  EXPECT_EQ(show("EXISTS other"), "0");
}

}  // namespace
}  // namespace syntropy

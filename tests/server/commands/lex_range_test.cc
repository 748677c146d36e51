// BYLEX in sorted sets whose members have several scores.
#include "tests/server/commands/command_fixture.h"

namespace syntropy {
namespace {

class LexRanges : public CommandFixture {
 protected:
  static std::string members(const std::vector<std::string>& names) {
    std::vector<std::string> elements;
    for (const std::string& name : names) elements.push_back(bulk(name));
    return array(elements);
  }
};

TEST_F(LexRanges, AllCommandsSeeAllScores) {
  run("ZADD z 1 a 2 b 3 c 4 d");
  EXPECT_EQ(run("ZRANGE z [b [c BYLEX"), members({"b", "c"}));
  EXPECT_EQ(run("ZRANGE z (d (a BYLEX REV"), members({"c", "b"}));
  EXPECT_EQ(run("ZRANGEBYLEX z (a + LIMIT 1 1"), members({"c"}));
  EXPECT_EQ(run("ZREVRANGEBYLEX z [c -"), members({"c", "b", "a"}));
  EXPECT_EQ(run("ZLEXCOUNT z [bb [z"), integer(2));
  EXPECT_EQ(run("ZLEXCOUNT z [c [b"), integer(0));
  EXPECT_EQ(run("ZRANGESTORE y z [b [c BYLEX"), integer(2));
  EXPECT_EQ(run("ZREMRANGEBYLEX z [d +"), integer(1));
  EXPECT_EQ(run("ZRANGE z 0 -1"), members({"a", "b", "c"}));
}

TEST_F(LexRanges, ALargeSetIsBisected) {
  std::vector<std::string> add = {"ZADD", "z"};
  for (int i = 100; i < 400; ++i) add.insert(add.end(), {std::to_string(i / 7), std::to_string(i)});
  run_args(add);
  for (int i = 100; i < 400; i += 13) {
    EXPECT_EQ(run("ZLEXCOUNT z - [" + std::to_string(i)), integer(i - 99));
    EXPECT_EQ(run("ZLEXCOUNT z (" + std::to_string(i) + " +"), integer(399 - i));
  }
  EXPECT_EQ(run("ZREVRANGEBYLEX z (302 [300"), members({"301", "300"}));
  run("ZADD z 35 stray");
  EXPECT_EQ(run("ZREMRANGEBYLEX z [110 (390"), integer(280));
  EXPECT_EQ(run("ZSCORE z stray"), bulk("35"));
}

}  // namespace
}  // namespace syntropy

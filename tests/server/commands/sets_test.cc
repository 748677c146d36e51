// What redis-server answers is compared in tests/e2e/differential; this is what it doesn't show.
#include "server/execution/command.h"
#include "tests/server/commands/command_fixture.h"

namespace syntropy {
namespace {

class SetsTest : public CommandFixture {};

TEST_F(SetsTest, MembersComeAndGo) {
  EXPECT_EQ(run("SADD s a b a"), integer(2));
  EXPECT_EQ(run("SADD s b c"), integer(1));
  EXPECT_EQ(run("SMISMEMBER s a x c"), array({integer(1), integer(0), integer(1)}));
  EXPECT_EQ(run("SREM s a x a"), integer(1));
  EXPECT_EQ(run("SMEMBERS s"), array({bulk("b"), bulk("c")}));
  EXPECT_EQ(run("SREM s b c"), integer(2));
  EXPECT_EQ(run("EXISTS s"), integer(0));
}

TEST_F(SetsTest, AddingWhatIsThereWritesNothing) {
  run("SADD s a");
  const uint64_t before = fingerprint("s");
  EXPECT_EQ(run("SADD s a"), integer(0));
  EXPECT_EQ(fingerprint("s"), before);
}

TEST_F(SetsTest, ARandomMemberIsOneOfThem) {
  run("SADD s a b c");
  for (int i = 0; i < 20; ++i) {
    const std::string member = run("SRANDMEMBER s");
    EXPECT_TRUE(member == bulk("a") || member == bulk("b") || member == bulk("c")) << member;
  }
  const std::string popped = run("SPOP s");
  EXPECT_EQ(run("SCARD s"), integer(2));
  EXPECT_EQ(run("SISMEMBER s " + popped.substr(4, 1)), integer(0));
  EXPECT_EQ(run("SPOP s 1").substr(0, 4), "*1\r\n");
  EXPECT_EQ(run("SPOP s 9").substr(0, 4), "*1\r\n");
  EXPECT_EQ(run("SPOP s"), kNull);
}

TEST_F(SetsTest, SetsAreComparedAndStored) {
  run("SADD a 1 2 3 4");
  run("SADD b 3 4 5");
  run("SADD c 4 6");
  EXPECT_EQ(run("SINTER a b c"), array({bulk("4")}));
  EXPECT_EQ(run("SDIFF a b nosuch"), array({bulk("1"), bulk("2")}));
  EXPECT_EQ(run("SUNION b c"), array({bulk("3"), bulk("4"), bulk("5"), bulk("6")}));
  EXPECT_EQ(run("SINTERCARD 2 a b LIMIT 1"), integer(1));
  EXPECT_EQ(run("SUNIONSTORE a a c"), integer(5));
  EXPECT_EQ(run("SCARD a"), integer(5));
  EXPECT_EQ(run("SINTERSTORE a a nosuch"), integer(0));
  EXPECT_EQ(run("EXISTS a"), integer(0));
  run("SET b text");
  EXPECT_EQ(run("SUNION c b"), error(kWrongType));
  EXPECT_EQ(run("SDIFFSTORE b c"), integer(2));
  EXPECT_EQ(run("TYPE b"), "+set\r\n");
}

TEST_F(SetsTest, AMemberMovesOnlyWhereThereIsASet) {
  run("SADD a 1 2");
  run("SET text x");
  EXPECT_EQ(run("SMOVE a text 1"), error(kWrongType));
  EXPECT_EQ(run("SMOVE a b 1"), integer(1));
  EXPECT_EQ(run("SMOVE a b 1"), integer(0));
  EXPECT_EQ(run("SMOVE a b 2"), integer(1));
  EXPECT_EQ(run("EXISTS a"), integer(0));
  EXPECT_EQ(run("SMEMBERS b"), array({bulk("1"), bulk("2")}));
}

TEST_F(SetsTest, ScansMatchAndAnswerAllAtOnce) {
  run("SADD s ab ac b");
  EXPECT_EQ(run("SSCAN s 0 MATCH a* COUNT 1"), array({bulk("0"), array({bulk("ab"), bulk("ac")})}));
  run("HSET h ab 1 b 2");
  EXPECT_EQ(run("HSCAN h 0 MATCH a*"), array({bulk("0"), array({bulk("ab"), bulk("1")})}));
  EXPECT_EQ(run("HSCAN h 0 NOVALUES"), array({bulk("0"), array({bulk("ab"), bulk("b")})}));
  EXPECT_EQ(run("SSCAN s 0 NOVALUES"), error("ERR NOVALUES option can only be used in HSCAN"));
}

}  // namespace
}  // namespace syntropy

// What redis-server answers is compared in tests/e2e/differential; this is what it doesn't show.
#include "server/execution/command.h"
#include "storage/row/collection_edit.h"
#include "tests/server/commands/command_fixture.h"

namespace syntropy {
namespace {

using ::testing::HasSubstr;

class HashesTest : public CommandFixture {};

TEST_F(HashesTest, FieldsAreSetReadAndRemoved) {
  EXPECT_EQ(run("HSET h a 1 b 2 a 3"), integer(2));
  EXPECT_EQ(run("HGETALL h"), array({bulk("a"), bulk("3"), bulk("b"), bulk("2")}));
  EXPECT_EQ(run("HMGET h b nosuch a"), array({bulk("2"), std::string(kNull), bulk("3")}));
  EXPECT_EQ(run("HDEL h a nosuch a"), integer(1));
  EXPECT_EQ(run("HLEN h"), integer(1));
  EXPECT_EQ(run("HDEL h b"), integer(1));
  EXPECT_EQ(run("EXISTS h"), integer(0));
  EXPECT_EQ(run("TYPE h"), "+none\r\n");
}

TEST_F(HashesTest, ManyFieldsAreFoundByName) {
  std::vector<std::string> args = {"HSET", "h"};
  std::vector<std::string> asked = {"HMGET", "h"};
  std::vector<std::string> values;
  for (int i = 0; i < 600; ++i) {
    args.insert(args.end(), {"field" + std::to_string(i), std::to_string(i)});
    asked.push_back("field" + std::to_string(599 - i));
    values.push_back(bulk(std::to_string(599 - i)));
  }
  EXPECT_EQ(run_args(args), integer(600));
  EXPECT_EQ(run_args(asked), array(values));
  EXPECT_EQ(run("OBJECT ENCODING h"), bulk("hashtable"));
}

TEST_F(HashesTest, AnIncrementKeepsTheExpiryOfItsField) {
  run("HSET h n 5");
  run("HPEXPIRE h 1000 FIELDS 1 n");
  EXPECT_EQ(run("HINCRBY h n 2"), integer(7));
  EXPECT_EQ(run("HPTTL h FIELDS 1 n"), array({integer(1000)}));
  EXPECT_EQ(run("HINCRBYFLOAT h n 0.5"), bulk("7.5"));
  EXPECT_EQ(run("HPTTL h FIELDS 1 n"), array({integer(1000)}));
  run("HSET h n 1");
  EXPECT_EQ(run("HPTTL h FIELDS 1 n"), array({integer(-1)}));
}

TEST_F(HashesTest, TheKeysExpiryOutlivesWritesAndNotItsLastField) {
  run("HSET h a 1");
  run("PEXPIRE h 1000");
  run("HSET h b 2");
  EXPECT_EQ(run("PTTL h"), integer(1000));
  run("HDEL h a b");
  run("HSET h c 3");
  EXPECT_EQ(run("PTTL h"), integer(-1));
  run("PEXPIRE h 1000");
  advance_ms(1001);
  EXPECT_EQ(run("HGETALL h"), array({}));
  run("HSET h d 4");
  EXPECT_EQ(run("HGETALL h"), array({bulk("d"), bulk("4")}));
}

TEST_F(HashesTest, CopiesStandForThemselves) {
  run("HSET h a 1 b 2");
  run("HINCRBY h a 1");
  run("PEXPIRE h 5000");
  EXPECT_EQ(run("COPY h copy"), integer(1));
  run("HSET h a 9");
  EXPECT_EQ(run("HGETALL copy"), array({bulk("a"), bulk("2"), bulk("b"), bulk("2")}));
  EXPECT_EQ(run("PTTL copy"), integer(5000));
  EXPECT_EQ(run("RENAME copy moved"), kOkReply);
  EXPECT_EQ(run("HGET moved b"), bulk("2"));
  EXPECT_EQ(run("EXISTS copy"), integer(0));
}

TEST_F(HashesTest, AFieldMayBeAsLongAsAString) {
  run("HSET h a 1");
  EXPECT_EQ(run_args({"HSET", "h", "b", std::string(2'000'000, 'x')}), integer(1));
  EXPECT_EQ(run("HSTRLEN h b"), integer(2'000'000));
  EXPECT_EQ(run("HGET h a"), bulk("1"));
}

TEST_F(HashesTest, RandomFieldsAreThoseThatThereAre) {
  run("HSET h a 1 b 2 c 3");
  EXPECT_EQ(run("HRANDFIELD h 5").substr(0, 4), "*3\r\n");
  EXPECT_EQ(run("HRANDFIELD h 2 WITHVALUES").substr(0, 4), "*4\r\n");
  EXPECT_EQ(run("HRANDFIELD h -7").substr(0, 4), "*7\r\n");
  EXPECT_EQ(run("HRANDFIELD h -9223372036854770000"), error("ERR value is out of range"));
  EXPECT_EQ(run("HRANDFIELD nosuch"), kNull);
}

// --- fields that expire --------------------------------------------------------------------------

TEST_F(HashesTest, FieldsExpireOneByOneAndTheKeyWithTheLast) {
  run("HSET h a 1 b 2");
  EXPECT_EQ(run("HPEXPIRE h 100 FIELDS 2 a nosuch"), array({integer(1), integer(-2)}));
  EXPECT_EQ(run("HPTTL h FIELDS 3 a b nosuch"), array({integer(100), integer(-1), integer(-2)}));
  EXPECT_EQ(run("PTTL h"), integer(-1));
  advance_ms(100);
  EXPECT_EQ(run("HGETALL h"), array({bulk("b"), bulk("2")}));
  EXPECT_EQ(run("HLEN h"), integer(1));
  EXPECT_EQ(run("HTTL h FIELDS 1 a"), array({integer(-2)}));
  run("HPEXPIRE h 100 FIELDS 1 b");
  advance_ms(100);
  EXPECT_EQ(run("EXISTS h"), integer(0));
  EXPECT_EQ(run("DBSIZE"), integer(0));
  EXPECT_EQ(run("HSET h a 1"), integer(1));
}

TEST_F(HashesTest, ExpiryConditionsAreRedis) {
  run("HSET h a 1 b 2");
  const auto expire = [&](const std::string& ms, const std::string& condition) {
    return run("HPEXPIRE h " + ms + " " + condition + " FIELDS 1 a");
  };
  EXPECT_EQ(expire("100", "XX"), array({integer(0)}));
  EXPECT_EQ(expire("100", "GT"), array({integer(0)}));
  EXPECT_EQ(expire("100", "LT"), array({integer(1)}));
  EXPECT_EQ(expire("200", "NX"), array({integer(0)}));
  EXPECT_EQ(expire("200", "LT"), array({integer(0)}));
  EXPECT_EQ(expire("200", "GT"), array({integer(1)}));
  EXPECT_EQ(run("HPERSIST h FIELDS 3 a b c"), array({integer(1), integer(-1), integer(-2)}));
  EXPECT_EQ(run("HEXPIRE h 0 FIELDS 2 a a"), array({integer(2), integer(-2)}));
  EXPECT_EQ(run("HGETALL h"), array({bulk("b"), bulk("2")}));
}

TEST_F(HashesTest, TimesAreToldInEveryForm) {
  run("HSET h a 1");
  run("HPEXPIREAT h 1800000000500 FIELDS 1 a");
  EXPECT_EQ(run("HPEXPIRETIME h FIELDS 1 a"), array({integer(1'800'000'000'500)}));
  EXPECT_EQ(run("HEXPIRETIME h FIELDS 1 a"), array({integer(1'800'000'001)}));
  run("HEXPIREAT h 1800000000 FIELDS 1 a");
  EXPECT_EQ(run("HPEXPIRETIME h FIELDS 1 a"), array({integer(1'800'000'000'000)}));
  run("HEXPIRE h 10 FIELDS 1 a");
  EXPECT_EQ(run("HTTL h FIELDS 1 a"), array({integer(10)}));
}

TEST_F(HashesTest, BadFieldsArgumentsAreRefusedAsInRedis) {
  const std::string missing =
      error("ERR Mandatory argument FIELDS is missing or not at the right position");
  const std::string unequal =
      error("ERR The `numfields` parameter must match the number of arguments");
  EXPECT_EQ(run("HTTL h COUNT 1 a"), missing);
  EXPECT_EQ(run("HTTL h FIELDS 2 a"), unequal);
  EXPECT_EQ(run("HTTL h FIELDS 0 a"), error("ERR Number of fields must be a positive integer"));
  EXPECT_EQ(run("HEXPIRE h 1 FIELDS x a"),
            error("ERR Parameter `numFields` should be greater than 0"));
  EXPECT_EQ(run("HEXPIRE h -1 FIELDS 1 a"), error("ERR invalid expire time, must be >= 0"));
  EXPECT_EQ(run("HEXPIRE h 999999999999999 FIELDS 1 a"),
            error("ERR invalid expire time in 'hexpire' command"));
  EXPECT_EQ(run("HEXPIRE h x FIELDS 1 a"), error(kNotInteger));
}

TEST_F(HashesTest, HgetdelAndHgetexAnswerWhatWasThere) {
  run("HSET h a 1 b 2 c 3");
  EXPECT_EQ(run("HGETDEL h FIELDS 3 a a nosuch"),
            array({bulk("1"), std::string(kNull), std::string(kNull)}));
  EXPECT_EQ(run("HGETEX h PX 500 FIELDS 1 b"), array({bulk("2")}));
  EXPECT_EQ(run("HPTTL h FIELDS 2 b c"), array({integer(500), integer(-1)}));
  EXPECT_EQ(run("HGETEX h PERSIST FIELDS 1 b"), array({bulk("2")}));
  EXPECT_EQ(run("HPTTL h FIELDS 1 b"), array({integer(-1)}));
  EXPECT_EQ(run("HGETEX h EXAT 1 FIELDS 1 b"), array({bulk("2")}));
  EXPECT_EQ(run("HGETEX h FIELDS 2 b c"), array({std::string(kNull), bulk("3")}));
}

TEST_F(HashesTest, HsetexSetsAllOrNone) {
  EXPECT_EQ(run("HSETEX h FXX FIELDS 1 a 1"), integer(0));
  EXPECT_EQ(run("HSETEX h FNX PX 500 FIELDS 2 a 1 b 2"), integer(1));
  EXPECT_EQ(run("HSETEX h FNX FIELDS 2 b 9 c 9"), integer(0));
  EXPECT_EQ(run("HSETEX h FXX KEEPTTL FIELDS 1 a 3"), integer(1));
  EXPECT_EQ(run("HPTTL h FIELDS 1 a"), array({integer(500)}));
  EXPECT_EQ(run("HSETEX h FIELDS 1 a 4"), integer(1));
  EXPECT_EQ(run("HPTTL h FIELDS 1 a"), array({integer(-1)}));
  EXPECT_EQ(run("HGETALL h"), array({bulk("a"), bulk("4"), bulk("b"), bulk("2")}));
  EXPECT_EQ(run("HSETEX h EX 1 PX 1 FIELDS 1 a 1"),
            error("ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"));
  EXPECT_EQ(run("HSETEX h FNX FXX FIELDS 1 a 1"),
            error("ERR Only one of FXX or FNX arguments can be specified"));
  EXPECT_EQ(run("HSETEX h FOO FIELDS 1 a 1"), error("ERR unknown argument: FOO"));
  EXPECT_EQ(run("HSETEX h FIELDS 2 a 1"),
            error("ERR wrong number of arguments for 'hsetex' command"));
}

}  // namespace
}  // namespace syntropy

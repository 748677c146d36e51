// Short requests that ask for much memory, and the memory that a key takes.
#include "tests/server/commands/command_fixture.h"

namespace syntropy {
namespace {

class Limits : public CommandFixture {
 protected:
  static std::vector<std::string> with(std::vector<std::string> args, size_t times,
                                       const std::string& word) {
    args.insert(args.end(), times, word);
    return args;
  }

  const std::string large_ = std::string(200'000, 'x');
};

TEST_F(Limits, ANameThatIsRepeatedCannotMultiplyAReplyWithoutBound) {
  constexpr size_t kTimes = 10'000;
  run_args({"SET", "s", large_});
  run_args({"HSET", "h", "f", large_});
  run_args({"XADD", "x", "1-1", "f", large_});
  run("XGROUP CREATE x g 0");
  run("XREADGROUP GROUP g c STREAMS x >");
  const std::string pending = run("XPENDING x g - + 1");
  for (const std::vector<std::string>& request :
       {with({"MGET"}, kTimes, "s"), with({"HMGET", "h"}, kTimes, "f"),
        with({"HGETEX", "h", "EX", "9", "FIELDS", std::to_string(kTimes)}, kTimes, "f"),
        with(with({"XREAD", "STREAMS"}, kTimes, "x"), kTimes, "0"),
        with(with({"XREADGROUP", "GROUP", "g", "c", "STREAMS"}, kTimes, "x"), kTimes, "0"),
        with({"XCLAIM", "x", "g", "other", "0"}, kTimes, "1-1"),
        with({"COMMAND", "DOCS"}, 10 * kTimes, "client")}) {
    EXPECT_EQ(run_args(request).substr(0, 80),
              error("ERR the reply would repeat more than 512 MiB; give each name only once"))
        << request[0];
  }
  EXPECT_EQ(run("HTTL h FIELDS 1 f"), array({integer(-1)}));
  EXPECT_EQ(run("XPENDING x g - + 1"), pending);
  EXPECT_GT(run_args(with({"MGET"}, 100, "s")).size(), 100 * large_.size());
}

TEST_F(Limits, RandomFieldsCountOnlyWhatIsReplied) {
  run_args({"HSET", "h", "f", large_});
  EXPECT_EQ(run("HRANDFIELD h -5000"), array(std::vector<std::string>(5000, bulk("f"))));
  EXPECT_EQ(run("HRANDFIELD h -5000 WITHVALUES"), error("ERR value is out of range"));
}

TEST_F(Limits, AFieldThatWouldOverflowKeepsItsValue) {
  run("HSET h n 9223372036854775807 text x");
  EXPECT_EQ(run("HINCRBY h n 1"), error("ERR increment or decrement would overflow"));
  EXPECT_EQ(run("HINCRBY h text 1"), error("ERR hash value is not an integer"));
  EXPECT_EQ(show("HMGET h n text"), "[9223372036854775807 x]");
}

TEST_F(Limits, AFewDrawsFromALargeSetAreLivingMembers) {
  for (int i = 0; i < 2000; ++i) run("SADD s " + std::to_string(i));
  for (int i = 0; i < 2000; i += 2) run("SREM s " + std::to_string(i));
  for (int round = 0; round < 50; ++round) {
    const std::string drawn = show("SRANDMEMBER s -3");
    EXPECT_EQ(show("SMISMEMBER s " + drawn.substr(1, drawn.size() - 2)), "[1 1 1]") << drawn;
  }
}

TEST_F(Limits, ASetThatIsNamedAgainChangesNoResult) {
  run("SADD a 1 2");
  run("SADD b 2 3");
  EXPECT_EQ(run("SUNION a a a a a a b b"), array({bulk("1"), bulk("2"), bulk("3")}));
  EXPECT_EQ(run("SDIFF a b b b b b b"), array({bulk("1")}));
  EXPECT_EQ(run("SDIFF a b b b b b a"), array({}));
}

TEST_F(Limits, MemoryUsageWithSamples0ReadsEveryElement) {
  const auto usage = [this](const std::string& key, const std::string& samples) {
    return std::stoll(run_args({"MEMORY", "USAGE", key, "SAMPLES", samples}).substr(1));
  };
  std::vector<std::string> hash = {"HSET", "h"};
  for (int i = 0; i < 1000; ++i) hash.insert(hash.end(), {std::to_string(i), "v"});
  run_args(hash);
  run_args(with({"RPUSH", "l"}, 1000, "v"));
  const int64_t of_hash = usage("h", "0");
  const int64_t of_list = usage("l", "0");
  run_args({"HSET", "h", "500", large_ + "v"});
  run_args({"LSET", "l", "500", large_ + "v"});
  EXPECT_EQ(usage("h", "0") - of_hash, 200'000);
  EXPECT_EQ(usage("l", "0") - of_list, 200'000);
  EXPECT_EQ(usage("l", "1000"), usage("l", "0"));
  EXPECT_LT(usage("l", "5"), of_list + 100'000);
}

}  // namespace
}  // namespace syntropy

// Values at their limits, and the memory that a key takes. dispatch/budget_test.cc has the requests that
// ask for too much.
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

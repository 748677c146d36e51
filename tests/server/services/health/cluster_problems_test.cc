#include "server/services/health/cluster_problems.h"

#include <gtest/gtest.h>

#include "server/services/health/lost_majority.h"

namespace syntropy {
namespace {

NodeReport answer_of(const std::string& host, std::string_view info) {
  NodeReport report;
  report.member.host = host;
  report.member.port = 1;
  report.info = parse_info(info);
  return report;
}

std::string merged_kinds(const std::vector<NodeReport>& reports) {
  std::string kinds;
  for (const HealthProblem& problem : cluster_problems(reports))
    kinds += problem.kind + "@" + problem.node + " ";
  return kinds;
}

TEST(ClusterProblems, AProblemOfAnyNodeIsListedOnceAndTheWorstFirst) {
  const std::string behind = "problems:1\nproblem0:level=warning,kind=not-following,node=b:1\n";
  EXPECT_EQ(merged_kinds({answer_of("a", "problems:0")}), "");
  EXPECT_EQ(merged_kinds({answer_of("a", behind), answer_of("b", behind),
                          answer_of("c", "problems:1\nproblem0:level=critical,kind=x,node=c:1")}),
            "x@c:1 not-following@b:1 ");
}

TEST(ClusterProblems, AMemberThatIsDownIsOneProblem) {
  const std::string down = "problems:3\nproblem0:level=warning,kind=node-down,node=c:1\n";
  const NodeReport primary = answer_of(
      "a",
      down +
          "problem1:level=warning,kind=seed-unreachable,node=a:1\n"
          "problem2:level=warning,kind=no-margin,node=a:1\nproblem2_title:missing: c:1 (id)\n");
  const NodeReport replica =
      answer_of("b", down + "problem1:level=warning,kind=seed-unreachable,node=b:1\n");
  EXPECT_EQ(merged_kinds({primary, replica, answer_of("c", "")}), "node-down@c:1 ");
  EXPECT_TRUE(cluster_problems({primary})[0].title.ends_with("if one more member fails"));
}

TEST(ClusterProblems, ANodeThatDoesNotAnswerIsNotOk) {
  NodeReport silent = answer_of("b", "");
  silent.error = "timed out";
  EXPECT_EQ(merged_kinds({answer_of("a", "problems:0"), silent}), "unreachable@b:1 ");
  EXPECT_EQ(
      merged_kinds(
          {answer_of("a", "problems:1\nproblem0:level=warning,kind=node-down,node=b:1"), silent}),
      "node-down@b:1 ");
  NodeReport displaced;
  displaced.member.id = "0123456789";
  EXPECT_EQ(merged_kinds({displaced}), "unreachable@01234567 ");
  silent.member.handshake = true;
  EXPECT_EQ(merged_kinds({silent}), "not-joined@b:1 ");
}

TEST(ClusterProblems, APrimaryListsItsReplicasThatAreBehind) {
  HealthFacts facts;
  facts.members = {{"a:1", "s", 16384}, {.address = "b:1", .shard = "s", .is_behind = true}};
  const std::vector<HealthProblem> problems = find_problems(facts);
  ASSERT_EQ(problems.size(), 1u);
  EXPECT_EQ(problems[0].kind + "@" + problems[0].node, "not-following@b:1");
}

TEST(CopyWatch, ACopyIsCompleteWithAllThatThePrimaryHadAtFirst) {
  CopyWatch watch;
  const auto check = [&watch](int primary_offset, const std::string& replica) {
    return watch
        .check(answer_of("a", "master_repl_offset:" + std::to_string(primary_offset)),
               answer_of("b", replica))
        .code();
  };
  EXPECT_EQ(check(100, "master_link_status:down\nmaster_sync_rows:5"), StatusCode::kIncomplete);
  EXPECT_EQ(check(200, "master_link_status:down"), StatusCode::kUnavailable);
  EXPECT_EQ(check(200, "master_link_status:down\nmaster_sync_rows:5"), StatusCode::kUnavailable);
  EXPECT_EQ(check(300, "master_link_status:up\nslave_repl_offset:99"), StatusCode::kIncomplete);
  EXPECT_EQ(check(400, "master_link_status:up\nslave_repl_offset:100"), StatusCode::kOk);
}

// A set of the nodes a, b and c, whose primary is a.
class LostMajorityTest : public ::testing::Test {
 protected:
  LostMajorityTest() {
    for (const char letter : {'a', 'b', 'c'}) {
      NodeReport& report = reports_.emplace_back(answer_of({letter}, ""));
      report.member.id = std::string(40, letter);
      report.member.failed = true;
      if (letter != 'a') report.member.primary = std::string(40, 'a');
    }
    reports_[0].member.slots = SlotRanges::all();
  }
  void answer(size_t index, uint64_t offset, const InfoFields& more = {}) {
    NodeReport& report = reports_[index];
    report.member.failed = false;
    report.info = more;
    report.info.merge(parse_info(
        "replica_set:shop\nshard_id:s\nshard_config_term:1\n"
        "shard_log_term:1\nshard_log_whole:1\nproblems:0\nshard_log_offset:" +
        std::to_string(offset) + "\nshard_node_id:" + report.member.id + "\nshard_voters:" +
        std::string(40, 'a') + " " + std::string(40, 'b') + " " + std::string(40, 'c')));
  }
  // The host of the most complete survivor; empty if a majority is sound.
  std::string heir() const {
    const std::vector<LostMajority> found = find_lost_majorities(reports_);
    return found.empty() ? "" : found.front().survivors.front().node.host;
  }

  std::vector<NodeReport> reports_;
};

TEST_F(LostMajorityTest, OnlyMembersThatAnswerAndAreNotRecoveringMakeAMajority) {
  answer(1, 10);
  EXPECT_EQ(heir(), "b");
  answer(2, 20);
  EXPECT_EQ(heir(), "");
  answer(2, 20, {{"shard_recovering", "1"}});
  EXPECT_EQ(heir(), "c");
  answer(2, 20, {{"shard_node_id", std::string(40, 'd')}});
  EXPECT_EQ(heir(), "b");
}

TEST_F(LostMajorityTest, AWitnessMakesNoMajorityWithAReplicaThatIsBehind) {
  answer(1, 10);
  answer(2, 10, {{"replica_set_witness", "1"}});
  EXPECT_EQ(heir(), "");
  answer(2, 11, {{"replica_set_witness", "1"}});
  EXPECT_EQ(heir(), "b");
}

TEST_F(LostMajorityTest, AHostedWitnessVotesAsItsHostTells) {
  const std::string witness(40, 'c');
  answer(1, 10, {{"shard_hosted_voters", witness}, {"shard_witness", "c:1"}});
  NodeReport& host = reports_[2];
  host.member.id = std::string(40, 'd');
  const auto host_tells = [&](const std::string& parts) {
    host.info = {{"hosted_witness0", "id=" + witness + ",log_term=1," + parts}};
  };
  host_tells("log_offset=10,recovering=0");
  EXPECT_EQ(heir(), "");
  host_tells("log_offset=10,recovering=1");
  EXPECT_EQ(heir(), "b");
  host_tells("log_offset=11,recovering=0");
  const LostMajority lost = find_lost_majorities(reports_).at(0);
  EXPECT_EQ(lost.witness_fault, "the witness at c:1 knows of writes that b:1 lacks");
  EXPECT_EQ(lost.members, 2U);
  EXPECT_EQ(lost.survivors.size(), 1U);
  EXPECT_EQ(lost.silent.size(), 1U);
  host.info.clear();
  EXPECT_FALSE(find_lost_majorities(reports_).at(0).has_unasked_witness);
  host.member.failed = false;
  EXPECT_TRUE(find_lost_majorities(reports_).at(0).has_unasked_witness);
}

TEST_F(LostMajorityTest, RecoveryIsTheOnlyAdviceIfNoMemberHasTheLogOfTheWitness) {
  const auto needs_reset = [this] { return find_lost_majorities(reports_).at(0).needs_reset; };
  answer(1, 10);
  answer(2, 11, {{"replica_set_witness", "1"}});
  EXPECT_FALSE(needs_reset()) << "a may return with its log";
  answer(0, 11, {{"shard_recovering", "1"}});
  EXPECT_FALSE(needs_reset()) << "all members elect a";
  answer(0, 0, {{"shard_recovering", "1"}, {"shard_log_whole", "0"}});
  EXPECT_TRUE(needs_reset());
  EXPECT_TRUE(cluster_problems(reports_).at(0).advice.starts_with("No member is missing"));
  answer(1, 10, {{"shard_recovering", "1"}});
  EXPECT_FALSE(needs_reset()) << "the recovering members elect one of themselves";
}

TEST_F(LostMajorityTest, ACompleteCopyGoesBeforeTheLongerLogOfASnapshot) {
  const auto installs = [this](size_t index, uint64_t offset, const std::string& keys) {
    answer(index, offset,
           {{"shard_recovering", "1"}, {"shard_log_whole", "0"}, {"db0", "keys=" + keys}});
  };
  answer(1, 10, {{"db0", "keys=5"}});
  for (const char* const keys : {"0", "3", "9"}) {
    installs(2, 20, keys);
    EXPECT_EQ(heir(), "b") << "c has " << keys << " keys";
  }
  installs(1, 10, "5");
  installs(2, 20, "3");
  EXPECT_EQ(heir(), "b") << "of two incomplete copies, the one with more keys";
}

TEST_F(LostMajorityTest, ANodeThatHasCopiedNothingYetHasNoData) {
  answer(2, 20, {{"shard_recovering", "1"}, {"shard_log_whole", "0"}});
  EXPECT_FALSE(find_lost_majorities(reports_).at(0).has_data());
}

TEST_F(LostMajorityTest, KeysDecideAfterASalvage) {
  answer(1, 10, {{"db0", "keys=5,expires=0"}});
  answer(2, 0,
         {{"shard_recovering", "1"},
          {"shard_log_whole", "0"},
          {"shard_log_term", "0"},
          {"db3", "keys=9,expires=0"}});
  EXPECT_EQ(heir(), "c");
}

TEST_F(LostMajorityTest, ASalvagedSurvivorDoesNotChangeTheOrderOfTheOthers) {
  const InfoFields installs = {{"shard_recovering", "1"}, {"shard_log_whole", "0"}};
  InfoFields salvaged = installs;
  salvaged.insert({{"shard_log_term", "0"}, {"db0", "keys=2"}});
  answer(0, 0, salvaged);
  answer(1, 10, {{"db0", "keys=5"}});
  InfoFields copies = installs;
  copies.emplace("db0", "keys=9");
  answer(2, 20, copies);
  EXPECT_EQ(heir(), "b") << "c is still copying";
  answer(2, 20, {{"shard_recovering", "1"}, {"db0", "keys=4"}});
  EXPECT_EQ(heir(), "c") << "c has the longer log, which has deleted a key";
}

TEST_F(LostMajorityTest, TheCauseTakesThePlaceOfItsConsequences) {
  answer(1, 10,
         parse_info("problems:3\nproblem0:level=critical,kind=cut-off,node=b:1\n"
                    "problem1:level=critical,kind=no-primary,node=a:1\n"
                    "problem2:level=warning,kind=disk-low,node=b:1"));
  EXPECT_EQ(merged_kinds(reports_), "no-quorum@a:1 disk-low@b:1 ");
  reports_[2].member.failed = false;  // only the asker can't reach it
  EXPECT_EQ(merged_kinds(reports_), "cut-off@b:1 no-primary@a:1 disk-low@b:1 unreachable@c:1 ");
}

}  // namespace
}  // namespace syntropy

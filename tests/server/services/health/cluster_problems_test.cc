#include "server/services/health/cluster_problems.h"

#include <gtest/gtest.h>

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

TEST(ClusterProblems, ANodeWithoutAListIsNotOkAndItsFieldsAreJudged) {
  EXPECT_EQ(merged_kinds({answer_of("a", "role:master")}), "old-version@a:1 ");
  EXPECT_EQ(merged_kinds({answer_of("a", "storage_status:degraded\nmaster_link_status:down")}),
            "disk-failed@a:1 not-following@a:1 old-version@a:1 ");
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

}  // namespace
}  // namespace syntropy

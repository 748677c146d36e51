// Plans operations and runs their steps against scripted nodes, in virtual time.
#include "server/admin/operations.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

#include "server/admin/step_runner.h"
#include "tests/support/manual_clock.h"

namespace syntropy {
namespace {

using ::testing::ElementsAre;
using End = StepOutcome::End;
using Kind = OperationStep::Kind;

RespReply text(std::string value) { return {RespReply::Type::kText, 0, std::move(value), {}}; }

RespReply array(std::vector<RespReply> elements) {
  return {RespReply::Type::kArray, 0, {}, std::move(elements)};
}

RespReply listed_move(const char* name, const char* target, const char* state) {
  return array(
      {text("name"), text(name), text("target_node"), text(target), text("state"), text(state)});
}

// A line of CLUSTER NODES.
std::string line(const std::string& id, int port, const std::string& flags,
                 const std::string& slots = "", const std::string& primary = "-") {
  return id + " h:" + std::to_string(port) + "@9 " + flags + " " + primary + " 0 0 1 connected " +
         slots + "\n";
}

// Answers by "port command subcommand". The last answer repeats. All else is answered with OK.
class ScriptedNodes final : public NodeCaller {
 public:
  Result<RespReply> ask(const ClusterMember& node, const RespCommand& command) override {
    asked.push_back(std::to_string(node.port) + " " + command[0] +
                    (command.size() > 1 ? " " + command[1] : ""));
    std::deque<Result<RespReply>>& left = answers[asked.back()];
    if (left.empty()) return text("OK");
    Result<RespReply> answer = left.front();
    if (left.size() > 1) left.pop_front();
    return answer;
  }

  std::map<std::string, std::deque<Result<RespReply>>> answers;
  std::vector<std::string> asked;
};

class Operations : public ::testing::Test {
 protected:
  StepOutcome run(const OperationSteps& steps) {
    const StepPause pause = [this](const Status&) {
      clock_.advance_ms(1000);
      return !stopping_;
    };
    StepOutcome outcome;
    for (const OperationStep& step : steps) {
      if (outcome.end == End::kDone) outcome = run_step(step, nodes_, clock_, pause);
    }
    return outcome;
  }

  OperationSteps move_from_a_to_b() const {
    return *move_operation(members_, std::vector<PlannedMove>{{"a", "b", {{0, 9}}}});
  }

  const std::string layout_ =
      line("a", 1, "myself,master", "0-8191") + line("b", 2, "master", "8192-16383");
  ClusterMembers members_ = *parse_cluster_nodes(layout_);
  ScriptedNodes nodes_;
  testing::ManualClock clock_;
  bool stopping_ = false;
};

TEST_F(Operations, NodeIsForgottenOnlyAfterItsSlotsHaveMoved) {
  const OperationSteps steps = *remove_operation(members_, members_[1]);
  nodes_.answers["2 CLUSTER GETSLOTMIGRATIONS"] = {array({listed_move("m", "a", "failed")})};
  EXPECT_EQ(run(steps).end, End::kMoveFailed);
  EXPECT_THAT(nodes_.asked, ElementsAre("2 CLUSTER MIGRATESLOTS", "2 CLUSTER GETSLOTMIGRATIONS"));

  nodes_.asked.clear();
  nodes_.answers["2 CLUSTER GETSLOTMIGRATIONS"] = {array({listed_move("m", "a", "success")})};
  nodes_.answers["2 CLUSTER RESET"] = {Status::unavailable("it has keys"), text("OK")};
  EXPECT_EQ(run(steps).end, End::kDone);
  EXPECT_THAT(nodes_.asked,
              ElementsAre("2 CLUSTER MIGRATESLOTS", "2 CLUSTER GETSLOTMIGRATIONS", "2 PING",
                          "1 CLUSTER FORGET", "2 CLUSTER RESET", "2 CLUSTER RESET"));
}

TEST_F(Operations, NoSlotsMoveFromOrToANodeThatIsDown) {
  members_[1].failed = true;
  EXPECT_THAT(std::string(remove_operation(members_, members_[1]).status().message()),
              ::testing::HasSubstr("is down and still owns slots"));
  EXPECT_FALSE(remove_operation(members_, members_[0]).ok());
  EXPECT_FALSE(rebalance_operation(nodes_, members_, SlotLoad::kCount, {{"a", 0.5}}, 2).ok());
}

TEST_F(Operations, SuccessOfAnotherMoveDoesNotCount) {
  nodes_.answers["1 CLUSTER GETSLOTMIGRATIONS"] = {
      array({listed_move("other", "c", "success"), listed_move("ours", "b", "copying")}),
      array({listed_move("later", "b", "success"), listed_move("ours", "b", "canceled")})};
  EXPECT_EQ(run(move_from_a_to_b()).end, End::kMoveCanceled);
}

TEST_F(Operations, MoveMayTakeAnyTimeButSilenceMayNot) {
  auto& answers = nodes_.answers["1 CLUSTER GETSLOTMIGRATIONS"];
  answers.assign(3 * kStepTimeoutS, array({listed_move("m", "b", "copying")}));
  answers.emplace_back(Status::unavailable("no answer"));
  const StepOutcome outcome = run(move_from_a_to_b());
  EXPECT_EQ(outcome.end, End::kTimedOut);
  EXPECT_EQ(outcome.reason.message(), "no answer");
  EXPECT_EQ(clock_.monotonic_us() / 1'000'000, 4 * kStepTimeoutS);
  stopping_ = true;
  EXPECT_EQ(run(move_from_a_to_b()).end, End::kStopped);
}

TEST_F(Operations, OnlyAnEmptyNodeJoins) {
  nodes_.answers["3 CLUSTER NODES"] = {text(line("c", 3, "myself,master"))};
  EXPECT_EQ(find_empty_node(nodes_, members_, "h", 3)->id, "c");
  nodes_.answers["3 INFO keyspace"] = {text("db5:keys=1,expires=0")};
  EXPECT_EQ(find_empty_node(nodes_, members_, "h", 3).status().message(), "h:3 holds keys");
  nodes_.answers["2 CLUSTER NODES"] = {text(line("b", 2, "myself,master"))};
  EXPECT_EQ(find_empty_node(nodes_, members_, "h", 2).status().message(),
            "h:2 is part of a cluster already");
}

TEST_F(Operations, AddWaitsForEveryLiveMemberAndAsksNoStranger) {
  const std::string joined = layout_ + line("c", 3, "master");
  members_ = *parse_cluster_nodes(layout_ + line("x", 4, "handshake"));
  const OperationSteps steps =
      *add_operation(nodes_, members_, parse_cluster_nodes(joined)->back(), nullptr);
  nodes_.answers["1 CLUSTER NODES"] = nodes_.answers["3 CLUSTER NODES"] = {text(joined)};
  nodes_.answers["2 CLUSTER NODES"] = {text(layout_)};
  EXPECT_EQ(run(steps).end, End::kTimedOut);
  nodes_.answers["2 CLUSTER NODES"] = {text(joined)};
  EXPECT_EQ(run(steps).end, End::kDone);
  EXPECT_EQ(nodes_.asked.back(), "3 FUNCTION RESTORE");
  EXPECT_THAT(nodes_.asked, ::testing::Not(::testing::Contains(::testing::StartsWith("4 "))));
}

TEST_F(Operations, ShardIsNotLostWhileOneOfItsNodesAnswers) {
  members_ = *parse_cluster_nodes(line("a", 1, "myself,master", "0-8191") +
                                  line("b", 2, "master,fail", "8192-16383") +
                                  line("r", 3, "slave,fail", "", "b"));
  EXPECT_EQ(find_lost_shard(nodes_, members_, "r")->nodes.size(), 2U);
  nodes_.answers["3 CLUSTER MYID"] = {text("r")};
  EXPECT_FALSE(find_lost_shard(nodes_, members_, "b").ok());
}

TEST_F(Operations, FailoverEndsWhenTheReplicaOwnsSlots) {
  members_ = *parse_cluster_nodes(layout_ + line("r", 3, "slave", "", "b"));
  const OperationSteps steps = failover_operation(members_, members_[2], "force");
  EXPECT_EQ(steps.at(0).kind, Kind::kFailover);
  nodes_.answers["3 CLUSTER NODES"] = {text(line("r", 3, "myself,master"))};
  EXPECT_EQ(run(steps).end, End::kTimedOut);
  nodes_.answers["3 CLUSTER NODES"] = {text(line("r", 3, "myself,master", "8192-16383"))};
  EXPECT_EQ(run(steps).end, End::kTimedOut) << "its shard has not elected it";
  nodes_.answers["3 INFO replication"] = {text("shard_members:2\r\n")};
  EXPECT_EQ(run(steps).end, End::kDone);
}

TEST_F(Operations, ReplicaIsAddedWhenItAndTheWitnessCount) {
  const std::string joined = layout_ + line("r", 3, "slave", "", "a");
  ClusterMember added = parse_cluster_nodes(joined)->back();
  added.primary.clear();
  const OperationSteps steps = {add_operation(nodes_, members_, added, &members_[0])->back()};
  nodes_.answers["1 CLUSTER NODES"] = {text(joined)};
  const auto end_with = [&](const std::string& info) {
    nodes_.answers["1 INFO default"] = {text(info)};
    return run(steps).end;
  };
  EXPECT_EQ(end_with("shard_members:1\r\nshard_voters:a\r\n"), End::kTimedOut);
  EXPECT_EQ(end_with("shard_members:1\r\nshard_voters:a r\r\nshard_former_voters:a\r\n"),
            End::kTimedOut);
  const std::string pair = "shard_members:2\r\nshard_voters:a r\r\n";
  EXPECT_EQ(end_with(pair), End::kTimedOut);
  EXPECT_EQ(end_with("shard_members:2\r\nshard_voters:a r w\r\nshard_hosted_voters:w\r\n"),
            End::kDone);
  nodes_.answers["1 CLUSTER NODES"] = {
      text(line("a", 1, "myself,master", "0-16383") + line("r", 3, "slave", "", "a"))};
  EXPECT_EQ(end_with(pair), End::kDone) << "no node could host a witness";
}

}  // namespace
}  // namespace syntropy

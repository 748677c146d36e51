#include "server/admin/dashboard/action_steps.h"

#include <algorithm>
#include <thread>

#include "server/protocol/rdb/rdb_string.h"
#include "server/services/health/cluster_problems.h"

namespace syntropy {
namespace {

constexpr std::chrono::milliseconds kStepPoll{100};
constexpr std::chrono::seconds kStepPatience{60};

// Repeats `check` until it is ok. kIncomplete means that the node is at work, and renews the patience.
Status repeat_until_ok(const NodeCalls& calls, const std::function<Status()>& check) {
  auto since = std::chrono::steady_clock::now();
  while (!calls.stopping()) {
    const Status status = check();
    if (status.ok()) return status;
    const auto now = std::chrono::steady_clock::now();
    if (status.is(StatusCode::kIncomplete)) since = now;
    if (now - since > kStepPatience)
      return Status::unavailable("Timed out after 60 s: " + std::string(status.message()));
    std::this_thread::sleep_for(kStepPoll);
  }
  return Status::unavailable("This node is shutting down.");
}

Status await_move(NodeCalls& calls, const ActionStep& step) {
  InfoFields move;
  const Status ended = repeat_until_ok(calls, [&] {
    const Result<std::string> reply = calls.ask(step.node, {"CLUSTER", "GETSLOTMIGRATIONS"});
    if (!reply.ok()) return reply.status();
    for (InfoFields& listed : reply_maps(reply)) {  // the newest first
      if (move.empty() ? listed["target_node"] != step.words.back()
                       : listed["name"] != move["name"])
        continue;
      move = listed;
      const std::string& state = move["state"];
      return state == "success" || state == "failed" || state == "canceled"
                 ? Status()
                 : Status::incomplete(state);
    }
    return Status::unavailable(step.node.address() + " no longer lists the move.");
  });
  if (!ended.ok() || move["state"] == "success") return ended;
  return Status::unavailable(move["state"] == "canceled" ? "The move was canceled."
                                                         : "The move failed: " + move["message"]);
}

Status await_promotion(NodeCalls& calls, const ClusterMember& node) {
  return repeat_until_ok(calls, [&] {
    const auto members = calls.members();
    const auto now = members.ok() ? find_member(*members, node.id) : members.status();
    if (!now.ok() || (*now)->is_primary()) return now.status();
    return Status::unavailable(node.address() + " is still a replica.");
  });
}

Status await_snapshot(NodeCalls& calls, const ClusterMember& node) {
  InfoFields info;
  const Status ended = repeat_until_ok(calls, [&] {
    const Result<std::string> reply = calls.ask(node, {"INFO", "persistence"});
    info = parse_info(reply_text(reply));
    return info["rdb_bgsave_in_progress"] == "1" ? Status::incomplete("saving") : reply.status();
  });
  if (!ended.ok() || info["rdb_last_bgsave_status"] == "ok") return ended;
  return Status::io_error("The snapshot failed. The log of " + node.address() + " has the reason.");
}

Status join_node(NodeCalls& calls, const ActionStep& step) {
  // A node refuses CLUSTER SECRET if its secret is configured. Then both must have the same one.
  const Result<std::string> secret = calls.ask_self({"CLUSTER", "SECRET"});
  if (secret.ok() && calls.ask(step.node, {"CLUSTER", "SECRET"}).ok()) {
    const auto given = calls.ask(step.node, {"CLUSTER", "SECRET", std::string(reply_text(secret))});
    if (!given.ok()) return given.status();
  }
  if (const auto met = calls.ask_self(step.words); !met.ok()) return met.status();
  return repeat_until_ok(calls, [&] {
    const auto ours = calls.members();
    const auto theirs = ours.ok() ? calls.members_at(step.node) : ours;
    if (!theirs.ok()) return theirs.status();
    const auto known = [](const auto& members) {
      return std::count_if(members.begin(), members.end(),
                           [](const auto& member) { return !member.handshake; });
    };
    if (known(*theirs) > 1 && known(*theirs) == known(*ours)) return Status();
    return Status::unavailable(step.node.address() +
                               " has not joined. Check its bus port and its 'cluster-secret'.");
  });
}

NodeReport report_of(NodeCalls& calls, const ClusterMember& node) {
  const Result<std::string> reply = calls.ask(node, {"INFO", "default", "problems"});
  return {node, parse_info(reply_text(reply)), std::string(reply.status().message())};
}

Status await_copy(NodeCalls& calls, const ActionStep& step) {
  const auto members = calls.members();
  const auto primary = members.ok() ? find_member(*members, step.words.back()) : members.status();
  if (!primary.ok()) return primary.status();
  CopyWatch watch;
  return repeat_until_ok(calls, [&] {
    const NodeReport source = report_of(calls, **primary);
    return watch.check(source, report_of(calls, step.node));
  });
}

Status copy_functions(NodeCalls& calls, const ClusterMember& node) {
  const Result<std::string> dump = calls.ask_self({"FUNCTION", "DUMP"});
  const std::string functions(reply_text(dump));
  if (!dump.ok() || functions == seal_dump_payload({})) return dump.status();
  return repeat_until_ok(calls, [&] {
    return calls.ask(node, {"FUNCTION", "RESTORE", functions, "REPLACE"}).status();
  });
}

}  // namespace

Status run_action_step(NodeCalls& calls, const ActionStep& step) {
  using Kind = ActionStep::Kind;
  if (calls.stopping()) return Status::unavailable("This node is shutting down.");
  const auto tell = [&] { return calls.ask(step.node, step.words).status(); };
  if (step.kind == Kind::kInsist) return repeat_until_ok(calls, tell);
  if (step.kind == Kind::kFollow) {
    const Status told = repeat_until_ok(calls, tell);
    return told.ok() ? await_copy(calls, step) : told;
  }
  if (step.kind == Kind::kJoin) return join_node(calls, step);
  if (step.kind == Kind::kCopyFunctions) return copy_functions(calls, step.node);
  if (const Status told = tell(); !told.ok()) return told;
  if (step.kind == Kind::kMove) return await_move(calls, step);
  if (step.kind == Kind::kFailover) return await_promotion(calls, step.node);
  return step.kind == Kind::kSnapshot ? await_snapshot(calls, step.node) : Status();
}

}  // namespace syntropy

#include "server/admin/step_runner.h"

#include <algorithm>

#include "server/protocol/rdb/rdb_string.h"
#include "server/services/health/cluster_problems.h"

namespace syntropy {
namespace {

using StepEnd = StepOutcome::End;

StepOutcome outcome_of(const Status& status) {
  return {status.ok() ? StepEnd::kDone : StepEnd::kFailed, status};
}

// If the secret is an option on one of the two nodes, both must have the same one already.
Status copy_secret(NodeCaller& nodes, const OperationStep& step) {
  const auto secret = nodes.stored_secret(step.peer);
  const auto present = secret.ok() ? nodes.stored_secret(step.node) : secret.status();
  if (!present.ok() || !present->has_value() || !secret->has_value()) return present.status();
  return nodes.ask(step.node, {"CLUSTER", "SECRET", secret->value_or("")}).status();
}

Status check_members(NodeCaller& nodes, const OperationStep& step) {
  const Result<ClusterMembers> known = nodes.members_at(step.node);
  if (!known.ok()) return known.status();
  const auto is_known = [&known](const std::string& id) { return find_member(*known, id).ok(); };
  if (std::ranges::all_of(step.words, is_known) &&
      std::ranges::none_of(*known, &ClusterMember::handshake))
    return {};
  return Status::not_found(step.peer.address() +
                           " has not joined. Check its bus port and its 'cluster-secret'.");
}

Status check_serving(NodeCaller& nodes, const ClusterMember& node) {
  const Result<bool> serves = nodes.is_serving(node);
  if (!serves.ok() || *serves) return serves.status();
  return Status::not_found(node.address() + " does not serve keys.");
}

}  // namespace

StepOutcome StepRunner::run(const OperationStep& step) {
  using Kind = OperationStep::Kind;
  switch (step.kind) {
    case Kind::kNote:
      break;
    case Kind::kTell:
      return outcome_of(nodes_.ask(step.node, step.words).status());
    case Kind::kInsist:
      return insist(step.node, step.words);
    case Kind::kMove:
      return move_slots(step);
    case Kind::kFailover:
      return fail_over(step);
    case Kind::kSnapshot:
      return make_snapshot(step);
    case Kind::kCopySecret:
      return outcome_of(copy_secret(nodes_, step));
    case Kind::kCopyFunctions:
      return copy_functions(step);
    case Kind::kAwaitMembers:
      return repeat([&] { return check_members(nodes_, step); });
    case Kind::kAwaitServing:
      return repeat([&] { return check_serving(nodes_, step.node); });
    case Kind::kAwaitCopy:
      return await_copy(step);
  }
  return {};
}

StepOutcome StepRunner::repeat(const std::function<Status()>& check) {
  uint64_t advanced_us = clock_.monotonic_us();
  while (true) {
    const Status state = check();
    if (state.ok()) return {};
    const uint64_t now_us = clock_.monotonic_us();
    if (state.is(StatusCode::kIncomplete)) advanced_us = now_us;
    if (now_us - advanced_us > kStepTimeoutS * 1'000'000) return {StepEnd::kTimedOut, state};
    if (!pause_(state)) return {StepEnd::kStopped, state};
  }
}

StepOutcome StepRunner::insist(const ClusterMember& node, const RespCommand& command) {
  return repeat([&] { return nodes_.ask(node, command).status(); });
}

StepOutcome StepRunner::move_slots(const OperationStep& step) {
  const Status begun = nodes_.ask(step.node, step.words).status();
  if (!begun.ok()) return outcome_of(begun);
  InfoFields move;
  const StepOutcome ended = repeat([&] {
    const Result<RespReply> reply = nodes_.ask(step.node, {"CLUSTER", "GETSLOTMIGRATIONS"});
    if (!reply.ok()) return reply.status();
    // The list has the newest move first. Others may start moves too, so the name is kept.
    for (InfoFields& listed : reply_maps(reply)) {
      if (move.empty() ? listed["target_node"] != step.peer.id : listed["name"] != move["name"])
        continue;
      move = listed;
      const std::string& state = move["state"];
      if (state == "success" || state == "failed" || state == "canceled") return Status();
      return Status::incomplete(state + ", " + move["rows_moved"] + " rows" +
                                (move["message"].empty() ? "" : " (" + move["message"] + ")"));
    }
    return Status::unavailable(step.node.address() + " no longer lists the move.");
  });
  if (ended.end != StepEnd::kDone || move["state"] == "success") return ended;
  return {move["state"] == "canceled" ? StepEnd::kMoveCanceled : StepEnd::kMoveFailed,
          Status::unavailable(move["message"])};
}

StepOutcome StepRunner::fail_over(const OperationStep& step) {
  const Status begun = nodes_.ask(step.node, step.words).status();
  if (!begun.ok()) return outcome_of(begun);
  return repeat([&] {
    const Result<ClusterMembers> members = nodes_.members_at(step.node);
    const auto self = members.ok() ? find_member(*members, step.node.id) : members.status();
    if (!self.ok()) return self.status();
    if ((*self)->is_primary() && (step.slots.empty() || !(*self)->slots.empty())) return Status();
    return Status::not_found(step.node.address() + " is still a replica.");
  });
}

StepOutcome StepRunner::make_snapshot(const OperationStep& step) {
  const Status begun = nodes_.ask(step.node, step.words).status();
  if (!begun.ok()) return outcome_of(begun);
  InfoFields info;
  const StepOutcome ended = repeat([&] {
    const Result<RespReply> reply = nodes_.ask(step.node, {"INFO", "persistence"});
    info = parse_info(reply_text(reply));
    return info["rdb_bgsave_in_progress"] == "1" ? Status::incomplete("saving") : reply.status();
  });
  if (ended.end != StepEnd::kDone || info["rdb_last_bgsave_status"] == "ok") return ended;
  return outcome_of(Status::io_error("The snapshot failed. The log of " + step.node.address() +
                                     " has the reason."));
}

StepOutcome StepRunner::copy_functions(const OperationStep& step) {
  const Result<std::string> functions = nodes_.ask_text(step.peer, {"FUNCTION", "DUMP"});
  if (!functions.ok() || *functions == seal_dump_payload({})) return outcome_of(functions.status());
  return insist(step.node, {"FUNCTION", "RESTORE", *functions, "REPLACE"});
}

StepOutcome StepRunner::await_copy(const OperationStep& step) {
  const auto report_of = [this](const ClusterMember& node) {
    const Result<RespReply> reply = nodes_.ask(node, {"INFO", "default", "problems"});
    return NodeReport{node, parse_info(reply_text(reply)), std::string(reply.status().message())};
  };
  CopyWatch watch;
  return repeat([&] {
    const NodeReport primary = report_of(step.peer);
    return watch.check(primary, report_of(step.node));
  });
}

}  // namespace syntropy

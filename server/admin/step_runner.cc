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

class StepRun {
 public:
  StepRun(const OperationStep& step, NodeCaller& nodes, const Clock& clock, const StepPause& pause)
      : step_(step), nodes_(nodes), clock_(clock), pause_(pause) {}

  StepOutcome run() {
    using Kind = OperationStep::Kind;
    switch (step_.kind) {
      case Kind::kNote:
        break;
      case Kind::kTell:
        return outcome_of(send(step_.words));
      case Kind::kInsist:
        return repeat([this] { return send(step_.words); });
      case Kind::kMove:
        return send_and(&StepRun::await_move);
      case Kind::kFailover:
        return send_and(&StepRun::await_promotion);
      case Kind::kSnapshot:
        return send_and(&StepRun::await_snapshot);
      case Kind::kCopySecret:
        return outcome_of(copy_secret());
      case Kind::kCopyFunctions: {
        const StepOutcome feeds = copy_feeds();
        return feeds.end == StepEnd::kDone ? copy_functions() : feeds;
      }
      case Kind::kAwaitMembers:
        return repeat([this] { return check_members(); });
      case Kind::kAwaitServing:
        return repeat([this] { return check_serving(); });
      case Kind::kAwaitLead:
        return repeat([this] { return check_lead(); });
      case Kind::kAwaitCopy:
        return await_copy();
      case Kind::kAwaitVoters:
        return repeat([this] { return check_voters(); });
    }
    return {};
  }

 private:
  Status send(const RespCommand& command) { return nodes_.ask(step_.node, command).status(); }

  StepOutcome send_and(StepOutcome (StepRun::*await)()) {
    const Status sent = send(step_.words);
    return sent.ok() ? (this->*await)() : outcome_of(sent);
  }

  // Repeats `check` until it is ok. Its other results are states, as for StepPause.
  StepOutcome repeat(const std::function<Status()>& check) {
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

  StepOutcome await_move() {
    InfoFields move;
    const StepOutcome ended = repeat([&] {
      const Result<RespReply> reply = nodes_.ask(step_.node, {"CLUSTER", "GETSLOTMIGRATIONS"});
      if (!reply.ok()) return reply.status();
      // The list has the newest move first. Others may start moves too, so the name is kept.
      for (InfoFields& listed : reply_maps(reply)) {
        if (move.empty() ? listed["target_node"] != step_.peer.id : listed["name"] != move["name"])
          continue;
        move = listed;
        const std::string& state = move["state"];
        if (state == "success" || state == "failed" || state == "canceled") return Status();
        return Status::incomplete(state + ", " + move["rows_moved"] + " rows" +
                                  (move["message"].empty() ? "" : " (" + move["message"] + ")"));
      }
      return Status::unavailable(step_.node.address() + " no longer lists the move.");
    });
    if (ended.end != StepEnd::kDone || move["state"] == "success") return ended;
    return {move["state"] == "canceled" ? StepEnd::kMoveCanceled : StepEnd::kMoveFailed,
            Status::unavailable(move["message"])};
  }

  StepOutcome await_promotion() {
    return repeat([&] {
      const Result<ClusterMembers> members = nodes_.members_at(step_.node);
      const auto self = members.ok() ? find_member(*members, step_.node.id) : members.status();
      if (!self.ok()) return self.status();
      if ((*self)->is_primary() && (step_.slots.empty() || !(*self)->slots.empty()))
        return Status();
      return Status::not_found(step_.node.address() + " is still a replica.");
    });
  }

  StepOutcome await_snapshot() {
    InfoFields info;
    const StepOutcome ended = repeat([&] {
      const Result<RespReply> reply = nodes_.ask(step_.node, {"INFO", "persistence"});
      info = parse_info(reply_text(reply));
      return info["rdb_bgsave_in_progress"] == "1" ? Status::incomplete("saving") : reply.status();
    });
    if (ended.end != StepEnd::kDone || info["rdb_last_bgsave_status"] == "ok") return ended;
    return outcome_of(Status::io_error("The snapshot failed. The log of " + step_.node.address() +
                                       " has the reason."));
  }

  StepOutcome await_copy() {
    const auto report_of = [this](const ClusterMember& node) {
      const Result<RespReply> reply = nodes_.ask(node, {"INFO", "default", "problems"});
      return NodeReport{node, parse_info(reply_text(reply)), std::string(reply.status().message())};
    };
    CopyWatch watch;
    return repeat([&] {
      const NodeReport primary = report_of(step_.peer);
      return watch.check(primary, report_of(step_.node));
    });
  }

  // If the secret is an option on one of the two nodes, both must have the same one already.
  Status copy_secret() {
    const auto secret = nodes_.stored_secret(step_.peer);
    const auto present = secret.ok() ? nodes_.stored_secret(step_.node) : secret.status();
    if (!present.ok() || !present->has_value() || !secret->has_value()) return present.status();
    if (*present == *secret) return {};  // a node that is joining by its seeds takes no secret
    return send({"CLUSTER", "SECRET", secret->value_or("")});
  }

  StepOutcome copy_feeds() {
    const Result<std::string> feeds = nodes_.ask_text(step_.peer, {"FEED", "DUMP"});
    if (!feeds.ok() || feeds->empty()) return outcome_of(feeds.status());
    return repeat([&] { return send({"FEED", "RESTORE", *feeds}); });
  }

  StepOutcome copy_functions() {
    const Result<std::string> functions = nodes_.ask_text(step_.peer, {"FUNCTION", "DUMP"});
    if (!functions.ok() || *functions == seal_dump_payload({}))
      return outcome_of(functions.status());
    return repeat([&] { return send({"FUNCTION", "RESTORE", *functions, "REPLACE"}); });
  }

  Status check_members() {
    const Result<ClusterMembers> known = nodes_.members_at(step_.node);
    if (!known.ok()) return known.status();
    const auto is_known = [&known](const std::string& id) { return find_member(*known, id).ok(); };
    if (std::ranges::all_of(step_.words, is_known) &&
        std::ranges::none_of(*known, &ClusterMember::handshake))
      return {};
    return Status::not_found(step_.peer.address() +
                             " has not joined. Check its bus port and its 'cluster-secret'.");
  }

  Status check_serving() {
    const Result<bool> serves = nodes_.is_serving(step_.node);
    const Result<ClusterMembers> members =
        serves.ok() ? nodes_.members_at(step_.node) : serves.status();
    if (!members.ok()) return members.status();
    SlotRanges unowned = step_.slots;
    for (const ClusterMember& member : *members) unowned.remove(member.slots);
    if (*serves && unowned.empty()) return {};
    return Status::not_found(step_.node.address() + " does not serve keys.");
  }

  Status check_lead() {
    const Result<std::string> text = nodes_.ask_text(step_.node, {"INFO", "replication"});
    if (!text.ok()) return text.status();
    const InfoFields info = parse_info(*text);
    // A new primary may hand over at once, for example because its disk is slow.
    if (info.contains("shard_members") || field_text(info, "master_link_status") == "up") return {};
    return Status::not_found(step_.node.address() + " has not been elected.");
  }

  Status check_voters() {
    const Result<std::string> text = nodes_.ask_text(step_.node, {"INFO", "default"});
    const Result<ClusterMembers> members =
        text.ok() ? nodes_.members_at(step_.node) : text.status();
    if (!members.ok()) return members.status();
    const InfoFields info = parse_info(*text);
    const std::string voters = field_text(info, "shard_voters");
    const auto counts = [&voters](const std::string& id) { return voters.contains(id); };
    const bool is_changing =
        info.contains("shard_former_voters") || (!step_.peer.id.empty() && counts(step_.peer.id));
    if (is_changing || !std::ranges::all_of(step_.words, counts))
      return Status::not_found("The shard of " + step_.node.address() +
                               " is changing its members.");
    const auto can_host_witness = [&](const ClusterMember& node) {
      return can_be_asked(node) && !node.myself && node.primary != step_.node.id;
    };
    const bool awaits_witness =
        field_number(info, "shard_members") == 2 && !info.contains("shard_hosted_voters") &&
        !info.contains("machine_role") && std::ranges::any_of(*members, can_host_witness);
    if (!awaits_witness) return {};
    return Status::not_found("The shard of " + step_.node.address() + " has no witness yet.");
  }

  const OperationStep& step_;
  NodeCaller& nodes_;
  const Clock& clock_;
  const StepPause& pause_;
};

}  // namespace

StepOutcome run_step(const OperationStep& step, NodeCaller& nodes, const Clock& clock,
                     const StepPause& pause) {
  return StepRun(step, nodes, clock, pause).run();
}

}  // namespace syntropy

// CLUSTER: the subcommands about slots: who owns them, and which keys are in them.
//
// A slot changes shards only by an atomic move (server/cluster/moves). So the commands with which redis-cli
// migrates a slot key by key have this meaning:
//
//   SETSLOT IMPORTING   at the target   checks its arguments
//   SETSLOT MIGRATING   at the source   orders the move
//   GETKEYSINSLOT       at the source   waits for the move, and lists nothing; so no MIGRATE follows
//   SETSLOT NODE        at any primary  waits for the move at its two ends, and updates the view elsewhere
#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "server/cluster/node_name.h"
#include "server/commands/cluster/cluster_commands.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/counting.h"
#include "storage/base/slot.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

constexpr std::string_view kNotAPrimary = "ERR Target node is not a master";
constexpr std::string_view kBadSetSlot =
    "ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP";

constexpr TimeMs kHintMs = 10'000;  // how long an operator's word goes before that of gossip

// --- waiting -------------------------------------------------------------------------------------

enum class WaitState : uint8_t {
  kEarly,
  kLate,        // a node timeout has passed
  kImpossible,  // the command is in a transaction
};

/// One attempt of a command, on the loop. It returns the error to reply, which is empty for success, or
/// nullopt to be called again.
using SlotAttempt = std::function<std::optional<std::string>(Cluster&, WaitState)>;

/// Repeats `attempt` until it has a result, without holding the worker.
void attempt_until_done(Call& call, SlotAttempt attempt, void (*reply_success)(ReplyWriter&)) {
  const auto reply_to = [reply_success](const std::string& error) {
    return [=](ReplyWriter& reply) { error.empty() ? reply_success(reply) : reply.error(error); };
  };
  Cluster* const cluster = call.server.cluster;
  const WaitState first = call.client.in_transaction ? WaitState::kImpossible : WaitState::kEarly;
  const std::optional<std::string> error =
      cluster->call([&](Cluster& on_loop) { return attempt(on_loop, first); });
  if (error) return reply_to(*error)(call.reply);
  if (first == WaitState::kImpossible)
    return call.reply.error("ERR the slot is being moved: send this command outside of MULTI");
  call.client.replica_wait.emplace().for_slots = [=](auto done) {
    cluster->post([=] {
      const TimeMs late_at = cluster->now() + cluster->membership().node_timeout_ms();
      cluster->mover().watch([=, attempt = attempt]() mutable {
        const std::optional<std::string> result =
            attempt(*cluster, cluster->now() < late_at ? WaitState::kEarly : WaitState::kLate);
        if (result) done(reply_to(*result));
        return result.has_value();
      });
    });
  };
}

void attempt_until_ok(Call& call, SlotAttempt attempt) {
  attempt_until_done(call, std::move(attempt), [](ReplyWriter& reply) { reply.ok(); });
}

/// The result of a command that has changed the shard's slots: OK says that a majority has stored that.
std::optional<std::string> await_majority(Cluster& cluster, WaitState wait) {
  if (const Status stored = cluster.commit_membership(); !stored.ok()) return error_text(stored);
  if (cluster.membership().custodian().is_settled() || wait == WaitState::kImpossible) return "";
  if (wait == WaitState::kEarly) return std::nullopt;
  return "NOREPLICAS too few members of the shard have stored the change. It may yet take effect";
}

// --- ADDSLOTS, DELSLOTS --------------------------------------------------------------------------

/// Nothing after replying with an error.
std::optional<SlotRanges> slot_list(Call& call) {
  SlotRanges slots;
  std::vector<uint16_t> given;
  for (const std::string_view text : call.args.subspan(2)) {
    const std::optional<uint16_t> slot = slot_argument(call, text);
    if (!slot) return std::nullopt;
    given.push_back(*slot);
  }
  for (const uint16_t slot : given) {
    if (!add_slots_once(call, {slot, slot}, &slots)) return std::nullopt;
  }
  return slots;
}

/// Nothing after replying with an error.
std::optional<SlotRanges> slot_range_list(Call& call) {
  if (call.argc() % 2 != 0) {
    reply_wrong_arity(call);
    return std::nullopt;
  }
  std::vector<SlotRange> given;
  for (size_t i = 2; i < call.argc(); i += 2) {
    const std::optional<SlotRange> range =
        slot_range_argument(call, call.args[i], call.args[i + 1]);
    if (!range) return std::nullopt;
    given.push_back(*range);
  }
  SlotRanges slots;
  for (const SlotRange& range : given) {
    if (!add_slots_once(call, range, &slots)) return std::nullopt;
  }
  return slots;
}

/// A node that claims one of the slots, and whose shard still has a node in reach. No node: there is none.
NodeId live_claimant(const Membership& membership, const SlotRanges& slots) {
  for (const SlotClaim& claim : membership.slots().claims()) {
    const auto may_serve = [&](const MemberRecordPtr& node) {
      return membership.shard_of(node->id) == membership.shard_of(claim.member) &&
             membership.liveness(node->id) == Liveness::kAlive;
    };
    if (claim.slots->intersects(slots) &&
        std::any_of(membership.members().begin(), membership.members().end(), may_serve)) {
      return claim.member;
    }
  }
  return {};
}

/// ADDSLOTS. After DELSLOTS at all nodes, it waits until gossip says that the owner has given the slots up.
struct SlotAddition {
  SlotRanges slots;
  bool is_added = false;

  std::optional<std::string> operator()(Cluster& cluster, WaitState wait) {
    if (is_added) return await_majority(cluster, wait);
    Membership& membership = cluster.membership();
    if (const auto busy = membership.slots().first_with_owner(slots, true)) {
      return "ERR Slot " + std::to_string(*busy) + " is already busy";
    }
    if (membership.primary()) {
      return "ERR A replica can't own slots: send CLUSTER ADDSLOTS to a primary";
    }
    const NodeId claimant = live_claimant(membership, slots);
    const Status added =
        claimant ? Status::unavailable("the shard of " + node_name(membership, claimant) +
                                       " serves the slots: move them with CLUSTER MIGRATESLOTS")
                 : membership.add_slots(slots, cluster.now());
    is_added = added.ok();
    if (is_added) return await_majority(cluster, wait);
    if (added.is(StatusCode::kUnavailable) && wait == WaitState::kEarly) return std::nullopt;
    return "ERR " + std::string(added.message());
  }
};

/// DELSLOTS. Without `slots`, FLUSHSLOTS.
struct SlotRemoval {
  std::optional<SlotRanges> slots;
  bool is_removed = false;

  std::optional<std::string> operator()(Cluster& cluster, WaitState wait) {
    if (is_removed) return await_majority(cluster, wait);
    Membership& membership = cluster.membership();
    const SlotRanges removed = slots.value_or(membership.epochs().slots);
    if (const auto unowned = membership.slots().first_with_owner(removed, false)) {
      return "ERR Slot " + std::to_string(*unowned) + " is already unassigned";
    }
    const bool are_own = membership.epochs().slots.intersects(removed);
    const TimeMs now = cluster.now();
    const Status changed = membership.change_slots(
        [&](SlotCustodian& custodian) { return custodian.remove(removed, now + kHintMs); }, now);
    if (!changed.ok()) return "ERR " + std::string(changed.message());
    is_removed = true;
    return are_own ? await_majority(cluster, wait) : error_text(cluster.commit_membership());
  }
};

// --- SETSLOT -------------------------------------------------------------------------------------

enum class SlotAction : uint8_t { kMigrating, kImporting, kStable, kNode };

/// Nothing when action and number of arguments don't go together.
std::optional<SlotAction> slot_action(const Call& call) {
  const std::string_view action = call.args[3];
  if (call.argc() == 4 && equals_ignoring_case(action, "stable")) return SlotAction::kStable;
  if (call.argc() != 5) return std::nullopt;
  if (equals_ignoring_case(action, "migrating")) return SlotAction::kMigrating;
  if (equals_ignoring_case(action, "importing")) return SlotAction::kImporting;
  if (equals_ignoring_case(action, "node")) return SlotAction::kNode;
  return std::nullopt;
}

/// MIGRATING or IMPORTING. `id` names the other end of the move.
std::string begin_move(Cluster& cluster, SlotAction action, uint16_t slot, std::string_view id) {
  const Membership& membership = cluster.membership();
  const bool leaves = action == SlotAction::kMigrating;
  const bool is_owner = membership.epochs().slots.contains(slot);
  if (leaves && !is_owner) return "ERR I'm not the owner of hash slot " + std::to_string(slot);
  if (!leaves && is_owner) return "ERR I'm already the owner of hash slot " + std::to_string(slot);
  const NodeId other = known_node(membership, id);
  if (!other) return "ERR I don't know about node " + std::string(id);
  if (is_replica(membership, other)) return std::string(kNotAPrimary);
  if (other == membership.self()) return "ERR Target node can not be the source node.";
  if (!leaves) return {};
  // The move would wait for that node, and redis-cli could not say why.
  std::vector<NodeId> away;
  for (const MemberRecordPtr& node : membership.members()) {
    const NodeId shard = membership.shard_of(node->id);
    const bool takes_part = shard == membership.shard() || shard == membership.shard_of(other);
    if (takes_part && membership.liveness(node->id) != Liveness::kAlive) away.push_back(node->id);
  }
  if (!away.empty()) {
    return "ERR a node of one of the two shards is away: wait for it, or remove it with CLUSTER "
           "FORGET (missing: " +
           node_names(membership, away) + ")";
  }
  const Status ordered = cluster.mover().order(slot, other);
  return ordered.ok() ? "" : "ERR " + std::string(ordered.message());
}

/// Of an order. Nullopt: its move is under way.
std::optional<std::string> result_of_move(const Status& outcome) {
  if (outcome.is(StatusCode::kIncomplete)) return std::nullopt;
  return outcome.ok() ? "" : "ERR " + std::string(outcome.message());
}

std::string set_stable(Cluster& cluster, uint16_t slot) {
  cluster.mover().cancel_order(slot);
  Membership& membership = cluster.membership();
  if (!membership.group().slots().split_slots().contains(slot)) return {};
  const Status ended = membership.change_slots(
      [slot](SlotCustodian& custodian) { return custodian.end_split({{slot, slot}}); }, cluster.now());
  return error_text(ended.ok() ? cluster.commit_membership() : ended);
}

/// SETSLOT NODE.
struct SlotAssignment {
  uint16_t slot = 0;
  std::string id;
  bool holds_keys = false;
  std::optional<SlotAddition> addition = {};  // of a slot that nobody claims

  std::optional<std::string> operator()(Cluster& cluster, WaitState wait) {
    if (addition) return (*addition)(cluster, wait);
    if (const std::optional<Status> outcome = cluster.mover().take_outcome(slot))
      return result_of_move(*outcome);
    Membership& membership = cluster.membership();
    const NodeId node = known_node(membership, id);
    if (!node) return "ERR Unknown node " + id;
    if (is_replica(membership, node)) return std::string(kNotAPrimary);
    if (node == membership.self()) return receive(cluster, wait);
    if (membership.epochs().slots.contains(slot)) return give_away(cluster, wait);
    const TimeMs now = cluster.now();
    (void)membership.change_slots(
        [&](SlotCustodian& custodian) {
          custodian.hint(slot, node, now + kHintMs);
          return Status();
        },
        now);
    return error_text(cluster.commit_membership());
  }

  std::optional<std::string> receive(Cluster& cluster, WaitState wait) {
    const Membership& membership = cluster.membership();
    const NodeId owner = membership.slots().owner_by_claims(slot);
    if (owner == membership.self() && !membership.epochs().given.contains(slot)) return "";
    if (!owner) return addition.emplace(SlotRanges{{slot, slot}})(cluster, wait);
    // A move that was just ordered may not have reached this node yet.
    if (wait == WaitState::kEarly || cluster.mover().arriving().contains(slot)) return std::nullopt;
    return "ERR hash slot " + std::to_string(slot) + " is not on its way here. Send CLUSTER SETSLOT " +
           "MIGRATING to its owner, " + node_name(membership, owner) +
           ". If that shard is lost, send CLUSTER FORGET for its nodes first";
  }

  std::optional<std::string> give_away(Cluster& cluster, WaitState wait) const {
    if (holds_keys) {
      return "ERR Can't assign hashslot " + std::to_string(slot) +
             " to a different node while I still hold keys for this hash slot.";
    }
    // A key may be written at any moment, so an empty slot moves like any other.
    const std::string error = begin_move(cluster, SlotAction::kMigrating, slot, id);
    return error.empty() && wait != WaitState::kImpossible ? std::nullopt : std::optional(error);
  }
};

/// What GETKEYSINSLOT must say in place of the keys. Nullopt: it lists them.
std::optional<Status> excuse_from_listing(Cluster& cluster, uint16_t slot) {
  const Membership& membership = cluster.membership();
  const std::optional<Status> outcome = cluster.mover().take_outcome(slot);
  // The slot may have come back since a move about which nobody has asked.
  if (outcome && !(outcome->ok() && membership.epochs().slots.contains(slot))) return outcome;
  const bool has_only_copies = !membership.primary() && membership.epochs().spare.contains(slot) &&
                               !membership.group().slots().orphaned.contains(slot);
  return has_only_copies ? std::optional(Status()) : std::nullopt;
}

}  // namespace

void cluster_addslots_command(Call& call) {
  if (const auto slots = slot_list(call)) attempt_until_ok(call, SlotAddition{*slots});
}

void cluster_addslotsrange_command(Call& call) {
  if (const auto slots = slot_range_list(call)) attempt_until_ok(call, SlotAddition{*slots});
}

void cluster_delslots_command(Call& call) {
  if (const auto slots = slot_list(call)) attempt_until_ok(call, SlotRemoval{slots});
}

void cluster_delslotsrange_command(Call& call) {
  if (const auto slots = slot_range_list(call)) attempt_until_ok(call, SlotRemoval{slots});
}

void cluster_flushslots_command(Call& call) {
  if (holds_keys(call)) {
    return call.reply.error("ERR DB must be empty to perform CLUSTER FLUSHSLOTS.");
  }
  attempt_until_ok(call, SlotRemoval{});
}

void cluster_setslot_command(Call& call) {
  if (call.server.cluster->call([](Cluster& c) { return bool{c.membership().primary()}; })) {
    return call.reply.error("ERR Please use SETSLOT only with masters.");
  }
  const std::optional<uint16_t> slot = slot_argument(call, call.args[2]);
  if (!slot) return;
  const std::optional<SlotAction> action = slot_action(call);
  if (!action) return call.reply.error(kBadSetSlot);
  const std::string_view id = call.args.back();
  if (*action != SlotAction::kNode) {
    return reply_ok_or_error(call, call.server.cluster->call([&](Cluster& on_loop) {
      return *action == SlotAction::kStable ? set_stable(on_loop, *slot)
                                            : begin_move(on_loop, *action, *slot, id);
    }));
  }
  bool holds = false;
  const auto stop_at_first = [&holds](std::string_view) {
    holds = true;
    return false;
  };
  for (uint32_t db = 0; db < call.server.databases() && !holds; ++db) {
    if (!visit_keys(call, static_cast<uint16_t>(db), *slot, stop_at_first)) return;
  }
  attempt_until_ok(call, SlotAssignment{*slot, std::string(id), holds});
}

void cluster_keyslot_command(Call& call) {
  call.reply.integer(slot_of(call.args[2]));
}

void cluster_countkeysinslot_command(Call& call) {
  const std::optional<int64_t> slot = int64_argument(call, 2);
  if (!slot) return;
  if (*slot < 0 || *slot >= kSlotCount) return call.reply.error("ERR Invalid slot");
  const auto number = static_cast<uint16_t>(*slot);
  if (call.server.databases() > 1) {
    int64_t keys = 0;
    const auto count = [&keys](std::string_view) { return ++keys > 0; };
    if (visit_keys(call, call.db(), number, count)) call.reply.integer(keys);
    return;
  }
  const auto counts = count_keys(call, {{number, number}});
  if (counts) call.reply.integer(static_cast<int64_t>(counts->front()));
}

void cluster_getkeysinslot_command(Call& call) {
  const std::optional<int64_t> slot = int64_argument(call, 2);
  if (!slot) return;
  const std::optional<int64_t> most = int64_argument(call, 3);
  if (!most) return;
  if (*slot < 0 || *slot >= kSlotCount || *most < 0) {
    return call.reply.error("ERR Invalid slot or number of keys");
  }
  const auto number = static_cast<uint16_t>(*slot);
  const std::optional<Status> excuse = call.server.cluster->call(
      [number](Cluster& on_loop) { return excuse_from_listing(on_loop, number); });
  if (excuse) {
    const auto await_move = [number, first = *excuse](Cluster& cluster, WaitState) {
      if (!first.is(StatusCode::kIncomplete)) return result_of_move(first);
      if (const auto outcome = cluster.mover().take_outcome(number)) return result_of_move(*outcome);
      // Another client has got the outcome.
      const bool has_left = !cluster.membership().epochs().slots.contains(number) &&
                            !cluster.membership().primary();
      return result_of_move(has_left ? Status() : Status::unavailable("the move of the slot has ended: see CLUSTER GETSLOTMIGRATIONS"));
    };
    return attempt_until_done(call, await_move, [](ReplyWriter& reply) { reply.array(0); });
  }
  std::vector<std::string> keys;
  const auto wanted = static_cast<size_t>(*most);
  const auto collect = [&](std::string_view key) {
    keys.emplace_back(key);
    return keys.size() < wanted;
  };
  if (wanted != 0 && !visit_keys(call, call.db(), number, collect)) return;
  call.reply.bulk_array(keys);
}

}  // namespace syntropy

// CLUSTER: the subcommands about slots: who owns them, on their way to whom, which keys are in
// them.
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

void add_slots(Call& call, const SlotRanges& slots) {
  change_membership(call, [&slots](Membership& membership, TimeMs now) -> std::string {
    if (const auto busy = membership.slots().first_with_owner(slots, true)) {
      return "ERR Slot " + std::to_string(*busy) + " is already busy";
    }
    if (membership.primary()) {
      return "ERR A replica can't own slots: send CLUSTER ADDSLOTS to a primary";
    }
    return error_text(membership.add_slots(slots, now));
  });
}

// A strict shard keeps its slots in its config, and changes them only with the other shard.
constexpr std::string_view kSlotsAreStrict =
    "ERR the shard is strict: move its slots with CLUSTER MIGRATESLOTS or 'syntropy cluster'";

void del_slots(Call& call, const SlotRanges& slots) {
  change_membership(call, [&slots](Membership& membership, TimeMs now) -> std::string {
    if (const auto unowned = membership.slots().first_with_owner(slots, false)) {
      return "ERR Slot " + std::to_string(*unowned) + " is already unassigned";
    }
    if (membership.group().is_strict() && membership.epochs().slots.intersects(slots)) {
      return std::string(kSlotsAreStrict);
    }
    return error_text(membership.del_slots(slots, now));
  });
}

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
std::string set_moving(Membership& membership, SlotAction action, uint16_t slot,
                       std::string_view id, TimeMs now) {
  if (membership.group().is_strict()) return std::string(kSlotsAreStrict);
  const bool leaves = action == SlotAction::kMigrating;
  const bool is_owner = membership.slots().owner(slot) == membership.self();
  if (leaves && !is_owner) return "ERR I'm not the owner of hash slot " + std::to_string(slot);
  if (!leaves && is_owner) return "ERR I'm already the owner of hash slot " + std::to_string(slot);
  const NodeId other = known_node(membership, id);
  if (!other) return "ERR I don't know about node " + std::string(id);
  if (is_replica(membership, other)) return std::string(kNotAPrimary);
  // MIGRATE leaves no tombstones, so the rows of a member that returns would come back.
  if (const auto& away = membership.group().leadership().missing; leaves && !away.empty()) {
    return "ERR a node of this shard is away: wait for it, or remove it with CLUSTER FORGET "
           "(missing: " +
           node_names(membership, away) + ")";
  }
  return error_text(leaves ? membership.set_slot_migrating(slot, other, now)
                           : membership.set_slot_importing(slot, other, now));
}

std::string set_owner(Membership& membership, uint16_t slot, std::string_view id, bool holds_keys,
                      TimeMs now) {
  const NodeId node = known_node(membership, id);
  if (!node) return "ERR Unknown node " + std::string(id);
  if (is_replica(membership, node)) return std::string(kNotAPrimary);
  const NodeId& self = membership.self();
  if (membership.group().is_strict() &&
      (node == self) != membership.epochs().slots.contains(slot)) {
    return std::string(kSlotsAreStrict);
  }
  if (holds_keys && node != self && membership.slots().owner(slot) == self) {
    return "ERR Can't assign hashslot " + std::to_string(slot) +
           " to a different node while I still hold keys for this hash slot.";
  }
  return error_text(membership.set_slot_owner(slot, node, now));
}

}  // namespace

void cluster_addslots_command(Call& call) {
  if (const auto slots = slot_list(call)) add_slots(call, *slots);
}

void cluster_addslotsrange_command(Call& call) {
  if (const auto slots = slot_range_list(call)) add_slots(call, *slots);
}

void cluster_delslots_command(Call& call) {
  if (const auto slots = slot_list(call)) del_slots(call, *slots);
}

void cluster_delslotsrange_command(Call& call) {
  if (const auto slots = slot_range_list(call)) del_slots(call, *slots);
}

void cluster_flushslots_command(Call& call) {
  if (holds_keys(call)) {
    return call.reply.error("ERR DB must be empty to perform CLUSTER FLUSHSLOTS.");
  }
  change_membership(call, [](Membership& membership, TimeMs now) {
    if (membership.group().is_strict()) return std::string(kSlotsAreStrict);
    membership.flush_slots(now);
    return std::string();
  });
}

void cluster_setslot_command(Call& call) {
  if (call.server.cluster->call([](Cluster& c) { return bool{c.membership().primary()}; })) {
    return call.reply.error("ERR Please use SETSLOT only with masters.");
  }
  const std::optional<uint16_t> slot = slot_argument(call, call.args[2]);
  if (!slot) return;
  const std::optional<SlotAction> action = slot_action(call);
  if (!action) return call.reply.error(kBadSetSlot);
  bool holds = false;
  if (*action == SlotAction::kNode) {
    const auto stop_at_first = [&holds](std::string_view) {
      holds = true;
      return false;
    };
    for (uint32_t db = 0; db < call.server.databases() && !holds; ++db) {
      if (!visit_keys(call, static_cast<uint16_t>(db), *slot, stop_at_first)) return;
    }
  }
  const std::string_view id = call.args.back();
  change_membership(call, [&](Membership& membership, TimeMs now) -> std::string {
    switch (*action) {
      case SlotAction::kMigrating:
      case SlotAction::kImporting:
        // MIGRATE gives keys new versions, and leaves no tombstones.
        if (call.server.keyspace.site().is_linked())
          return "ERR the slots of a site move only by CLUSTER MIGRATESLOTS";
        return set_moving(membership, *action, *slot, id, now);
      case SlotAction::kNode:
        return set_owner(membership, *slot, id, holds, now);
      case SlotAction::kStable:
        break;
    }
    membership.set_slot_stable(*slot, now);
    return {};
  });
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
  std::vector<std::string> keys;
  const auto wanted = static_cast<size_t>(*most);
  const auto collect = [&](std::string_view key) {
    keys.emplace_back(key);
    return keys.size() < wanted;
  };
  if (wanted != 0 && !visit_keys(call, call.db(), static_cast<uint16_t>(*slot), collect)) return;
  call.reply.bulk_array(keys);
}

}  // namespace syntropy

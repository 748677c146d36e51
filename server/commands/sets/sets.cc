// Commands on one set, and SMOVE between two.
#include <algorithm>

#include "server/commands/common/arguments.h"
#include "server/commands/common/collections.h"
#include "server/commands/common/key_events.h"
#include "storage/types/set.h"

namespace syntropy {
namespace {

std::optional<CollectionReader> set_at(Call& call) {
  return elements_at(call, call.args[1], RowKind::kSet);
}

void remove_members(Call& call, std::span<const std::string_view> members, std::string_view event) {
  remove_elements(call.tick, call.db(), call.args[1], RowKind::kSet, members);
  notify_removal(call, kSetEvent, event, call.args[1]);
}

void sadd_command(Call& call) {
  if (!check_kind(call, call.args[1], RowKind::kSet)) return;
  const size_t added = add_members(call.tick, call.db(), call.args[1], call.args.subspan(2));
  if (added != 0) notify(call, kSetEvent, "sadd");
  call.reply.integer(static_cast<int64_t>(added));
}

void srem_command(Call& call) { remove_named(call, RowKind::kSet, kSetEvent, "srem"); }

void scard_command(Call& call) {
  if (const auto set = set_at(call)) call.reply.integer(static_cast<int64_t>(set->size()));
}

void sismember_command(Call& call) {
  if (const auto set = set_at(call)) call.reply.integer(set->contains(call.args[2]) ? 1 : 0);
}

void smismember_command(Call& call) {
  const auto set = set_at(call);
  if (!set) return;
  call.reply.array(call.argc() - 2);
  for (const std::string_view member : call.args.subspan(2)) {
    call.reply.integer(set->contains(member) ? 1 : 0);
  }
}

void smembers_command(Call& call) {
  const auto set = set_at(call);
  if (!set) return;
  call.reply.set(set->size());
  MemberWriter members(call.reply);
  set->for_each([&](std::string_view member, const RowView&) { members.add(member); });
  members.finish();
}

void spop_command(Call& call) {
  if (call.argc() > 3) return reply_syntax_error(call);
  if (call.argc() == 2) {
    const auto set = set_at(call);
    if (!set) return;
    const std::optional<std::string> chosen = reply_any_name(call, *set);
    if (!chosen) return;
    const std::string_view member = *chosen;
    remove_members(call, {&member, 1}, "spop");
    return;
  }
  const std::optional<int64_t> count = parse_int64(call.args[2]);
  if (!count || *count < 0) {
    return call.reply.error("ERR value is out of range, must be positive");
  }
  const auto set = set_at(call);
  if (!set) return;
  const uint64_t popped = std::min<uint64_t>(static_cast<uint64_t>(*count), set->size());
  call.reply.set(popped);
  const bool pops_all = popped == set->size();  // otherwise their order is random
  MemberWriter members(call.reply);
  pop_members(call.tick, call.db(), call.args[1], *set, popped, random_numbers(),
              [&](std::string_view one) { pops_all ? members.add(one) : call.reply.bulk(one); });
  members.finish();
  if (popped != 0) notify_removal(call, kSetEvent, "spop", call.args[1]);
}

void srandmember_command(Call& call) {
  if (call.argc() > 3) return reply_syntax_error(call);
  if (call.argc() == 2) {
    const auto set = set_at(call);
    if (set) reply_any_name(call, *set);
    return;
  }
  const std::optional<int64_t> count = random_count(call, 2);
  if (!count) return;
  const auto set = set_at(call);
  if (set) reply_random_elements(call, *set, *count, /*with_values=*/false);
}

void smove_command(Call& call) {
  const std::string_view member = call.args[3];
  const auto source = set_at(call);
  if (!source) return;
  if (!source->exists()) return call.reply.integer(0);
  if (!check_kind(call, call.args[2], RowKind::kSet)) return;
  if (!source->contains(member)) return call.reply.integer(0);
  if (call.args[1] == call.args[2]) return call.reply.integer(1);
  remove_members(call, {&member, 1}, "srem");
  if (add_members(call.tick, call.db(), call.args[2], {&member, 1}) != 0)
    notify(call, kSetEvent, "sadd", call.args[2]);
  call.reply.integer(1);
}

void sscan_command(Call& call) { scan_elements(call, RowKind::kSet); }

constexpr std::string_view kCostOfAll = "O(N) where N is the number of members.";

constexpr CommandSpec kSetsSpecs[] = {
    {.name = "sadd",
     .arity = -3,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW insert"},
     .handler = sadd_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "1.0.0",
     .summary = "Adds members to a set and returns how many are new.",
     .complexity = kCostOfAll,
     .syntax = "key member [member ...]"},
    {.name = "scard",
     .arity = 2,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO"},
     .handler = scard_command,
     .since = "1.0.0",
     .summary = "Returns how many members a set has.",
     .complexity = "O(1)",
     .syntax = "key"},
    {.name = "sismember",
     .arity = 3,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO"},
     .handler = sismember_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "1.0.0",
     .summary = "Returns whether a set has a member.",
     .complexity = "O(1)",
     .syntax = "key member"},
    {.name = "smembers",
     .arity = 2,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = smembers_command,
     .since = "1.0.0",
     .summary = "Returns all members of a set.",
     .complexity = kCostOfAll,
     .syntax = "key",
     .tips = "nondeterministic_output_order"},
    {.name = "smismember",
     .arity = -3,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO access"},
     .handler = smismember_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "6.2.0",
     .summary = "Returns whether each value is a member of a set.",
     .complexity = "O(N) where N is the number of values that are asked about.",
     .syntax = "key member [member ...]"},
    {.name = "smove",
     .arity = 4,
     .flags = kWrite | kFast,
     .keys = {1, 2, 1, "RW access delete|RW insert"},
     .handler = smove_command,
     .since = "1.0.0",
     .summary = "Moves a member from one set to another.",
     .complexity = "O(1)",
     .syntax = "source destination member"},
    {.name = "spop",
     .arity = -2,
     .flags = kWrite | kFast | kSpools,
     .keys = {1, 1, 1, "RW access delete"},
     .handler = spop_command,
     .since = "1.0.0",
     .summary = "Removes members chosen at random and returns them.",
     .complexity = kCostOfAll,
     .syntax = "key [count]",
     .tips = "nondeterministic_output"},
    {.name = "srandmember",
     .arity = -2,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = srandmember_command,
     .since = "1.0.0",
     .summary = "Returns members chosen at random.",
     .complexity = kCostOfAll,
     .syntax = "key [count]",
     .tips = "nondeterministic_output"},
    {.name = "srem",
     .arity = -3,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW delete"},
     .handler = srem_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "1.0.0",
     .summary = "Removes members from a set; an empty set is deleted.",
     .complexity = kCostOfAll,
     .syntax = "key member [member ...]"},
    {.name = "sscan",
     .arity = -3,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = sscan_command,
     .since = "2.8.0",
     .summary = "Iterates over the members of a set with a cursor.",
     .complexity = kCostOfAll,
     .syntax = "key cursor [MATCH pattern] [COUNT count]",
     .tips = "nondeterministic_output"},
};

}  // namespace

std::span<const CommandSpec> set_commands() { return kSetsSpecs; }

}  // namespace syntropy

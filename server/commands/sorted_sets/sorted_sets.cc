// Commands on single members of sorted sets, and those that pop.
#include <cmath>
#include <vector>

#include "server/commands/common/collections.h"
#include "server/commands/common/pops.h"
#include "server/commands/sorted_sets/scores.h"

namespace syntropy {
namespace {

void zadd_command(Call& call) {
  AddRules rules;
  bool counts_changes = false;
  size_t at = 2;
  while (at < call.argc() && set_flag(call.args[at], {{"nx", &rules.only_new},
                                                      {"xx", &rules.only_present},
                                                      {"gt", &rules.only_higher},
                                                      {"lt", &rules.only_lower},
                                                      {"incr", &rules.increments},
                                                      {"ch", &counts_changes}})) {
    ++at;
  }
  const size_t rest = call.argc() - at;
  if (rest == 0 || rest % 2 != 0) return reply_syntax_error(call);
  if (rules.only_new && rules.only_present)
    return call.reply.error("ERR XX and NX options at the same time are not compatible");
  if (rules.only_new ? rules.only_higher || rules.only_lower
                     : rules.only_higher && rules.only_lower) {
    return call.reply.error("ERR GT, LT, and/or NX options at the same time are not compatible");
  }
  if (rules.increments && rest > 2)
    return call.reply.error("ERR INCR option supports a single increment-element pair");
  std::vector<ScoredMember> members;
  for (; at < call.argc(); at += 2) {
    const std::optional<double> score = parse_double(call.args[at]);
    if (!score) return call.reply.error(kNotFloat);
    members.push_back({*score, call.args[at + 1]});
  }
  add_scored(call, members, rules, counts_changes);
}

void zincrby_command(Call& call) {
  const std::optional<double> delta = parse_double(call.args[2]);
  if (!delta) return call.reply.error(kNotFloat);
  const ScoredMember member{*delta, call.args[3]};
  add_scored(call, {&member, 1}, {.increments = true}, false);
}

void zrem_command(Call& call) { remove_named(call, RowKind::kSortedSet, kSortedSetEvent, "zrem"); }

void zcard_command(Call& call) {
  const SortedSet set(call.tick, call.db(), call.args[1]);
  if (check_type(call, set)) reply_count(call, set.size());
}

void reply_score(Call& call, std::optional<double> score) {
  if (!score) return call.reply.null();
  call.reply.double_value(*score);
}

void zscore_command(Call& call) {
  const SortedSet set(call.tick, call.db(), call.args[1]);
  if (check_type(call, set)) reply_score(call, set.score_of(call.args[2]));
}

void zmscore_command(Call& call) {
  const SortedSet set(call.tick, call.db(), call.args[1]);
  if (!check_type(call, set)) return;
  call.reply.array(call.argc() - 2);
  for (const std::string_view member : call.args.subspan(2))
    reply_score(call, set.score_of(member));
}

template <bool kFromEnd>
void rank_command(Call& call) {
  if (call.argc() > 4) return reply_wrong_arity(call);
  const bool with_score = call.argc() == 4;
  if (with_score && !equals_ignoring_case(call.args[3], "withscore"))
    return reply_syntax_error(call);
  const SortedSet set(call.tick, call.db(), call.args[1]);
  if (!check_type(call, set)) return;
  const std::optional<uint64_t> rank = set.rank_of(call.args[2]);
  if (!rank) return with_score ? call.reply.null_array() : call.reply.null();
  if (with_score) call.reply.array(2);
  reply_count(call, kFromEnd ? set.size() - 1 - *rank : *rank);
  if (with_score) call.reply.double_value(set.score_of(call.args[2]).value_or(0));
}

void zrandmember_command(Call& call) { reply_random_pairs(call, RowKind::kSortedSet); }
void zscan_command(Call& call) { scan_elements(call, RowKind::kSortedSet); }

std::vector<NamedValue> pop_members(Call& call, std::string_view key, uint64_t count,
                                    bool from_end) {
  std::vector<NamedValue> popped = SortedSet(call.tick, call.db(), key).pop(count, from_end);
  if (!popped.empty()) notify_removal(call, kSortedSetEvent, from_end ? "zpopmax" : "zpopmin", key);
  return popped;
}

template <bool kFromEnd>
void zpop_command(Call& call) {
  if (call.argc() > 3) return reply_syntax_error(call);
  const bool has_count = call.argc() == 3;
  const std::optional<uint64_t> count = has_count ? count_argument(call, call.args[2]) : 1;
  if (!count || !check_kind(call, call.args[1], RowKind::kSortedSet)) return;
  reply_scored(call, pop_members(call, call.args[1], *count, kFromEnd),
               has_count ? score_shape(call, true) : ScoreShape::kFlat);
}

template <bool kFromEnd>
void bzpop_command(Call& call) {
  const auto request = parse_waiting_pop(call, kFromEnd);
  const auto key = request ? key_to_pop(call, *request, RowKind::kSortedSet) : std::nullopt;
  if (!key) return;
  call.reply.array(3);
  call.reply.bulk(*key);
  for (const auto& [member, score] : pop_members(call, *key, 1, kFromEnd))
    reply_scored(call, member, score, ScoreShape::kFlat);
}

void zmpop_command(Call& call) {
  const auto request = parse_multi_pop(call, "min", "max");
  const auto key = request ? key_to_pop(call, *request, RowKind::kSortedSet) : std::nullopt;
  if (!key) return;
  call.reply.array(2);
  call.reply.bulk(*key);
  reply_scored(call, pop_members(call, *key, request->count, request->from_end),
               ScoreShape::kPairs);
}

constexpr CommandSpec kSortedSetCommands[] = {
    {.name = "bzmpop",
     .arity = -5,
     .flags = kWrite | kBlocking | kMovableKeys | kSpools,
     .keys = {0, 0, 0, "RW access delete", 2},
     .handler = zmpop_command,
     .since = "7.0.0",
     .summary = "As ZMPOP, but waits for a member.",
     .complexity = "O(log N) for each member.",
     .syntax = "float-timeout numkeys key [key ...] MIN|MAX [COUNT count]"},
    {.name = "bzpopmax",
     .arity = -3,
     .flags = kWrite | kBlocking | kFast,
     .keys = {1, -2, 1, "RW access delete"},
     .handler = bzpop_command<true>,
     .since = "5.0.0",
     .summary = "Pops the member with the highest score, waiting until there is one.",
     .complexity = "O(log N)",
     .syntax = "key [key ...] float-timeout"},
    {.name = "bzpopmin",
     .arity = -3,
     .flags = kWrite | kBlocking | kFast,
     .keys = {1, -2, 1, "RW access delete"},
     .handler = bzpop_command<false>,
     .since = "5.0.0",
     .summary = "Pops the member with the lowest score, waiting until there is one.",
     .complexity = "O(log N)",
     .syntax = "key [key ...] float-timeout"},
    {.name = "zadd",
     .arity = -4,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW update"},
     .handler = zadd_command,
     .prefetch = Prefetch::kLastNamed,
     .since = "1.2.0",
     .summary = "Adds members, or updates their scores.",
     .complexity = "O(log N) for each member.",
     .syntax = "key [NX|XX] [GT|LT] [CH] [INCR] score member [score member ...]"},
    {.name = "zcard",
     .arity = 2,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO"},
     .handler = zcard_command,
     .since = "1.2.0",
     .summary = "Counts the members of a sorted set.",
     .complexity = "O(1)",
     .syntax = "key"},
    {.name = "zincrby",
     .arity = 4,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW access update"},
     .handler = zincrby_command,
     .prefetch = Prefetch::kLastNamed,
     .since = "1.2.0",
     .summary = "Adds to the score of a member.",
     .complexity = "O(log N)",
     .syntax = "key float-increment member"},
    {.name = "zmpop",
     .arity = -4,
     .flags = kWrite | kMovableKeys | kSpools,
     .keys = {0, 0, 0, "RW access delete", 1},
     .handler = zmpop_command,
     .since = "7.0.0",
     .summary = "Pops members from the first non-empty sorted set.",
     .complexity = "O(log N) for each member.",
     .syntax = "numkeys key [key ...] MIN|MAX [COUNT count]"},
    {.name = "zmscore",
     .arity = -3,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO access"},
     .handler = zmscore_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "6.2.0",
     .summary = "Returns the scores of several members.",
     .complexity = "O(1) for each member.",
     .syntax = "key member [member ...]"},
    {.name = "zpopmax",
     .arity = -2,
     .flags = kWrite | kFast | kSpools,
     .keys = {1, 1, 1, "RW access delete"},
     .handler = zpop_command<true>,
     .since = "5.0.0",
     .summary = "Pops the members with the highest scores.",
     .complexity = "O(log N) for each member.",
     .syntax = "key [count]"},
    {.name = "zpopmin",
     .arity = -2,
     .flags = kWrite | kFast | kSpools,
     .keys = {1, 1, 1, "RW access delete"},
     .handler = zpop_command<false>,
     .since = "5.0.0",
     .summary = "Pops the members with the lowest scores.",
     .complexity = "O(log N) for each member.",
     .syntax = "key [count]"},
    {.name = "zrandmember",
     .arity = -2,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = zrandmember_command,
     .since = "6.2.0",
     .summary = "Chooses members at random.",
     .complexity = "O(1) for each member.",
     .syntax = "key [count [WITHSCORES]]",
     .tips = "nondeterministic_output"},
    {.name = "zrank",
     .arity = -3,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO access"},
     .handler = rank_command<false>,
     .prefetch = Prefetch::kFirstNamed,
     .since = "2.0.0",
     .summary = "Returns the rank of a member, lowest score first.",
     .complexity = "O(log N)",
     .syntax = "key member [WITHSCORE]"},
    {.name = "zrem",
     .arity = -3,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW delete"},
     .handler = zrem_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "1.2.0",
     .summary = "Removes the given members.",
     .complexity = "O(log N) for each member.",
     .syntax = "key member [member ...]"},
    {.name = "zrevrank",
     .arity = -3,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO access"},
     .handler = rank_command<true>,
     .prefetch = Prefetch::kFirstNamed,
     .since = "2.0.0",
     .summary = "Returns the rank of a member, highest score first.",
     .complexity = "O(log N)",
     .syntax = "key member [WITHSCORE]"},
    {.name = "zscan",
     .arity = -3,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = zscan_command,
     .since = "2.8.0",
     .summary = "Iterates over members and scores with a cursor.",
     .complexity = "O(1) for each member.",
     .syntax = "key cursor [MATCH pattern] [COUNT count] [NOSCORES]",
     .tips = "nondeterministic_output"},
    {.name = "zscore",
     .arity = 3,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO access"},
     .handler = zscore_command,
     .prefetch = Prefetch::kFirstNamed,
     .since = "1.2.0",
     .summary = "Returns the score of a member.",
     .complexity = "O(1)",
     .syntax = "key member"},
};

}  // namespace

std::span<const CommandSpec> sorted_set_commands() { return kSortedSetCommands; }

void add_scored(Call& call, std::span<const ScoredMember> members, const AddRules& rules,
                bool counts_changes) {
  SortedSet set(call.tick, call.db(), call.args[1]);
  if (!check_type(call, set)) return;
  const Added added = set.add(members, rules);
  if (std::isnan(added.score.value_or(0)))
    return call.reply.error("ERR resulting score is not a number (NaN)");
  if (added.members + added.rescored != 0)
    notify(call, kSortedSetEvent, rules.increments ? "zincr" : "zadd");
  if (rules.increments) return reply_score(call, added.score);
  reply_count(call, added.members + (counts_changes ? added.rescored : 0));
}

}  // namespace syntropy

// What several sets have in common, or don't: SINTER, SUNION, SDIFF and their kin.
#include <unordered_set>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/collections.h"
#include "server/commands/common/key_events.h"
#include "storage/types/element_writer.h"
#include "storage/types/set.h"

namespace syntropy {
namespace {

/// Nothing after replying kWrongType.
std::optional<std::vector<CollectionReader>> sets_at(Call& call,
                                                     std::span<const std::string_view> keys) {
  std::vector<CollectionReader> sets;
  sets.reserve(keys.size());
  // Behind the first key, naming a set again changes no result. It would only multiply the work.
  constexpr size_t kFewKeys = 4;
  std::unordered_set<std::string_view> named;
  for (const std::string_view key : keys) {
    std::optional<CollectionReader> set = elements_at(call, key, RowKind::kSet);
    if (!set) return std::nullopt;
    if (sets.size() >= kFewKeys && !named.insert(key).second) continue;
    sets.push_back(*std::move(set));
  }
  return sets;
}

template <SetOperation kOperation>
void reply_members(Call& call) {
  const auto sets = sets_at(call, call.args.subspan(1));
  if (!sets) return;
  std::string bulks;
  ReplyWriter list(&bulks, call.client.protocol, call.reply.budget());
  MemberWriter members(list);
  combine_sets(call.tick, kOperation, *sets, [&](std::string_view member) { members.add(member); });
  call.reply.set(members.finish());
  call.reply.raw(bulks);
}

template <SetOperation kOperation>
void store_members(Call& call) {
  const auto sets = sets_at(call, call.args.subspan(2));
  if (!sets) return;
  ElementWriter writer(call.tick, {call.db(), call.args[1], RowKind::kSet, /*replaces=*/true});
  combine_sets(call.tick, kOperation, *sets, [&](std::string_view member) { writer.put(member); });
  notify_store(call, kSetEvent, call.spec.name, call.args[1], writer.count());
  writer.finish();
  reply_count(call, writer.count());
}

void sintercard_command(Call& call) {
  const std::optional<int64_t> count = parse_int64(call.args[1]);
  if (!count || *count < 1) return call.reply.error("ERR numkeys should be greater than 0");
  if (static_cast<uint64_t>(*count) > call.argc() - 2) {
    return call.reply.error("ERR Number of keys can't be greater than number of args");
  }
  const auto keys = static_cast<size_t>(*count);
  int64_t limit = 0;
  for (size_t i = 2 + keys; i < call.argc(); i += 2) {
    if (!equals_ignoring_case(call.args[i], "limit") || i + 1 == call.argc()) {
      return reply_syntax_error(call);
    }
    limit = parse_int64(call.args[i + 1]).value_or(-1);
    if (limit < 0) return call.reply.error("ERR LIMIT can't be negative");
  }
  const auto sets = sets_at(call, call.args.subspan(2, keys));
  if (!sets) return;
  const uint64_t most = limit == 0 ? UINT64_MAX : static_cast<uint64_t>(limit);
  call.reply.integer(static_cast<int64_t>(intersection_size(*sets, most)));
}

constexpr std::string_view kCost = "O(N) where N is the number of members of all sets.";

constexpr CommandSpec telling(std::string_view name, CommandHandler handler,
                              std::string_view summary) {
  return {.name = name,
          .arity = -2,
          .flags = kReadOnly | kManyRows,
          .keys = {1, -1, 1, "RO access"},
          .handler = handler,
          .since = "1.0.0",
          .summary = summary,
          .complexity = kCost,
          .syntax = "key [key ...]",
          .tips = "nondeterministic_output_order"};
}

constexpr CommandSpec storing(std::string_view name, CommandHandler handler,
                              std::string_view summary) {
  return {.name = name,
          .arity = -3,
          .flags = kWrite | kDenyOom | kSpools,
          .keys = {1, -1, 1, "OW update|RO access"},
          .handler = handler,
          .since = "1.0.0",
          .summary = summary,
          .complexity = kCost,
          .syntax = "destination key [key ...]"};
}

constexpr CommandSpec kSetAlgebraSpecs[] = {
    telling("sdiff", reply_members<SetOperation::kDifference>,
            "Returns the members of a set that no other set has."),
    storing("sdiffstore", store_members<SetOperation::kDifference>,
            "Stores the members of a set that no other set has."),
    telling("sinter", reply_members<SetOperation::kIntersection>,
            "Returns the members that all sets have."),
    {.name = "sintercard",
     .arity = -3,
     .flags = kReadOnly | kMovableKeys | kManyRows,
     .keys = {0, 0, 0, "RO access", 1},
     .handler = sintercard_command,
     .since = "7.0.0",
     .summary = "Counts the members that all sets have.",
     .complexity = kCost,
     .syntax = "numkeys key [key ...] [LIMIT limit]"},
    storing("sinterstore", store_members<SetOperation::kIntersection>,
            "Stores the members that all sets have."),
    telling("sunion", reply_members<SetOperation::kUnion>,
            "Returns the members that any of the sets has."),
    storing("sunionstore", store_members<SetOperation::kUnion>,
            "Stores the members that any of the sets has."),
};

}  // namespace

std::span<const CommandSpec> set_algebra_commands() { return kSetAlgebraSpecs; }

}  // namespace syntropy

// ZUNION, ZINTER, ZDIFF and their kin.
#include "storage/types/algebra/sorted_set_algebra.h"

#include <string>

#include "server/commands/sorted_sets/scores.h"

namespace syntropy {
namespace {

using Operation = Combination::Operation;
enum class Output : uint8_t { kReply, kStore, kCount };

std::optional<Combination::Aggregate> aggregate_named(std::string_view word) {
  if (equals_ignoring_case(word, "sum")) return Combination::Aggregate::kSum;
  if (equals_ignoring_case(word, "min")) return Combination::Aggregate::kMin;
  if (equals_ignoring_case(word, "max")) return Combination::Aggregate::kMax;
  if (equals_ignoring_case(word, "count")) return Combination::Aggregate::kCount;
  return std::nullopt;
}

/// Returns the error; empty: there is none.
std::string_view parse_combination(std::span<const std::string_view> words, Output output,
                                   Combination* combination, bool* with_scores) {
  const bool weighs = combination->operation != Operation::kDifference && output != Output::kCount;
  for (size_t i = 0; i < words.size(); ++i) {
    const auto is = [&](std::string_view name, size_t values) {
      return i + values < words.size() && equals_ignoring_case(words[i], name);
    };
    if (weighs && is("weights", combination->inputs.size())) {
      for (Combination::Input& input : combination->inputs) {
        const std::optional<double> weight = parse_double(words[++i]);
        if (!weight) return "ERR weight value is not a float";
        input.weight = *weight;
      }
    } else if (weighs && is("aggregate", 1) && aggregate_named(words[i + 1])) {
      combination->aggregate = *aggregate_named(words[++i]);
    } else if (output == Output::kReply && is("withscores", 0)) {
      *with_scores = true;
    } else if (output == Output::kCount && is("limit", 1)) {
      const int64_t limit = parse_int64(words[++i]).value_or(-1);
      if (limit < 0) return "ERR LIMIT can't be negative";
      combination->most = limit == 0 ? UINT64_MAX : static_cast<uint64_t>(limit);
    } else {
      return kSyntaxError;
    }
  }
  return {};
}

void answer_combination(Call& call, Operation operation, Output output) {
  const size_t first = output == Output::kStore ? 3 : 2;
  const std::optional<int64_t> count = int64_argument(call, first - 1);
  if (!count) return;
  if (*count < 1)
    return call.reply.error("ERR at least 1 input key is needed for '" +
                            std::string(call.spec.name) + "' command");
  const auto keys = static_cast<size_t>(*count);
  if (keys > call.argc() - first) return reply_syntax_error(call);
  Combination combination;
  combination.operation = operation;
  for (const std::string_view key : call.args.subspan(first, keys)) {
    const std::optional<StoredValue> value = find_value(call.tick, call.db(), key);
    if (value && value->row.kind != RowKind::kSet && value->row.kind != RowKind::kSortedSet)
      return call.reply.error(kWrongType);
    combination.inputs.push_back({value});
  }
  bool with_scores = false;
  const std::string_view error =
      parse_combination(call.args.subspan(first + keys), output, &combination, &with_scores);
  if (!error.empty()) return call.reply.error(error);
  if (output == Output::kCount) return reply_count(call, combination_size(call.tick, combination));
  if (output == Output::kReply)
    return reply_scored(call, combine(call.tick, combination), score_shape(call, with_scores));
  store_scored(call, call.args[1], call.spec.name,
               [&](ElementWriter& writer) { combine_into(call.tick, combination, writer); });
}

template <Operation kOperation, Output kOutput>
void combine_command(Call& call) {
  answer_combination(call, kOperation, kOutput);
}

constexpr CommandSpec kSortedSetAlgebraCommands[] = {
    {.name = "zdiff",
     .arity = -3,
     .flags = kReadOnly | kMovableKeys | kManyRows,
     .keys = {0, 0, 0, "RO access", 1},
     .handler = combine_command<Operation::kDifference, Output::kReply>,
     .since = "6.2.0",
     .summary = "Returns the members of a sorted set that no other one has.",
     .complexity = "O(N log N)",
     .syntax = "numkeys key [key ...] [WITHSCORES]"},
    {.name = "zdiffstore",
     .arity = -4,
     .flags = kWrite | kDenyOom | kMovableKeys | kSpools,
     .keys = {1, 1, 1, "OW update|RO access", 2},
     .handler = combine_command<Operation::kDifference, Output::kStore>,
     .since = "6.2.0",
     .summary = "Stores what ZDIFF would return.",
     .complexity = "O(N log N)",
     .syntax = "destination numkeys key [key ...]"},
    {.name = "zinter",
     .arity = -3,
     .flags = kReadOnly | kMovableKeys | kManyRows,
     .keys = {0, 0, 0, "RO access", 1},
     .handler = combine_command<Operation::kIntersection, Output::kReply>,
     .since = "6.2.0",
     .summary = "Returns the members that all sorted sets have.",
     .complexity = "O(N log N)",
     .syntax =
         "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM|MIN|MAX|COUNT>] "
         "[WITHSCORES]"},
    {.name = "zintercard",
     .arity = -3,
     .flags = kReadOnly | kMovableKeys | kManyRows,
     .keys = {0, 0, 0, "RO access", 1},
     .handler = combine_command<Operation::kIntersection, Output::kCount>,
     .since = "7.0.0",
     .summary = "Counts the members that all sorted sets have.",
     .complexity = "O(N log N)",
     .syntax = "numkeys key [key ...] [LIMIT limit]"},
    {.name = "zinterstore",
     .arity = -4,
     .flags = kWrite | kDenyOom | kMovableKeys | kSpools,
     .keys = {1, 1, 1, "OW update|RO access", 2},
     .handler = combine_command<Operation::kIntersection, Output::kStore>,
     .since = "2.0.0",
     .summary = "Stores what ZINTER would return.",
     .complexity = "O(N log N)",
     .syntax = "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE "
               "<SUM|MIN|MAX|COUNT>]"},
    {.name = "zunion",
     .arity = -3,
     .flags = kReadOnly | kMovableKeys | kManyRows,
     .keys = {0, 0, 0, "RO access", 1},
     .handler = combine_command<Operation::kUnion, Output::kReply>,
     .since = "6.2.0",
     .summary = "Returns the members that any of the sorted sets has.",
     .complexity = "O(N log N)",
     .syntax =
         "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM|MIN|MAX|COUNT>] "
         "[WITHSCORES]"},
    {.name = "zunionstore",
     .arity = -4,
     .flags = kWrite | kDenyOom | kMovableKeys | kSpools,
     .keys = {1, 1, 1, "OW update|RO access", 2},
     .handler = combine_command<Operation::kUnion, Output::kStore>,
     .since = "2.0.0",
     .summary = "Stores what ZUNION would return.",
     .complexity = "O(N log N)",
     .syntax = "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE "
               "<SUM|MIN|MAX|COUNT>]"},
};

}  // namespace

std::span<const CommandSpec> sorted_set_algebra_commands() { return kSortedSetAlgebraCommands; }

}  // namespace syntropy

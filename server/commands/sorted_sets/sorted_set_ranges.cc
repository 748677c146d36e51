// Commands on ranges of sorted sets. Every range becomes one of ranks first.
#include <cmath>
#include <cstdlib>
#include <string>

#include "server/commands/sorted_sets/scores.h"
#include "storage/types/lex_range.h"

namespace syntropy {
namespace {

enum class By : uint8_t { kRank, kScore, kLex };

// The rank at which a bound cuts the set; nullopt: it is no bound. Bounds are read more leniently
// than scores, as in Redis.
std::optional<uint64_t> score_cut(const SortedSet& set, std::string_view bound, bool is_upper) {
  const bool is_open = bound.starts_with('(');
  const std::string text(bound.substr(is_open ? 1 : 0));
  char* end = nullptr;
  const double score = std::strtod(text.c_str(), &end);
  if (*end != '\0' || std::isnan(score)) return std::nullopt;
  return set.count_below(score, is_open != is_upper);
}

std::optional<LexRange> lex_range(std::string_view min, std::string_view max) {
  const std::optional<LexCut> from = LexCut::parse(min, /*is_upper=*/false);
  const std::optional<LexCut> to = LexCut::parse(max, /*is_upper=*/true);
  return from && to ? std::optional(LexRange{*from, *to}) : std::nullopt;
}

/// What the two arguments from `at` on select; nothing after replying with an error.
std::optional<RankRange> selected_ranks(Call& call, const SortedSet& set, size_t at, By by,
                                        bool backwards = false) {
  const std::string_view min = call.args[backwards ? at + 1 : at];
  const std::string_view max = call.args[backwards ? at : at + 1];
  RankRange ranks;
  if (by == By::kRank) {
    const std::optional<int64_t> start = parse_int64(call.args[at]);
    const std::optional<int64_t> stop = parse_int64(call.args[at + 1]);
    if (!start || !stop) return refuse(call, kNotInteger);
    ranks = set.all().between(*start, *stop, backwards);
  } else if (by == By::kLex) {
    const std::optional<LexRange> range = lex_range(min, max);
    if (!range) return refuse(call, "ERR min or max not valid string range item");
    ranks = lex_ranks(set, *range, backwards);
  } else {
    const std::optional<uint64_t> from = score_cut(set, min, false);
    const std::optional<uint64_t> to = score_cut(set, max, true);
    if (!from || !to) return refuse(call, "ERR min or max is not a float");
    ranks = {*from, *to};
  }
  if (set.is_other_type()) return refuse(call, kWrongType);
  return ranks;
}

struct RangeQuery {
  std::optional<By> by = {};  // what the command's name leaves open, options may say
  std::optional<bool> backwards = {};
  bool stores = false;
  bool with_scores = false;
  int64_t offset = 0;
  int64_t count = -1;  // negative: all
};

/// Returns the error; empty: there is none.
std::string_view parse_range_options(std::span<const std::string_view> words, RangeQuery* query) {
  for (size_t i = 0; i < words.size(); ++i) {
    if (!query->stores && equals_ignoring_case(words[i], "withscores")) {
      query->with_scores = true;
    } else if (i + 2 < words.size() && equals_ignoring_case(words[i], "limit")) {
      const std::optional<int64_t> offset = parse_int64(words[++i]);
      const std::optional<int64_t> count = parse_int64(words[++i]);
      if (!offset || !count) return kNotInteger;
      query->offset = *offset;
      query->count = *count;
    } else if (!query->backwards.has_value() && equals_ignoring_case(words[i], "rev")) {
      query->backwards = true;
    } else if (!query->by && equals_ignoring_case(words[i], "byscore")) {
      query->by = By::kScore;
    } else if (!query->by && equals_ignoring_case(words[i], "bylex")) {
      query->by = By::kLex;
    } else {
      return kSyntaxError;
    }
  }
  if (!query->by) query->by = By::kRank;
  if (query->count != -1 && query->by == By::kRank)
    return "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX";
  if (query->with_scores && query->by == By::kLex)
    return "ERR syntax error, WITHSCORES not supported in combination with BYLEX";
  return {};
}

void answer_range(Call& call, RangeQuery query) {
  const size_t key_at = query.stores ? 2 : 1;
  const std::string_view error = parse_range_options(call.args.subspan(key_at + 3), &query);
  if (!error.empty()) return call.reply.error(error);
  const bool backwards = query.backwards.value_or(false);
  const SortedSet set(call.tick, call.db(), call.args[key_at]);
  std::optional<RankRange> ranks = selected_ranks(call, set, key_at + 1, *query.by, backwards);
  if (!ranks) return;
  // Negative numbers become huge ones: no member, and no limit.
  if (query.by != By::kRank)
    ranks = ranks->part(static_cast<uint64_t>(query.offset), static_cast<uint64_t>(query.count),
                        backwards);
  if (query.stores) {
    return store_scored(call, call.args[1], "zrangestore", [&](ElementWriter& writer) {
      set.walk(*ranks, false, [&](std::string_view member, std::string_view score) {
        return writer.put(member, score);
      });
    });
  }
  const ScoreShape shape = score_shape(call, query.with_scores);
  begin_scored(call, ranks->size(), shape);
  set.walk(*ranks, backwards, [&](std::string_view member, std::string_view score) {
    reply_scored(call, member, score, shape);
    return true;
  });
}

void zrange_command(Call& call) { answer_range(call, {}); }
void zrangestore_command(Call& call) { answer_range(call, {.stores = true}); }

template <By kBy, bool kBackwards>
void range_command(Call& call) {
  answer_range(call, {kBy, kBackwards});
}

template <By kBy>
void count_range_command(Call& call) {
  const SortedSet set(call.tick, call.db(), call.args[1]);
  if (const auto ranks = selected_ranks(call, set, 2, kBy)) reply_count(call, ranks->size());
}

template <By kBy>
void remove_range_command(Call& call) {
  SortedSet set(call.tick, call.db(), call.args[1]);
  const std::optional<RankRange> ranks = selected_ranks(call, set, 2, kBy);
  if (!ranks) return;
  uint64_t removed = ranks->size();
  if (kBy == By::kLex && set.size() > kMaxScannedMembers) {
    // Where scores break the order of the members, bisection may enclose others too.
    const LexRange range = *lex_range(call.args[2], call.args[3]);
    removed = set.remove_if(*ranks, [&](std::string_view name) { return range.contains(name); });
  } else {
    set.remove({&*ranks, 1});
  }
  if (removed != 0) notify_removal(call, kSortedSetEvent, call.spec.name, call.args[1]);
  reply_count(call, removed);
}

constexpr CommandSpec kSortedSetRangeCommands[] = {
    {.name = "zcount",
     .arity = 4,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO access"},
     .handler = count_range_command<By::kScore>,
     .since = "2.0.0",
     .summary = "Counts the members between two scores.",
     .complexity = "O(log N)",
     .syntax = "key min max"},
    {.name = "zlexcount",
     .arity = 4,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO access"},
     .handler = count_range_command<By::kLex>,
     .since = "2.8.9",
     .summary = "Counts the members between two strings.",
     .complexity = "O(log N)",
     .syntax = "key min max"},
    {.name = "zrange",
     .arity = -4,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = zrange_command,
     .since = "1.2.0",
     .summary = "Returns the members between two ranks, scores or strings.",
     .complexity = "O(log N + M) for M members.",
     .syntax = "key min max [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES]"},
    {.name = "zrangebylex",
     .arity = -4,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = range_command<By::kLex, false>,
     .since = "2.8.9",
     .summary = "Returns the members between two strings.",
     .complexity = "O(log N + M) for M members.",
     .syntax = "key min max [LIMIT offset count]",
     .deprecated_since = "6.2.0",
     .replaced_by = "`ZRANGE`"},
    {.name = "zrangebyscore",
     .arity = -4,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = range_command<By::kScore, false>,
     .since = "1.0.5",
     .summary = "Returns the members between two scores.",
     .complexity = "O(log N + M) for M members.",
     .syntax = "key min max [WITHSCORES] [LIMIT offset count]",
     .deprecated_since = "6.2.0",
     .replaced_by = "`ZRANGE`"},
    {.name = "zrangestore",
     .arity = -5,
     .flags = kWrite | kDenyOom | kSpools,
     .keys = {1, 2, 1, "OW update|RO access"},
     .handler = zrangestore_command,
     .since = "6.2.0",
     .summary = "Stores what ZRANGE would return.",
     .complexity = "O(log N) for each member.",
     .syntax = "destination source min max [BYSCORE|BYLEX] [REV] [LIMIT offset count]"},
    {.name = "zremrangebylex",
     .arity = 4,
     .flags = kWrite | kSpools,
     .keys = {1, 1, 1, "RW delete"},
     .handler = remove_range_command<By::kLex>,
     .since = "2.8.9",
     .summary = "Removes the members between two strings.",
     .complexity = "O(log N) for each member.",
     .syntax = "key min max"},
    {.name = "zremrangebyrank",
     .arity = 4,
     .flags = kWrite | kSpools,
     .keys = {1, 1, 1, "RW delete"},
     .handler = remove_range_command<By::kRank>,
     .since = "2.0.0",
     .summary = "Removes the members between two ranks.",
     .complexity = "O(log N) for each member.",
     .syntax = "key start stop"},
    {.name = "zremrangebyscore",
     .arity = 4,
     .flags = kWrite | kSpools,
     .keys = {1, 1, 1, "RW delete"},
     .handler = remove_range_command<By::kScore>,
     .since = "1.2.0",
     .summary = "Removes the members between two scores.",
     .complexity = "O(log N) for each member.",
     .syntax = "key min max"},
    {.name = "zrevrange",
     .arity = -4,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = range_command<By::kRank, true>,
     .since = "1.2.0",
     .summary = "Returns the members between two ranks, the highest first.",
     .complexity = "O(log N + M) for M members.",
     .syntax = "key start stop [WITHSCORES]",
     .deprecated_since = "6.2.0",
     .replaced_by = "`ZRANGE`"},
    {.name = "zrevrangebylex",
     .arity = -4,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = range_command<By::kLex, true>,
     .since = "2.8.9",
     .summary = "Returns the members between two strings, the highest first.",
     .complexity = "O(log N + M) for M members.",
     .syntax = "key max min [LIMIT offset count]",
     .deprecated_since = "6.2.0",
     .replaced_by = "`ZRANGE`"},
    {.name = "zrevrangebyscore",
     .arity = -4,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = range_command<By::kScore, true>,
     .since = "2.2.0",
     .summary = "Returns the members between two scores, the highest first.",
     .complexity = "O(log N + M) for M members.",
     .syntax = "key max min [WITHSCORES] [LIMIT offset count]",
     .deprecated_since = "6.2.0",
     .replaced_by = "`ZRANGE`"},
};

}  // namespace

std::span<const CommandSpec> sorted_set_range_commands() { return kSortedSetRangeCommands; }

}  // namespace syntropy

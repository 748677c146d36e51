// Commands on lists. Those that pop are in list_pops.cc.
#include <algorithm>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/collections.h"
#include "server/commands/common/key_events.h"
#include "server/execution/series.h"
#include "storage/types/list.h"

namespace syntropy {
namespace {

uint64_t magnitude(int64_t number) {
  return number < 0 ? 0 - static_cast<uint64_t>(number) : static_cast<uint64_t>(number);
}

template <ListEnd kEnd, bool kMustExist = false>
void push_command(Call& call) {
  List list(call.tick, call.db(), call.args[1]);
  if (!check_type(call, list)) return;
  if (kMustExist && list.size() == 0) return call.reply.integer(0);
  reply_count(call, list.push(kEnd, call.args.subspan(2)));
  notify(call, kListEvent, kEnd == ListEnd::kLeft ? "lpush" : "rpush");
}

template <ListEnd kEnd>
void push_series(Call& call, Series& series) {
  List list(call.tick, call.db(), call.args[1]);
  if (list.is_other_type()) return;
  std::vector<std::string_view> values;
  values.reserve(series.size() * (call.argc() - 2));
  for (size_t i = 0; i < series.size(); ++i) {
    const Series::Request request = series[i];
    values.insert(values.end(), request.begin() + 2, request.end());
    reply_count(call, list.size() + values.size());
    series.note_reply(call.reply);
  }
  list.push(kEnd, values);
}

void llen_command(Call& call) {
  const List list(call.tick, call.db(), call.args[1]);
  if (check_type(call, list)) reply_count(call, list.size());
}

void reply_list_elements(Call& call, const List& list, RankRange ranks) {
  list.walk(ranks, false, [&](std::string_view, std::string_view value) {
    call.reply.bulk(value);
    return true;
  });
}

void lindex_command(Call& call) {
  const List list(call.tick, call.db(), call.args[1]);
  if (!check_type(call, list)) return;
  if (list.size() == 0) return call.reply.null();
  const std::optional<int64_t> index = int64_argument(call, 2);
  if (!index) return;
  const RankRange ranks = list.all().between(*index, *index);
  if (ranks.size() == 0) return call.reply.null();
  reply_list_elements(call, list, ranks);
}

void lset_command(Call& call) {
  List list(call.tick, call.db(), call.args[1]);
  if (!check_type(call, list)) return;
  if (list.size() == 0) return call.reply.error(kNoSuchKey);
  const std::optional<int64_t> index = int64_argument(call, 2);
  if (!index) return;
  const RankRange ranks = list.all().between(*index, *index);
  if (ranks.size() == 0) return call.reply.error(kOutOfRange);
  list.set(ranks.from, call.args[3]);
  notify(call, kListEvent, "lset");
  call.reply.ok();
}

/// "start stop"; nothing after replying with an error.
std::optional<RankRange> list_range(Call& call, const List& list) {
  const std::optional<int64_t> start = parse_int64(call.args[2]);
  const std::optional<int64_t> stop = parse_int64(call.args[3]);
  if (!start || !stop) return refuse(call, kNotInteger);
  if (list.is_other_type()) return refuse(call, kWrongType);
  return list.all().between(*start, *stop);
}

void lrange_command(Call& call) {
  const List list(call.tick, call.db(), call.args[1]);
  const std::optional<RankRange> ranks = list_range(call, list);
  if (!ranks) return;
  call.reply.array(ranks->size());
  reply_list_elements(call, list, *ranks);
}

void ltrim_command(Call& call) {
  List list(call.tick, call.db(), call.args[1]);
  const std::optional<RankRange> kept = list_range(call, list);
  if (!kept) return;
  call.reply.ok();
  if (list.size() == 0) return;
  if (kept->size() == list.size()) touch_watched(call, call.args[1]);
  list.trim(*kept);
  notify_removal(call, kListEvent, "ltrim", call.args[1]);
}

void lrem_command(Call& call) {
  const std::optional<int64_t> count = negatable_argument(call, 2);
  List list(call.tick, call.db(), call.args[1]);
  if (!count || !check_type(call, list)) return;
  const uint64_t removed =
      list.remove_equal(call.args[3], *count == 0 ? UINT64_MAX : magnitude(*count), *count < 0);
  if (removed != 0) notify_removal(call, kListEvent, "lrem", call.args[1]);
  reply_count(call, removed);
}

void linsert_command(Call& call) {
  const bool after = equals_ignoring_case(call.args[2], "after");
  if (!after && !equals_ignoring_case(call.args[2], "before")) return reply_syntax_error(call);
  List list(call.tick, call.db(), call.args[1]);
  if (!check_type(call, list)) return;
  uint64_t rank = 0;
  list.walk(list.all(), false, [&](std::string_view, std::string_view value) {
    if (value == call.args[3]) return false;
    ++rank;
    return true;
  });
  if (rank == list.size()) return call.reply.integer(rank == 0 ? 0 : -1);
  reply_count(call, list.size() + 1);
  list.insert(after ? rank + 1 : rank, call.args[4]);
  notify(call, kListEvent, "linsert");
}

struct PositionQuery {
  int64_t rank = 1;              // of the first match that is told; negative: from the end
  std::optional<int64_t> count;  // 0: all
  int64_t most_compared = 0;     // the same
};

std::optional<PositionQuery> parse_position_query(Call& call) {
  PositionQuery query;
  for (size_t i = 3; i < call.argc(); i += 2) {
    if (i + 1 == call.argc()) return refuse(call, kSyntaxError);
    const std::optional<int64_t> number = parse_int64(call.args[i + 1]);
    if (equals_ignoring_case(call.args[i], "rank")) {
      const std::optional<int64_t> rank = negatable_argument(call, i + 1);
      if (!rank) return std::nullopt;
      if (*rank == 0)
        return refuse(call,
                      "ERR RANK can't be zero: use 1 to start from the first match, 2 from the "
                      "second ... or use negative to start from the end of the list");
      query.rank = *rank;
    } else if (equals_ignoring_case(call.args[i], "count")) {
      if (number.value_or(-1) < 0) return refuse(call, "ERR COUNT can't be negative");
      query.count = number;
    } else if (equals_ignoring_case(call.args[i], "maxlen")) {
      if (number.value_or(-1) < 0) return refuse(call, "ERR MAXLEN can't be negative");
      query.most_compared = *number;
    } else {
      return refuse(call, kSyntaxError);
    }
  }
  return query;
}

void lpos_command(Call& call) {
  const std::optional<PositionQuery> query = parse_position_query(call);
  const List list(call.tick, call.db(), call.args[1]);
  if (!query || !check_type(call, list)) return;
  const bool backwards = query->rank < 0;
  const uint64_t most = query->most_compared == 0 ? list.size() : magnitude(query->most_compared);
  const size_t mark = call.reply.size();
  uint64_t compared = 0;
  uint64_t matches = 0;
  uint64_t told = 0;
  list.walk(list.all().part(0, most, backwards), backwards,
            [&](std::string_view, std::string_view value) {
              ++compared;
              if (value != call.args[2] || ++matches < magnitude(query->rank)) return true;
              reply_count(call, backwards ? list.size() - compared : compared - 1);
              return ++told != magnitude(query->count.value_or(1));
            });
  if (query->count) return call.reply.insert_array_header(mark, told);
  if (told == 0) call.reply.null();
}

constexpr CommandSpec kListCommands[] = {
    {.name = "lindex",
     .arity = 3,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = lindex_command,
     .since = "1.0.0",
     .summary = "Returns the element at an index.",
     .complexity = "O(log N)",
     .syntax = "key index"},
    {.name = "linsert",
     .arity = 5,
     .flags = kWrite | kDenyOom,
     .keys = {1, 1, 1, "RW insert"},
     .handler = linsert_command,
     .prefetch = Prefetch::kEnds,
     .since = "2.2.0",
     .summary = "Inserts an element next to the first one that equals the pivot.",
     .complexity = "O(N)",
     .syntax = "key BEFORE|AFTER pivot element"},
    {.name = "llen",
     .arity = 2,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO"},
     .handler = llen_command,
     .since = "1.0.0",
     .summary = "Counts the elements of a list.",
     .complexity = "O(1)",
     .syntax = "key"},
    {.name = "lpos",
     .arity = -3,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = lpos_command,
     .since = "6.0.6",
     .summary = "Returns the indexes of matching elements.",
     .complexity = "O(N)",
     .syntax = "key element [RANK rank] [COUNT count] [MAXLEN len]"},
    {.name = "lpush",
     .arity = -3,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW insert"},
     .handler = push_command<ListEnd::kLeft>,
     .prefetch = Prefetch::kFront,
     .since = "1.0.0",
     .summary = "Adds elements at the beginning of a list.",
     .complexity = "O(log N) for each element.",
     .syntax = "key element [element ...]",
     .series_handler = push_series<ListEnd::kLeft>},
    {.name = "lpushx",
     .arity = -3,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW insert"},
     .handler = push_command<ListEnd::kLeft, true>,
     .prefetch = Prefetch::kFront,
     .since = "2.2.0",
     .summary = "Adds elements at the beginning of a list, if it exists.",
     .complexity = "O(log N) for each element.",
     .syntax = "key element [element ...]"},
    {.name = "lrange",
     .arity = 4,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = lrange_command,
     .since = "1.0.0",
     .summary = "Returns the elements between two indexes.",
     .complexity = "O(log N + M) for M elements.",
     .syntax = "key start stop"},
    {.name = "lrem",
     .arity = 4,
     .flags = kWrite | kSpools,
     .keys = {1, 1, 1, "RW delete"},
     .handler = lrem_command,
     .prefetch = Prefetch::kEnds,
     .since = "1.0.0",
     .summary = "Removes elements that equal a value.",
     .complexity = "O(N)",
     .syntax = "key count element"},
    {.name = "lset",
     .arity = 4,
     .flags = kWrite | kDenyOom,
     .keys = {1, 1, 1, "RW update"},
     .handler = lset_command,
     .prefetch = Prefetch::kEnds,
     .since = "1.0.0",
     .summary = "Replaces the element at an index.",
     .complexity = "O(log N)",
     .syntax = "key index element"},
    {.name = "ltrim",
     .arity = 4,
     .flags = kWrite | kSpools,
     .keys = {1, 1, 1, "RW delete"},
     .handler = ltrim_command,
     .prefetch = Prefetch::kEnds,
     .since = "1.0.0",
     .summary = "Keeps only the elements between two indexes.",
     .complexity = "O(log N) for each element that goes.",
     .syntax = "key start stop"},
    {.name = "rpush",
     .arity = -3,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW insert"},
     .handler = push_command<ListEnd::kRight>,
     .prefetch = Prefetch::kEnds,
     .since = "1.0.0",
     .summary = "Adds elements at the end of a list.",
     .complexity = "O(log N) for each element.",
     .syntax = "key element [element ...]",
     .series_handler = push_series<ListEnd::kRight>},
    {.name = "rpushx",
     .arity = -3,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW insert"},
     .handler = push_command<ListEnd::kRight, true>,
     .prefetch = Prefetch::kEnds,
     .since = "2.2.0",
     .summary = "Adds elements at the end of a list, if it exists.",
     .complexity = "O(log N) for each element.",
     .syntax = "key element [element ...]"},
};

}  // namespace

std::span<const CommandSpec> list_commands() { return kListCommands; }

}  // namespace syntropy

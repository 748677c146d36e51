// SORT and SORT_RO.
#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstdlib>
#include <tuple>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/execution/access_checks.h"
#include "server/execution/context.h"
#include "storage/types/list.h"

namespace syntropy {
namespace {

// GET multiplies what a short request asks for.
constexpr uint64_t kMostSortBytes = uint64_t{1} << 30;
constexpr std::string_view kSortTooLarge =
    "ERR SORT would hold more than 1 GiB; use LIMIT, or fewer GETs";

struct SortQuery {
  bool descending = false;
  bool alpha = false;
  bool sorts = true;  // BY without a star says no
  std::optional<std::string_view> by;
  std::vector<std::string_view> gets;
  std::optional<std::string_view> destination;
  uint64_t offset = 0;
  uint64_t count = UINT64_MAX;

  bool reads_other_keys() const {
    return (by && sorts) || std::ranges::any_of(gets, [](auto pattern) { return pattern != "#"; });
  }
};

// A pattern stays in the slot of the key if its hash tag comes before its star.
bool may_leave_slot(const Call& call, std::string_view pattern) {
  if (!call.server.has_slots() || pattern == "#") return false;
  const std::string_view fixed = pattern.substr(0, pattern.find('*'));
  const size_t open = fixed.find('{');
  const size_t close = fixed.find('}', open);
  return close == fixed.npos || close == open + 1 || slot_of(fixed) != slot_of(call.args[1]);
}

std::string slot_error(std::string_view option) {
  return "ERR " + std::string(option) + " option of SORT denied in Cluster mode" +
         (answers_as_redis_7_0() ? "."
                                 : " when keys formed by the pattern may be in different slots.");
}

std::optional<SortQuery> parse_sort_query(Call& call) {
  SortQuery query;
  const bool reads_all =
      !check_access(call.server, call.client, call.spec, call.args, /*reads_any_key=*/true);
  for (size_t i = 2; i < call.argc(); ++i) {
    const auto is = [&](std::string_view name, size_t values = 0) {
      return i + values < call.argc() && equals_ignoring_case(call.args[i], name);
    };
    if (is("asc") || is("desc")) {
      query.descending = is("desc");
    } else if (is("alpha")) {
      query.alpha = true;
    } else if (is("limit", 2)) {
      const std::optional<int64_t> offset = parse_int64(call.args[++i]);
      const std::optional<int64_t> count = parse_int64(call.args[++i]);
      if (!offset || !count) return refuse(call, kNotInteger);
      query.offset = static_cast<uint64_t>(std::max<int64_t>(*offset, 0));
      query.count = static_cast<uint64_t>(*count);
    } else if (is("store", 1) && (call.spec.flags & kWrite) != 0) {
      query.destination = call.args[++i];
    } else if (is("by", 1)) {
      query.by = call.args[++i];
      const bool has_star = query.by->find('*') != std::string_view::npos;
      if (has_star && may_leave_slot(call, *query.by)) return refuse(call, slot_error("BY"));
      if (has_star && !reads_all)
        return refuse(call, "ERR BY option of SORT denied due to insufficient ACL permissions.");
      query.sorts &= has_star;
    } else if (is("get", 1)) {
      if (may_leave_slot(call, call.args[i + 1])) return refuse(call, slot_error("GET"));
      if (!reads_all)
        return refuse(call, "ERR GET option of SORT denied due to insufficient ACL permissions.");
      query.gets.push_back(call.args[++i]);
    } else {
      return refuse(call, kSyntaxError);
    }
  }
  if (query.gets.empty()) query.gets = {"#"};
  return query;
}

/// "#" is the element. Otherwise it replaces the first star of "key" or "key->field".
std::optional<std::string> look_up_pattern(Call& call, std::string_view pattern,
                                           const std::string& element) {
  if (pattern == "#") return element;
  const size_t star = pattern.find('*');
  if (star == std::string_view::npos || !call.tick.allow_long_read(1)) return std::nullopt;
  const size_t arrow = pattern.substr(0, pattern.size() - 1).find("->", star);
  const std::string key = std::string(pattern.substr(0, arrow)).replace(star, 1, element);
  if (arrow == std::string_view::npos) {
    StringReader string(call.tick, call.db(), key);
    return string.exists() ? std::optional<std::string>(string.all()) : std::nullopt;
  }
  const std::optional<RowView> field =
      CollectionReader(call.tick, call.db(), key, RowKind::kHash).find(pattern.substr(arrow + 2));
  DigitsBuffer digits;
  return field ? std::optional<std::string>(string_value(*field, &digits)) : std::nullopt;
}

struct SortItem {
  std::string element;
  std::optional<std::string> text = {};  // with ALPHA
  double number = 0;                     // without
};

// What is in its order already is cut here, so that the rest isn't read.
std::vector<SortItem> read_items(Tick& tick, const StoredValue& value, SortQuery* query) {
  std::vector<SortItem> items;
  if (value.row.kind == RowKind::kSet) {
    CollectionReader(tick, value).for_each([&](std::string_view member, const RowView&) {
      items.push_back({std::string(member)});
    });
    // A set has no order of its own that would be the same on every node.
    if (!query->sorts) {
      query->sorts = query->alpha = true;
      query->by.reset();
    }
    return items;
  }
  const OrderedReader elements(tick, value);
  const bool backwards = !query->sorts && query->descending;
  const RankRange ranks =
      query->sorts ? elements.all()
                   : elements.all().part(std::exchange(query->offset, 0), query->count, backwards);
  if (!tick.allow_long_read(ranks.size())) return items;
  elements.walk(ranks, backwards, [&](std::string_view name, std::string_view element) {
    items.push_back({std::string(value.row.kind == RowKind::kList ? element : name)});
    return true;
  });
  return items;
}

/// Returns the error; empty: there is none.
std::string_view sort_items(Call& call, const SortQuery& query, std::vector<SortItem>* items) {
  uint64_t bytes = 0;
  for (SortItem& item : *items) {
    std::optional<std::string> weight = look_up_pattern(call, query.by.value_or("#"), item.element);
    if (!weight) continue;
    bytes += weight->size();
    if (bytes > kMostSortBytes) return kSortTooLarge;
    if (query.alpha) {
      item.text = std::move(weight);
      continue;
    }
    char* end = nullptr;
    errno = 0;
    item.number = std::strtod(weight->c_str(), &end);
    if (*end != '\0' || errno == ERANGE || std::isnan(item.number))
      return "ERR One or more scores can't be converted into double";
  }
  std::stable_sort(items->begin(), items->end(), [&](const SortItem& a, const SortItem& b) {
    const SortItem& low = query.descending ? b : a;
    const SortItem& high = query.descending ? a : b;
    return query.alpha ? low.text < high.text
                       : std::tie(low.number, low.element) < std::tie(high.number, high.element);
  });
  return {};
}

void answer_sorted(Call& call, const SortQuery& query, std::span<const SortItem> items) {
  std::vector<std::optional<std::string>> results;
  uint64_t bytes = 0;
  for (const SortItem& item : items) {
    for (const std::string_view pattern : query.gets) {
      const auto& result = results.emplace_back(look_up_pattern(call, pattern, item.element));
      bytes += sizeof(result) + (result ? result->size() : 0);
      if (bytes > kMostSortBytes) return call.reply.error(kSortTooLarge);
    }
  }
  if (!query.destination) {
    call.reply.array(results.size());
    for (const auto& result : results) result ? call.reply.bulk(*result) : call.reply.null();
    return;
  }
  std::vector<std::string_view> values;
  values.reserve(results.size());
  for (const auto& result : results) values.push_back(result ? *result : std::string_view());
  notify_store(call, kListEvent, "sortstore", *query.destination, values.size());
  put_list(call.tick, call.db(), *query.destination, values, 0);
  reply_count(call, values.size());
}

void sort_command(Call& call) {
  std::optional<SortQuery> query = parse_sort_query(call);
  if (!query) return;
  // A spool would have to check each key of a pattern again, while all clients wait.
  if (query->destination && query->reads_other_keys() && !call.tick.allow_other_write()) return;
  std::vector<SortItem> items;
  if (const std::optional<StoredValue> value = find_value(call.tick, call.db(), call.args[1])) {
    if (const RowKind kind = value->row.kind;
        kind != RowKind::kSet && kind != RowKind::kList && kind != RowKind::kSortedSet)
      return call.reply.error(kWrongType);
    items = read_items(call.tick, *value, &*query);
  }
  const std::string_view error = query->sorts ? sort_items(call, *query, &items) : "";
  if (!error.empty()) return call.reply.error(error);
  const RankRange kept = RankRange{0, items.size()}.part(query->offset, query->count);
  answer_sorted(call, *query, std::span(items).subspan(kept.from, kept.size()));
}

bool sort_keys(std::span<const std::string_view> args, std::vector<size_t>* indexes) {
  *indexes = {1};
  for (size_t i = 2; i + 1 < args.size(); ++i) {
    if (equals_ignoring_case(args[i], "store")) {
      *indexes = {1, ++i};
    } else if (equals_ignoring_case(args[i], "get") || equals_ignoring_case(args[i], "by")) {
      ++i;
    }
  }
  return args.size() > 1;
}

constexpr CommandSpec kSortCommands[] = {
    {.name = "sort",
     .arity = -2,
     .flags = kWrite | kDenyOom | kMovableKeys | kSpools,
     .keys = {1, 1, 1, "RO access"},
     .handler = sort_command,
     .since = "1.0.0",
     .summary = "Sorts a list, set or sorted set, and returns or stores the result.",
     .complexity = "O(N log N)",
     .syntax = "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC|DESC] "
               "[ALPHA] [STORE destination]",
     .categories = "@write @set @sortedset @list @slow @dangerous",
     .find_keys = sort_keys},
    {.name = "sort_ro",
     .arity = -2,
     .flags = kReadOnly | kMovableKeys | kManyRows,
     .keys = {1, 1, 1, "RO access"},
     .handler = sort_command,
     .since = "7.0.0",
     .summary = "As SORT without STORE, so that a replica may answer it.",
     .complexity = "O(N log N)",
     .syntax =
         "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC|DESC] [ALPHA]",
     .categories = "@read @set @sortedset @list @slow @dangerous"},
};

}  // namespace

std::span<const CommandSpec> sort_commands() { return kSortCommands; }

}  // namespace syntropy

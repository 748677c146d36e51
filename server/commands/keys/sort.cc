// SORT and SORT_RO.
#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstdlib>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/execution/access_checks.h"
#include "server/execution/context.h"
#include "storage/keyspace/spool/element_sorter.h"
#include "storage/row/score.h"
#include "storage/types/list.h"

namespace syntropy {
namespace {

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
  return "ERR " + std::string(option) +
         " option of SORT denied in Cluster mode when keys formed by the pattern may be in "
         "different slots.";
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
                                           std::string_view element) {
  if (pattern == "#") return std::string(element);
  const size_t star = pattern.find('*');
  if (star == std::string_view::npos || !call.tick.long_command().allow_read(1))
    return std::nullopt;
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

// The results of the elements that LIMIT keeps, as they come: for the reply, or for the stored list.
class SortOutput {
 public:
  /// `count` elements will follow.
  SortOutput(Call& call, const SortQuery& query, uint64_t count)
      : call_(call), query_(query), results_(count * query.gets.size()) {
    if (query.destination) {
      list_.emplace(call.tick, call.db(), *query.destination);
    } else {
      call.reply.array(results_);
    }
  }

  void add(std::string_view element) {
    for (const std::string_view pattern : query_.gets) {
      if (!budget_.take_pass(pattern.size() + element.size())) return;
      const std::optional<std::string> result = look_up_pattern(call_, pattern, element);
      budget_.take_pass(result ? result->size() : 0);
      if (list_) {
        list_->push_back(result ? *result : std::string_view());
      } else {
        result ? call_.reply.bulk(*result) : call_.reply.null();
      }
    }
  }

  void finish() {
    if (!list_ || budget_.is_exceeded()) return;
    notify_store(call_, kListEvent, "sortstore", query_.destination.value_or(""), results_);
    list_->finish();
    reply_count(call_, results_);
  }

 private:
  Call& call_;
  const SortQuery& query_;
  const uint64_t results_;
  RequestBudget& budget_ = RequestBudget::current();
  std::optional<ListWriter> list_;  // with STORE
};

// Sorts elements by their weights. The sorter's key and value are:
//
//   without ALPHA       the weight as a score, then the element     nothing
//   ALPHA without BY    the element                                 nothing
//   ALPHA with BY       01 and the weight; nothing if it has none   the element
class WeightSorter {
 public:
  WeightSorter(Call& call, const SortQuery& query)
      : call_(call),
        query_(query),
        sorter_(call.tick, query.descending ? ElementSorter::Order::kDescending
                                            : ElementSorter::Order::kAscending) {}

  void add(std::string_view element) {
    if (!error_.empty() || RequestBudget::current().is_exceeded()) return;
    const std::optional<std::string> weight =
        look_up_pattern(call_, query_.by.value_or("#"), element);
    ++count_;
    if (query_.alpha && query_.by) {
      sorter_.add(weight ? '\x01' + *weight : std::string(), element);
    } else if (query_.alpha) {
      sorter_.add(element, {});
    } else if (const std::optional<double> number = weight ? parse_weight(*weight) : 0) {
      sorter_.add(encode_score(*number).append(element), {});
    } else {
      error_ = "ERR One or more scores can't be converted into double";
    }
  }

  void answer() {
    if (!error_.empty()) return call_.reply.error(error_);
    const RankRange kept = RankRange{0, count_}.part(query_.offset, query_.count);
    SortOutput output(call_, query_, kept.size());
    uint64_t rank = 0;
    sorter_.drain([&](std::string_view key, std::string_view value) {
      if (rank >= kept.from && rank < kept.to) output.add(element_of(key, value));
      ++rank;
    });
    output.finish();
  }

 private:
  static std::optional<double> parse_weight(const std::string& weight) {
    char* end = nullptr;
    errno = 0;
    const double number = std::strtod(weight.c_str(), &end);
    if (*end != '\0' || errno == ERANGE || std::isnan(number)) return std::nullopt;
    return number;
  }

  std::string_view element_of(std::string_view key, std::string_view value) const {
    if (!query_.alpha) return key.substr(kScoreBytes);
    return query_.by ? value : key;
  }

  Call& call_;
  const SortQuery& query_;
  ElementSorter sorter_;
  uint64_t count_ = 0;
  std::string_view error_;  // empty: there is none
};

void sort_set(Call& call, const StoredValue& set, SortQuery query) {
  // A set has no order of its own that would be the same on every node.
  if (!query.sorts) {
    query.sorts = query.alpha = true;
    query.by.reset();
  }
  WeightSorter sorter(call, query);
  CollectionReader(call.tick, set).for_each([&](std::string_view member, const RowView&) {
    sorter.add(member);
  });
  sorter.answer();
}

// A list or a sorted set. If it keeps its order, only the elements that LIMIT keeps are read.
void sort_ordered(Call& call, const StoredValue& value, const SortQuery& query) {
  const OrderedReader elements(call.tick, value);
  const bool backwards = !query.sorts && query.descending;
  const RankRange ranks =
      query.sorts ? elements.all() : elements.all().part(query.offset, query.count, backwards);
  if (!call.tick.long_command().allow_read(ranks.size())) return;
  const auto add_all = [&](auto& receiver) {
    elements.walk(ranks, backwards, [&](std::string_view name, std::string_view element) {
      receiver.add(value.row.kind == RowKind::kList ? element : name);
      return true;
    });
  };
  if (query.sorts) {
    WeightSorter sorter(call, query);
    add_all(sorter);
    sorter.answer();
  } else {
    SortOutput output(call, query, ranks.size());
    add_all(output);
    output.finish();
  }
}

void sort_command(Call& call) {
  const std::optional<SortQuery> query = parse_sort_query(call);
  if (!query) return;
  // A spool would have to check each key of a pattern again, while all clients wait.
  if (query->destination && query->reads_other_keys() &&
      !call.tick.long_command().allow_other_write())
    return;
  const std::optional<StoredValue> value = find_value(call.tick, call.db(), call.args[1]);
  if (!value) return SortOutput(call, *query, 0).finish();
  const RowKind kind = value->row.kind;
  if (kind == RowKind::kSet) return sort_set(call, *value, *query);
  if (kind == RowKind::kList || kind == RowKind::kSortedSet)
    return sort_ordered(call, *value, *query);
  call.reply.error(kWrongType);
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

// Any argument with a star counts as a pattern.
bool patterns_may_name(std::span<const std::string_view> args, std::string_view key) {
  return std::ranges::any_of(args.subspan(2), [key](std::string_view word) {
    const size_t star = word.find('*');
    return star != std::string_view::npos && key.starts_with(word.substr(0, star));
  });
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
     .find_keys = sort_keys,
     .may_use_key = patterns_may_name},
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
     .categories = "@read @set @sortedset @list @slow @dangerous",
     .may_use_key = patterns_may_name},
};

}  // namespace

std::span<const CommandSpec> sort_commands() { return kSortCommands; }

}  // namespace syntropy

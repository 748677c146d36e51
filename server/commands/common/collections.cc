#include "server/commands/common/collections.h"

#include <algorithm>
#include <limits>
#include <string>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/common/scan_arguments.h"
#include "storage/base/random.h"
#include "storage/types/set.h"
#include "storage/types/sorted_set.h"

namespace syntropy {
namespace {

constexpr size_t kMostScannedInOrder = 128;  // as in Redis

}  // namespace

void MemberWriter::add(std::string_view member) {
  const bool may_hold = held_.size() == count_++ && count_ <= kMaxSorted;
  if (const std::optional<int64_t> number = may_hold ? parse_int64(member) : std::nullopt)
    return held_.push_back(*number);
  write_held();
  reply_.bulk(member);
}

size_t MemberWriter::finish() {
  std::ranges::sort(held_);
  write_held();
  return count_;
}

void MemberWriter::write_held() {
  for (const int64_t number : held_) reply_.bulk(std::to_string(number));
  held_.clear();
}

Random& random_numbers() {
  thread_local SeededRandom random(system_seed());
  return random;
}

std::optional<CollectionReader> elements_at(Call& call, std::string_view key, RowKind kind) {
  std::optional<CollectionReader> elements(std::in_place, call.tick, call.db(), key, kind);
  if (!elements->is_other_type()) return elements;
  return refuse(call, kWrongType);
}

bool check_kind(Call& call, std::string_view key, RowKind kind) {
  const std::optional<RowView> row = call.tick.get(call.db(), key);
  if (!row || row->kind == kind) return true;
  call.reply.error(kWrongType);
  return false;
}

void remove_named(Call& call, RowKind kind, EventClass type, std::string_view event) {
  if (!check_kind(call, call.args[1], kind)) return;
  const size_t removed =
      remove_elements(call.tick, call.db(), call.args[1], kind, call.args.subspan(2));
  if (removed != 0) notify_removal(call, type, event, call.args[1]);
  reply_count(call, removed);
}

void reply_random_pairs(Call& call, RowKind kind) {
  const bool is_scored = has_scores(kind);
  if (call.argc() == 2) {
    if (const auto elements = elements_at(call, call.args[1], kind))
      reply_any_name(call, *elements);
    return;
  }
  const std::optional<int64_t> count = random_count(call, 2);
  if (!count) return;
  const bool with_values =
      call.argc() == 4 &&
      equals_ignoring_case(call.args[3], is_scored ? "withscores" : "withvalues");
  if (call.argc() > 3 && !with_values) return reply_syntax_error(call);
  if (with_values && *count > INT64_MAX / 2) return call.reply.error("ERR value is out of range");
  const auto elements = elements_at(call, call.args[1], kind);
  if (!elements) return;
  reply_random_elements(call, *elements, *count, with_values);
}

void reply_random_elements(Call& call, const CollectionReader& elements, int64_t count,
                           bool with_values) {
  RequestBudget& budget = RequestBudget::current();
  const bool in_pairs = with_values && call.reply.is_resp3();
  const auto begin = [&](uint64_t size) {
    call.reply.array(with_values && !in_pairs ? 2 * size : size);
  };
  const auto add = [&](const NamedValue& element) {
    if (in_pairs) call.reply.array(2);
    call.reply.bulk(element.name);
    if (with_values && has_scores(elements.kind())) {
      call.reply.double_value(decode_score(element.value));
    } else if (with_values) {
      call.reply.bulk(element.value);
    }
    return !budget.is_exceeded();
  };
  if (count >= 0) {
    const std::vector<NamedValue> chosen =
        elements.sample(static_cast<uint64_t>(count), random_numbers());
    begin(chosen.size());
    for (const NamedValue& element : chosen) add(element);
    return;
  }
  const uint64_t draws = elements.size() == 0 ? 0 : static_cast<uint64_t>(-count);
  if (!budget.take_steps(draws)) return;
  begin(draws);
  elements.draw(draws, random_numbers(), add);
}

void scan_elements(Call& call, RowKind kind) {
  const std::optional<uint64_t> cursor = parse_cursor(call.args[2]);
  if (!cursor) return call.reply.error("ERR invalid cursor");
  const std::optional<CollectionReader> elements = elements_at(call, call.args[1], kind);
  if (!elements) return;
  ScanArguments arguments;
  if (elements->exists() && !parse_scan_arguments(call, 3, kind, &arguments)) return;
  std::string found;
  ReplyWriter list(&found, call.client.protocol, call.reply.budget());
  MemberWriter members(list);
  size_t told = 0;
  const auto tell = [&](std::string_view name, std::string_view value) {
    if (!arguments.matches(name)) return true;
    kind == RowKind::kSet ? members.add(name) : list.bulk(name);
    ++told;
    if (!kind_entry(kind).has_values || arguments.without_values) return true;
    DoubleText text;
    list.bulk(has_scores(kind) ? format_double(decode_score(value), &text) : value);
    ++told;
    return true;
  };
  uint64_t next = 0;
  if (has_scores(kind) && elements->size() <= kMostScannedInOrder) {
    SortedSet(call.tick, call.db(), call.args[1]).walk({0, elements->size()}, false, tell);
  } else {
    DigitsBuffer digits;
    next = elements->scan(*cursor, arguments.count, [&](std::string_view name, const RowView& row) {
      tell(name, string_value(row, &digits));
    });
  }
  members.finish();
  call.reply.array(2);
  call.reply.bulk(std::to_string(next));
  call.reply.array(told);
  call.reply.raw(found);
}

std::optional<std::string> reply_any_name(Call& call, const CollectionReader& elements) {
  std::vector<NamedValue> chosen = elements.sample(1, random_numbers());
  if (chosen.empty()) {
    call.reply.null();
    return std::nullopt;
  }
  call.reply.bulk(chosen.front().name);
  return std::move(chosen.front().name);
}

std::optional<int64_t> negatable_argument(Call& call, size_t index) {
  const std::optional<int64_t> number = int64_argument(call, index);
  if (number != std::numeric_limits<int64_t>::min()) return number;
  return refuse(call,
                "ERR value is out of range, value must between -9223372036854775807 and "
                "9223372036854775807");
}

std::optional<int64_t> random_count(Call& call, size_t index) {
  const std::optional<int64_t> count = negatable_argument(call, index);
  if (!count) return std::nullopt;
  if (*count < -INT64_MAX / 2) return refuse(call, "ERR value is out of range");
  return count;
}

}  // namespace syntropy

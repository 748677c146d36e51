// Commands that take elements from the ends of lists, or wait until they can.
#include <algorithm>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/common/pops.h"
#include "server/execution/series.h"
#include "storage/types/list.h"

namespace syntropy {
namespace {

/// Replies one element, or an array of at most `count`. The list isn't empty.
void pop_elements(Call& call, List& list, bool from_end, std::optional<uint64_t> count) {
  if (count) call.reply.array(std::min(*count, list.size()));
  if (count == 0U) return;
  list.pop_while(count.value_or(1), from_end, [&](std::string_view, std::string_view value) {
    call.reply.bulk(value);
    return true;
  });
  notify_removal(call, kListEvent, from_end ? "rpop" : "lpop", list.key());
}

template <ListEnd kEnd>
void pop_command(Call& call) {
  if (call.argc() > 3) return reply_wrong_arity(call);
  std::optional<uint64_t> count;
  if (call.argc() == 3) {
    count = count_argument(call, call.args[2]);
    if (!count) return;
  }
  List list(call.tick, call.db(), call.args[1]);
  if (!check_type(call, list)) return;
  if (list.size() == 0) return count ? call.reply.null_array() : call.reply.null();
  pop_elements(call, list, kEnd == ListEnd::kRight, count);
}

// Without a count, and as long as there are elements.
template <ListEnd kEnd>
void pop_series(Call& call, Series& series) {
  if (call.argc() != 2) return;
  List list(call.tick, call.db(), call.args[1]);
  const size_t enough = call.reply.size() + Series::kEnoughBytes;
  list.pop_while(series.size(), kEnd == ListEnd::kRight,
                 [&](std::string_view, std::string_view value) {
                   call.reply.bulk(value);
                   series.note_reply(call.reply);
                   return call.reply.size() < enough;
                 });
}

void pop_first_list(Call& call, const PopRequest& request, std::optional<uint64_t> count) {
  const std::optional<std::string_view> key = key_to_pop(call, request, RowKind::kList);
  if (!key) return;
  call.reply.array(2);
  call.reply.bulk(*key);
  List list(call.tick, call.db(), *key);
  pop_elements(call, list, request.from_end, count);
}

template <ListEnd kEnd>
void waiting_pop_command(Call& call) {
  if (const auto request = parse_waiting_pop(call, kEnd == ListEnd::kRight))
    pop_first_list(call, *request, std::nullopt);
}

void lmpop_command(Call& call) {
  if (const auto request = parse_multi_pop(call, "left", "right"))
    pop_first_list(call, *request, request->count);
}

void move_element(Call& call, ListEnd from, ListEnd to) {
  const std::string_view source = call.args[1];
  const std::string_view target = call.args[2];
  PopRequest request{call.args.subspan(1, 1), from == ListEnd::kRight};
  if ((call.spec.flags & kBlocking) != 0) {
    request.timeout_ms = timeout_argument(call, call.args.back());
    if (!request.timeout_ms) return;
  }
  const bool may_wait = request.timeout_ms && !call.client.in_transaction;
  if (!may_wait && !call.tick.get(call.db(), source)) return call.reply.null();
  if (!key_to_pop(call, request, RowKind::kList)) return;
  const List list(call.tick, call.db(), source);
  List destination(call.tick, call.db(), target);
  if (!check_type(call, destination)) return;
  for (const NamedValue& element : list.copy(list.all().part(0, 1, request.from_end))) {
    // Pushed first, so that a list that is rotated is never empty, and keeps its expiry.
    const std::string_view value = element.value;
    destination.push(to, {&value, 1});
    ElementChange removal{element.name, ElementChange::What::kRemove, {}};
    call.tick.change_elements(call.db(), source, RowKind::kList, {&removal, 1});
    call.reply.bulk(value);
  }
  notify(call, kListEvent, to == ListEnd::kLeft ? "lpush" : "rpush", target);
  notify_removal(call, kListEvent, request.from_end ? "rpop" : "lpop", source);
}

std::optional<ListEnd> list_end(std::string_view word) {
  if (equals_ignoring_case(word, "left")) return ListEnd::kLeft;
  return equals_ignoring_case(word, "right") ? std::optional(ListEnd::kRight) : std::nullopt;
}

void lmove_command(Call& call) {
  const std::optional<ListEnd> from = list_end(call.args[3]);
  const std::optional<ListEnd> to = list_end(call.args[4]);
  if (!from || !to) return reply_syntax_error(call);
  move_element(call, *from, *to);
}

void rpoplpush_command(Call& call) { move_element(call, ListEnd::kRight, ListEnd::kLeft); }

constexpr CommandSpec kListPopCommands[] = {
    {.name = "blmove",
     .arity = 6,
     .flags = kWrite | kDenyOom | kBlocking,
     .keys = {1, 2, 1, "RW access delete|RW insert"},
     .handler = lmove_command,
     .prefetch = Prefetch::kEnds,
     .since = "6.2.0",
     .summary = "As LMOVE, but waits for an element.",
     .complexity = "O(log N)",
     .syntax = "source destination LEFT|RIGHT LEFT|RIGHT float-timeout"},
    {.name = "blmpop",
     .arity = -5,
     .flags = kWrite | kBlocking | kMovableKeys | kSpools,
     .keys = {0, 0, 0, "RW access delete", 2},
     .handler = lmpop_command,
     .prefetch = Prefetch::kEnds,
     .since = "7.0.0",
     .summary = "As LMPOP, but waits for an element.",
     .complexity = "O(log N) for each element.",
     .syntax = "float-timeout numkeys key [key ...] LEFT|RIGHT [COUNT count]"},
    {.name = "blpop",
     .arity = -3,
     .flags = kWrite | kBlocking,
     .keys = {1, -2, 1, "RW access delete"},
     .handler = waiting_pop_command<ListEnd::kLeft>,
     .prefetch = Prefetch::kFront,
     .since = "2.0.0",
     .summary = "Pops the first element of a list, waiting until there is one.",
     .complexity = "O(log N)",
     .syntax = "key [key ...] float-timeout"},
    {.name = "brpop",
     .arity = -3,
     .flags = kWrite | kBlocking,
     .keys = {1, -2, 1, "RW access delete"},
     .handler = waiting_pop_command<ListEnd::kRight>,
     .prefetch = Prefetch::kEnds,
     .since = "2.0.0",
     .summary = "Pops the last element of a list, waiting until there is one.",
     .complexity = "O(log N)",
     .syntax = "key [key ...] float-timeout"},
    {.name = "brpoplpush",
     .arity = 4,
     .flags = kWrite | kDenyOom | kBlocking,
     .keys = {1, 2, 1, "RW access delete|RW insert"},
     .handler = rpoplpush_command,
     .prefetch = Prefetch::kEnds,
     .since = "2.2.0",
     .summary = "As RPOPLPUSH, but waits for an element.",
     .complexity = "O(log N)",
     .syntax = "source destination float-timeout",
     .deprecated_since = "6.2.0",
     .replaced_by = "`BLMOVE`"},
    {.name = "lmove",
     .arity = 5,
     .flags = kWrite | kDenyOom,
     .keys = {1, 2, 1, "RW access delete|RW insert"},
     .handler = lmove_command,
     .prefetch = Prefetch::kEnds,
     .since = "6.2.0",
     .summary = "Moves an element from an end of one list to an end of another.",
     .complexity = "O(log N)",
     .syntax = "source destination LEFT|RIGHT LEFT|RIGHT"},
    {.name = "lmpop",
     .arity = -4,
     .flags = kWrite | kMovableKeys | kSpools,
     .keys = {0, 0, 0, "RW access delete", 1},
     .handler = lmpop_command,
     .prefetch = Prefetch::kEnds,
     .since = "7.0.0",
     .summary = "Pops elements from the first non-empty list.",
     .complexity = "O(log N) for each element.",
     .syntax = "numkeys key [key ...] LEFT|RIGHT [COUNT count]"},
    {.name = "lpop",
     .arity = -2,
     .flags = kWrite | kFast | kSpools,
     .keys = {1, 1, 1, "RW access delete"},
     .handler = pop_command<ListEnd::kLeft>,
     .prefetch = Prefetch::kFront,
     .since = "1.0.0",
     .summary = "Pops elements from the beginning of a list.",
     .complexity = "O(log N) for each element.",
     .syntax = "key [count]",
     .series_handler = pop_series<ListEnd::kLeft>},
    {.name = "rpop",
     .arity = -2,
     .flags = kWrite | kFast | kSpools,
     .keys = {1, 1, 1, "RW access delete"},
     .handler = pop_command<ListEnd::kRight>,
     .prefetch = Prefetch::kEnds,
     .since = "1.0.0",
     .summary = "Pops elements from the end of a list.",
     .complexity = "O(log N) for each element.",
     .syntax = "key [count]",
     .series_handler = pop_series<ListEnd::kRight>},
    {.name = "rpoplpush",
     .arity = 3,
     .flags = kWrite | kDenyOom,
     .keys = {1, 2, 1, "RW access delete|RW insert"},
     .handler = rpoplpush_command,
     .prefetch = Prefetch::kEnds,
     .since = "1.2.0",
     .summary = "Moves the last element of one list to the beginning of another.",
     .complexity = "O(log N)",
     .syntax = "source destination",
     .deprecated_since = "6.2.0",
     .replaced_by = "`LMOVE`"},
};

}  // namespace

std::span<const CommandSpec> list_pop_commands() { return kListPopCommands; }

}  // namespace syntropy

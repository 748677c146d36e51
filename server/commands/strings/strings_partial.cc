// Commands that read or write parts of a string.
#include <algorithm>
#include <cstring>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"

namespace syntropy {
namespace {

void append_command(Call& call) {
  StringReader string(call.tick, call.db(), call.args[1]);
  if (!check_type(call, string)) return;
  const std::string_view suffix = call.args[2];
  const size_t size = string.size() + suffix.size();
  if (string.exists() && !check_string_size(call, size)) return;

  string.write(call.db(), string.size(), suffix);
  notify(call, kStringEvent, call.spec.name);
  call.reply.integer(static_cast<int64_t>(size));
}

void strlen_command(Call& call) {
  StringReader string(call.tick, call.db(), call.args[1]);
  if (!check_type(call, string)) return;
  call.reply.integer(static_cast<int64_t>(string.size()));
}

void setrange_command(Call& call) {
  const std::optional<int64_t> offset = int64_argument(call, 2);
  if (!offset) return;
  if (*offset < 0) return call.reply.error("ERR offset is out of range");
  StringReader string(call.tick, call.db(), call.args[1]);
  if (!check_type(call, string)) return;
  const std::string_view patch = call.args[3];
  if (patch.empty()) return call.reply.integer(static_cast<int64_t>(string.size()));
  // Neither summand reaches 2^63, so the sum fits.
  const uint64_t end = static_cast<uint64_t>(*offset) + patch.size();
  if (!check_string_size(call, end)) return;

  call.reply.integer(static_cast<int64_t>(std::max(end, string.size())));
  string.write(call.db(), static_cast<uint64_t>(*offset), patch);
  notify(call, kStringEvent, call.spec.name);
}

void getrange_command(Call& call) {
  const std::optional<int64_t> first = int64_argument(call, 2);
  if (!first) return;
  const std::optional<int64_t> last = int64_argument(call, 3);
  if (!last) return;
  StringReader string(call.tick, call.db(), call.args[1]);
  if (!check_type(call, string)) return;

  if (*first < 0 && *last < 0 && *first > *last) return call.reply.bulk({});
  const int64_t size = static_cast<int64_t>(string.size());
  // An end before the string means its first byte, not nothing: Redis does so, and clients see it.
  const int64_t from = std::max<int64_t>(*first < 0 ? *first + size : *first, 0);
  int64_t to = std::max<int64_t>(*last < 0 ? *last + size : *last, 0);
  to = std::min(to, size - 1);
  if (from > to) return call.reply.bulk({});
  reply_range(call, string, static_cast<uint64_t>(from), static_cast<uint64_t>(to - from + 1));
}

constexpr CommandSpec kStringsPartialSpecs[] = {
    {.name = "append",
     .arity = 3,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW insert"},
     .handler = append_command,
     .since = "2.0.0",
     .summary = "Adds bytes to the end of a string, creating it when it is absent.",
     .complexity = "O(N) where N is the length of the resulting string.",
     .syntax = "key value"},
    {.name = "getrange",
     .arity = 4,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = getrange_command,
     .since = "2.4.0",
     .summary = "Returns the part of a string between two positions, both included.",
     .complexity = "O(N) where N is the length of the returned string.",
     .syntax = "key start end"},
    {.name = "setrange",
     .arity = 4,
     .flags = kWrite | kDenyOom,
     .keys = {1, 1, 1, "RW update"},
     .handler = setrange_command,
     .since = "2.2.0",
     .summary = "Overwrites bytes of a string from a position on, growing it with zero bytes.",
     .complexity = "O(N) where N is the length of the resulting string.",
     .syntax = "key offset value"},
    {.name = "strlen",
     .arity = 2,
     .flags = kReadOnly | kFast,
     .keys = {1, 1, 1, "RO"},
     .handler = strlen_command,
     .since = "2.2.0",
     .summary = "Returns the number of bytes of a string; 0 when it is absent.",
     .complexity = "O(1)",
     .syntax = "key"},
    {.name = "substr",
     .arity = 4,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = getrange_command,
     .since = "1.0.0",
     .summary = "The old name of GETRANGE.",
     .complexity = "O(N) where N is the length of the returned string.",
     .syntax = "key start end",
     .deprecated_since = "2.0.0",
     .replaced_by = "`GETRANGE`"},
};

}  // namespace

std::span<const CommandSpec> string_part_commands() { return kStringsPartialSpecs; }

}  // namespace syntropy

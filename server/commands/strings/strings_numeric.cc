// Commands that take a string for a number.
//
// Integers are changed as counters, which merge: the increments of linked sites add
// up. A float has no such form; INCRBYFLOAT writes a plain string.
#include <cmath>
#include <limits>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"

namespace syntropy {
namespace {

void increment(Call& call, int64_t delta) {
  const Result<int64_t> sum = call.tick.increment(call.db(), call.args[1], delta);
  if (sum.ok()) {
    notify(call, kStringEvent, "incrby");
    return call.reply.integer(*sum);
  }

  const Status failure = sum.status();
  if (failure.is(StatusCode::kUnavailable)) return call.reply.error(kOverflow);
  if (!failure.is(StatusCode::kInvalidArgument)) {
    return call.reply.error("ERR " + std::string(failure.message()));
  }
  const std::optional<RowView> row = call.tick.get(call.db(), call.args[1]);
  call.reply.error(row && !is_string(*row) ? kWrongType : kNotInteger);
}

void incr_command(Call& call) { increment(call, 1); }

void decr_command(Call& call) { increment(call, -1); }

void incrby_command(Call& call) {
  if (const std::optional<int64_t> delta = int64_argument(call, 2)) increment(call, *delta);
}

void decrby_command(Call& call) {
  const std::optional<int64_t> delta = int64_argument(call, 2);
  if (!delta) return;
  if (*delta == std::numeric_limits<int64_t>::min()) {
    return call.reply.error("ERR decrement would overflow");
  }
  increment(call, -*delta);
}

void incrbyfloat_command(Call& call) {
  StringReader string(call.tick, call.db(), call.args[1]);
  if (!check_type(call, string)) return;
  if (string.size() >= sizeof(LongDoubleText)) return call.reply.error(kNotFloat);
  const std::optional<long double> value = string.exists() ? parse_long_double(string.all()) : 0.0L;
  if (!value) return call.reply.error(kNotFloat);
  const std::optional<long double> delta = parse_long_double(call.args[2]);
  if (!delta) return call.reply.error(kNotFloat);

  const long double sum = *value + *delta;
  if (!std::isfinite(sum)) return call.reply.error("ERR increment would produce NaN or Infinity");
  LongDoubleText text;
  const std::string_view shown = format_long_double(sum, &text);
  call.tick.put_sum(call.db(), call.args[1], shown);
  notify(call, kStringEvent, "incrbyfloat");
  call.reply.bulk(shown);
}

constexpr CommandSpec kStringsNumericSpecs[] = {
    {.name = "decr",
     .arity = 2,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW access update"},
     .handler = decr_command,
     .since = "1.0.0",
     .summary = "Subtracts one from the integer at a key; an absent key counts as 0.",
     .complexity = "O(1)",
     .syntax = "key"},
    {.name = "decrby",
     .arity = 3,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW access update"},
     .handler = decrby_command,
     .since = "1.0.0",
     .summary = "Subtracts a number from the integer at a key; an absent key counts as 0.",
     .complexity = "O(1)",
     .syntax = "key decrement"},
    {.name = "incr",
     .arity = 2,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW access update"},
     .handler = incr_command,
     .since = "1.0.0",
     .summary = "Adds one to the integer at a key; an absent key counts as 0.",
     .complexity = "O(1)",
     .syntax = "key"},
    {.name = "incrby",
     .arity = 3,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW access update"},
     .handler = incrby_command,
     .since = "1.0.0",
     .summary = "Adds a number to the integer at a key; an absent key counts as 0.",
     .complexity = "O(1)",
     .syntax = "key increment"},
    {.name = "incrbyfloat",
     .arity = 3,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW access update"},
     .handler = incrbyfloat_command,
     .since = "2.6.0",
     .summary = "Adds a decimal fraction to the number at a key; an absent key counts as 0.",
     .complexity = "O(1)",
     .syntax = "key increment"},
};

}  // namespace

std::span<const CommandSpec> number_commands() { return kStringsNumericSpecs; }

}  // namespace syntropy

// INCREX: an increment with bounds and an expiry.
//
// An integer is changed as a counter, which sites merge (strings_numeric.cc). So the bounds hold for
// each site, and not for the sum of their increments.
#include <cmath>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"

namespace syntropy {
namespace {

// The arguments, not yet parsed as numbers.
struct IncrementRequest {
  std::optional<std::string_view> by;
  bool is_float = false;
  std::optional<std::string_view> lower;
  std::optional<std::string_view> upper;
  bool saturates = false;
  const ExpiryOption* expiry_option = nullptr;
  std::string_view expiry;
  bool persists = false;
  bool keeps_present_expiry = false;  // ENX
};

std::optional<IncrementRequest> parse_increment(Call& call) {
  IncrementRequest request;
  for (size_t i = 2; i < call.argc(); ++i) {
    const std::string_view word = call.args[i];
    const bool has_value = i + 1 < call.argc();
    const auto is = [&](std::string_view name) { return equals_ignoring_case(word, name); };
    const bool sets_expiry = request.expiry_option != nullptr || request.persists;
    if ((is("byint") || is("byfloat")) && has_value && !request.by) {
      request.is_float = is("byfloat");
      request.by = call.args[++i];
      // parse_step() refuses a wrong increment, before a later word is called a syntax error.
      if (request.is_float ? !std::isfinite(parse_long_double(*request.by).value_or(NAN))
                           : !parse_int64(*request.by))
        break;
    } else if (is("lbound") && has_value && !request.lower) {
      request.lower = call.args[++i];
    } else if (is("ubound") && has_value && !request.upper) {
      request.upper = call.args[++i];
    } else if (is("saturate") && !request.saturates) {
      request.saturates = true;
    } else if (is("persist") && !sets_expiry && !request.keeps_present_expiry) {
      request.persists = true;
    } else if (is("enx") && !request.persists && !request.keeps_present_expiry) {
      request.keeps_present_expiry = true;
    } else if (find_expiry_option(word) != nullptr && has_value && !sets_expiry) {
      request.expiry_option = find_expiry_option(word);
      request.expiry = call.args[++i];
    } else {
      return refuse(call, kSyntaxError);
    }
  }
  return request;
}

// What differs between the two kinds of numbers.
struct IntegerKind {
  using Number = int64_t;
  static constexpr std::string_view kIsNone = " is not an integer or out of range";
  static std::optional<Number> parse(std::string_view text) { return parse_int64(text); }
};

struct FloatKind {
  using Number = long double;
  static constexpr std::string_view kIsNone = " is not a valid float";
  static std::optional<Number> parse(std::string_view text) { return parse_long_double(text); }
};

template <class Number>
struct Step {
  Number by = 1;
  Number lower = std::numeric_limits<Number>::lowest();
  Number upper = std::numeric_limits<Number>::max();
};

template <class Kind>
std::optional<Step<typename Kind::Number>> parse_step(Call& call, const IncrementRequest& request) {
  Step<typename Kind::Number> step;
  const auto read = [&](std::optional<std::string_view> text, std::string_view name, auto* number) {
    const auto parsed = text ? Kind::parse(*text) : *number;
    if (parsed) *number = *parsed;
    if (!parsed) call.reply.error(std::string("ERR ").append(name).append(Kind::kIsNone));
    return parsed.has_value();
  };
  if (!read(request.by, "Increment", &step.by)) return std::nullopt;
  if (std::isinf(static_cast<long double>(step.by)))
    return refuse(call, "ERR BYFLOAT increment cannot be Infinity");
  if (!read(request.lower, "LBOUND", &step.lower) || !read(request.upper, "UBOUND", &step.upper))
    return std::nullopt;
  if (step.lower > step.upper) return refuse(call, "ERR LBOUND can't be greater than UBOUND");
  return step;
}

// False: the result doesn't fit.
bool add_checked(int64_t a, int64_t b, int64_t* sum) { return !__builtin_add_overflow(a, b, sum); }
bool add_checked(long double a, long double b, long double* sum) {
  return std::isfinite(*sum = a + b);
}
bool subtract_checked(int64_t a, int64_t b, int64_t* rest) {
  return !__builtin_sub_overflow(a, b, rest);
}
bool subtract_checked(long double a, long double b, long double* rest) {
  return std::isfinite(*rest = a - b);
}

// The new value; nullopt: it would be out of bounds.
template <class Number>
std::optional<Number> bounded_sum(Number value, const Step<Number>& step, bool saturates) {
  Number sum = 0;
  const bool fits = add_checked(value, step.by, &sum);
  if (fits && sum >= step.lower && sum <= step.upper) return sum;
  if (!saturates) return std::nullopt;
  return (fits ? sum > step.upper : step.by > 0) ? step.upper : step.lower;
}

void reply_number(Call& call, int64_t number) { call.reply.integer(number); }
void reply_number(Call& call, long double number) {
  LongDoubleText text;
  call.reply.double_text(format_long_double(number, &text));
}

// These two keep the expiry. False after replying with an error.
bool store_sum(Call& call, int64_t, int64_t applied) {
  const Result<int64_t> sum = call.tick.increment(call.db(), call.args[1], applied);
  if (!sum.ok()) call.reply.error(kOverflow);
  if (sum.ok()) notify(call, kStringEvent, "incrby");
  return sum.ok();
}
bool store_sum(Call& call, long double sum, long double) {
  LongDoubleText text;
  call.tick.put_sum(call.db(), call.args[1], format_long_double(sum, &text));
  notify(call, kStringEvent, "incrbyfloat");
  return true;
}

// The number at the key, and its expiry. Nothing after replying with an error.
template <class Kind>
std::optional<std::pair<typename Kind::Number, uint64_t>> read_number(Call& call) {
  StringReader string(call.tick, call.db(), call.args[1]);
  if (!check_type(call, string)) return std::nullopt;
  std::optional<typename Kind::Number> value = 0;
  if (string.exists())
    value = string.size() < sizeof(LongDoubleText) ? Kind::parse(string.all()) : std::nullopt;
  if (!value) return refuse(call, std::string("ERR value").append(Kind::kIsNone));
  if (std::isinf(static_cast<long double>(*value)))
    return refuse(call, "ERR value cannot be Infinity");
  return std::pair(*value, string.expires_at_ms());
}

template <class Kind>
void increment_within(Call& call, const IncrementRequest& request) {
  using Number = Kind::Number;
  const std::optional<Step<Number>> step = parse_step<Kind>(call, request);
  if (!step) return;
  if (request.keeps_present_expiry && request.expiry_option == nullptr)
    return call.reply.error("ERR ENX flag requires an expiration");
  std::optional<uint64_t> expiry = 0;
  if (const ExpiryOption* const option = request.expiry_option)
    expiry = parse_expiry(call, request.expiry, option->unit, option->base);
  if (!expiry) return;
  const auto present = read_number<Kind>(call);
  if (!present) return;
  const auto [value, present_expiry] = *present;
  const std::optional<Number> sum = bounded_sum(value, *step, request.saturates);
  Number applied = 0;
  if (sum && !subtract_checked(*sum, value, &applied))
    return call.reply.error("ERR applied increment would overflow");
  const bool expires = *expiry != 0 && !(request.keeps_present_expiry && present_expiry != 0);
  if (sum && expires && *expiry <= call.tick.now_ms()) {
    if (call.tick.erase(call.db(), call.args[1])) notify(call, kGenericEvent, "del");
  } else if (sum) {
    if (!store_sum(call, *sum, applied)) return;
    if (expires || (request.persists && present_expiry != 0)) {
      call.tick.set_expiry(call.db(), call.args[1], *expiry);
      notify(call, kGenericEvent, expires ? "expire" : "persist");
    }
  }
  call.reply.array(2);
  reply_number(call, sum.value_or(value));
  reply_number(call, applied);
}

void increx_command(Call& call) {
  const std::optional<IncrementRequest> request = parse_increment(call);
  if (!request) return;
  if (request->is_float) return increment_within<FloatKind>(call, *request);
  increment_within<IntegerKind>(call, *request);
}

constexpr CommandSpec kIncrexSpecs[] = {
    {.name = "increx",
     .arity = -2,
     .flags = kWrite | kDenyOom | kFast,
     .keys = {1, 1, 1, "RW access update"},
     .handler = increx_command,
     .since = "8.8.0",
     .summary = "Adds to the number at a key within bounds, and can set its expiry.",
     .complexity = "O(1)",
     .syntax = "key [BYFLOAT float|BYINT integer] [SATURATE] [LBOUND lowerbound] "
               "[UBOUND upperbound] [EX seconds|PX milliseconds|EXAT unix-time-seconds|"
               "PXAT unix-time-milliseconds|PERSIST] [ENX]"},
};

}  // namespace

std::span<const CommandSpec> increx_commands() { return kIncrexSpecs; }

}  // namespace syntropy

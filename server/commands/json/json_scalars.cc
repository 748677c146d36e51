// The JSON commands that change numbers, strings and booleans.

#include <cmath>
#include <string>

#include "server/commands/common/arguments.h"
#include "server/commands/json/document_query.h"
#include "server/commands/json/json_replies.h"

namespace syntropy {
namespace {

enum class Arithmetic : uint8_t { kAdd, kMultiply, kPower };

// Unset: the result has more than 128 bits, or is no integer.
std::optional<JsonInteger> integer_power(JsonInteger base, JsonInteger exponent) {
  if (exponent < 0) return std::nullopt;
  JsonInteger power = 1;
  for (; exponent > 0; exponent /= 2) {
    if (exponent % 2 == 1 && __builtin_mul_overflow(power, base, &power)) return std::nullopt;
    if (exponent > 1 && __builtin_mul_overflow(base, base, &base)) return std::nullopt;
  }
  return power;
}

// Unset as integer_power().
std::optional<JsonInteger> calculate_integers(Arithmetic arithmetic, JsonInteger a, JsonInteger b) {
  switch (arithmetic) {
    case Arithmetic::kAdd:
      return a + b;
    case Arithmetic::kMultiply:
      return __builtin_mul_overflow(a, b, &a) ? std::nullopt : std::optional(a);
    case Arithmetic::kPower:
      break;
  }
  return integer_power(a, b);
}

double calculate_doubles(Arithmetic arithmetic, double a, double b) {
  switch (arithmetic) {
    case Arithmetic::kAdd:
      return a + b;
    case Arithmetic::kMultiply:
      return a * b;
    case Arithmetic::kPower:
      break;
  }
  return std::pow(a, b);
}

// Two integers give an exact integer or an error, and all else a double.
Result<JsonEdit> calculate(Arithmetic arithmetic, const JsonValue& operand, JsonValue* number) {
  const std::optional<JsonInteger> left = json_integer(*number);
  const std::optional<JsonInteger> right = json_integer(operand);
  if (left && right) {
    const std::optional<JsonInteger> exact = calculate_integers(arithmetic, *left, *right);
    JsonValue result = exact ? json_of_integer(*exact) : JsonValue();
    if (result.is_none()) return Status::invalid_argument("numeric overflow");
    // A sum is a signed counter, which stops at INT64_MAX.
    const bool fits_sum = arithmetic == Arithmetic::kAdd && number->type() == JsonType::kInteger &&
                          operand.type() == JsonType::kInteger &&
                          result.type() == JsonType::kInteger;
    *number = std::move(result);
    return fits_sum ? JsonEdit{JsonEdit::Kind::kIncrement, *operand.as<int64_t>()}
                    : JsonEdit{JsonEdit::Kind::kSet};
  }
  const double result = calculate_doubles(arithmetic, static_cast<double>(json_number(*number)),
                                          static_cast<double>(json_number(operand)));
  if (!std::isfinite(result)) return Status::invalid_argument("result is not a number");
  number->content = result;
  return JsonEdit{JsonEdit::Kind::kSet};
}

void reply_numbers(Call& call, bool is_legacy, const DocumentQuery::Results& results) {
  if (call.reply.is_resp3()) {
    call.reply.array(results.size());
    for (const JsonValue& result : results)
      reply_json_value(call.reply, result, ReplyFormat::kExpand);
    return;
  }
  if (is_legacy) return reply_json_value(call.reply, *last_result(results), ReplyFormat::kText);
  reply_json_text(call.reply, {}, [&](JsonPrinter& printer) {
    const JsonValue null{nullptr};
    printer.open('[');
    for (const JsonValue& result : results) {
      printer.begin_item();
      printer.print(result.is_none() ? null : result);
    }
    printer.close(']');
  });
}

void change_numbers(Call& call, Arithmetic arithmetic) {
  const std::optional<JsonValue> operand = json_argument(call, call.args[3]);
  if (!operand) return;
  if (!operand->is_number()) return call.reply.error("ERR bad input number");
  DocumentQuery query(call, call.args[1]);
  if (!query.open_and_select(call.args[2])) return;
  const auto results = query.change_each(
      "does not contains a number", [&](JsonValue& value, JsonValue* result) -> Result<JsonEdit> {
        if (!value.is_number()) return JsonEdit();
        Result<JsonEdit> edit = calculate(arithmetic, *operand, &value);
        *result = value;
        return edit;
      });
  if (results) reply_numbers(call, query.path().is_legacy, *results);
}

void json_numincrby_command(Call& call) { change_numbers(call, Arithmetic::kAdd); }
void json_nummultby_command(Call& call) { change_numbers(call, Arithmetic::kMultiply); }
void json_numpowby_command(Call& call) { change_numbers(call, Arithmetic::kPower); }

void json_toggle_command(Call& call) {
  DocumentQuery query(call, call.args[1]);
  if (!query.open_and_select(call.args[2])) return;
  const auto results = query.change_each("not a bool", [&](JsonValue& value, JsonValue* result) {
    auto* const flag = value.as<bool>();
    if (flag == nullptr) return JsonEdit();
    *flag = !*flag;
    *result = query.path().is_legacy ? JsonValue{json_text(value)} : JsonValue{int64_t{*flag}};
    return JsonEdit{JsonEdit::Kind::kSet};
  });
  if (results) query.reply_results(*results);
}

void json_strappend_command(Call& call) {
  if (call.argc() > 4) return reply_wrong_arity(call);
  const std::optional<JsonValue> argument = json_argument(call, call.args.back());
  if (!argument) return;
  const auto* const tail = argument->as<std::string>();
  if (tail == nullptr)
    return call.reply.error("WRONGTYPE wrong type of path value - expected string");
  DocumentQuery query(call, call.args[1]);
  if (!query.open_and_select(call.argc() == 4 ? call.args[2] : ".")) return;
  RequestBudget& budget = RequestBudget::current();
  const auto results = query.change_each("not a string", [&](JsonValue& value, JsonValue* result) {
    auto* const text = value.as<std::string>();
    if (text == nullptr) return JsonEdit();
    // A string that grows moves its text. After a refusal, the edit fails with the budget's error.
    const size_t moved = text->size() + tail->size() > text->capacity() ? text->size() : 0;
    if (!budget.take_pass(tail->size()) || !budget.take_bytes(moved + tail->size()))
      return JsonEdit();
    *result = json_unsigned(text->append(*tail).size());
    return JsonEdit{JsonEdit::Kind::kSet};
  });
  if (results) query.reply_results(*results);
}

constexpr CommandSpec kJsonScalarSpecs[] = {
    json_spec("json.numincrby", 4, kWrite | kDenyOom, json_numincrby_command, "key path value",
              "Adds to the numbers at a path."),
    json_spec("json.nummultby", 4, kWrite | kDenyOom, json_nummultby_command, "key path value",
              "Multiplies the numbers at a path."),
    json_spec("json.numpowby", 4, kWrite | kDenyOom, json_numpowby_command, "key path value",
              "Raises the numbers at a path to a power."),
    json_spec("json.toggle", 3, kWrite | kDenyOom, json_toggle_command, "key path",
              "Negates the booleans at a path."),
    json_spec("json.strappend", -3, kWrite | kDenyOom, json_strappend_command, "key [path] value",
              "Appends to the strings at a path."),
};

}  // namespace

std::span<const CommandSpec> json_scalar_commands() { return kJsonScalarSpecs; }

}  // namespace syntropy

// The JSON commands that change numbers, strings and booleans.

#include <cmath>
#include <string>

#include "server/commands/common/arguments.h"
#include "server/commands/json/document_query.h"

namespace syntropy {
namespace {

enum class Arithmetic : uint8_t { kAdd, kMultiply };

// Two integers give an integer, and all else a double.
Result<JsonEdit> calculate(Arithmetic arithmetic, const JsonValue& operand, JsonValue* number) {
  const bool adds = arithmetic == Arithmetic::kAdd;
  auto* const integer = number->as<int64_t>();
  if (const auto* const whole = operand.as<int64_t>(); integer != nullptr && whole != nullptr) {
    if (adds ? __builtin_add_overflow(*integer, *whole, integer)
             : __builtin_mul_overflow(*integer, *whole, integer)) {
      return Status::invalid_argument("numeric overflow");
    }
    return adds ? JsonEdit{JsonEdit::Kind::kIncrement, *whole} : JsonEdit{JsonEdit::Kind::kSet};
  }
  const auto left = static_cast<double>(json_number(*number));
  const auto right = static_cast<double>(json_number(operand));
  const double result = adds ? left + right : left * right;
  if (!std::isfinite(result)) return Status::invalid_argument("result is not a number");
  number->content = result;
  return JsonEdit{JsonEdit::Kind::kSet};
}

void reply_numbers(Call& call, bool is_legacy, const DocumentQuery::Results& results) {
  if (call.reply.is_resp3()) {
    call.reply.array(results.size());
    for (const JsonValue& result : results) {
      if (const auto* const integer = result.as<int64_t>()) {
        call.reply.integer(*integer);
      } else {
        result.is_none() ? call.reply.null() : call.reply.double_value(*result.as<double>());
      }
    }
    return;
  }
  if (is_legacy) return call.reply.bulk(json_text(*last_result(results)));
  JsonArray numbers = results;
  for (JsonValue& number : numbers) {
    if (number.is_none()) number.content = nullptr;
  }
  call.reply.bulk(json_text({std::move(numbers)}));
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
  if (tail == nullptr) {
    return call.reply.error("WRONGTYPE wrong type of path value - expected string but found " +
                            std::string(json_type_name(*argument)));
  }
  DocumentQuery query(call, call.args[1]);
  if (!query.open_and_select(call.argc() == 4 ? call.args[2] : ".") ||
      !query.may_copy(tail->size(), query.matches().size())) {
    return;
  }
  const auto results = query.change_each("not a string", [&](JsonValue& value, JsonValue* result) {
    auto* const text = value.as<std::string>();
    if (text == nullptr) return JsonEdit();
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
    json_spec("json.toggle", 3, kWrite | kDenyOom, json_toggle_command, "key path",
              "Negates the booleans at a path."),
    json_spec("json.strappend", -3, kWrite | kDenyOom, json_strappend_command, "key [path] value",
              "Appends to the strings at a path."),
};

}  // namespace

std::span<const CommandSpec> json_scalar_commands() { return kJsonScalarSpecs; }

}  // namespace syntropy

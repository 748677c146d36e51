#include "server/commands/json/json_replies.h"

#include <string>

#include "server/commands/common/arguments.h"

namespace syntropy {

std::optional<ReplyFormat> reply_format_argument(Call& call, std::string_view word,
                                                 std::string_view text_name) {
  if (equals_ignoring_case(word, text_name)) return ReplyFormat::kText;
  if (equals_ignoring_case(word, "expand1")) return ReplyFormat::kExpand1;
  if (equals_ignoring_case(word, "expand")) return ReplyFormat::kExpand;
  return refuse(call, "ERR wrong reply format");
}

void reply_json_text(ReplyWriter& reply, const JsonStyle& style,
                     const std::function<void(JsonPrinter&)>& print) {
  RequestBudget& budget = RequestBudget::current();
  const RequestBudget::Frame frame(budget);
  std::string text;
  JsonPrinter printer(&text, style);
  print(printer);
  budget.is_exceeded() ? reply.null() : reply.bulk(text);
}

void reply_json_value(ReplyWriter& reply, const JsonValue& value, ReplyFormat format,
                      const JsonStyle& style) {
  if (value.is_none() || !RequestBudget::current().take_steps(1)) return reply.null();
  const bool is_compound = value.type() >= JsonType::kString;
  if (format == ReplyFormat::kText || (format == ReplyFormat::kExpand1 && is_compound))
    return reply_json_text(reply, style, [&](JsonPrinter& printer) { printer.print(value); });
  switch (value.type()) {
    case JsonType::kNone:
    case JsonType::kNull:
      return reply.null();
    case JsonType::kBoolean:
      return reply.boolean(*value.as<bool>());
    case JsonType::kInteger:
      return reply.integer(*value.as<int64_t>());
    case JsonType::kUnsigned:  // too large for an integer of RESP, and a double would round it
      return reply.big_number(std::to_string(*value.as<uint64_t>()));
    case JsonType::kDouble:
      return reply.double_value(*value.as<double>());
    case JsonType::kString:
      return reply.bulk(*value.as<std::string>());
    case JsonType::kArray:
      reply.array(value.as<JsonArray>()->size());
      for (const JsonValue& item : *value.as<JsonArray>()) reply_json_value(reply, item, format);
      return;
    case JsonType::kObject:
      reply.map(value.as<JsonObject>()->size());
      for (const JsonMember& member : *value.as<JsonObject>()) {
        reply.bulk(member.name);
        reply_json_value(reply, member.value, format);
      }
  }
}

}  // namespace syntropy

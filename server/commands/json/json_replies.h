// JSON values as replies: as text, or in the types of RESP3 if a command's option FORMAT asks for that.
//
// If the request's budget is exceeded, a reply is incomplete. The runner of the request then replaces it.
//
// Thread safety: as the call.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "server/execution/command.h"
#include "storage/json/json_printer.h"

namespace syntropy {

enum class ReplyFormat : uint8_t {
  kText,     // JSON text
  kExpand1,  // null, booleans and numbers have their types of RESP3. Other values are JSON text
  kExpand,   // all values have their types of RESP3
};

inline constexpr std::string_view kFormatNeedsResp3 =
    "ERR FORMAT argument is not supported on RESP2";

/// The word behind FORMAT. `text_name` is the command's word for kText, in lower case. Unset: an error was replied.
std::optional<ReplyFormat> reply_format_argument(Call& call, std::string_view word,
                                                 std::string_view text_name);

/// Replies with the text that `print` makes.
void reply_json_text(ReplyWriter& reply, const JsonStyle& style,
                     const std::function<void(JsonPrinter&)>& print);
/// JsonType::kNone is null. `style` is that of the parts that are text.
void reply_json_value(ReplyWriter& reply, const JsonValue& value, ReplyFormat format,
                      const JsonStyle& style = {});

}  // namespace syntropy

#include "server/commands/common/scan_arguments.h"

#include "server/commands/common/arguments.h"
#include "server/config/glob.h"
#include "storage/base/text.h"

namespace syntropy {

std::optional<uint64_t> parse_cursor(std::string_view text) {
  text = text.substr(0, text.find('\0'));  // Redis reads it as a C string
  if (parse_int64(text).value_or(0) < 0) return std::nullopt;
  while (text.starts_with(' ')) text.remove_prefix(1);
  if (text.empty()) return std::nullopt;
  const bool negative = text.front() == '-';
  if (negative || text.front() == '+') text.remove_prefix(1);
  const std::optional<uint64_t> value = parse_number<uint64_t>(text);
  return value && negative ? 0 - *value : value;
}

bool ScanArguments::matches(std::string_view name) const {
  return !pattern || glob_match(*pattern, name);
}

bool parse_scan_arguments(Call& call, size_t first, RowKind of, ScanArguments* arguments) {
  for (size_t i = first; i < call.argc(); ++i) {
    const std::string_view name = call.args[i];
    const bool of_hash = equals_ignoring_case(name, "novalues");
    if (of_hash || equals_ignoring_case(name, "noscores")) {
      arguments->without_values = true;
      if (of == (of_hash ? RowKind::kHash : RowKind::kSortedSet)) continue;
      call.reply.error(of_hash ? "ERR NOVALUES option can only be used in HSCAN"
                               : "ERR NOSCORES option can only be used in ZSCAN");
      return false;
    }
    if (i + 1 == call.argc()) {
      reply_syntax_error(call);
      return false;
    }
    ++i;
    if (equals_ignoring_case(name, "count")) {
      const std::optional<int64_t> count = int64_argument(call, i);
      if (!count) return false;
      if (*count < 1) {
        reply_syntax_error(call);
        return false;
      }
      arguments->count = static_cast<uint64_t>(*count);
    } else if (equals_ignoring_case(name, "match")) {
      arguments->pattern = call.args[i];
    } else if (of == RowKind::kTombstone && equals_ignoring_case(name, "type")) {
      arguments->type = call.args[i];
    } else {
      reply_syntax_error(call);
      return false;
    }
  }
  if (arguments->pattern == "*") arguments->pattern.reset();
  return true;
}

}  // namespace syntropy

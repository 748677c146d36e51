#include "server/system/printable.h"

#include <algorithm>
#include <format>

namespace syntropy {

std::string printable_line(std::string_view text) {
  if (std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; }))
    return std::string(text);
  // The library also adds quotes, and escapes the quotes and backslashes within. That is undone here.
  const std::string escaped = std::format("{:?}", text);
  std::string line;
  for (size_t i = 1; i + 1 < escaped.size(); ++i) {
    if (escaped[i] == '\\' && (escaped[i + 1] == '\\' || escaped[i + 1] == '"')) ++i;
    line += escaped[i];
  }
  return line;
}

}  // namespace syntropy

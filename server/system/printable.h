// Makes any bytes one line of text that a terminal shows and doesn't obey.
//
// Thread safety: a pure function.
#pragma once

#include <string>
#include <string_view>

namespace syntropy {

/// Printable UTF-8 stays as it is, with its quotes and backslashes. A line break becomes `\n` or `\r`, a tab
/// `\t`, any other control, format or separator character `\u{1b}`, and a byte that isn't UTF-8 `\x{ff}`.
std::string printable_line(std::string_view text);

}  // namespace syntropy

// The question that a subcommand asks before it changes or destroys data.
//
// Thread safety: one thread.
#pragma once

#include <cstdio>
#include <string_view>

#include "storage/base/status.h"

namespace syntropy {

/// Whether the standard input is a terminal, so that somebody can answer a question.
bool is_interactive();

/// Where the person at the terminal sees text: the standard output, or the standard error if the
/// output is redirected.
std::FILE* terminal_output();

/// Prints `question` and reads one line. Ok for "y" or "yes" in any case. Any other answer, the end of
/// the input and Ctrl-C are kInvalidArgument. Call it only if is_interactive().
Status confirm(std::string_view question);

/// confirm() at a terminal, unless `has_yes_flag` says that --yes was given. A script is not asked.
Status confirm_if_interactive(bool has_yes_flag, std::string_view question);

}  // namespace syntropy

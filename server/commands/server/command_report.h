// The replies in which COMMAND describes commands.
//
// Thread safety: free functions.
#pragma once

#include <string>
#include <string_view>

#include "server/execution/command.h"

namespace syntropy {

/// COMMAND INFO's ten elements, with those of the subcommands in the last.
void reply_command_info(ReplyWriter& reply, const CommandSpec& spec);

/// COMMAND DOCS' pair of the full name and the map of the documentation.
void reply_command_docs(ReplyWriter& reply, const CommandSpec& spec);

/// Blank-separated words as a set of simple strings: a key's flags, or a command's categories.
void reply_word_set(ReplyWriter& reply, std::string_view words);

}  // namespace syntropy

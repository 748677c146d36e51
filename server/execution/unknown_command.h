// What is answered to a command that isn't here: Redis' text, byte for byte, and behind it, if Redis
// has the command, what Syntropy lacks: "... 'h' 'f' (Syntropy has no hashes yet)".
//
// Thread safety: pure functions.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace syntropy {

/// `args` begins with the command's name.
std::string unknown_command(std::span<const std::string_view> args);
std::string unknown_subcommand(std::string_view command, std::string_view subcommand);

/// What Syntropy lacks that a command of Redis needs, as "no hashes yet"; empty for names that Redis
/// 7.0 doesn't know either, and for commands that are here. Subcommands: "client|tracking".
std::string_view lacking(std::string_view name);

}  // namespace syntropy

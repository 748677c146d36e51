// The command table: every command by its name, and what COMMAND reports of it.
//
// The table holds its own copies of the specs of command.h's lists, side by side in one array, so
// that a spec's number is its place in it. A `const CommandSpec&` in this header always means one
// that came from find_command(), find_subcommand() or all_commands().
//
// Thread safety: immutable once the server runs; rename_command() comes before that.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "server/execution/command.h"
#include "server/execution/key_positions.h"
#include "storage/base/status.h"

namespace syntropy {

struct CommandCatalog;

/// The command of that name in any case; null when there is none. Allocates nothing.
const CommandSpec* find_command(std::string_view name);
/// The command that a request calls, or its subcommand. Null if there is none.
const CommandSpec* find_called(std::span<const std::string_view> args);
/// The command or subcommand that a full name such as "client|list" stands for; null if there is none.
const CommandSpec* find_full_name(std::string_view name);
/// The subcommand of a container, in any case; null when there is none.
const CommandSpec* find_subcommand(const CommandSpec& container, std::string_view name);
/// The container of a subcommand; null when it is none.
const CommandSpec* container_of(const CommandSpec& spec);
/// All top-level commands, by name. A renamed command stands under its new name.
std::span<const CommandSpec* const> all_commands();
/// The same, and behind each command its subcommands.
std::vector<const CommandSpec*> all_commands_and_subcommands();

/// Commands and subcommands, also those that were removed by rename_command().
size_t command_count();
/// The reverse of command_index().
const CommandSpec& command_at(size_t index);

/// Gives a command another name, or (empty) removes it: the option rename-command. Before the
/// server starts. False when there is no such command or the new name is taken.
bool rename_command(std::string_view from, std::string_view to);

/// All lines of the option rename-command, (name, new name). kInvalidArgument names those that can't
/// be followed; a command that Redis has and this server hasn't may be named all the same.
Status rename_commands(std::span<const std::pair<std::string, std::string>> renames);

/// What users' rules may name, by command_index().
CommandCatalog command_catalog();

}  // namespace syntropy

// Containers of subcommands: their entries, and the HELP that each of them has.
//
// Thread safety: free functions.
#pragma once

#include "server/execution/command.h"

namespace syntropy {

/// The entry of a command or subcommand that has no keys.
constexpr CommandSpec keyless_spec(std::string_view name, int arity, uint32_t flags,
                                   CommandHandler handler, std::string_view since,
                                   std::string_view summary, std::string_view complexity,
                                   std::string_view syntax = {}) {
  return {.name = name, .arity = arity, .flags = flags, .handler = handler, .since = since,
          .summary = summary, .complexity = complexity, .syntax = syntax};
}

/// The tips of a command that a client of a cluster should send to every node.
inline constexpr std::string_view kToAllNodes =
    "request_policy:all_nodes response_policy:all_succeeded";

/// Handler of HELP: lists the container's subcommands with syntax and summary from the table, in
/// the form that Redis has for it (an array of simple strings).
void help_command(Call& call);

constexpr CommandSpec help_spec(std::string_view since) {
  return keyless_spec("help", 2, kLoading | kStale | kNoRows, help_command, since,
                      "Lists the subcommands.", "O(1)");
}

constexpr CommandSpec container_spec(std::string_view name, std::string_view since,
                                     std::string_view summary,
                                     std::span<const CommandSpec> subcommands,
                                     CommandPlacement placement = {}) {
  CommandSpec spec = keyless_spec(name, -2, 0, nullptr, since, summary, "Depends on subcommand.");
  spec.subcommands = subcommands;
  return placed(placement, spec);
}

}  // namespace syntropy

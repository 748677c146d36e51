// The commands for watching the server. MONITOR is here, and the others have files of their own.

#include "server/commands/server/diagnosis.h"

#include <algorithm>
#include <string>

#include "server/commands/common/arguments.h"
#include "server/execution/context.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

constexpr size_t kMaxShownName = 128;

void monitor_command(Call& call) {
  if (call.client.in_transaction) {
    return call.reply.error("ERR MONITOR isn't allowed for DENY BLOCKING client");
  }
  // As in Redis, a second MONITOR has no reply.
  if (call.client.shared.monitor.load(std::memory_order_relaxed)) return;
  call.server.clients.set_monitor(call.client, true);
  call.reply.ok();
}

// As in Redis, DEBUG OBJECT and DEBUG DIGEST-VALUE don't declare their keys.
bool is_debug_argument(std::span<const std::string_view> args, std::string_view key) {
  return std::ranges::count(args.subspan(2), key) != 0;
}

CommandSpec debug_spec() {
  return {.name = "debug",
          .arity = -2,
          .flags = kAdminFlags,
          .handler = debug_command,
          .placement = kRunsAtMember,
          .since = "1.0.0",
          .summary = "Commands for testing the server.",
          .complexity = "Depends on subcommand.",
          .syntax = "subcommand [argument ...]",
          .may_use_key = is_debug_argument};
}

CommandSpec monitor_spec() {
  return {.name = "monitor",
          .arity = 1,
          .flags = kAdminFlags,
          .handler = monitor_command,
          .since = "1.0.0",
          .summary = "Shows every command that the server executes from now on.",
          .complexity = "O(1) for each command executed"};
}

}  // namespace

void reply_bad_subcommand(Call& call) {
  const std::string command = to_upper(call.args[0]);
  call.reply.error("ERR unknown subcommand or wrong number of arguments for '" +
                   std::string(call.args[1].substr(0, kMaxShownName)) + "'. Try " + command +
                   " HELP.");
}

std::span<const CommandSpec> diagnosis_commands() {
  static const CommandSpec specs[] = {commandlog_spec(), debug_spec(),   hotkeys_spec(),
                                      info_spec(),       latency_spec(), memory_spec(),
                                      monitor_spec(),    slowlog_spec()};
  return specs;
}

}  // namespace syntropy

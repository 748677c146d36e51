// SLOWLOG: the commands that took longest (server/services/stats/slowlog.h).

#include "server/services/stats/slowlog.h"

#include <limits>
#include <optional>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/server/diagnosis.h"
#include "server/execution/context.h"

namespace syntropy {
namespace {

constexpr size_t kDefaultCount = 10;

void slowlog_get_command(Call& call) {
  size_t count = kDefaultCount;
  if (call.argc() > 3) return reply_bad_subcommand(call);
  if (call.argc() == 3) {
    const std::optional<int64_t> given = parse_int64(call.args[2]);
    if (!given || *given < -1) {
      return call.reply.error("ERR count should be greater than or equal to -1");
    }
    count = *given < 0 ? std::numeric_limits<size_t>::max() : static_cast<size_t>(*given);
  }
  const std::vector<SlowLogEntry> entries = call.server.slowlog.newest(count);
  call.reply.array(entries.size());
  for (const SlowLogEntry& entry : entries) {
    call.reply.array(6);
    call.reply.integer(static_cast<int64_t>(entry.id));
    call.reply.integer(static_cast<int64_t>(entry.unix_time_s));
    call.reply.integer(static_cast<int64_t>(entry.micros));
    call.reply.bulk_array(entry.args);
    call.reply.bulk(entry.client_address);
    call.reply.bulk(entry.client_name);
  }
}

void slowlog_len_command(Call& call) {
  call.reply.integer(static_cast<int64_t>(call.server.slowlog.size()));
}

void slowlog_reset_command(Call& call) {
  call.server.slowlog.reset();
  call.reply.ok();
}

constexpr CommandSpec slowlog_subcommand(std::string_view name, int arity, CommandHandler handler,
                                         std::string_view summary, std::string_view complexity,
                                         std::string_view tips, std::string_view syntax = {}) {
  constexpr uint32_t kSlowlogFlags = kAdmin | kLoading | kStale | kNoRows;
  return tipped(
      keyless_spec(name, arity, kSlowlogFlags, handler, "2.2.12", summary, complexity, syntax),
      tips);
}

const CommandSpec kSlowlogSubcommands[] = {
    slowlog_subcommand("get", -2, slowlog_get_command,
                       "Returns the newest entries, ten by default, all of them for -1.",
                       "O(N) where N is the number of entries returned",
                       "request_policy:all_nodes nondeterministic_output", "[count]"),
    help_spec("6.2.0"),
    slowlog_subcommand("len", 2, slowlog_len_command, "Counts the entries.", "O(1)",
                       "request_policy:all_nodes response_policy:agg_sum nondeterministic_output"),
    slowlog_subcommand("reset", 2, slowlog_reset_command, "Removes all entries.",
                       "O(N) where N is the number of entries in the slowlog",
                       "request_policy:all_nodes response_policy:all_succeeded"),
};

}  // namespace

CommandSpec slowlog_spec() {
  return container_spec("slowlog", "2.2.12", "Slow log commands.", kSlowlogSubcommands);
}

}  // namespace syntropy

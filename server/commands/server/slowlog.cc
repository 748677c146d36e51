// SLOWLOG and COMMANDLOG: the commands that took longest, or were largest
// (server/services/stats/slowlog.h).

#include "server/services/stats/slowlog.h"

#include <limits>
#include <optional>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/server/diagnosis.h"
#include "server/execution/context.h"
#include "server/services/stats/traffic.h"

namespace syntropy {
namespace {

constexpr size_t kDefaultCount = 10;

// Nothing after replying with an error.
std::optional<size_t> log_count_argument(Call& call) {
  const std::optional<int64_t> given = parse_int64(call.args[2]);
  if (!given || *given < -1) return refuse(call, "ERR count should be greater than or equal to -1");
  return *given < 0 ? std::numeric_limits<size_t>::max() : static_cast<size_t>(*given);
}

void reply_log(Call& call, const SlowLog& log, size_t count) {
  const std::vector<SlowLogEntry> entries = log.newest(count);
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

void slowlog_get_command(Call& call) {
  if (call.argc() > 3) return reply_bad_subcommand(call);
  const std::optional<size_t> count = call.argc() == 3 ? log_count_argument(call) : kDefaultCount;
  if (count) reply_log(call, call.server.slowlog, *count);
}

void slowlog_len_command(Call& call) {
  call.reply.integer(static_cast<int64_t>(call.server.slowlog.size()));
}

void slowlog_reset_command(Call& call) {
  call.server.slowlog.reset();
  call.reply.ok();
}

// The log that the last argument names; null after replying with an error.
SlowLog* named_log(Call& call) {
  const std::string_view name = call.args.back();
  if (equals_ignoring_case(name, "slow")) return &call.server.slowlog;
  if (equals_ignoring_case(name, "large-request")) return &call.server.traffic->large_requests;
  if (equals_ignoring_case(name, "large-reply")) return &call.server.traffic->large_replies;
  call.reply.error("ERR type should be one of the following: slow, large-request, large-reply");
  return nullptr;
}

void commandlog_get_command(Call& call) {
  const std::optional<size_t> count = log_count_argument(call);
  if (!count) return;
  if (const SlowLog* const log = named_log(call)) reply_log(call, *log, *count);
}

void commandlog_len_command(Call& call) {
  if (const SlowLog* const log = named_log(call)) reply_count(call, log->size());
}

void commandlog_reset_command(Call& call) {
  SlowLog* const log = named_log(call);
  if (log == nullptr) return;
  log->reset();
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

constexpr CommandSpec commandlog_subcommand(std::string_view name, int arity,
                                            CommandHandler handler, std::string_view summary,
                                            std::string_view tips) {
  CommandSpec spec = slowlog_subcommand(
      name, arity, handler, summary, "O(N) where N is the number of entries", tips,
      arity == 4 ? "count <SLOW|LARGE-REQUEST|LARGE-REPLY>" : "SLOW|LARGE-REQUEST|LARGE-REPLY");
  spec.since = "8.1.0";
  return spec;
}

const CommandSpec kCommandlogSubcommands[] = {
    commandlog_subcommand("get", 4, commandlog_get_command,
                          "Returns the newest entries of a log, all of them for -1.",
                          "request_policy:all_nodes nondeterministic_output"),
    help_spec("8.1.0"),
    commandlog_subcommand(
        "len", 3, commandlog_len_command, "Counts the entries of a log.",
        "request_policy:all_nodes response_policy:agg_sum nondeterministic_output"),
    commandlog_subcommand("reset", 3, commandlog_reset_command, "Removes all entries of a log.",
                          "request_policy:all_nodes response_policy:all_succeeded"),
};

}  // namespace

CommandSpec commandlog_spec() {
  return container_spec("commandlog", "8.1.0", "Logs of slow commands, large requests and replies.",
                        kCommandlogSubcommands, kDescribesMember);
}

CommandSpec slowlog_spec() {
  return container_spec("slowlog", "2.2.12", "Slow log commands.", kSlowlogSubcommands,
                        kDescribesMember);
}

}  // namespace syntropy

// LATENCY: the spikes that the latency monitor kept (server/services/stats/latency.h), and the distribution of
// each command's execution times (server/services/stats/stats.h).

#include "server/services/stats/latency.h"

#include <fmt/format.h>

#include <string>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/server/diagnosis.h"
#include "server/commands/table.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/services/stats/latency_report.h"
#include "server/services/stats/stats.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

void latency_latest_command(Call& call) {
  const auto events = call.server.latency.all();
  call.reply.array(events.size());
  for (const auto& [event, history] : events) {
    call.reply.array(4);
    call.reply.bulk(event);
    call.reply.integer(static_cast<int64_t>(history.samples.back().unix_time_s));
    call.reply.integer(static_cast<int64_t>(history.samples.back().millis));
    call.reply.integer(static_cast<int64_t>(history.longest_ms));
  }
}

void latency_history_command(Call& call) {
  const LatencyHistory history = call.server.latency.history(call.args[2]);
  call.reply.array(history.samples.size());
  for (const LatencySample& sample : history.samples) {
    call.reply.array(2);
    call.reply.integer(static_cast<int64_t>(sample.unix_time_s));
    call.reply.integer(static_cast<int64_t>(sample.millis));
  }
}

void latency_reset_command(Call& call) {
  size_t events = 0;
  if (call.argc() == 2) events = call.server.latency.reset_all();
  for (const std::string_view event : call.args.subspan(2)) {
    if (call.server.latency.reset(event)) ++events;
  }
  call.reply.integer(static_cast<int64_t>(events));
}

void latency_graph_command(Call& call) {
  const LatencyHistory history = call.server.latency.history(call.args[2]);
  if (history.samples.empty()) {
    return call.reply.error(fmt::format("ERR No samples available for event '{}'", call.args[2]));
  }
  const uint64_t now_s = call.server.clock.wall_us() / 1'000'000;
  call.reply.verbatim("txt", latency_graph(call.args[2], history, now_s));
}

void latency_doctor_command(Call& call) {
  const LatencyMonitor& monitor = call.server.latency;
  const auto config = call.server.config.current();
  call.reply.verbatim("txt", latency_advice(monitor.all(), monitor.threshold_ms(),
                                            config->monitor.slowlog_log_slower_than_us));
}

/// A command's entry in LATENCY HISTOGRAM; false when it was never called.
bool reply_histogram(Call& call, const CommandSpec& spec) {
  const size_t index = command_index(spec);
  const LatencyCounts counts = call.server.stats.latency(index);
  if (counts.total == 0) return false;
  const std::vector<LatencyCounts::Point> points = counts.cumulative();
  call.reply.bulk(full_name(spec));
  call.reply.map(2);
  call.reply.field("calls", counts.total);
  call.reply.bulk("histogram_usec");
  call.reply.map(points.size());
  for (const LatencyCounts::Point& point : points) {
    call.reply.integer(static_cast<int64_t>(point.micros));
    call.reply.integer(static_cast<int64_t>(point.calls));
  }
  return true;
}

/// The command and, for a container, its subcommands; returns how many entries were written.
size_t reply_histograms(Call& call, const CommandSpec& spec) {
  size_t entries = reply_histogram(call, spec) ? 1 : 0;
  for (const CommandSpec& subcommand : spec.subcommands) {
    if (reply_histogram(call, subcommand)) ++entries;
  }
  return entries;
}

void latency_histogram_command(Call& call) {
  const size_t mark = call.reply.size();
  size_t entries = 0;
  if (call.argc() == 2) {
    for (const CommandSpec* spec : all_commands()) entries += reply_histograms(call, *spec);
  }
  for (const std::string_view name : call.args.subspan(2)) {
    if (const CommandSpec* spec = find_full_name(name)) entries += reply_histograms(call, *spec);
  }
  call.reply.insert_map_header(mark, entries);
}

constexpr std::string_view kReportTips =
    "nondeterministic_output request_policy:all_nodes response_policy:special";

/// A subcommand that reports on the monitor's samples.
constexpr CommandSpec latency_report_spec(std::string_view name, int arity, CommandHandler handler,
                                          std::string_view summary, std::string_view syntax = {}) {
  return tipped(keyless_spec(name, arity, kAdminFlags, handler, "2.8.13", summary, "O(1)", syntax),
                kReportTips);
}

const CommandSpec kLatencySubcommands[] = {
    latency_report_spec("doctor", 2, latency_doctor_command,
                        "Explains which steps were slow and what to do."),
    latency_report_spec("graph", 3, latency_graph_command, "Draws the samples of an event.",
                        "event"),
    help_spec("2.8.13"),
    {.name = "histogram",
     .arity = -2,
     .flags = kAdminFlags,
     .handler = latency_histogram_command,
     .since = "7.0.0",
     .summary = "Returns the distribution of commands' execution times.",
     .complexity =
         "O(N) where N is the number of commands with latency information being retrieved.",
     .syntax = "[command ...]",
     .tips = kReportTips},
    latency_report_spec("history", 3, latency_history_command,
                        "Returns the samples of an event, oldest first.", "event"),
    latency_report_spec("latest", 2, latency_latest_command,
                        "Returns the newest sample of each event."),
    {.name = "reset",
     .arity = -2,
     .flags = kAdminFlags,
     .handler = latency_reset_command,
     .since = "2.8.13",
     .summary = "Clears the samples of some or all events, and counts those events.",
     .complexity = "O(1)",
     .syntax = "[event ...]",
     .tips = "request_policy:all_nodes response_policy:agg_sum"},
};

}  // namespace

CommandSpec latency_spec() {
  return container_spec("latency", "2.8.13", "Latency monitoring commands.", kLatencySubcommands,
                        kDescribesMember);
}

}  // namespace syntropy

// TIME, LASTSAVE, SAVE, BGSAVE, BGREWRITEAOF and SHUTDOWN.
//
// A save is a checkpoint of the engine (server/services/upkeep/snapshots.h). Nothing depends on it for durability:
// what was acknowledged is in the log.

#include <string>

#include "server/commands/common/arguments.h"
#include "server/execution/command.h"
#include "server/execution/context.h"
#include "server/services/upkeep/snapshots.h"
#include "server/services/upkeep/store_rewriter.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

void time_command(Call& call) {
  const uint64_t now_us = call.server.clock.wall_us();
  call.reply.array(2);
  call.reply.bulk(std::to_string(now_us / 1'000'000));
  call.reply.bulk(std::to_string(now_us % 1'000'000));
}

void lastsave_command(Call& call) {
  call.reply.integer(static_cast<int64_t>(call.server.snapshots.info().last_save_s));
}

void save_command(Call& call) { reply_ok_or_error(call, error_text(call.server.snapshots.save())); }

/// SCHEDULE is for a Redis whose log is being rewritten at that moment; here it changes nothing.
void bgsave_command(Call& call) {
  if (call.argc() > 2 || (call.argc() == 2 && !equals_ignoring_case(call.args[1], "schedule"))) {
    return reply_syntax_error(call);
  }
  const Status started = call.server.snapshots.save_in_background();
  if (started.ok()) return call.reply.simple_string("Background saving started");
  call.reply.error(error_text(started));
}

void bgrewriteaof_command(Call& call) {
  if (!call.server.rewriter->start()) {
    return call.reply.error("ERR Background append only file rewriting already in progress");
  }
  call.reply.simple_string("Background append only file rewriting started");
}

void shutdown_command(Call& call) {
  bool save = false, no_save = false, now = false, force = false, abort = false;
  for (const std::string_view arg : call.args.subspan(1)) {
    if (!set_flag(arg, {{"nosave", &no_save},
                        {"save", &save},
                        {"now", &now},
                        {"force", &force},
                        {"abort", &abort}})) {
      return reply_syntax_error(call);
    }
  }
  if ((abort && (save || no_save || now || force)) || (save && no_save)) {
    return reply_syntax_error(call);
  }
  // A shutdown begins at once and waits for no replica, so there is none to abort.
  if (abort) return call.reply.error("ERR No shutdown in progress.");
  if (!call.server.shutdown) {
    return call.reply.error(
        "ERR this node is embedded in a program; only that program can shut it down");
  }
  // No reply: the connection closes when the server has ended.
  call.server.shutdown(ShutdownRequest{.save = save, .force = force});
}

const CommandSpec kServerSpecs[] = {
    {.name = "bgrewriteaof",
     .arity = 1,
     .flags = kAdmin | kNoScript | kNoAsyncLoading | kNoRows,
     .handler = bgrewriteaof_command,
     .placement = kRunsAtMember,
     .since = "1.0.0",
     .summary = "Starts to empty the write-ahead log and to compact the store in the background.",
     .complexity = "O(1)"},
    {.name = "bgsave",
     .arity = -1,
     .flags = kAdmin | kNoScript | kNoAsyncLoading | kNoRows,
     .handler = bgsave_command,
     .placement = kRunsAtMember,
     .since = "1.0.0",
     .summary = "Starts to make a snapshot in the background.",
     .complexity = "O(1)",
     .syntax = "[SCHEDULE]"},
    {.name = "lastsave",
     .arity = 1,
     .flags = kLoading | kStale | kFast | kNoRows,
     .handler = lastsave_command,
     .placement = kDescribesMember,
     .since = "1.0.0",
     .summary = "Returns when the last snapshot was completed, in Unix time.",
     .complexity = "O(1)",
     .categories = "@admin @fast @dangerous",
     .tips = "nondeterministic_output"},
    {.name = "save",
     .arity = 1,
     .flags = kAdmin | kNoScript | kNoAsyncLoading | kNoMulti | kNoRows | kWorker,
     .handler = save_command,
     .placement = kRunsAtMember,
     .since = "1.0.0",
     .summary = "Makes a snapshot and answers when it is durable.",
     .complexity = "O(N) where N is the total number of keys in all databases"},
    {.name = "shutdown",
     .arity = -1,
     .flags = kAdmin | kNoScript | kLoading | kStale | kNoMulti | kAllowBusy | kNoRows,
     .handler = shutdown_command,
     .placement = kRunsAtMember,
     .since = "1.0.0",
     .summary = "Shuts the server down cleanly.",
     .complexity = "O(N) when saving, where N is the total number of keys in all databases when "
                   "saving data, otherwise O(1)",
     .syntax = "[NOSAVE|SAVE] [NOW] [FORCE] [ABORT]"},
    {.name = "time",
     .arity = 1,
     .flags = kLoading | kStale | kFast | kNoRows,
     .handler = time_command,
     .placement = kRunsAtEither,
     .since = "2.6.0",
     .summary = "Returns the server's time in Unix seconds and microseconds.",
     .complexity = "O(1)",
     .tips = "nondeterministic_output"},
};

}  // namespace

std::span<const CommandSpec> server_commands() { return kServerSpecs; }

}  // namespace syntropy

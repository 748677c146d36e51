// EVAL, EVALSHA, FCALL, their read-only forms, and SCRIPT.
#include <cassert>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/scripting/script_loading.h"
#include "server/commands/scripting/script_run.h"
#include "server/commands/scripting/script_specs.h"
#include "server/services/monitor.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

constexpr std::string_view kNoSuchScript = "NOSCRIPT No matching script. Please use EVAL.";

// MONITOR shows a script before its commands.
void begin_script(Call& call) {
  assert(call.client.attempt != nullptr);
  if (!call.server.clients.has_monitors()) return;
  feed_monitors(call.server.clients, call.server.clock.wall_us(), call.client, call.spec.name,
                call.args);
}

/// Nothing after replying with an error.
std::optional<size_t> key_count(Call& call, std::string_view not_integer = kNotInteger) {
  const std::optional<int64_t> count = int64_argument(call, 2, not_integer);
  if (!count) return std::nullopt;
  if (*count >= 0 && static_cast<size_t>(*count) <= call.argc() - 3) return *count;
  return refuse(call, *count < 0 ? "ERR Number of keys can't be negative"
                                 : "ERR Number of keys can't be greater than number of args");
}

void eval_command(Call& call) {
  begin_script(call);
  const std::optional<size_t> keys = key_count(call);
  if (!keys) return;
  const auto script = load_script(call.server, call.args[1], /*pinned=*/false);
  if (!script.ok()) return call.reply.error(script.status().message());
  lock_for_script(call);
  run_script(call, *script, *keys);
}

void evalsha_command(Call& call) {
  begin_script(call);
  const std::optional<ScriptSha> sha = parse_sha(call.args[1]);
  if (!sha) return call.reply.error(kNoSuchScript);
  const std::optional<size_t> keys = key_count(call);
  if (!keys) return;
  const std::shared_ptr<const Script> script = call.server.scripting->cache.find(*sha);
  if (script == nullptr) return call.reply.error(kNoSuchScript);
  lock_for_script(call);
  run_script(call, script, *keys);
}

void fcall_command(Call& call) {
  begin_script(call);
  lock_for_script(call);
  const std::shared_ptr<const LibrarySet> libraries = current_libraries(call.server, call.tick);
  const LibrarySet::Entry* const function = libraries->find_function(call.args[1]);
  if (function == nullptr) return call.reply.error("ERR Function not found");
  const std::optional<size_t> keys = key_count(call, "ERR Bad number of keys provided");
  if (keys) run_function(call, *function, *keys);
}

void script_load_command(Call& call) {
  const auto script = load_script(call.server, call.args[2], /*pinned=*/true);
  if (!script.ok()) return call.reply.error(script.status().message());
  call.reply.bulk(text_of((*script)->sha));
}

void script_exists_command(Call& call) {
  call.reply.array(call.argc() - 2);
  for (const std::string_view text : call.args.subspan(2)) {
    const std::optional<ScriptSha> sha = parse_sha(text);
    call.reply.integer(sha && call.server.scripting->cache.peek(*sha) ? 1 : 0);
  }
}

void script_show_command(Call& call) {
  const std::optional<ScriptSha> sha = parse_sha(call.args[2]);
  const auto script = sha ? call.server.scripting->cache.peek(*sha) : nullptr;
  script ? call.reply.bulk(script->code) : call.reply.error("NOSCRIPT No matching script.");
}

void script_flush_command(Call& call) {
  if (!has_flush_syntax(call)) {
    return call.reply.error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  }
  call.server.scripting->cache.clear();
  call.server.scripting->interpreters.sweep();
  call.reply.ok();
}

void script_debug_command(Call& call) {
  if (equals_ignoring_case(call.args[2], "no")) return call.reply.ok();
  const bool is_mode =
      equals_ignoring_case(call.args[2], "yes") || equals_ignoring_case(call.args[2], "sync");
  call.reply.error(is_mode ? "ERR Syntropy has no debugger for scripts"
                           : "ERR Use SCRIPT DEBUG YES/SYNC/NO");
}

constexpr uint32_t kCacheFlags = kNoScript | kNoRows;

constexpr CommandSpec kScriptsSubcommands[] = {
    keyless_spec("debug", 3, kCacheFlags, script_debug_command, "3.2.0",
                 "Accepts only NO, because there is no debugger.", "O(1)", "YES|SYNC|NO"),
    to_all(keyless_spec("exists", -3, kCacheFlags, script_exists_command, "2.6.0",
                        "Returns which of the scripts are in the cache.",
                        "O(N) where N is the number of arguments", "sha1 [sha1 ...]"),
           ReplyJoin::kAllTrue, "request_policy:all_shards response_policy:agg_logical_and"),
    to_all(keyless_spec("flush", -2, kCacheFlags, script_flush_command, "2.6.0",
                        "Empties the cache of scripts.", "O(N) where N is the number of scripts",
                        "[ASYNC|SYNC]"),
           ReplyJoin::kAllOk, kToAllNodes),
    help_spec("5.0.0"),
    tipped(keyless_spec("kill", 2, kCacheFlags | kAllowBusy, kill_script_command<false>, "2.6.0",
                        "Stops the running script, unless it has written.", "O(1)", ""),
           "request_policy:all_shards response_policy:one_succeeded"),
    to_all(keyless_spec("load", 3, kCacheFlags | kStale, script_load_command, "2.6.0",
                        "Puts a script into the cache and returns its SHA-1.",
                        "O(N) where N is the length of the script", "script"),
           ReplyJoin::kAny, kToAllNodes),
    keyless_spec("show", 3, kCacheFlags | kStale, script_show_command, "8.0.0",
                 "Returns the text of a cached script.", "O(1)", "sha1"),
};

constexpr CommandSpec runner(std::string_view name, CommandHandler handler, std::string_view since,
                             std::string_view summary, std::string_view syntax) {
  constexpr uint32_t kFlags =
      kNoScript | kStale | kSkipMonitor | kNoMandatoryKeys | kMovableKeys | kRunsScript;
  const bool read_only = name.ends_with("_ro");
  CommandSpec spec = keyless_spec(name, -3, read_only ? kFlags | kReadOnly : kFlags, handler, since,
                                  summary, "Depends on the script.", syntax);
  spec.keys = {.flags = read_only ? "RO access" : "RW access update", .count_at = 2};
  return spec;
}

constexpr std::string_view kEvalSyntax = "script numkeys [key [key ...]] [arg [arg ...]]";
constexpr std::string_view kShaSyntax = "sha1 numkeys [key [key ...]] [arg [arg ...]]";
constexpr std::string_view kCallSyntax = "function numkeys [key [key ...]] [arg [arg ...]]";

constexpr CommandSpec kScriptsSpecs[] = {
    runner("eval", eval_command, "2.6.0", "Runs a Lua script.", kEvalSyntax),
    runner("eval_ro", eval_command, "7.0.0", "Runs a Lua script that only reads.", kEvalSyntax),
    runner("evalsha", evalsha_command, "2.6.0", "Runs a cached script.", kShaSyntax),
    runner("evalsha_ro", evalsha_command, "7.0.0", "Runs a cached script that only reads.",
           kShaSyntax),
    runner("fcall", fcall_command, "7.0.0", "Calls a function.", kCallSyntax),
    runner("fcall_ro", fcall_command, "7.0.0", "Calls a function that only reads.", kCallSyntax),
    container_spec("script", "2.6.0", "Manages the cache of scripts.", kScriptsSubcommands),
};

}  // namespace

std::span<const CommandSpec> script_commands() { return kScriptsSpecs; }

}  // namespace syntropy

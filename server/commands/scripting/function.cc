// FUNCTION. A subcommand that writes changes a copy of the libraries, and stores it only if all
// went well.
#include <bit>

#include "server/commands/common/help.h"
#include "server/commands/scripting/script_loading.h"
#include "server/commands/scripting/script_specs.h"
#include "server/commands/server/diagnosis.h"
#include "server/config/config_store.h"
#include "server/config/glob.h"
#include "server/protocol/rdb/rdb_functions.h"
#include "server/protocol/rdb/rdb_string.h"
#include "storage/base/clock.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

// These three return false after replying with an error.

bool succeeded(Call& call, const Status& status, const char* prefix = "") {
  if (!status.ok()) call.reply.error(std::string(prefix).append(status.message()));
  return status.ok();
}

bool add_code(Call& call, std::string_view code, bool replace, LibrarySet* libraries) {
  const Result<std::string> name = parse_library_name(code);
  if (name.ok() && libraries->remove(*name) && !replace) {
    return succeeded(call, Status::already_exists("ERR Library '" + *name + "' already exists"));
  }
  const auto library = load_library(call, code);
  return succeeded(call, library.status()) && succeeded(call, libraries->add(*library), "ERR ");
}

/// `edit(LibrarySet*)` returns as these do.
template <class Edit>
bool change_libraries(Call& call, const Edit& edit) {
  const std::shared_ptr<const LibrarySet> before = current_libraries(call.server, call.tick);
  LibrarySet after = *before;
  return edit(&after) && succeeded(call, store_libraries(call, *before, std::move(after)));
}

void load_command(Call& call) {
  for (const std::string_view option : call.args.subspan(2, call.argc() - 3)) {
    if (!equals_ignoring_case(option, "replace")) {
      return call.reply.error("ERR Unknown option given: " + std::string(option));
    }
  }
  const std::string_view code = call.args.back();
  const auto add = [&](LibrarySet* all) { return add_code(call, code, call.argc() > 3, all); };
  if (change_libraries(call, add)) call.reply.bulk(*parse_library_name(code));
}

void delete_command(Call& call) {
  const auto remove = [&](LibrarySet* all) {
    return all->remove(call.args[2]) || succeeded(call, Status::not_found("ERR Library not found"));
  };
  if (change_libraries(call, remove)) call.reply.ok();
}

void flush_command(Call& call) {
  if (call.argc() > 3) return reply_bad_subcommand(call);
  if (!has_flush_syntax(call)) {
    return call.reply.error("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
  }
  const Status stored = store_libraries(call, *current_libraries(call.server, call.tick), {});
  call.server.scripting->interpreters.sweep();
  if (succeeded(call, stored)) call.reply.ok();
}

void dump_command(Call& call) {
  const std::shared_ptr<const LibrarySet> all = current_libraries(call.server, call.tick);
  std::string payload;
  for (const auto& [name, library] : all->libraries()) append_rdb_library(&payload, library->code);
  call.reply.bulk(seal_dump_payload(std::move(payload)));
}

void restore_command(Call& call) {
  if (call.argc() > 4) return reply_bad_subcommand(call);
  const std::string policy = call.argc() == 4 ? to_lower(call.args[3]) : "append";
  if (policy != "append" && policy != "replace" && policy != "flush") {
    return call.reply.error(
        "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
  }
  const Result<std::vector<std::string>> codes = decode_function_payload(
      call.args[2], call.server.config.current()->clients.proto_max_bulk_len);
  if (!succeeded(call, codes.status(), "ERR ")) return;
  LibrarySet given;
  for (const std::string& code : *codes) {
    if (!add_code(call, code, /*replace=*/false, &given)) return;
  }
  const auto join = [&](LibrarySet* all) {
    if (policy == "flush") *all = {};
    for (const auto& [name, library] : given.libraries()) {
      if (all->remove(name) && policy == "append") {
        return succeeded(call, Status::already_exists("ERR Library " + name + " already exists"));
      }
    }
    for (const auto& [name, library] : given.libraries()) {
      if (!succeeded(call, all->add(library), "ERR ")) return false;
    }
    return true;
  };
  if (change_libraries(call, join)) call.reply.ok();
}

void reply_library(ReplyWriter& reply, const Library& library, bool with_code) {
  reply.map(with_code ? 4 : 3);
  reply.field("library_name", library.name);
  reply.field("engine", "LUA");
  reply.bulk("functions");
  reply.array(library.functions.size());
  for (const Library::Function& function : library.functions) {
    reply.map(3);
    reply.field("name", function.name);
    reply.bulk("description");
    if (function.description) {
      reply.bulk(*function.description);
    } else {
      reply.null();
    }
    reply.bulk("flags");
    reply.set(static_cast<size_t>(std::popcount(function.flags)));
    for (const auto& [flag, name] : kScriptFlagNames) {
      if ((function.flags & flag) != 0) reply.simple_string(name);
    }
  }
  if (with_code) reply.field("library_code", library.code);
}

// Each option may be given once.
void list_command(Call& call) {
  std::optional<std::string_view> pattern;
  bool with_code = false;
  for (size_t i = 2; i < call.argc(); ++i) {
    if (!pattern && equals_ignoring_case(call.args[i], "libraryname")) {
      if (++i == call.argc()) return call.reply.error("ERR library name argument was not given");
      pattern = call.args[i];
    } else if (!with_code && equals_ignoring_case(call.args[i], "withcode")) {
      with_code = true;
    } else {
      return call.reply.error("ERR Unknown argument " + std::string(call.args[i]));
    }
  }
  const std::shared_ptr<const LibrarySet> all = current_libraries(call.server, call.tick);
  const size_t mark = call.reply.size();
  size_t count = 0;
  for (const auto& [name, library] : all->libraries()) {
    if (pattern && !glob_match(*pattern, name, /*nocase=*/true)) continue;
    reply_library(call.reply, *library, with_code);
    ++count;
  }
  call.reply.insert_array_header(mark, count);
}

// It runs beside a long script, so it takes no lock.
void stats_command(Call& call) {
  ReplyWriter& reply = call.reply;
  const ScriptGate& gate = call.server.scripting->gate;
  const std::optional<ScriptGate::Running> running = gate.running();
  const uint64_t now_us = call.server.clock.monotonic_us();
  const std::string_view busy =
      gate.busy_error(now_us, call.server.config.current()->scripts.busy_reply_threshold_ms);
  if (running && !running->is_function && !busy.empty()) return reply.error(busy);
  reply.map(2);
  reply.bulk("running_script");
  if (running && running->is_function) {
    reply.map(3);
    reply.field("name", running->name);
    reply.bulk("command");
    reply.bulk_array(running->command);
    reply.field("duration_ms", (now_us - running->since_us) / 1000);
  } else {
    reply.null();
  }
  const std::shared_ptr<const LibrarySet> all = current_libraries(call.server, call.tick);
  reply.bulk("engines");
  reply.map(1);
  reply.bulk("LUA");
  reply.map(2);
  reply.field("libraries_count", all->libraries().size());
  reply.field("functions_count", all->function_count());
}

constexpr std::string_view kSince = "7.0.0";
constexpr std::string_view kLinear = "O(N) where N is the size of all libraries";
constexpr std::string_view kAllShards = "request_policy:all_shards response_policy:all_succeeded";

constexpr CommandSpec kFunctionSubcommands[] = {
    to_all(keyless_spec("delete", 3, kWrite | kNoScript, delete_command, kSince,
                        "Deletes a library.", kLinear, "library-name"),
           ReplyJoin::kAllOk, kAllShards),
    keyless_spec("dump", 2, kNoScript, dump_command, kSince, "Serializes all libraries.", kLinear,
                 ""),
    to_all(keyless_spec("flush", -2, kWrite | kNoScript, flush_command, kSince,
                        "Deletes all libraries.", kLinear, "[ASYNC|SYNC]"),
           ReplyJoin::kAllOk, kAllShards),
    help_spec(kSince),
    tipped(keyless_spec("kill", 2, kNoScript | kAllowBusy | kNoRows, kill_script_command<true>,
                        kSince, "Stops the running function, unless it has written.", "O(1)", ""),
           "request_policy:all_shards response_policy:one_succeeded"),
    tipped(keyless_spec("list", -2, kNoScript, list_command, kSince,
                        "Lists the libraries and their functions.", kLinear,
                        "[LIBRARYNAME library-name-pattern] [WITHCODE]"),
           "nondeterministic_output_order"),
    to_all(keyless_spec("load", -3, kWrite | kDenyOom | kNoScript, load_command, kSince,
                        "Stores a library.", kLinear, "[REPLACE] function-code"),
           ReplyJoin::kAny, kAllShards),
    to_all(keyless_spec("restore", -3, kWrite | kDenyOom | kNoScript, restore_command, kSince,
                        "Stores serialized libraries.", kLinear,
                        "serialized-value [FLUSH|APPEND|REPLACE]"),
           ReplyJoin::kAllOk, kAllShards),
    tipped(keyless_spec("stats", 2, kNoScript | kAllowBusy, stats_command, kSince,
                        "Shows the running function, and counts the functions.", "O(1)", ""),
           "nondeterministic_output request_policy:all_shards response_policy:special"),
};

constexpr CommandSpec kFunctionSpecs[] = {
    container_spec("function", kSince, "Manages libraries of functions.", kFunctionSubcommands)};

}  // namespace

std::span<const CommandSpec> function_commands() { return kFunctionSpecs; }

}  // namespace syntropy

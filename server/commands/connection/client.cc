// CLIENT: the table of its subcommands, and those that concern the connection alone.

#include <fmt/format.h>

#include <algorithm>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/connection/client_commands.h"
#include "server/commands/connection/transactions.h"
#include "server/commands/server/diagnosis.h"
#include "server/execution/command.h"
#include "server/execution/context.h"

namespace syntropy {
namespace {

/// Such values stand in CLIENT LIST, where fields are separated by blanks.
bool is_printable_word(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c >= '!' && c <= '~'; });
}

void client_id_command(Call& call) {
  call.reply.integer(static_cast<int64_t>(public_id(call.client)));
}

void client_getname_command(Call& call) {
  const std::string name = call.client.shared.copy_name();
  if (name.empty()) return call.reply.null();
  call.reply.bulk(name);
}

void client_setname_command(Call& call) {
  if (set_client_name(call, call.args[2])) call.reply.ok();
}

void client_setinfo_command(Call& call) {
  ClientShared& shared = call.client.shared;
  std::string* target = nullptr;
  if (equals_ignoring_case(call.args[2], "lib-name")) {
    target = &shared.lib_name;
  } else if (equals_ignoring_case(call.args[2], "lib-ver")) {
    target = &shared.lib_version;
  } else {
    return call.reply.error(fmt::format("ERR Unrecognized option '{}'", call.args[2]));
  }
  if (!is_printable_word(call.args[3])) {
    return call.reply.error(
        fmt::format("ERR {} cannot contain spaces, newlines or special characters.", call.args[2]));
  }
  {
    std::lock_guard lock(shared.mutex);
    *target = call.args[3];
  }
  call.reply.ok();
}

/// OFF and SKIP have no reply; the dispatcher drops the replies that follow.
void client_reply_command(Call& call) {
  Client::ReplyMode& mode = call.client.reply_mode;
  if (equals_ignoring_case(call.args[2], "on")) {
    mode = Client::ReplyMode::kOn;
    call.reply.ok();
  } else if (equals_ignoring_case(call.args[2], "off")) {
    mode = Client::ReplyMode::kOff;
  } else if (equals_ignoring_case(call.args[2], "skip")) {
    if (mode != Client::ReplyMode::kOff) mode = Client::ReplyMode::kSkipNext;
  } else {
    reply_syntax_error(call);
  }
}

void client_pause_command(Call& call) {
  PauseState::Mode mode = PauseState::Mode::kAll;
  if (call.argc() > 4) return reply_bad_subcommand(call);
  if (call.argc() == 4) {
    if (equals_ignoring_case(call.args[3], "write")) {
      mode = PauseState::Mode::kWrite;
    } else if (!equals_ignoring_case(call.args[3], "all")) {
      return call.reply.error("ERR CLIENT PAUSE mode must be WRITE or ALL");
    }
  }
  const auto timeout = int64_argument(call, 2, "ERR timeout is not an integer or out of range");
  if (!timeout) return;
  if (*timeout < 0) return call.reply.error("ERR timeout is negative");
  if (*timeout > INT64_MAX - static_cast<int64_t>(call.now_ms)) {
    return call.reply.error("ERR timeout is out of range");
  }
  call.server.pause.pause(call.now_ms, call.now_ms + static_cast<uint64_t>(*timeout), mode);
  call.reply.ok();
}

void client_unpause_command(Call& call) {
  call.server.pause.unpause();
  call.reply.ok();
}

/// Sets the flag by ON or OFF.
void set_flag(Call& call, std::atomic<bool>* flag) {
  const bool on = equals_ignoring_case(call.args[2], "on");
  if (!on && !equals_ignoring_case(call.args[2], "off")) return reply_syntax_error(call);
  flag->store(on, std::memory_order_relaxed);
  call.reply.ok();
}

void client_no_evict_command(Call& call) { set_flag(call, &call.client.shared.no_evict); }

void client_no_touch_command(Call& call) { set_flag(call, &call.client.shared.no_touch); }

constexpr uint32_t kPlainFlags = kNoScript | kLoading | kStale | kNoRows;
constexpr std::string_view kPerClient = "O(N) where N is the number of client connections";

/// A subcommand by which any client reads or sets something of its own connection.
constexpr CommandSpec own_connection_spec(std::string_view name, int arity, CommandHandler handler,
                                          std::string_view since, std::string_view summary,
                                          std::string_view syntax = {}) {
  return keyless_spec(name, arity, kPlainFlags, handler, since, summary, "O(1)", syntax);
}

/// A subcommand for administrators.
constexpr CommandSpec client_admin_spec(std::string_view name, int arity, CommandHandler handler,
                                        std::string_view since, std::string_view summary,
                                        std::string_view complexity, std::string_view syntax = {}) {
  return keyless_spec(name, arity, kPlainFlags | kAdmin, handler, since, summary, complexity,
                      syntax);
}

constexpr std::string_view kKillSyntax =
    "ip:port | [ID client-id [client-id ...]] [TYPE <NORMAL|MASTER|PRIMARY|SLAVE|REPLICA|PUBSUB>] "
    "[USER username] [ADDR ip:port] [LADDR ip:port] [SKIPME <YES|NO>] [MAXAGE seconds] "
    "[IDLE seconds] [NAME name] [FLAGS flags] [LIB-NAME name] [LIB-VER version] [DB index] "
    "[CAPA capa] [IP ip] [NOT-ID client-id [client-id ...]] [NOT-TYPE type] [NOT-USER username] "
    "[NOT-ADDR ip:port] [NOT-LADDR ip:port] [NOT-NAME name] [NOT-FLAGS flags] [NOT-LIB-NAME name] "
    "[NOT-LIB-VER version] [NOT-DB index] [NOT-CAPA capa] [NOT-IP ip]";
constexpr std::string_view kFilterSyntax = kKillSyntax.substr(kKillSyntax.find('['));

const CommandSpec kClientSubcommands[] = {
    own_connection_spec("caching", 3, client_caching_command, "6.0.0",
                        "Sets whether the keys of the next command are tracked.", "YES|NO"),
    placed(kRunsAtMember,
           own_connection_spec("capa", -3, client_capa_command, "8.0.0",
                               "With REDIRECT, a member of a replica set names its primary in an error.",
                               "capability [capability ...]")),
    placed(kRunsAtEither,
           own_connection_spec("getname", 2, client_getname_command, "2.6.9",
                               "Returns the connection's name.")),
    own_connection_spec("getredir", 2, client_getredir_command, "6.0.0",
                        "Returns the id of the connection that receives this one's invalidations."),
    help_spec("5.0.0"),
    placed(kRepeatable,
           own_connection_spec("id", 2, client_id_command, "5.0.0",
                               "Returns the unique id of the connection.")),
    placed(kRepeatable,
           tipped(own_connection_spec("info", 2, client_info_command, "6.2.0",
                                      "Describes the connection in the form of CLIENT LIST."),
                  "nondeterministic_output")),
    client_admin_spec("kill", -3, client_kill_command, "2.4.0", "Closes connections.", kPerClient,
                      kKillSyntax),
    placed(kRepeatable,
           tipped(
               client_admin_spec("list", -2, client_list_command, "2.4.0",
                                 "Lists the open connections, one per line.", kPerClient, kFilterSyntax),
               "nondeterministic_output")),
    client_admin_spec("no-evict", 3, client_no_evict_command, "7.0.0",
                      "Exempts the connection from client eviction.", "O(1)", "ON|OFF"),
    own_connection_spec("no-touch", 3, client_no_touch_command, "7.2.0",
                        "Sets whether the connection's reads count as uses of a key.", "ON|OFF"),
    {.name = "node-login",
     .arity = -3,
     .flags = kNoScript | kLoading | kStale | kNoAuth | kNoRows | kSkipMonitor | kSkipSlowlog,
     .handler = client_node_login_command,
     .placement = kRunsAtMember,
     .since = "7.0.0",
     .summary = "Authenticates another node of the cluster by cluster-secret.",
     .complexity = "O(1)",
     .syntax = "hello [proof]"},
    client_admin_spec("pause", -3, client_pause_command, "2.9.50",
                      "Pauses all commands, or only writes, for a number of milliseconds.", "O(1)",
                      "timeout [WRITE|ALL]"),
    own_connection_spec("reply", 3, client_reply_command, "3.2.0",
                        "Turns replies on or off, or skips the next one.", "ON|OFF|SKIP"),
    placed(kRunsAtMember,
           own_connection_spec("routing", -2, client_routing_command, "7.0.0",
                               "Sets whether requests for other nodes' slots are redirected or forwarded.",
                               "[REDIRECT|PROXY]")),
    {.name = "script-user",
     .arity = -2,
     .flags =
         kNoScript | kLoading | kStale | kNoAuth | kAllowBusy | kNoMulti | kNoRows | kSkipMonitor,
     .handler = client_script_user_command,
     .since = "7.0.0",
     .summary = "Limits the scripts of this connection to the rights of a user, or ends that.",
     .complexity = "O(N) where N is the number of rules",
     .syntax = "[username rules]"},
    placed(kRunsAtEither,
           own_connection_spec("setinfo", 4, client_setinfo_command, "7.2.0",
                               "Sets the name or version of the connection's client library.",
                               "<LIB-NAME libname|LIB-VER libver>")),
    placed(kRunsAtEither,
           tipped(own_connection_spec("setname", 3, client_setname_command, "2.6.9",
                                      "Names the connection.", "connection-name"),
                  kToAllNodes)),
    own_connection_spec(
        "tracking", -3, client_tracking_command, "6.0.0",
        "Turns invalidation messages for client-side caching on or off.",
        "ON|OFF [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] "
        "[OPTOUT] [NOLOOP]"),
    own_connection_spec("trackinginfo", 2, client_trackinginfo_command, "6.2.0",
                        "Returns the tracking settings of the connection."),
    client_admin_spec("unblock", -3, client_unblock_command, "5.0.0",
                      "Unblocks a connection that waits in a blocking command.", "O(1)",
                      "client-id [TIMEOUT|ERROR]"),
    client_admin_spec("unpause", 2, client_unpause_command, "6.2.0", "Ends a pause.",
                      "O(N) Where N is the number of paused clients"),
    {.name = "watch-at",
     .arity = -5,
     .flags = kNoScript | kLoading | kStale | kNotQueued,
     .keys = {2, -1, 3, "RO"},
     .handler = client_watch_at_command,
     .since = "7.0.0",
     .summary = "In MULTI: makes EXEC depend on a state from CLIENT WATCH-STATE.",
     .complexity = "O(1) for every key.",
     .syntax = "key number number [key number number ...]"},
    {.name = "watch-state",
     .arity = -3,
     .flags = kNoScript,
     .keys = {2, -1, 1, "RO"},
     .handler = client_watch_state_command,
     .since = "7.0.0",
     .summary = "Returns the WATCH state of keys, for CLIENT WATCH-AT.",
     .complexity = "O(1) for every key.",
     .syntax = "key [key ...]"},
    own_connection_spec("write-acks", -2, client_write_acks_command, "7.0.0",
                        "Sets how many nodes must acknowledge this connection's writes.",
                        "[ONE|MAJORITY|ZONES|ALL|DEFAULT]"),
};

const CommandSpec kClientSpecs[] = {
    container_spec("client", "2.4.0", "Connection commands.", kClientSubcommands),
};

}  // namespace

bool set_client_name(Call& call, std::string_view name) {
  if (!is_printable_word(name)) {
    call.reply.error("ERR Client names cannot contain spaces, newlines or special characters.");
    return false;
  }
  std::lock_guard lock(call.client.shared.mutex);
  call.client.shared.name = name;
  return true;
}

std::span<const CommandSpec> client_commands() { return kClientSpecs; }

}  // namespace syntropy

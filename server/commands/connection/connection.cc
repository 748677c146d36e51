// AUTH, HELLO, PING, ECHO, QUIT, RESET and SELECT.

#include "server/commands/connection/connection.h"

#include <optional>
#include <string>

#include "server/commands/cluster/replication.h"
#include "server/commands/common/arguments.h"
#include "server/commands/connection/client_commands.h"
#include "server/commands/connection/pubsub.h"
#include "server/config/config_store.h"
#include "server/execution/access_checks.h"
#include "server/execution/command.h"
#include "server/execution/context.h"
#include "server/protocol/resp/redis_version.h"
#include "server/services/clients/key_watch.h"
#include "server/services/clients/pubsub.h"
#include "server/services/version.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

constexpr std::string_view kWrongPass =
    "WRONGPASS invalid username-password pair or user is disabled.";

constexpr std::string_view kTooManyLogins =
    "ERR the password was not checked: too many failed attempts from this address. Try again in a "
    "second";

/// False after replying that user or password are wrong, or weren't looked at.
bool authenticate(Call& call, std::string_view user, std::string_view password) {
  LoginThrottle& logins = *call.server.logins;
  const uint64_t now_ms = call.server.clock.monotonic_us() / 1000;
  // The dispatcher has made a transaction wait until one may be wrong.
  if (call.client.in_transaction && call.client.login_failed &&
      !logins.may_fail(call.client.network, now_ms)) {
    call.reply.error(kTooManyLogins);
    return false;
  }
  call.client.login_failed =
      log_in(call.server, call.client, user, password) != LoginOutcome::kAccepted;
  if (call.client.login_failed) {
    call.reply.error(kWrongPass);
    return false;
  }

  return true;
}

void auth_command(Call& call) {
  if (call.argc() > 3) return reply_syntax_error(call);
  if (call.argc() == 3) {
    if (authenticate(call, call.args[1], call.args[2])) call.reply.ok();
    return;
  }
  if (call.server.access->default_user()->needs_no_password()) {
    return call.reply.error(
        "ERR AUTH <password> called without any password configured for the default user. Are you "
        "sure your configuration is correct?");
  }
  if (authenticate(call, "default", call.args[1])) call.reply.ok();
}

void set_protocol(Call& call, int protocol) {
  call.client.protocol = protocol;
  call.client.shared.protocol.store(protocol, std::memory_order_relaxed);
  call.reply.set_protocol(protocol);
}

void set_db(Client& client, uint16_t db) {
  client.db = db;
  client.shared.db.store(db, std::memory_order_relaxed);
}

void reply_hello(Call& call) {
  ReplyWriter& reply = call.reply;
  const std::string zone = call.server.config.current()->cluster.zone;
  reply.map(zone.empty() ? 7 : 8);
  reply.field("server", "redis");
  reply.field("version", kRedisVersion);
  reply.field("proto", call.client.protocol);
  reply.field("id", public_id(call.client));
  reply.field("mode", call.server.has_slots() ? "cluster" : "standalone");
  reply.field("role", follows_another(call) ? "replica" : "master");
  reply.bulk("modules");
  reply.array(0);
  if (!zone.empty()) reply.field("availability_zone", zone);
}

void hello_command(Call& call) {
  std::optional<int64_t> protocol;
  if (call.argc() > 1) {
    protocol = parse_int64(call.args[1]);
    if (!protocol) {
      return call.reply.error("ERR Protocol version is not an integer or out of range");
    }
    if (*protocol != 2 && *protocol != 3) {
      return call.reply.error("NOPROTO unsupported protocol version");
    }
  }
  std::optional<std::string_view> user;
  std::string_view password;
  for (size_t i = 2; i < call.argc(); ++i) {
    const std::string_view option = call.args[i];
    const size_t more = call.argc() - 1 - i;
    if (equals_ignoring_case(option, "auth") && more >= 2) {
      user = call.args[i + 1];
      password = call.args[i + 2];
      i += 2;
    } else if (equals_ignoring_case(option, "setname") && more >= 1) {
      // As in Redis 7.0, the name stays even when a later option is wrong.
      if (!set_client_name(call, call.args[i + 1])) return;
      ++i;
    } else {
      const std::string shown(option.substr(0, option.find('\0')));  // as Redis shows it
      return call.reply.error("ERR Syntax error in HELLO option '" + shown + "'");
    }
  }
  if (user && !authenticate(call, *user, password)) return;
  if (!call.client.authenticated) {
    return call.reply.error(
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO "
        "<proto> AUTH <user> <pass> option can be used to authenticate the client and select the "
        "RESP protocol version at the same time");
  }
  if (protocol) set_protocol(call, static_cast<int>(*protocol));
  reply_hello(call);
}

void ping_command(Call& call) {
  if (call.argc() > 2) return reply_wrong_arity(call);
  if (only_listens(call.client)) {
    call.reply.array(2);
    call.reply.bulk("pong");
    return call.reply.bulk(call.argc() == 2 ? call.args[1] : std::string_view());
  }
  if (call.argc() == 2) return call.reply.bulk(call.args[1]);
  call.reply.simple_string("PONG");
}

void echo_command(Call& call) { call.reply.bulk(call.args[1]); }

void quit_command(Call& call) {
  call.client.close_after_reply = true;
  call.reply.ok();
}

/// Back to the state of a new connection; what CLIENT NO-EVICT says stays, as in Redis 7.0.
void reset_command(Call& call) {
  Client& client = call.client;
  call.server.clients.set_monitor(client, false);
  call.server.pubsub.forget(client);
  call.server.watch->tracking().stop(client);
  client.transaction.take();
  client.shared.no_touch.store(false, std::memory_order_relaxed);
  client.shared.readonly.store(false, std::memory_order_relaxed);
  client.write_acks.reset();
  client.reply_mode = Client::ReplyMode::kOn;
  log_out(call.server, client);
  client.stranger_since_ms = call.server.clock.monotonic_us() / 1000;
  set_db(client, 0);
  set_protocol(call, 2);
  set_client_name(call, {});
  call.reply.simple_string("RESET");
}

void select_command(Call& call) {
  const std::optional<int64_t> index = int64_argument(call, 1);
  if (!index) return;
  if (*index != static_cast<int32_t>(*index)) {
    return call.reply.error(
        "ERR value is out of range, value must between -2147483648 and 2147483647");
  }
  if (call.server.has_slots() && call.server.databases() == 1 && *index != 0) {
    return call.reply.error("ERR SELECT is not allowed in cluster mode");
  }
  if (*index < 0 || *index >= static_cast<int64_t>(call.server.databases())) {
    return call.reply.error("ERR DB index is out of range");
  }
  set_db(call.client, static_cast<uint16_t>(*index));
  call.reply.ok();
}

constexpr uint32_t kSessionFlags =
    kNoScript | kLoading | kStale | kFast | kNoAuth | kAllowBusy | kNoRows;

const CommandSpec kConnectionSpecs[] = {
    {.name = "auth",
     .arity = -2,
     .flags = kSessionFlags,
     .handler = auth_command,
     .placement = kRunsAtEither,
     .since = "1.0.0",
     .summary = "Authenticates the connection.",
     .complexity = "O(N) where N is the number of passwords defined for the user",
     .syntax = "[username] password"},
    {.name = "echo",
     .arity = 2,
     .flags = kLoading | kStale | kFast | kNoRows,
     .handler = echo_command,
     .placement = kRunsAtEither,
     .since = "1.0.0",
     .summary = "Returns the argument.",
     .complexity = "O(1)",
     .syntax = "message"},
    {.name = "hello",
     .arity = -1,
     .flags = kSessionFlags,
     .handler = hello_command,
     .placement = kRunsAtEither,
     .since = "6.0.0",
     .summary = "Chooses the protocol version, and may authenticate and name the connection.",
     .complexity = "O(1)",
     .syntax = "[protover [AUTH username password] [SETNAME clientname]]"},
    {.name = "ping",
     .arity = -1,
     .flags = kFast | kNoRows,
     .handler = ping_command,
     .placement = {CommandPlacement::Target::kHealthCheck, CommandPlacement::Repeat::kAlways},
     .since = "1.0.0",
     .summary = "Returns PONG, or the argument if there is one.",
     .complexity = "O(1)",
     .syntax = "[message]",
     .tips = "request_policy:all_shards response_policy:all_succeeded"},
    {.name = "quit",
     .arity = -1,
     .flags = kSessionFlags | kNotQueued,
     .handler = quit_command,
     .placement = kRunsAtEither,
     .since = "1.0.0",
     .summary = "Closes the connection after sending pending replies.",
     .complexity = "O(1)"},
    {.name = "reset",
     .arity = 1,
     .flags = kSessionFlags | kNotQueued,
     .handler = reset_command,
     .placement = with_effect(kRunsAtEither, CommandPlacement::Effect::kResets),
     .since = "6.2.0",
     .summary = "Resets the connection to its initial state.",
     .complexity = "O(1)"},
    {.name = "select",
     .arity = 2,
     .flags = kLoading | kStale | kFast | kNoRows,
     .handler = select_command,
     .placement = kRunsAtEither,
     .since = "1.0.0",
     .summary = "Chooses the database of the connection.",
     .complexity = "O(1)",
     .syntax = "index",
     .databases = DatabaseUse::kArguments},
};

}  // namespace

// HELLO protover AUTH username password.
bool tries_password(const CommandSpec& spec, size_t argc) {
  return spec.handler == auth_command || (spec.handler == hello_command && argc >= 5);
}

std::span<const CommandSpec> connection_commands() { return kConnectionSpecs; }

}  // namespace syntropy

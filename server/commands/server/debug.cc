// DEBUG: what test suites of clients and applications ask of a server.

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <string>
#include <thread>

#include "server/commands/common/arguments.h"
#include "server/commands/server/diagnosis.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/execution/unknown_command.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

bool is_local(const Client& client) {
  return client.shared.unix_socket.load(std::memory_order_relaxed) ||
         client.address.starts_with("127.0.0.1:") || client.address.starts_with("[::1]:") ||
         client.address.starts_with("::1:");
}

bool debug_allowed(const Call& call) {
  switch (call.server.config.current()->security.enable_debug_command) {
    case DebugCommand::kYes:
      return true;
    case DebugCommand::kLocal:
      return is_local(call.client);
    case DebugCommand::kNo:
      break;
  }
  return false;
}

/// As in Redis, text that is no number is a sleep of no time.
uint64_t micros_of(std::string_view seconds) {
  constexpr double kLongest = 1e15;
  const double micros = std::strtod(std::string(seconds).c_str(), nullptr) * 1e6;
  return micros > 0 ? static_cast<uint64_t>(std::min(micros, kLongest)) : 0;
}

void debug_sleep(Call& call) {
  const uint64_t micros = micros_of(call.args[2]);
  call.server.stall(micros);
  // This thread sleeps within the command, so that the slow log and the latency monitor see it.
  std::this_thread::sleep_for(std::chrono::microseconds(micros));
  call.reply.ok();
}

void debug_error(Call& call) { call.reply.error(call.args[2]); }

void debug_log(Call& call) {
  logger().warn("DEBUG LOG: {}", call.args[2]);
  call.reply.ok();
}

void debug_set_active_expire(Call& call) {
  call.server.expires_actively.store(parse_int64(call.args[2]).value_or(0) != 0);
  call.reply.ok();
}

void debug_reload(Call& call) {
  const Status flushed = call.server.engine.flush();
  if (!flushed.ok()) return call.reply.error(error_text(flushed));
  Keyspace& keyspace = call.server.keyspace;
  const size_t capacity = keyspace.stats().row_cache.capacity;
  keyspace.set_row_cache_bytes(0);
  keyspace.set_row_cache_bytes(capacity);
  call.reply.ok();
}

// Suites compare these replies with those of redis-server, byte for byte.
void debug_protocol(Call& call) {
  ReplyWriter& reply = call.reply;
  const auto is = [&](std::string_view type) { return equals_ignoring_case(call.args[2], type); };
  if (is("string")) return reply.bulk("Hello World");
  if (is("integer")) return reply.integer(12345);
  if (is("double")) return reply.double_text("3.141");
  if (is("bignum")) return reply.big_number("1234567999999999999999999999999999999");
  if (is("null")) return reply.null();
  if (is("true") || is("false")) return reply.boolean(is("true"));
  if (is("verbatim")) return reply.verbatim("txt", "This is a verbatim\nstring");
  if (is("attrib")) {
    if (reply.is_resp3())
      reply.raw("|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n");
    return reply.bulk("Some real reply following the attribute");
  }
  if (is("push")) {
    if (!reply.is_resp3()) return reply.error("ERR RESP2 is not supported by this command");
    reply.bulk(
        "Some real reply following the push reply");  // Redis 7.4 sends it first all the same
    reply.push(2);
    return reply.field("server-cpu-usage", 42);
  }
  if (is("array")) {
    reply.array(3);
  } else if (is("set")) {
    reply.set(3);
  } else if (is("map")) {
    reply.map(3);
  } else {
    return reply.error(
        "ERR Wrong protocol type name. Please use one of the following: "
        "string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false");
  }
  for (int i = 0; i < 3; ++i) {
    reply.integer(i);
    if (is("map")) reply.boolean(i == 1);
  }
}

void debug_help(Call& call);

struct DebugSubcommand {
  std::string_view name;
  size_t argc;  // with DEBUG and the name; 0: any
  CommandHandler handler;
  std::string_view usage;
  std::string_view summary;
};

constexpr DebugSubcommand kDebugSubcommands[] = {
    {"digest-value", 0, debug_digest_value, "DIGEST-VALUE <key> [<key> ...]",
     "Returns a digest of each key's value; zeros for a missing key."},
    {"error", 3, debug_error, "ERROR <text>", "Returns the given error."},
    {"help", 2, debug_help, "HELP", "Lists the subcommands."},
    {"log", 3, debug_log, "LOG <text>", "Writes the text to the log."},
    {"object", 3, debug_object, "OBJECT <key>",
     "Returns the encoding, dump size and idle time of a key."},
    {"protocol", 3, debug_protocol, "PROTOCOL <type>", "Returns an example of a RESP3 type."},
    {"reload", 2, debug_reload, "RELOAD",
     "Writes all rows to table files and empties the row cache."},
    {"set-active-expire", 3, debug_set_active_expire, "SET-ACTIVE-EXPIRE <0|1>",
     "Stops or starts the timer that looks for expired keys."},
    {"sleep", 3, debug_sleep, "SLEEP seconds",
     "Stops serving all clients for that long; decimals are allowed."},
};

void debug_help(Call& call) {
  call.reply.array(1 + 2 * std::size(kDebugSubcommands));
  call.reply.simple_string("DEBUG <subcommand> [<argument> ...]. Subcommands are:");
  for (const DebugSubcommand& one : kDebugSubcommands) {
    call.reply.simple_string(one.usage);
    call.reply.simple_string("    " + std::string(one.summary));
  }
}

}  // namespace

void debug_command(Call& call) {
  if (!debug_allowed(call)) {
    return call.reply.error(
        "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", "
        "you can run it from a local connection, otherwise you need to set this option in the "
        "configuration file, and then restart the server.");
  }
  for (const DebugSubcommand& one : kDebugSubcommands) {
    if (equals_ignoring_case(call.args[1], one.name) && (one.argc == 0 || one.argc == call.argc()))
      return one.handler(call);
  }
  if (lacking("debug|" + std::string(call.args[1])).empty()) return reply_bad_subcommand(call);
  call.reply.error(unknown_subcommand("debug", call.args[1]));
}

}  // namespace syntropy

// The table `redis`, which scripts also know as `server`.
#include "server/protocol/resp/double_text.h"
#include "server/protocol/resp/redis_version.h"
#include "server/services/lua/modules.h"
#include "server/services/lua/replies.h"

namespace syntropy::lua {
namespace {

constexpr int kReplicateAll = 3;

// With all its digits, where Lua's own conversion has 14.
void number_to_argument(lua_State* lua, int index) {
  const double number = lua_tonumber(lua, index);
  DoubleText text;
  push_view(lua, format_double(number == 0 ? 0 : number, &text));
  lua_replace(lua, index);
}

/// Fills LuaContext::args. False: pushes an error.
bool take_command(lua_State* lua, LuaContext& context) {
  const int count = lua_gettop(lua);
  context.args.clear();
  for (int i = 1; i <= count; ++i) {
    const int type = lua_type(lua, i);
    if (type == LUA_TNUMBER) {
      number_to_argument(lua, i);
    } else if (type != LUA_TSTRING) {
      push_plain_error(lua, "Lua redis lib command arguments must be strings or integers");
      return false;
    }
    context.args.push_back(view_at(lua, i));
  }
  if (count == 0) {
    push_plain_error(lua, "Please specify at least one argument for this redis lib call");
  }
  return count != 0;
}

/// Pushes the reply. False if that is an error.
bool push_command_reply(lua_State* lua) {
  LuaContext& context = context_of(lua);
  if (!take_command(lua, context)) return false;
  // One string may stand for many arguments, and the command copies each.
  size_t bytes = 0;
  for (const std::string_view argument : context.args) bytes += argument.size();
  need_memory(lua, bytes);
  context.buffer.clear();
  if (context.stopped || !context.host->call(context.args, context.protocol, &context.buffer)) {
    stop(lua);
  }
  std::string_view rest = context.buffer;
  push_reply(lua, &rest);
  return context.buffer.front() != '-';
}

int call_command(lua_State* lua) { return push_command_reply(lua) ? 1 : lua_error(lua); }

int pcall_command(lua_State* lua) {
  push_command_reply(lua);
  return 1;
}

int acl_check_command(lua_State* lua) {
  LuaContext& context = context_of(lua);
  if (!take_command(lua, context)) return lua_error(lua);
  const std::optional<bool> may = context.host->may_call(context.args);
  if (!may) {
    return raise_error(lua, "Invalid command passed to redis.acl_check_cmd()");
  }
  lua_pushboolean(lua, *may ? 1 : 0);
  return 1;
}

bool has_one_string(lua_State* lua) {
  if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING) return true;
  push_plain_error(lua, "wrong number or type of arguments");
  return false;
}

int error_reply(lua_State* lua) {
  if (!has_one_string(lua)) return 1;
  const std::string_view text = lua_tostring(lua, 1);
  push_error(lua, text.substr(text.starts_with('-') ? 1 : 0));
  return 1;
}

int status_reply(lua_State* lua) {
  if (!has_one_string(lua)) return 1;
  lua_createtable(lua, 0, 1);
  set_string(lua, "ok", view_at(lua, 1));
  return 1;
}

int sha1_of_argument(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise_error(lua, "wrong number of arguments");
  push_view(lua, text_of(sha1_hex(view_at(lua, 1))));
  return 1;
}

int write_log(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count < 2) return raise_error(lua, "redis.log() requires two arguments or more.");
  if (lua_isnumber(lua, 1) == 0) {
    return raise_error(lua, "First argument must be a number (log level).");
  }
  const int64_t level = truncated(lua_tonumber(lua, 1));
  if (level < 0 || level > static_cast<int>(ScriptLogLevel::kWarning)) {
    return raise_error(lua, "Invalid log level.");
  }
  LuaContext& context = context_of(lua);
  context.buffer.clear();
  for (int i = 2; i <= count; ++i) {
    if (lua_isstring(lua, i) == 0) continue;
    const std::string_view text = view_at(lua, i);
    need_memory(lua, context.buffer.size() + text.size());
    context.buffer.append(i == 2 ? "" : " ").append(text);
  }
  if (!context.muted) context.host->log(static_cast<ScriptLogLevel>(level), context.buffer);
  return 0;
}

int set_protocol(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise_error(lua, "redis.setresp() requires one argument.");
  const int64_t protocol = truncated(lua_tonumber(lua, 1));
  if (protocol != 2 && protocol != 3) return raise_error(lua, "RESP version must be 2 or 3.");
  context_of(lua).protocol = static_cast<int>(protocol);
  return 0;
}

// Scripts use it to spare replicas their temporary keys. Here replicas get the outcome of the whole
// script, and must hold the same rows, so every mode means REPL_ALL.
int set_replication(lua_State* lua) {
  if (lua_gettop(lua) != 1) {
    return raise_error(lua, "redis.set_repl() requires one argument.");
  }
  if ((truncated(lua_tonumber(lua, 1)) & ~kReplicateAll) == 0) return 0;
  return raise_error(
      lua, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
}

template <bool kValue>
int return_boolean(lua_State* lua) {
  lua_pushboolean(lua, kValue);
  return 1;
}

void set_integer(lua_State* lua, const char* name, int value) {
  lua_pushinteger(lua, value);
  lua_setfield(lua, -2, name);
}

}  // namespace

void push_redis(lua_State* lua, Audience audience) {
  lua_newtable(lua);
  set_function(lua, "log", write_log);
  int level = 0;
  for (const char* name : {"LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING"}) {
    set_integer(lua, name, level++);
  }
  set_string(lua, "REDIS_VERSION", kRedisVersion);
  set_integer(lua, "REDIS_VERSION_NUM", kRedisVersionNumber);
  if (audience == Audience::kLibrary) {
    return set_function(lua, "register_function", register_function);
  }
  set_function(lua, "call", call_command);
  set_function(lua, "pcall", pcall_command);
  set_function(lua, "acl_check_cmd", acl_check_command);
  set_function(lua, "error_reply", error_reply);
  set_function(lua, "status_reply", status_reply);
  set_function(lua, "sha1hex", sha1_of_argument);
  set_function(lua, "setresp", set_protocol);
  set_function(lua, "set_repl", set_replication);
  set_integer(lua, "REPL_NONE", 0);
  set_integer(lua, "REPL_AOF", 1);
  set_integer(lua, "REPL_SLAVE", 2);
  set_integer(lua, "REPL_REPLICA", 2);
  set_integer(lua, "REPL_ALL", kReplicateAll);
  if (audience == Audience::kFunction) return;
  set_function(lua, "replicate_commands", return_boolean<true>);
  // As in Redis outside of its debugger.
  set_function(lua, "breakpoint", return_boolean<false>);
  set_function(lua, "debug", [](lua_State*) { return 0; });
}

}  // namespace syntropy::lua

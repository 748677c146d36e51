// What the C functions of one Lua state share, and the helpers that all of them use. Only for
// server/services/lua.
//
// Lua raises errors with longjmp, and nearly every call of its API may raise one. So no function
// that calls Lua holds an object with a destructor at that time. Buffers live in LuaContext.
//
// Thread safety: one thread at a time for each state.
#pragma once

#include <algorithm>
#include <cstdint>
#include <lua.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/services/lua/script.h"
#include "server/services/lua/script_host.h"
#include "storage/base/request_budget.h"

namespace syntropy::lua {

/// Tables in a reply or in MessagePack nest at most so deep.
inline constexpr int kMostDepth = 1000;
/// The host is asked after so many instructions or elements.
inline constexpr int kStepsPerPoll = 1000;

struct LuaContext {
  size_t used_bytes = 0;
  size_t limit_bytes = SIZE_MAX;
  bool settings_changed = false;  // of cjson or the collector: they are reset for the next script

  // The current run.
  ScriptHost* host = nullptr;
  std::optional<RequestBudget::Hold> held;  // what the interpreter has grown by; none between runs
  size_t unpaid_bytes = 0;                  // used_bytes when the run began
  bool stopped = false;
  bool out_of_memory = false;  // that is why it stopped
  bool muted = false;          // redis.log writes nothing
  int protocol = 2;            // redis.setresp
  int steps = 0;               // since the host was asked
  uint64_t random = 0;         // of math.random
  std::string place;           // of the error, as "@user_script:1"; empty: unknown
  std::vector<Library::Function>* registered = nullptr;  // null unless a library is being loaded

  // For one C function at a time.
  std::vector<std::string_view> args;
  std::string buffer;
};

LuaContext& context_of(lua_State* lua);

/// Has the request's budget hold the memory of an interpreter of so many bytes. False: it is exceeded.
inline bool hold_memory(LuaContext& context, size_t bytes) {
  return !context.held ||
         context.held->resize(std::max(bytes, context.unpaid_bytes) - context.unpaid_bytes);
}

/// Ends the script. Neither pcall nor a coroutine can hold that up.
[[noreturn]] void stop(lua_State* lua);
/// Ends the script as stop() does, because it needs more than it may have.
[[noreturn]] void stop_for_memory(lua_State* lua);
/// Stops the script if the host wants that.
void poll(lua_State* lua);
/// The same now and then, for loops in C.
void step(lua_State* lua);
/// Stops the script if so many bytes outside of Lua would exceed its memory limit or its budget.
void need_memory(lua_State* lua, size_t bytes);
/// Sets LuaContext::place to the first Lua function at `level` of the stack or one above.
void note_place(lua_State* lua, int level);

/// Pushes the table {err = text}. If `text` has no code in front, it gets "ERR".
void push_error(lua_State* lua, std::string_view text);
/// Pushes the table {err = "ERR " .. message}.
void push_plain_error(lua_State* lua, std::string_view message);
/// Raises that table.
int raise_error(lua_State* lua, std::string_view message);

/// Of a string or number; empty for other types. Valid while the value is on the stack.
inline std::string_view view_at(lua_State* lua, int index) {
  size_t size = 0;
  const char* const data = lua_tolstring(lua, index, &size);
  return data == nullptr ? std::string_view("") : std::string_view(data, size);
}
/// The same of an argument. Raises an error for other types.
inline std::string_view check_view(lua_State* lua, int index) {
  luaL_checkstring(lua, index);
  return view_at(lua, index);
}
inline void push_view(lua_State* lua, std::string_view text) {
  lua_pushlstring(lua, text.empty() ? "" : text.data(), text.size());
}
/// Cuts off the fraction. What is out of range is INT64_MIN, as in Redis on x86-64.
inline int64_t truncated(double number) {
  return number >= -0x1p63 && number < 0x1p63 ? static_cast<int64_t>(number) : INT64_MIN;
}

/// If the field of the table on top has that type, pushes it. Ignores metatables.
bool push_field(lua_State* lua, std::string_view name, int type);

// These change the table on top.
void set_function(lua_State* lua, const char* name, lua_CFunction function);
void set_string(lua_State* lua, const char* name, std::string_view text);
/// Puts `guard` in front of the C function `name`, which has at most one upvalue.
void guard_function(lua_State* lua, const char* name, lua_CFunction guard);
/// The end of a guard: runs the function behind it, in the same frame.
inline int call_guarded(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(2))(lua); }

}  // namespace syntropy::lua

#include "server/services/lua/lua_context.h"

#include <algorithm>
#include <cassert>
#include <cstdlib>

namespace syntropy::lua {

LuaContext& context_of(lua_State* lua) {
  void* context = nullptr;
  lua_getallocf(lua, &context);
  return *static_cast<LuaContext*>(context);
}

void stop(lua_State* lua) {
  LuaContext& context = context_of(lua);
  if (!context.stopped) note_place(lua, 0);
  context.stopped = true;
  // Whoever catches the error is stopped again at the next instruction.
  lua_sethook(lua, lua_gethook(lua), LUA_MASKCOUNT, 1);
  // Any error but a failed allocation would run xpcall's handler, and without the hook.
  context.limit_bytes = std::min(context.limit_bytes, SIZE_MAX / 4);
  lua_newuserdata(lua, SIZE_MAX / 2);
  std::abort();
}

void poll(lua_State* lua) {
  LuaContext& context = context_of(lua);
  context.steps = 0;
  if (context.stopped || !context.host->goes_on()) stop(lua);
}

void step(lua_State* lua) {
  if (++context_of(lua).steps >= kStepsPerPoll) poll(lua);
}

void need_memory(lua_State* lua, size_t bytes) {
  LuaContext& context = context_of(lua);
  const size_t needed = context.used_bytes + bytes;
  if (needed > context.limit_bytes || !hold_memory(context, needed)) stop_for_memory(lua);
}

void stop_for_memory(lua_State* lua) {
  context_of(lua).out_of_memory = true;
  stop(lua);
}

void note_place(lua_State* lua, int level) {
  std::string& place = context_of(lua).place;
  place.clear();
  lua_Debug frame{};
  const auto look = [&](int at) {
    return lua_getstack(lua, at, &frame) != 0 && lua_getinfo(lua, "Sl", &frame) != 0;
  };
  if (!look(level) || (frame.what[0] == 'C' && !look(level + 1))) return;
  place.append(frame.source).append(":").append(std::to_string(frame.currentline));
}

void push_error(lua_State* lua, std::string_view text) {
  if (text.find(' ') == text.npos) return push_plain_error(lua, text);
  lua_createtable(lua, 0, 1);
  set_string(lua, "err", text.substr(0, text.find_last_not_of("\r\n") + 1));
}

void push_plain_error(lua_State* lua, std::string_view message) {
  lua_createtable(lua, 0, 1);
  push_view(lua, "ERR ");
  push_view(lua, message.substr(0, message.find_last_not_of("\r\n") + 1));
  lua_concat(lua, 2);
  lua_setfield(lua, -2, "err");
}

int raise_error(lua_State* lua, std::string_view message) {
  push_plain_error(lua, message);
  return lua_error(lua);
}

bool push_field(lua_State* lua, std::string_view name, int type) {
  push_view(lua, name);
  lua_rawget(lua, -2);
  if (lua_type(lua, -1) == type) return true;
  lua_pop(lua, 1);
  return false;
}

void set_function(lua_State* lua, const char* name, lua_CFunction function) {
  lua_pushcfunction(lua, function);
  lua_setfield(lua, -2, name);
}

void set_string(lua_State* lua, const char* name, std::string_view text) {
  push_view(lua, text);
  lua_setfield(lua, -2, name);
}

// The guard's first upvalue is that of the function, which so finds it where it looks.
void guard_function(lua_State* lua, const char* name, lua_CFunction guard) {
  lua_getfield(lua, -1, name);
  assert(lua_iscfunction(lua, -1));
  if (lua_getupvalue(lua, -1, 1) == nullptr) lua_pushnil(lua);
  lua_insert(lua, -2);
  lua_pushcclosure(lua, guard, 2);
  lua_setfield(lua, -2, name);
}

}  // namespace syntropy::lua

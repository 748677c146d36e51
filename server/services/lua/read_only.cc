#include "server/services/lua/read_only.h"

namespace syntropy::lua {
namespace {

constexpr const char* kReadOnlyError = "Attempt to modify a readonly table";

int refuse_write(lua_State* lua) { return luaL_error(lua, "%s", kReadOnlyError); }

int refuse_read(lua_State* lua) {
  if (lua_isstring(lua, 2) == 0) {
    return luaL_error(lua, "Second argument to luaProtectedTableError must be a string or number");
  }
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                    lua_tostring(lua, 2));
}

// Scripts can't get at refuse_write(), so they can't forge one.
bool first_is_stand_in(lua_State* lua) {
  if (luaL_getmetafield(lua, 1, "__newindex") == 0) return false;
  const bool found = lua_tocfunction(lua, -1) == refuse_write;
  lua_pop(lua, 1);
  return found;
}

void look_behind_first(lua_State* lua) {
  if (first_is_stand_in(lua) && luaL_getmetafield(lua, 1, "__index") != 0) lua_replace(lua, 1);
}

int next_behind(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  look_behind_first(lua);
  lua_settop(lua, 2);
  return lua_next(lua, 1) != 0 ? 2 : 0;
}

}  // namespace

void make_read_only(lua_State* lua) {
  lua_newtable(lua);
  lua_createtable(lua, 0, 3);
  lua_pushvalue(lua, -3);
  lua_setfield(lua, -2, "__index");
  set_function(lua, "__newindex", refuse_write);
  lua_pushvalue(lua, -2);  // what getmetatable() shows is read-only as well
  lua_setfield(lua, -2, "__metatable");
  lua_setmetatable(lua, -2);
  lua_replace(lua, -2);
}

void set_contents(lua_State* lua, int index) {
  lua_getmetatable(lua, index);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, "__index");
  lua_pop(lua, 1);
}

void make_strict(lua_State* lua) {
  lua_createtable(lua, 0, 1);
  set_function(lua, "__index", refuse_read);
  lua_setmetatable(lua, -2);
}

int guard_raw_read(lua_State* lua) {
  look_behind_first(lua);
  return call_guarded(lua);
}

int guard_raw_write(lua_State* lua) {
  if (!first_is_stand_in(lua)) return call_guarded(lua);
  lua_pushstring(lua, kReadOnlyError);
  return lua_error(lua);
}

// pairs() returns its argument, which must stay the stand-in.
int guard_pairs(lua_State* lua) {
  if (!first_is_stand_in(lua)) return call_guarded(lua);
  lua_pushcfunction(lua, next_behind);
  lua_pushvalue(lua, 1);
  lua_pushnil(lua);
  return 3;
}

}  // namespace syntropy::lua

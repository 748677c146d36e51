// redis.register_function(name, callback), or with a table of function_name, callback, flags and
// description.
#include "server/services/lua/modules.h"
#include "storage/base/text.h"

namespace syntropy::lua {
namespace {

// Where the arguments lie on the stack, in either form.
constexpr int kName = 1;
constexpr int kCallback = 2;
constexpr int kDescription = 3;
constexpr int kNamed = 4;

void require(lua_State* lua, bool holds, std::string_view otherwise) {
  if (!holds) raise_error(lua, otherwise);
}

uint8_t take_flags(lua_State* lua) {
  uint8_t flags = 0;
  for (int i = 1; lua_rawgeti(lua, -1, i), !lua_isnil(lua, -1); ++i) {
    const std::string_view name = view_at(lua, -1);
    const uint8_t flag = find_script_flag(to_lower(name));
    require(lua, flag != 0, "unknown flag given");
    flags |= flag;
    lua_pop(lua, 1);
  }
  lua_pop(lua, 2);
  return flags;
}

/// Returns the flags.
uint8_t spread_named_arguments(lua_State* lua) {
  require(lua, lua_istable(lua, 1),
          "calling redis.register_function with a single argument is only applicable to Lua table "
          "(representing named arguments).");
  while (lua_gettop(lua) < kNamed) {
    lua_pushnil(lua);
    lua_insert(lua, 1);
  }
  uint8_t flags = 0;
  for (lua_pushnil(lua); lua_next(lua, kNamed) != 0;) {
    require(lua, lua_isstring(lua, -2) != 0,
            "named argument key given to redis.register_function is not a string");
    const auto is = [key = view_at(lua, -2)](std::string_view name) {
      return to_lower(key) == name;
    };
    if (is("function_name")) {
      require(lua, lua_isstring(lua, -1) != 0,
              "function_name argument given to redis.register_function must be a string");
      lua_replace(lua, kName);
    } else if (is("description")) {
      require(lua, lua_isstring(lua, -1) != 0,
              "description argument given to redis.register_function must be a string");
      lua_replace(lua, kDescription);
    } else if (is("callback")) {
      require(lua, lua_isfunction(lua, -1),
              "callback argument given to redis.register_function must be a function");
      lua_replace(lua, kCallback);
    } else {
      require(lua, is("flags"), "unknown argument given to redis.register_function");
      require(lua, lua_istable(lua, -1),
              "flags argument to redis.register_function must be a table representing function "
              "flags");
      flags = take_flags(lua);
    }
  }
  require(lua, !lua_isnil(lua, kName), "redis.register_function must get a function name argument");
  require(lua, !lua_isnil(lua, kCallback), "redis.register_function must get a callback argument");
  return flags;
}

}  // namespace

int register_function(lua_State* lua) {
  LuaContext& context = context_of(lua);
  if (context.registered == nullptr) {
    return raise_error(lua, "redis.register_function can only be called on FUNCTION LOAD command");
  }
  const int count = lua_gettop(lua);
  require(lua, count == 1 || count == 2, "wrong number of arguments to redis.register_function");
  const uint8_t flags = count == 1 ? spread_named_arguments(lua) : 0;
  lua_settop(lua, kDescription);
  require(lua, lua_isstring(lua, kName) != 0,
          "first argument to redis.register_function must be a string");
  require(lua, lua_isfunction(lua, kCallback),
          "second argument to redis.register_function must be a function");
  const std::string_view name = view_at(lua, kName);
  const std::string_view description = view_at(lua, kDescription);
  require(lua, is_function_name(name), kBadFunctionName);
  lua_getfield(lua, LUA_REGISTRYINDEX, kCallbacks);
  require(lua, !push_field(lua, name, LUA_TFUNCTION), "Function already exists in the library");
  lua_pushvalue(lua, kCallback);
  lua_setfield(lua, -2, name.data());

  // The copies count as the library's memory.
  const size_t bytes = sizeof(Library::Function) + name.size() + description.size();
  need_memory(lua, bytes);
  context.limit_bytes -= bytes;
  context.registered->push_back({std::string(name), std::nullopt, flags});
  if (!lua_isnil(lua, kDescription)) context.registered->back().description = description;
  return 0;
}

}  // namespace syntropy::lua

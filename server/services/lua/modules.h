// The tables of functions that scripts see. Each push_...() pushes one new table.
//
// Thread safety: as the state.
#pragma once

#include "server/services/lua/lua_context.h"

namespace syntropy::lua {

/// The globals that scripts and functions have in common. Once for each state.
void push_sandbox(lua_State* lua);
/// Makes math.random start anew.
void seed_random(LuaContext& context, uint32_t seed);

void push_cjson(lua_State* lua);
void push_cmsgpack(lua_State* lua);
void push_struct(lua_State* lua);

/// Who sees the table `redis`.
enum class Audience : uint8_t { kScript, kFunction, kLibrary };
void push_redis(lua_State* lua, Audience audience);

/// redis.register_function: adds to LuaContext::registered, and to the registry's table kCallbacks,
/// which maps names to functions.
int register_function(lua_State* lua);
inline constexpr const char* kCallbacks = "callbacks";

/// Lua's compiler counts in an int. The limit holds whatever the options allow.
inline constexpr size_t kMaxSourceBytes = size_t{512} << 20;
inline constexpr std::string_view kSourceTooLong = "Lua source code may have at most 512 MiB";

/// Compiles source text, never byte code. Pushes the function; false: pushes the error's message.
bool load_text(lua_State* lua, std::string_view code, const char* name);

}  // namespace syntropy::lua

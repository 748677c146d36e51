// Replies as Lua values, and Lua values as replies (docs/internals/scripts.md has the table).
//
// Thread safety: as the state.
#pragma once

#include "server/protocol/resp/reply.h"
#include "server/services/lua/lua_context.h"

namespace syntropy::lua {

/// Set in the table of a command's error, which the statistics have counted already.
inline constexpr const char* kCountedField = "ignore_error_stats_update";

/// Pushes the first reply of `*rest`, which a ReplyWriter wrote, and takes it off.
void push_reply(lua_State* lua, std::string_view* rest);

/// Writes the value on top as one reply, and pops it. The reply counts as the script's memory.
void write_reply(lua_State* lua, ReplyWriter& reply);

}  // namespace syntropy::lua

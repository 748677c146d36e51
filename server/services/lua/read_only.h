// Tables that scripts cannot change. Lua 5.1 has none, so a script gets an empty stand-in whose
// metatable leads to the contents. Functions that ignore metatables are guarded.
//
// Thread safety: as the state.
#pragma once

#include "server/services/lua/lua_context.h"

namespace syntropy::lua {

/// Replaces the table on top by its stand-in.
void make_read_only(lua_State* lua);
/// Pops a table, which becomes the contents of the stand-in at `index`. The index is positive.
void set_contents(lua_State* lua, int index);
/// Reading a field that the table on top lacks becomes an error.
void make_strict(lua_State* lua);

// For guard_function(), of functions whose first argument is a table.
int guard_raw_read(lua_State* lua);
int guard_raw_write(lua_State* lua);
int guard_pairs(lua_State* lua);

}  // namespace syntropy::lua

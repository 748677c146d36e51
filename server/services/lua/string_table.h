// Makes Lua hash all bytes of a string.
//
// Lua 5.1 interns every string, and hashes at most 32 of its bytes. Similar records then share one
// chain of the string table, and n of them take n * n comparisons. The linker sends Lua's calls of
// its interning function here (--wrap, in tools/cmake/SyntropyFindParts.cmake). A long string is
// looked up by a hash of all its bytes. If it is new, Lua makes it, and it moves to the chain of that
// hash. Lua's tables and its collector use the hash that is stored in the string.
//
// This depends on the first fields of three private structures of Lua 5.1.5, the last release of 5.1.
// With a shared Lua library, nothing is sent here, and Lua hashes as it always does.
//
// Thread safety: as the state.
#pragma once

struct lua_State;

namespace syntropy::lua {

/// Whether Lua is linked so that long strings are hashed here.
bool hashes_whole_strings();

/// Asserts that Lua's structures are as expected. May raise Lua's error for a lack of memory.
void check_string_table(lua_State* lua);

}  // namespace syntropy::lua

// cjson: the system's Lua CJSON. Its buffers are outside of Lua's memory and counted in an int, so
// guards work out beforehand whether they fit.
#include <algorithm>
#include <cmath>

#include "server/services/lua/modules.h"

extern "C" int luaopen_cjson(lua_State* lua);

namespace syntropy::lua {
namespace {

constexpr size_t kMostJsonBytes = size_t{1000} << 20;  // a buffer doubles, and must stay an int
constexpr size_t kKeptJsonBytes = size_t{1} << 20;
constexpr size_t kEscapeBytes = 6;  // "\u0000": so much is reserved for each byte of a string
constexpr size_t kScalarBytes = 24;
constexpr size_t kHoleBytes = 5;       // "null,"
constexpr size_t kDecodedBytes = 160;  // of an element in Lua, while its table grows
constexpr int kSparseSetting = lua_upvalueindex(3);

void need_json_memory(lua_State* lua, size_t bytes) {
  need_memory(lua, bytes);
  if (bytes > kMostJsonBytes) luaL_error(lua, "JSON text is too large");
}

// Whether an array is written with nulls for what it lacks.
bool fills_holes(lua_State* lua, double elements, double last) {
  lua_pushvalue(lua, kSparseSetting);
  lua_call(lua, 0, 3);
  const double ratio = lua_tonumber(lua, -2);
  const bool fills = ratio == 0 || last <= elements * ratio || last <= lua_tonumber(lua, -1);
  lua_pop(lua, 3);
  return fills;
}

size_t scalar_bytes(lua_State* lua, int index) {
  if (lua_type(lua, index) != LUA_TSTRING) return kScalarBytes;
  return kEscapeBytes * (lua_objlen(lua, index) + 1);
}

/// Adds an upper bound for the text of the value on top.
void measure_json(lua_State* lua, int depth, size_t* bytes) {
  *bytes += scalar_bytes(lua, -1);
  if (!lua_istable(lua, -1)) return;
  if (depth > kMostDepth) luaL_error(lua, "Cannot serialise, excessive nesting (%d)", depth);
  luaL_checkstack(lua, 6, "excessive nesting");
  double elements = 0;
  double last = 0;
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
    step(lua);
    ++elements;
    if (lua_type(lua, -2) == LUA_TNUMBER) {
      // A greater index overflows in CJSON, which then forgets it.
      if (lua_tonumber(lua, -2) <= INT32_MAX) last = std::max(last, lua_tonumber(lua, -2));
    }
    *bytes += scalar_bytes(lua, -2);
    measure_json(lua, depth + 1, bytes);
  }
  if (last > elements && fills_holes(lua, elements, last)) {
    *bytes += kHoleBytes * static_cast<size_t>(last);
  }
  need_json_memory(lua, *bytes);
}

int guard_encode(lua_State* lua) {
  if (lua_gettop(lua) == 1) {
    size_t bytes = 0;
    measure_json(lua, 1, &bytes);
    need_json_memory(lua, bytes);
    if (bytes > kKeptJsonBytes) context_of(lua).settings_changed = true;  // frees the buffer
  }
  return call_guarded(lua);
}

// If Lua ran out of memory in the midst, CJSON's copy of the text would leak.
int guard_decode(lua_State* lua) {
  constexpr size_t kShortText = 4096;
  const std::string_view text = view_at(lua, 1);
  size_t elements = text.size();
  if (text.size() > kShortText) {
    elements = 1;
    for (const char c : text) elements += c == ',' || c == ':' || c == '[' || c == '{';
  }
  need_json_memory(lua, text.size());
  need_memory(lua, 2 * text.size() + elements * kDecodedBytes);
  return call_guarded(lua);
}

int guard_setting(lua_State* lua) {
  context_of(lua).settings_changed = true;
  return call_guarded(lua);
}

// A script could make any number of these, so none may keep a buffer.
int refuse_kept_buffer(lua_State* lua) {
  if (lua_toboolean(lua, 1) != 0) return luaL_error(lua, "only cjson itself can keep its buffer");
  return call_guarded(lua);
}

int new_cjson(lua_State* lua);

void push_guarded_cjson(lua_State* lua, bool keeps_buffer) {
  // Some versions of CJSON set a global.
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  lua_newtable(lua);
  lua_replace(lua, LUA_GLOBALSINDEX);
  lua_pushcfunction(lua, luaopen_cjson);
  const bool opened = lua_pcall(lua, 0, 1, 0) == 0;
  lua_insert(lua, -2);
  lua_replace(lua, LUA_GLOBALSINDEX);
  if (!opened) lua_error(lua);

  lua_getfield(lua, -1, "encode_keep_buffer");
  lua_pushboolean(lua, keeps_buffer);
  lua_call(lua, 1, 0);
  guard_function(lua, "encode_keep_buffer", keeps_buffer ? guard_setting : refuse_kept_buffer);

  // As guard_function(), with kSparseSetting.
  lua_getfield(lua, -1, "encode");
  lua_getupvalue(lua, -1, 1);
  lua_insert(lua, -2);
  lua_getfield(lua, -3, "encode_sparse_array");
  lua_pushcclosure(lua, guard_encode, 3);
  lua_setfield(lua, -2, "encode");

  guard_function(lua, "decode", guard_decode);
  for (const char* name : {"decode_invalid_numbers", "decode_max_depth", "encode_invalid_numbers",
                           "encode_max_depth", "encode_number_precision", "encode_sparse_array"}) {
    guard_function(lua, name, guard_setting);
  }
  set_function(lua, "new", new_cjson);
}

int new_cjson(lua_State* lua) {
  push_guarded_cjson(lua, /*keeps_buffer=*/false);
  return 1;
}

}  // namespace

void push_cjson(lua_State* lua) { push_guarded_cjson(lua, /*keeps_buffer=*/true); }

}  // namespace syntropy::lua

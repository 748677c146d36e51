// Lua's own libraries, without what reaches the system or outlasts a script, and with guards where
// Lua 5.1 trusts its arguments.
#include <algorithm>
#include <climits>
#include <cmath>
#include <cstring>
#include <ctime>
#include <utility>

#include "server/services/lua/modules.h"
#include "server/services/lua/pattern_cost.h"
#include "server/services/lua/read_only.h"

extern "C" int luaopen_bit(lua_State* lua);

namespace syntropy::lua {
namespace {

// Matching recurses once for each repetition or capture of a pattern.
constexpr size_t kMostPatternItems = 5000;

// The error of a command is a table, and pcall gives its text.
int protected_call(lua_State* lua) {
  luaL_checkany(lua, 1);
  const bool ok = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0) == 0;
  luaL_checkstack(lua, 2, "too many results");
  if (!ok && lua_istable(lua, -1) && push_field(lua, "err", LUA_TSTRING)) lua_replace(lua, -2);
  lua_pushboolean(lua, ok);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

int load_failed(lua_State* lua) {
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int load_string(lua_State* lua) {
  const std::string_view code = check_view(lua, 1);
  return load_text(lua, code, luaL_optstring(lua, 2, code.data())) ? 1 : load_failed(lua);
}

int load_pieces(lua_State* lua) {
  const char* const name = luaL_optstring(lua, 2, "=(load)");
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  luaL_Buffer code;
  luaL_buffinit(lua, &code);
  while (true) {
    step(lua);
    lua_pushvalue(lua, 1);
    if (lua_pcall(lua, 0, 1, 0) != 0) return load_failed(lua);
    if (!lua_isnil(lua, -1) && lua_isstring(lua, -1) == 0) {
      push_view(lua, "reader function must return a string");
      return load_failed(lua);
    }
    if (view_at(lua, -1).empty()) break;
    luaL_addvalue(&code);
  }
  lua_pop(lua, 1);
  luaL_pushresult(&code);
  return load_text(lua, view_at(lua, -1), name) ? 1 : load_failed(lua);
}

int guard_unpack(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const int64_t first = luaL_optint(lua, 2, 1);
  const int64_t last = luaL_optint(lua, 3, static_cast<int>(lua_objlen(lua, 1)));
  if (last - first >= LUAI_MAXCSTACK) return luaL_error(lua, "too many results to unpack");
  return call_guarded(lua);
}

int guard_collector(lua_State* lua) {
  context_of(lua).settings_changed = true;
  return call_guarded(lua);
}

// A coroutine counts its own instructions, so many short ones would never reach the hook.
int guard_coroutine(lua_State* lua) {
  poll(lua);
  return call_guarded(lua);
}

// The third argument of find() and match(), from 0 on and within the text.
size_t start_of_search(lua_State* lua, size_t size) {
  const auto length = static_cast<lua_Integer>(size);
  const lua_Integer given = luaL_optinteger(lua, 3, 1);
  const lua_Integer position = given < 0 ? given + length + 1 : given;
  return static_cast<size_t>(std::clamp<lua_Integer>(position, 1, length + 1) - 1);
}

// A search has the work of one command. Its trial also lets the host stop the script.
int search_within_budget(lua_State* lua, PatternSearch search, bool may_be_anchored = true) {
  if (search.pattern.size() > kMostPatternItems) {
    const auto repeats = [](char c) { return c == '?' || c == '*' || c == '+' || c == '-'; };
    if (std::cmp_greater(std::ranges::count_if(search.pattern, repeats), kMostPatternItems))
      return luaL_error(lua, "pattern too complex");
  }
  search.is_anchored = may_be_anchored && search.pattern.starts_with('^');
  search.pattern.remove_prefix(search.is_anchored ? 1 : 0);
  if (!may_be_slow(search)) return call_guarded(lua);
  constexpr uint64_t kBytesPerStep = 4;
  LuaContext& context = context_of(lua);
  RequestBudget* const budget = context.held ? context.held->budget() : nullptr;
  if (budget != nullptr) budget->renew_steps();
  // No Lua error may pass the std::function, so the script is stopped only behind the trial.
  const bool has_ended = try_search(search, [&](uint64_t bytes) {
    return (budget == nullptr || budget->take_steps(bytes / kBytesPerStep)) &&
           context.host->goes_on();
  });
  if (!has_ended) stop(lua);
  return call_guarded(lua);
}

int guard_match(lua_State* lua) {
  const std::string_view text = check_view(lua, 1);
  return search_within_budget(lua, {text, check_view(lua, 2), start_of_search(lua, text.size())});
}

int guard_gmatch(lua_State* lua) {
  const PatternSearch search{
      .text = check_view(lua, 1), .pattern = check_view(lua, 2), .max_matches = UINT64_MAX};
  return search_within_budget(lua, search, /*may_be_anchored=*/false);
}

int guard_gsub(lua_State* lua) {
  const PatternSearch search{
      .text = check_view(lua, 1),
      .pattern = check_view(lua, 2),
      .max_matches = static_cast<uint64_t>(std::max(luaL_optint(lua, 4, INT_MAX), 0))};
  return search_within_budget(lua, search);
}

// Lua's search for plain text may compare each byte of it at each place. memmem() takes linear time.
int guard_find(lua_State* lua) {
  const std::string_view text = check_view(lua, 1);
  const std::string_view wanted = check_view(lua, 2);
  const bool is_plain =
      lua_toboolean(lua, 4) != 0 || std::strpbrk(lua_tostring(lua, 2), "^$*+?.([%-") == nullptr;
  if (!is_plain) return guard_match(lua);
  const std::string_view rest = text.substr(start_of_search(lua, text.size()));
  const void* const found = ::memmem(rest.data(), rest.size(), wanted.data(), wanted.size());
  if (found == nullptr) {
    lua_pushnil(lua);
    return 1;
  }
  const lua_Integer before = static_cast<const char*>(found) - text.data();
  lua_pushinteger(lua, before + 1);
  lua_pushinteger(lua, before + std::ssize(wanted));
  return 2;
}

// Fails before the work, not after it.
int guard_rep(lua_State* lua) {
  const size_t size = check_view(lua, 1).size();
  need_memory(lua, size * static_cast<size_t>(std::max(luaL_checkint(lua, 2), 0)));
  if (size != 0) return call_guarded(lua);
  push_view(lua, "");
  return 1;
}

// It negates the number of digits, which overflows at INT32_MIN.
int guard_tohex(lua_State* lua) {
  if (lua_isnumber(lua, 2) != 0) {
    lua_pushnumber(lua, std::fmax(-8, std::fmin(8, lua_tonumber(lua, 2))));
    lua_replace(lua, 2);
  }
  return call_guarded(lua);
}

// POSIX's lrand48(), so that a seed gives the numbers that it gives in Redis.
int random_number(lua_State* lua) {
  uint64_t& state = context_of(lua).random;
  state = (state * 0x5DEECE66D + 0xB) & ((uint64_t{1} << 48) - 1);
  const double fraction = static_cast<double>((state >> 17) % INT32_MAX) / INT32_MAX;
  const int count = lua_gettop(lua);
  if (count > 2) return luaL_error(lua, "wrong number of arguments");
  if (count == 0) {
    lua_pushnumber(lua, fraction);
    return 1;
  }
  const double least = count == 2 ? luaL_checkint(lua, 1) : 1;
  const double most = luaL_checkint(lua, count);
  luaL_argcheck(lua, least <= most, count, "interval is empty");
  lua_pushnumber(lua, std::floor(fraction * (most - least + 1)) + least);
  return 1;
}

int random_seed(lua_State* lua) {
  seed_random(context_of(lua), static_cast<uint32_t>(luaL_checkinteger(lua, 1)));
  return 0;
}

int processor_seconds(lua_State* lua) {
  lua_pushnumber(lua, static_cast<double>(std::clock()) / CLOCKS_PER_SEC);
  return 1;
}

void push_opened(lua_State* lua, lua_CFunction open) {
  lua_pushcfunction(lua, open);
  lua_call(lua, 0, 1);
}

/// Pops a table into the globals below it.
void add_module(lua_State* lua, const char* name) {
  make_read_only(lua);
  lua_setfield(lua, -2, name);
}

void push_base(lua_State* lua) {
  push_opened(lua, luaopen_base);
  lua_pop(lua, 1);
  lua_newtable(lua);
  for (const char* name :
       {"_VERSION", "assert", "collectgarbage", "error", "gcinfo", "getmetatable", "ipairs", "next",
        "pairs", "rawequal", "rawget", "rawset", "select", "setmetatable", "tonumber", "tostring",
        "type", "unpack", "xpcall"}) {
    lua_getglobal(lua, name);
    lua_setfield(lua, -2, name);
  }
  set_function(lua, "pcall", protected_call);
  set_function(lua, "load", load_pieces);
  set_function(lua, "loadstring", load_string);
  for (const char* name : {"next", "rawget"}) guard_function(lua, name, guard_raw_read);
  for (const char* name : {"rawset", "setmetatable"}) guard_function(lua, name, guard_raw_write);
  guard_function(lua, "pairs", guard_pairs);
  guard_function(lua, "unpack", guard_unpack);
  guard_function(lua, "collectgarbage", guard_collector);
}

void add_string(lua_State* lua) {
  push_opened(lua, luaopen_string);
  for (const char* name : {"gfind", "gmatch"}) guard_function(lua, name, guard_gmatch);
  guard_function(lua, "gsub", guard_gsub);
  guard_function(lua, "match", guard_match);
  guard_function(lua, "find", guard_find);
  guard_function(lua, "rep", guard_rep);
  add_module(lua, "string");
  // The metatable of all strings leads to the same table, so getmetatable() shows a copy.
  push_view(lua, "");
  lua_getmetatable(lua, -1);
  lua_newtable(lua);
  lua_getfield(lua, -4, "string");
  lua_setfield(lua, -2, "__index");
  add_module(lua, "__metatable");
  lua_pop(lua, 2);
}

}  // namespace

void seed_random(LuaContext& context, uint32_t seed) {
  context.random = uint64_t{seed} << 16 | 0x330E;
}

bool load_text(lua_State* lua, std::string_view code, const char* name) {
  if (code.size() > kMaxSourceBytes) {
    push_view(lua, kSourceTooLong);
    return false;
  }
  // Byte code isn't verified. In its place comes text that fails at the same byte.
  if (code.starts_with(LUA_SIGNATURE[0])) code = " \033";
  lua_pushstring(lua, name);  // the parser doesn't keep the name from the collector
  const bool loaded = luaL_loadbuffer(lua, code.data(), code.size(), name) == 0;
  lua_replace(lua, -2);
  return loaded;
}

void push_sandbox(lua_State* lua) {
  push_base(lua);
  add_string(lua);

  lua_getglobal(lua, "coroutine");
  for (const char* name : {"create", "wrap"}) guard_function(lua, name, guard_coroutine);
  add_module(lua, "coroutine");

  push_opened(lua, luaopen_table);
  guard_function(lua, "insert", guard_raw_write);
  add_module(lua, "table");

  push_opened(lua, luaopen_math);
  set_function(lua, "random", random_number);
  set_function(lua, "randomseed", random_seed);
  add_module(lua, "math");

  push_opened(lua, luaopen_bit);
  guard_function(lua, "tohex", guard_tohex);
  add_module(lua, "bit");

  lua_newtable(lua);
  set_function(lua, "clock", processor_seconds);
  add_module(lua, "os");

  push_cjson(lua);
  add_module(lua, "cjson");
  push_cmsgpack(lua);
  add_module(lua, "cmsgpack");
  push_struct(lua);
  add_module(lua, "struct");
}

}  // namespace syntropy::lua

#include "server/services/lua/pattern_cost.h"

#include <gtest/gtest.h>

#include <lua.hpp>
#include <memory>
#include <string>

#include "storage/base/random.h"

namespace syntropy::lua {
namespace {

// Whether the trial ends within a million bytes.
bool is_quick(const PatternSearch& search) {
  uint64_t paid = 0;
  return try_search(search, [&](uint64_t bytes) { return (paid += bytes) < 1'000'000; });
}

TEST(PatternCost, OnlyBacktrackingIsSlow) {
  const std::string text(20'000, 'a');
  for (const char* pattern : {"a*a*b", "(.-)b", "%a+%d", "(a*)%1b", "%bab", "[^b]*$$"}) {
    EXPECT_TRUE(may_be_slow({text, pattern})) << pattern;
    EXPECT_FALSE(is_quick({text, pattern})) << pattern;
  }
  for (const char* pattern : {"a*a*", "%s*(.-)%s*$", "b+c*", "a*[", "a*%"}) {
    EXPECT_TRUE(is_quick({text, pattern})) << pattern;
  }
  EXPECT_TRUE(is_quick({.text = text, .pattern = "(.-)b", .is_anchored = true}));
  EXPECT_FALSE(may_be_slow({"user:1234", "(%a+):(%d+)"}));
}

// If the trial found a match that Lua doesn't, Lua would go on searching without a limit. So a slow part
// follows each random pattern, and the trial must reach it exactly if Lua's match does.
TEST(PatternCost, TheTrialMatchesWhatLuaMatches) {
  constexpr auto kPieces = std::to_array<std::string_view>(
      {"a",  "b",  "[ab]", "[^ax]", "[]a-]", "[%d(-a]", "%a", "%d", "%p", "%(", "(a*)", "(b?)",
       "()", "%1", "%b()", "%bbb",  "%f[a]", "%z",      "*",  "+",  "-",  "?",  "$"});
  const std::unique_ptr<lua_State, decltype(&lua_close)> owner(luaL_newstate(), lua_close);
  lua_State* const lua = owner.get();
  luaL_openlibs(lua);
  SeededRandom random(1);
  int matches = 0;
  for (int round = 0; round < 20'000; ++round) {
    std::string text;
    std::string pattern;
    for (uint64_t i = random.below(5); i > 0; --i)
      text += std::string_view("aab1()]-")[random.below(8)];
    for (uint64_t i = 1 + random.below(4); i > 0; --i)
      pattern += kPieces.at(random.below(kPieces.size()));
    text += '#';
    pattern += '#';
    lua_settop(lua, 0);
    lua_getglobal(lua, "string");
    lua_getfield(lua, -1, "find");
    lua_pushstring(lua, text.c_str());
    lua_pushstring(lua, ("^" + pattern).c_str());
    const bool is_match = lua_pcall(lua, 2, 1, 0) == 0 && !lua_isnil(lua, -1);
    matches += is_match ? 1 : 0;
    // One comparison with so long a set makes the trial pay.
    const std::string extended = pattern + "[" + std::string(5000, 'y') + "]";
    const bool has_paid = !try_search({.text = text, .pattern = extended, .is_anchored = true},
                                      [](uint64_t) { return false; });
    ASSERT_EQ(has_paid, is_match) << text << " " << pattern;
  }
  EXPECT_GT(matches, 200);
}

}  // namespace
}  // namespace syntropy::lua

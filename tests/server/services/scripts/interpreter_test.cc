// The sandbox and its limits. What Redis does alike is in tests/e2e/scripts_differential_test.py.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "server/services/lua/modules.h"
#include "server/services/lua/string_table.h"
#include "tests/fuzz/counting_host.h"

namespace syntropy {
namespace {

class InterpreterTest : public ::testing::Test {
 protected:
  using Kind = ScriptEnd::Kind;

  ScriptEnd run(std::string_view code) {
    CountingHost host;
    out_.clear();
    ReplyWriter reply(&out_, 2);
    return interpreter_.run(script_of(code), {host, CountingHost::kMemoryBytes}, reply);
  }

  Interpreter interpreter_;
  std::string out_;
};

TEST_F(InterpreterTest, NothingCatchesTheStop) {
  for (const char* code : {
           "while true do pcall(spin) end",
           "xpcall(spin, spin)",
           "xpcall(error, spin)",
           "while true do coroutine.resume(coroutine.create(spin)) end",
           "local function f() pcall(coroutine.wrap(f)) pcall(coroutine.wrap(f)) end f()",
           "table.sort({1, 2}, spin)",
           "load(math.random)",
           "local t = {} for i = 1, 99 do t = {t, t} end return t",
           "local t = {} for i = 1, 99 do t = {t, t} end cjson.encode(t)",
           "local t = {} for i = 1, 99 do t[i] = t end cmsgpack.pack(t)",
       }) {
    const std::string spin = "local function spin() while true do end end ";
    EXPECT_EQ(run(spin + code).kind, Kind::kStopped) << code;
    EXPECT_EQ(out_, "");
  }
  EXPECT_EQ(run("for i = 1, 1000 do end").kind, Kind::kDone);
}

TEST_F(InterpreterTest, MemoryIsLimitedInAndBesideLua) {
  for (const char* code : {
           "while true do s = s .. s end",
           "pcall(string.rep, s, 1000)",
           "return t",
           "cjson.encode(t)",
           "cjson.encode_sparse_array(false, 0) cjson.encode({[2^30] = 1})",
           "cjson.decode('[' .. string.rep('[],', 2e5) .. '1]')",
           "cmsgpack.pack(t)",
           "struct.pack(string.rep('s', #t), unpack(t))",
           "redis.call(unpack(t))",
           "redis.log(0, unpack(t))",
       }) {
    const std::string data =
        "local s, t = string.rep('x', 1e5), {} for i = 1, 200 do t[i] = s end ";
    EXPECT_EQ(run(data + code).kind, Kind::kOutOfMemory) << code;
    interpreter_.sweep();
    EXPECT_LT(interpreter_.used_bytes(), CountingHost::kMemoryBytes / 2);
  }
}

// A table's order follows the hashes of its keys. With equal hashes it would follow their arrival.
TEST_F(InterpreterTest, EveryByteOfALongStringIsHashed) {
  ASSERT_TRUE(lua::hashes_whole_strings());
  const char* const code = R"(
    local function order(size, place, make)
      local t, found = {}, {}
      for i = 1, 26 do
        t[make(string.rep('x', place) .. string.char(96 + i) .. string.rep('x', size - place))] = i
      end
      for _, i in pairs(t) do found[#found + 1] = i end
      return table.concat(found, ',')
    end
    local function same(text) return text end
    local function decoded(text) return cjson.decode('"' .. text .. '"') end
    local function replied(text) return redis.call(text)[1] end
    for _, make in ipairs({same, decoded, replied}) do
      if order(500, 101, make) == order(500, 102, make) then return 'few' end
      if order(2000, 101, make) == order(2000, 102, make) then return 'many' end
    end
    return 'ok')";
  EXPECT_EQ(run(code).kind, Kind::kDone);
  EXPECT_EQ(out_, "$2\r\nok\r\n");
}

TEST_F(InterpreterTest, ALongStringThatWasGarbageStaysWhenItIsMadeAgain) {
  const char* const code = R"(
    local pad = string.rep('x', 40)
    local kept = {}
    collectgarbage()
    collectgarbage('stop')
    for i = 1000, 1999 do local _ = pad .. i end
    -- One string is made again after each step, so some are between the marking and their sweep.
    repeat
      kept[#kept + 1] = pad .. 1000 + #kept
    until collectgarbage('step') or #kept == 500
    local others = {}
    for i = 2000, 2999 do others[i] = pad .. i end
    for i = 1, #kept do if kept[i] ~= pad .. 999 + i then return i end end
    return 0)";
  EXPECT_EQ(run(code).kind, Kind::kDone);
  EXPECT_EQ(out_, ":0\r\n");
}

TEST(ScriptSource, HasAtMost512MiB) {
  constexpr size_t kLimit = size_t{512} << 20;
  // Pages that are never touched take no memory.
  const std::unique_ptr<char, decltype(&std::free)> zeros(
      static_cast<char*>(std::calloc(kLimit + 1, 1)), &std::free);
  const std::string_view code(zeros.get(), kLimit + 1);
  EXPECT_TRUE(parse_script_flags(code.substr(1)).ok());
  EXPECT_THAT(std::string(parse_script_flags(code).status().message()),
              ::testing::HasSubstr("at most 512 MiB"));
  EXPECT_THAT(std::string(parse_library_name(code).status().message()),
              ::testing::HasSubstr("at most 512 MiB"));
  lua_State* const state = luaL_newstate();
  EXPECT_FALSE(lua::load_text(state, code, "name"));
  EXPECT_EQ(lua::view_at(state, -1), lua::kSourceTooLong);
  lua_close(state);
  EXPECT_THAT(
      std::string(parse_script_flags("#!lua" + std::string(70'000, ' ') + "\n").status().message()),
      ::testing::HasSubstr("at most 64 KiB"));
}

TEST_F(InterpreterTest, DeepNestingIsAnError) {
  for (const char* code : {
           "string.find(string.rep('a', 3e5), string.rep('a?', 3e5))",
           "cmsgpack.unpack(string.rep('\\145', 1e6))",
           "cjson.decode_max_depth(1e9) cjson.decode(string.rep('[', 2e4))",
           "local t = {} t[1] = t cjson.encode_max_depth(1e9) cjson.encode(t)",
           "assert(loadstring('return ' .. string.rep('(', 1e5)))",
           "local function f() string.gsub('a', 'a', f) end f()",
           "unpack({}, -2^31, 2^31 - 1)",
       }) {
    EXPECT_EQ(run(code).kind, Kind::kError) << code;
  }
  run("local t = {} t[1] = t return t");
  EXPECT_THAT(out_, ::testing::EndsWith("*1\r\n-ERR reached lua stack limit\r\n"));
}

TEST_F(InterpreterTest, AnErrorTableNeedsNoText) {
  EXPECT_EQ(run("error({})").error, "ERR unknown error");
}

TEST_F(InterpreterTest, AScriptLeavesNothingBehind) {
  for (const char* code : {"select(2, pairs(math)).pi = 3", "getmetatable('').__index.rep = nil",
                           "getmetatable(math).__index = {}", "rawget(_G, '_G').x = 1",
                           "table.insert(math, 1)", "loadstring('x = 1')()"}) {
    EXPECT_THAT(run(code).error, ::testing::HasSubstr("readonly table")) << code;
  }
  run("cjson.encode_number_precision(1) collectgarbage('stop') collectgarbage('setpause', 1e6)");
  run("for i = 1, 200 do string.rep(i, 5e4) end return cjson.encode(1.25)");
  EXPECT_EQ(out_, "$4\r\n1.25\r\n");
}

TEST_F(InterpreterTest, FreesScriptsThatNoLongerExist) {
  const std::string text(100'000, 'x');
  for (int i = 0; i < 200; ++i) {
    ASSERT_EQ(run("return #'" + text + std::to_string(i) + "'").kind, Kind::kDone);
  }
}

}  // namespace
}  // namespace syntropy

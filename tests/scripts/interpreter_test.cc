// The sandbox and its limits. What Redis does alike is in tests/e2e/scripts_differential_test.py.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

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

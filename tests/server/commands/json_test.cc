// The JSON commands. tests/e2e/json_test.py compares random ones with a model.
#include "server/commands/common/values.h"
#include "server/protocol/rdb/rdb_json.h"
#include "server/protocol/rdb/rdb_string.h"
#include "storage/json/document_elements.h"
#include "tests/server/commands/command_fixture.h"
#include "tests/server/commands/error_replies.h"

namespace syntropy {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class JsonTest : public CommandFixture {
 protected:
  void put(const std::string& text) { ASSERT_EQ(run_args({"JSON.SET", "k", "$", text}), kOkReply); }
  // The text of a bulk reply, or the line of another one.
  std::string ask(const std::vector<std::string>& args) {
    const std::string reply = run_args(args);
    const size_t begin = reply.starts_with('$') && reply != kNull ? reply.find('\n') + 1 : 0;
    return reply.substr(begin, reply.size() - begin - 2);
  }
  std::string get(const std::string& path = ".") { return ask({"JSON.GET", "k", path}); }

  std::string restore(uint64_t encoding, const std::string& bytes, const std::string& tail = {}) {
    std::string body;
    append_rdb_json(&body, bytes);
    body[8] = static_cast<char>(encoding);
    body.insert(body.size() - 1, tail);
    return ask({"RESTORE", "k", "0", seal_dump_payload('\7' + body), "REPLACE"});
  }
};

TEST_F(JsonTest, TextComesBackCompactWithItsOrderAndItsDigits) {
  put("\xEF\xBB\xBF { \"z\" : 1 ,\r\n \"a\": [1.0, 1e21, 1E-7, 0.1, -5e-324, 18446744073709551615, "
      "18446744073709551616], \"z\": \"\\u00e9\\/\\u0001\\n\" } ");
  EXPECT_EQ(get(), R"({"z":"é/\u0001\n","a":[1.0,1e21,1e-7,0.1,-5e-324,18446744073709551615,)"
                   R"(1.8446744073709552e19]})");
  EXPECT_EQ(show("TYPE k"), "ReJSON-RL");
  put(R"({"a":[1,{}],"b":[]})");
  EXPECT_EQ(ask({"JSON.GET", "k", "INDENT", "-", "NEWLINE", "|", "SPACE", "_", "$"}),
            R"([|-{|--"a":_[|---1,|---{}|--],|--"b":_[]|-}|])");
}

TEST_F(JsonTest, InvalidTextNamesLineAndColumnAndChangesNothing) {
  put("[1]");
  const std::pair<std::string, std::string> kCases[] = {
      {"{\"a\":\n  tru}", "expected value at line 2 column 3"},
      {"[1,]", "expected value at line 1 column 4"},
      {"{\"a\" 1}", "expected `:` at line 1 column 6"},
      {"[1] 2", "trailing characters at line 1 column 5"},
      {"", "EOF while parsing a value at line 1 column 1"},
      {"\"a\xC3(\"", "invalid UTF-8 at line 1 column 3"},
      {R"("\ud800x")", "lone surrogate in hex escape at line 1 column 8"},
      {"[1e999]", "number out of range at line 1 column 2"},
      {std::string(100'000, '['), "recursion limit exceeded at line 1 column 129"}};
  for (const auto& [text, message] : kCases)
    EXPECT_EQ(ask({"JSON.SET", "k", "$", text}), "-ERR " + message);
  EXPECT_EQ(get(), "[1]");
}

TEST_F(JsonTest, PathsSelectInTheOrderOfTheStandard) {
  put(R"({"a":[0,1,2,3,4],"o":{"a":"x","it's":2.0,"é":null},"p":"^x","l":[{"n":1},{"n":2},{}]})");
  const std::pair<std::string, std::string> kCases[] = {
      {"$.a[-1,0,9]", "[4,0]"},
      {"$.a[1:-1]", "[1,2,3]"},
      {"$.a[::2]", "[0,2,4]"},
      {"$.a[-9:1:9223372036854775807]", "[0]"},
      {"$..a", R"([[0,1,2,3,4],"x"])"},
      {R"($.o['it\'s', "é"])", "[2.0,null]"},
      {"$.o.*", R"(["x",2.0,null])"},
      {"$.a[?(@>0 && @<3 || @==4)]", "[1,2,4]"},
      {"$.o[?@==2]", "[2.0]"},
      {"$.o[?(@ =~ $.p)]", R"(["x"])"},
      {"$.l[?(@.n!=1)]", R"([{"n":2},{}])"},
      {"$.l[?(!@.n)]", "[{}]"},
      {"$.a.b", "[]"},
      {"o.a", R"("x")"},
      {"[\"a\"][1]", "1"},
      {".none", "-ERR Path '$.none' does not exist"},
      {"$.a[1", R"(-ERR JSON Path error at position 6: expected ',' or ']' before "")"}};
  for (const auto& [path, found] : kCases) EXPECT_EQ(get(path), found) << path;
  EXPECT_EQ(ask({"JSON.GET", "k", "o.a", "o.é"}), R"({"o.a":"x","o.é":null})");
  EXPECT_EQ(ask({"JSON.GET", "k", "o.a", "$.no"}), R"({"o.a":["x"],"$.no":[]})");
  EXPECT_THAT(get("$.o[?@=~'(']"), StartsWith("-ERR invalid regular expression"));
}

TEST_F(JsonTest, LimitsRefuseQuicklyAndChangeNothing) {
  const std::string deepest = std::string(128, '[') + std::string(128, ']');
  put(deepest);
  EXPECT_THAT(get("$..*..*..*..*..*"), HasSubstr("visits more than"));
  EXPECT_THAT(ask({"JSON.ARRAPPEND", "k", "$", deepest}), HasSubstr("recursion limit"));
  EXPECT_THAT(ask({"JSON.SET", "k", "$[0]", deepest}), HasSubstr("recursion limit"));
  EXPECT_THAT(get("$[?" + std::string(129, '(')), HasSubstr("128 levels"));
  EXPECT_THAT(get(std::string(70'000, 'a')), HasSubstr("65536 bytes"));
  set_config("proto-max-bulk-len", "1mb");
  const std::string wide(100'000, 'x');
  EXPECT_THAT(ask({"JSON.ARRAPPEND", "k", "$..*", '"' + wide + '"'}), HasSubstr("exceeds proto"));
  EXPECT_THAT(ask({"JSON.GET", "k", "INDENT", wide}), HasSubstr("exceeds proto"));
  EXPECT_EQ(get(), deepest);
}

TEST_F(JsonTest, SetAddsOnlyTheLastMemberAndKeepsTheExpiry) {
  EXPECT_EQ(show("JSON.SET k $.a 1"), "ERR new objects must be created at the root");
  EXPECT_EQ(show("JSON.SET k $ 1 XX"), "nil");
  put(R"({"a":1,"l":[{}]})");
  run("PEXPIRE k 5000");
  for (const char* const skipped : {"$ 1 NX", "$.a 2 NX", "$.b 2 XX", "$.b.c 2", "$.a.c 2"})
    EXPECT_EQ(show(std::string("JSON.SET k ") + skipped), "nil") << skipped;
  EXPECT_EQ(show("JSON.SET k $..z 1"), "ERR wrong static path");
  EXPECT_EQ(show("JSON.SET k $.l[1] 1"), "ERR array index out of range");
  EXPECT_THAT(show("JSON.SET k $ 1 FPHA FP16"), HasSubstr("not supported"));
  for (const char* const line : {"JSON.SET k $.z 1", "JSON.SET k $.l[0].x 2", "JSON.DEL k a",
                                 "JSON.SET k $.a 3", "JSON.SET k $.z 4"})
    run(line);
  EXPECT_EQ(get(), R"({"l":[{"x":2}],"z":4,"a":3})");
  put("[]");
  EXPECT_EQ(ttl_ms("k"), 5000);
}

TEST_F(JsonTest, AFailedCommandChangesNothing) {
  put(R"({"a":1,"b":1e308,"c":[1,2],"d":[],"e":9223372036854775807})");
  const uint64_t before = fingerprint("k");
  put_hash("h");
  EXPECT_EQ(show("JSON.NUMMULTBY k $.* 1e300"), "ERR result is not a number");
  EXPECT_EQ(show("JSON.NUMINCRBY k $.* 1"), "ERR numeric overflow");
  EXPECT_EQ(show("JSON.ARRINSERT k $.* 2 0"), "ERR index out of bounds");
  EXPECT_EQ(run("JSON.MSET k $.a 2 new $ 1 h $ 1"), kWrongKind);
  EXPECT_EQ(fingerprint("k"), before);
  EXPECT_EQ(show("JSON.MGET k new h $.a"), "[[1] nil nil]");
}

TEST_F(JsonTest, IncrementsOfAnySizeAddUp) {
  put(R"({"n":-9000000000000000000})");
  for (int i = 0; i < 4; ++i) run("JSON.NUMINCRBY k n 4500000000000000000");
  EXPECT_EQ(get("n"), "9000000000000000000");
  EXPECT_EQ(show("JSON.NUMINCRBY k n -9000000000000000000"), "0");
  EXPECT_EQ(show("JSON.NUMINCRBY k $.n 0.5"), "[0.5]");
}

TEST_F(JsonTest, AppendedItemsAreCountedAndReadWhenTheDocumentIsSpread) {
  put(R"({"log":[0],"n":0})");
  for (int item = 1; item < 1500; ++item)
    ASSERT_EQ(run("JSON.ARRAPPEND k log " + std::to_string(item)), integer(item + 1));
  EXPECT_EQ(show("JSON.NUMINCRBY k n 2"), "2");
  EXPECT_EQ(get("$.log[0,1,-1]"), "[0,1,1499]");
  EXPECT_EQ(show("JSON.ARRTRIM k log 1498 -1"), "2");
  EXPECT_EQ(show("RENAME k other"), "OK");
  EXPECT_EQ(show("JSON.GET other"), R"({"log":[1498,1499],"n":2})");
}

TEST_F(JsonTest, Resp3HasNumbersAndWrapsTypes) {
  put(R"({"a":1,"b":1.5,"c":"x"})");
  client_.protocol = 3;
  EXPECT_EQ(run("JSON.NUMINCRBY k $.* 1"), "*3\r\n:2\r\n,2.5\r\n_\r\n");
  EXPECT_EQ(run("JSON.TYPE k a"), array({bulk("integer")}));
}

TEST_F(JsonTest, RestoreReadsAllThreeEncodings) {
  using namespace std::string_literals;
  EXPECT_EQ(restore(2, "[2]", "\2\1\5\1i\5\1p"), "+OK");
  EXPECT_EQ(get(), "[2]");
  EXPECT_EQ(restore(4,
                    "\x86\x20\xF9\x3E\x00\xA1\x61k\xF6\xD8\x4D\x44\xFF\xFF\x02\x00"
                    "\xD8\x54\x42\x00\xC1\xDA\x00\x01\x00\x00\x42\xC0\x3F"s),
            "+OK");
  EXPECT_EQ(get(), R"([-1,1.5,{"k":null},[-1,2],[-2.5],[1.5]])");
  EXPECT_EQ(restore(4, "\x9B\x7F\xFF\xFF\xFF\xFF\xFF\xFF\xFF"), "-ERR Bad data format");
  EXPECT_EQ(restore(3, "{"), "-ERR EOF while parsing a value at line 1 column 2");
  EXPECT_THAT(restore(0, "1"), HasSubstr("not supported"));
  EXPECT_EQ(restore(3, "[ 3 ]"), "+OK");
  EXPECT_THAT(ask({"DUMP", "k"}), StartsWith("\7\x81\x45\xE2\x52\x38\xDF\x91\x2C\3\5\3[3]\0"s));
}

TEST_F(JsonTest, AnElementThatIsNoJsonIsAnErrorOfItsKey) {
  std::string sum;
  append_member_step(&sum, "a");
  EXPECT_EQ(element_name(sum, ElementForm::kSum), "\4\1a\2");
  Tick tick(server().keyspace);
  tick.begin_command(now_ms(), ReadTier::kDisk);
  tick.begin_write();
  const std::string name = element_name({}, ElementForm::kSet);
  const std::string value = begin_set_element(0) + "{broken";
  ElementChange root{.name = name, .value = value};
  tick.put_elements(client_.db, "k", RowKind::kJson, {&root, 1}, 0);
  (void)dump_payload(tick, *find_value(tick, client_.db, "k"));
  EXPECT_TRUE(tick.error().is(StatusCode::kCorruption));
}

}  // namespace
}  // namespace syntropy

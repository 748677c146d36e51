// The JSON commands. tests/e2e/json_test.py compares random ones with a model.
#include <format>

#include "server/commands/common/values.h"
#include "server/protocol/rdb/rdb_json.h"
#include "server/protocol/rdb/rdb_string.h"
#include "storage/base/request_budget.h"
#include "storage/json/document_elements.h"
#include "storage/json/item_place.h"
#include "storage/json/stored_text.h"
#include "storage/types/ordered_reader.h"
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

  using PathCases = std::vector<std::pair<std::string, std::string>>;
  void expect_selections(const PathCases& cases) {
    for (const auto& [path, found] : cases) EXPECT_EQ(get(path), found) << path;
  }

  // What the budget says of the command: 2 MiB, and a quarter of a million steps.
  std::string excess_of(const std::vector<std::string>& args) {
    const std::vector<std::string> before = {show("EXISTS k"), get()};
    RequestBudget budget({.base_bytes = 2 << 20});
    {
      const RequestBudget::Scope scope(&budget);
      run_args(args);
    }
    if (budget.is_exceeded()) {
      EXPECT_EQ((std::vector<std::string>{show("EXISTS k"), get()}), before) << args.front();
    }
    return std::string(budget.status().message());
  }

  static std::string repeated(const std::string& item, size_t count) {
    std::string text = item;
    for (size_t i = 1; i < count; ++i) text.append(",").append(item);
    return text;
  }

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
      {".none", "-ERR Path does not exist"},
      {"$.a[1", R"(-ERR JSON Path error at position 6: expected ',' or ']' before "")"}};
  for (const auto& [path, found] : kCases) EXPECT_EQ(get(path), found) << path;
  EXPECT_EQ(ask({"JSON.GET", "k", "o.a", "o.é"}), R"({"o.a":"x","o.é":null})");
  EXPECT_EQ(ask({"JSON.GET", "k", "o.a", "$.no"}), R"({"o.a":["x"],"$.no":[]})");
  EXPECT_THAT(get("$.o[?@=~'(']"), StartsWith("-ERR invalid regular expression"));
}

TEST_F(JsonTest, ALineBreakInAFilterIsABlankAndNoPartOfAName) {
  for (const std::string blank : {"\n", "\r\n", "\t", " "}) {
    put(R"([{"n":1},{"n":2},{"n":1}])");
    EXPECT_EQ(ask({"JSON.DEL", "k", "$[?(@.n" + blank + "!= 1" + blank + ")]"}), ":1");
    EXPECT_EQ(get(), R"([{"n":1},{"n":1}])");
    EXPECT_EQ(get("$" + blank + "[" + blank + "0" + blank + "]" + blank + ".n" + blank), "[1]");
  }
}

TEST_F(JsonTest, StringsInPathsHaveTheEscapesOfJson) {
  put("{}");
  for (const char* const path : {R"($["\u00e4"])", R"($['\ud83d\ude00'])", R"($['a\tb\/\\'])"})
    EXPECT_EQ(ask({"JSON.SET", "k", path, R"("\n")"}), "+OK");
  EXPECT_EQ(get(), R"({"ä":"\n","😀":"\n","a\tb/\\":"\n"})");
  EXPECT_EQ(get(R"($[?@ == '\u000A'])"), R"(["\n","\n","\n"])");
}

TEST_F(JsonTest, APathThatIsNotUnderstoodIsRefusedAndChangesNothing) {
  const std::string document = R"({"l":[{"n":1},{"n":2}]})";
  put(document);
  for (const std::string test : {"@.n\u00A0!= 1",
                                 "@.n\u200B != 1",
                                 "@.n\v!= 1",
                                 "@.n\\ != 1",
                                 "@.n; != 1",
                                 "@.{n} != 1",
                                 "false",
                                 "'n'",
                                 "1",
                                 "@.n && false",
                                 "@.n = 1",
                                 "@.n <> 1",
                                 "@.n != 01",
                                 "@.n != True",
                                 "@.n in [1]",
                                 "@.n + 1 != 2",
                                 "@.n != [1]",
                                 "@.n.length() != 1",
                                 "size(@.n) != 1",
                                 "length(@.n)",
                                 "length(@.*) != 1",
                                 "count(1) != 1",
                                 "match(@.n)",
                                 R"(@.n != "\d")",
                                 R"(@.n != '\"')",
                                 R"(@.n != "\ud800")",
                                 R"(@.n != "\u12")",
                                 R"(!(@.n =~ "\bx"))"}) {
    EXPECT_THAT(ask({"JSON.DEL", "k", "$.l[?(" + test + ")]"}), StartsWith("-ERR JSON Path error"))
        << test;
  }
  for (const char* const path :
       {"$ ", "$ l", "$*", "$.\nl", "$.a\\.b", "a\nb", "$.l[01]", "$..", ""})
    EXPECT_THAT(ask({"JSON.SET", "k", path, "1"}), StartsWith("-ERR JSON Path error")) << path;
  EXPECT_EQ(get(), document);
}

TEST_F(JsonTest, ThePathThatIsPrintedForAMemberSelectsIt) {
  for (const std::string name :
       {"a-1", "$ref", "ä", "", "a b", "a\nb", "it's\\", "a\u00A0", "{}"}) {
    std::string step;
    append_member_step(&step, name);
    const std::string path = path_of_element(element_name(step, ElementForm::kSet));
    EXPECT_FALSE(path.contains('\n'));
    put("{}");
    EXPECT_EQ(ask({"JSON.SET", "k", path, "1"}), "+OK") << path;
    EXPECT_EQ(run("JSON.OBJKEYS k"), array({bulk(name)}));
  }
}

TEST_F(JsonTest, SlicesFunctionsAndComparisonsAreThoseOfTheStandard) {
  put(R"({"a":[0,1,2,3],"s":["äb","a\rb","ab c"],"l":[{"x":[1],"y":[1.0]},{"x":1},{}]})");
  expect_selections({{"$.a[::-1]", "[3,2,1,0]"},
                     {"$.a[-2:0:-1]", "[2,1]"},
                     {"$.a[9:-9:-9223372036854775808]", "[3]"},
                     {"$.a[::0]", "[]"},
                     {"$.l[?@.x == @.y]", R"([{"x":[1],"y":[1.0]},{}])"},
                     {"$.l[?@.x != @.y]", R"([{"x":1}])"},
                     {"$.s[?length(@) == 2]", R"(["äb"])"},
                     {"$.l[?count(@.*) == 1]", R"([{"x":1}])"},
                     {"$.l[?value(@.*) == 1]", R"([{"x":1}])"},
                     {"$.s[?match(@, '.+b')]", R"(["äb"])"},
                     {"$.s[?search(@, '.b')]", R"(["äb","ab c"])"},
                     {R"($.s[?@ =~ '\\bc'])", R"(["ab c"])"}});
}

TEST_F(JsonTest, AnyOfSeveralValuesMayMatchInAFilter) {
  put(R"({"w":["no","old"],"l":[{"i":1,"tags":["old","keep"]},{"i":2,"tags":["old"]},)"
      R"({"i":3,"tags":[]}]})");
  expect_selections({{R"($.l[?(@.tags[*]=="keep")].i)", "[1]"},
                     {R"($.l[?(@.tags[*]!="keep")].i)", "[2,3]"},
                     {R"($.l[?("l">@.tags[*])].i)", "[1]"},
                     {R"($.l[?(@..*=~"^k")].i)", "[1]"},
                     {"$.l[?(@.tags[*]==$.w[*])].i", "[1,2]"},
                     {"$.l[?(@.tags[*]==$.none[*])].i", "[]"}});
}

TEST_F(JsonTest, ADeletionThatEmptiesTheDocumentRemovesTheKey) {
  const PathCases kEmptied = {{R"({"a":1})", "$.a"},
                              {R"({"a":{"a":1}})", "$..a"},
                              {R"({"a":1,"b":2})", "$.*"},
                              {"[1]", "[0]"},
                              {"[1,2]", "$[?@>0]"}};
  for (const auto& [document, path] : kEmptied) {
    put(document);
    EXPECT_THAT(ask({"JSON.DEL", "k", path}), StartsWith(":"));
    EXPECT_EQ(show("EXISTS k"), "0") << path;
  }
  const PathCases kKept = {{R"({"a":{"b":1}})", "$.a.b"}, {"{}", "$.*"}, {"[[1]]", "$[0][0]"}};
  for (const auto& [document, path] : kKept) {
    put(document);
    run_args({"JSON.DEL", "k", path});
    EXPECT_EQ(show("EXISTS k"), "1") << path;
  }
}

TEST_F(JsonTest, TheKeyGoesWithItsLastMemberWhereverTheMembersAreStored) {
  std::string order = "abcd";
  do {
    put(R"({"a":{"x":1,"y":2},"b":1,"c":[]})");
    for (const char* const line : {"JSON.DEL k a.x", "JSON.NUMINCRBY k b 1", "JSON.SET k d 1"})
      run(line);
    for (const char name : order) {
      ASSERT_EQ(show("EXISTS k"), "1") << order;
      ASSERT_EQ(ask({"JSON.FORGET", "k", {name}}), ":1");
    }
    ASSERT_EQ(show("EXISTS k"), "0") << order;
  } while (std::ranges::next_permutation(order).found);
}

TEST_F(JsonTest, IntegersAreExactUpTo64BitsWithoutASign) {
  put(R"({"n":9223372036854775806})");
  EXPECT_EQ(show("JSON.NUMINCRBY k n 1"), "9223372036854775807");
  EXPECT_EQ(show("JSON.NUMINCRBY k n 2"), "9223372036854775809");
  EXPECT_EQ(show("JSON.NUMINCRBY k n 9223372036854775806"), "18446744073709551615");
  EXPECT_EQ(show("JSON.NUMINCRBY k n 1"), "ERR numeric overflow");
  EXPECT_EQ(show("JSON.NUMMULTBY k n 18446744073709551615"), "ERR numeric overflow");
  EXPECT_EQ(show("JSON.RESP k n"), "18446744073709551615");
  EXPECT_EQ(get("$[?@==18446744073709551614]"), "[]");
  client_.protocol = 3;
  EXPECT_EQ(run("JSON.NUMINCRBY k n -2"), "*1\r\n(18446744073709551613\r\n");
  client_.protocol = 2;
  EXPECT_EQ(show("JSON.NUMINCRBY k n -9223372036854775808"), "9223372036854775805");
  put("3");
  EXPECT_EQ(show("JSON.NUMPOWBY k . 41"), "ERR numeric overflow");
  EXPECT_EQ(show("JSON.NUMPOWBY k . 40"), "12157665459056928801");
  EXPECT_EQ(get(), "12157665459056928801");
}

TEST_F(JsonTest, FormatIsAnOptionAndNoPath) {
  EXPECT_EQ(ask({"JSON.SET", "k", "$", R"({"a":[true,"s",{"n":1.5}]})", "FORMAT", "JSON"}), "+OK");
  EXPECT_EQ(show("JSON.MERGE k $ {} FORMAT STRING"), "OK");
  EXPECT_EQ(show("JSON.SET k $ 1 FORMAT XML"), "ERR wrong format");
  EXPECT_THAT(show("JSON.SET k $ 1 FORMAT BSON"), HasSubstr("not supported"));
  for (const char* const line : {"JSON.GET k FORMAT EXPAND $", "JSON.ARRPOP k FORMAT EXPAND $.a"})
    EXPECT_EQ(show(line), "ERR FORMAT argument is not supported on RESP2");
  EXPECT_EQ(show("JSON.GET k $.a[0] FORMAT EXPAND"), "[true]");
  client_.protocol = 3;
  EXPECT_EQ(run("JSON.GET k FORMAT STRING $.a[0]"), bulk("[true]"));
  EXPECT_EQ(run("JSON.GET k FORMAT EXPAND a none"),
            "*2\r\n*1\r\n*3\r\n#t\r\n$1\r\ns\r\n%1\r\n$1\r\nn\r\n,1.5\r\n*0\r\n");
  EXPECT_EQ(run("JSON.GET k FORMAT EXPAND1 $.a[*]"),
            array({array({"#t\r\n", bulk(R"("s")"), bulk(R"({"n":1.5})")})}));
  EXPECT_EQ(show("JSON.GET k FORMAT STRINGS $"), "ERR wrong reply format");
  EXPECT_THAT(show("JSON.ARRPOP k FORMAT EXPAND a"), HasSubstr("only with FORMAT STRINGS"));
  EXPECT_EQ(run("JSON.ARRPOP k FORMAT EXPAND $.a"), "*1\r\n%1\r\n$1\r\nn\r\n,1.5\r\n");
  EXPECT_EQ(run("JSON.ARRPOP k FORMAT STRINGS $.a 0"), array({bulk("true")}));
}

TEST_F(JsonTest, ShortFloatsAreTheNumbersThatRedisPrints) {
  using namespace std::string_literals;
  // 0.1 in 32 bits, 0.3 in 16 bits, and 3.14 as a brain float.
  EXPECT_EQ(restore(4,
                    "\x83\xD8\x55\x44\xCD\xCC\xCC\x3D\xD8\x54\x42\xCD\x34"
                    "\xDA\x00\x01\x00\x00\x42\x49\x40"s),
            "+OK");
  EXPECT_EQ(get(), "[[0.1],[0.3],[3.14]]");
  EXPECT_EQ(show("JSON.SET k $ [[1,3.14159,2049,1e-9],[0.3,null,0.3]] FPHA FP16"), "OK");
  EXPECT_EQ(get(), "[[1.0,3.14,2048.0,0.0],[0.300048828125,null,0.3]]");
  EXPECT_EQ(show("JSON.SET k $ [0.123456789] FPHA fp32"), "OK");
  EXPECT_EQ(show("JSON.SET k $ [65520] FPHA FP16"), "ERR value out of range for F16");
  EXPECT_EQ(show("JSON.SET k $ [1] FPHA FP8"), "ERR invalid FPHA type");
  EXPECT_EQ(get(), "[0.12345679]");
}

TEST_F(JsonTest, MergePatchesMatchesWithinOtherMatches) {
  put(R"({"a":{"b":{"gone":1},"gone":1}})");
  EXPECT_EQ(ask({"JSON.MERGE", "k", "$..['a','b']", R"({"m":1,"gone":null})"}), "+OK");
  EXPECT_EQ(get(), R"({"a":{"b":{"m":1},"m":1}})");
}

TEST_F(JsonTest, MsetSaysOkOnlyIfAllValuesHaveAPlace) {
  put("{}");
  EXPECT_EQ(show("JSON.MSET k $.a 1 k $.none.b 2"), "nil");
  EXPECT_EQ(get(), R"({"a":1})");
}

TEST_F(JsonTest, CommandsThatMultiplyTheirInputExceedTheBudget) {
  const std::string zeros = "[" + repeated("0", 1000) + "]";
  const std::string text = '"' + std::string(20'000, 'x') + '"';
  const std::string long_name = '"' + std::string(20'000, 'n') + '"';
  std::string members = R"("m":0)";
  for (int i = 0; i < 200; ++i) members += ",\"" + std::to_string(i) + "\":0";
  put(R"({"z":)" + zeros + R"(,"t":)" + text + R"(,"arrays":[)" + repeated("[]", 300) +
      R"(],"texts":[)" + repeated(R"("")", 300) + R"(],"o":{)" + long_name + ":{" + members +
      "}}}");
  const std::string often_z = "$[" + repeated("'z'", 2000) + "]";
  const std::string often_t = "$[" + repeated("'t'", 2000) + "]";
  const std::vector<std::vector<std::string>> requests = {
      {"JSON.SET", "k", "$.z[*]", zeros},
      {"JSON.SET", "k", "$.o.*.*", "1"},
      {"JSON.SET", "k", "$", "[" + repeated("0", 200'000) + "]"},
      {"JSON.MSET", "k", "$.z[*]", zeros},
      {"JSON.MERGE", "k", "$.z[*]", zeros},
      {"JSON.MERGE", "k", "$..*", R"({"a":)" + zeros + "}"},
      {"JSON.NUMINCRBY", "k", "$.o.*.*", "1"},
      {"JSON.ARRAPPEND", "k", "$.arrays[*]", zeros},
      {"JSON.ARRINSERT", "k", often_z, "0", "1"},
      {"JSON.STRAPPEND", "k", "$.texts[*]", text},
      {"JSON.ARRINDEX", "k", often_z, "1"},
      {"JSON.RESP", "k", often_z},
      {"JSON.DEBUG", "MEMORY", "k", often_t},
      {"JSON.GET", "k", often_t},
      {"JSON.GET", "k", "NEWLINE", text, "$.z"},
      {"JSON.GET", "k", "INDENT", text, "$.z"},
      {"JSON.TYPE", "k", often_z + "[*]"},
      {"JSON.DEL", "k", "$.z[?@ != $.z[*]]"},
      {"JSON.DEL", "k", "$[?@ =~ '[xy]{1000}z']"},
      {"JSON.DEL", "k", "$[?@ =~ '" + repeated("x{1,1000}", 50) + "']"},
      {"JSON.DEL", "k", "$[?@ =~ '" + repeated(R"(\\pL)", 100) + "']"}};
  for (const std::vector<std::string>& request : requests) {
    EXPECT_THAT(excess_of(request), HasSubstr("exceeds its budget"))
        << request[0] << ' ' << request[2].substr(0, 40);
  }
  EXPECT_EQ(excess_of({"JSON.SET", "k", "$.z[*]", "[1,2]"}), "");
  EXPECT_EQ(excess_of({"JSON.GET", "k", "$[?@ =~ '^x+$']", "$..*"}), "");
}

TEST_F(JsonTest, EachKeyOfMgetGivesItsMemoryBackButNotItsWork) {
  put(R"({"n":1,"z":[)" + repeated("0", 5000) + "]}");
  const auto mget = [&](size_t keys) {
    std::vector<std::string> request(1 + keys, "k");
    request.front() = "JSON.MGET";
    request.emplace_back("$.z..none");
    return excess_of(request);
  };
  EXPECT_EQ(mget(10), "");
  EXPECT_THAT(mget(300), HasSubstr("budget of work"));
}

TEST_F(JsonTest, LimitsRefuseQuicklyAndChangeNothing) {
  const std::string deepest = std::string(128, '[') + std::string(128, ']');
  put(deepest);
  EXPECT_THAT(excess_of({"JSON.GET", "k", "$..*..*..*..*..*"}), HasSubstr("exceeds its budget"));
  EXPECT_THAT(ask({"JSON.ARRAPPEND", "k", "$", deepest}), HasSubstr("recursion limit"));
  EXPECT_THAT(ask({"JSON.SET", "k", "$[0]", deepest}), HasSubstr("recursion limit"));
  EXPECT_THAT(get("$[?" + std::string(129, '(')), HasSubstr("128 levels"));
  EXPECT_THAT(get(std::string(70'000, 'a')), HasSubstr("65536 bytes"));
  set_config("proto-max-bulk-len", "1mb");
  const std::string wide(100'000, 'x');
  EXPECT_THAT(ask({"JSON.ARRAPPEND", "k", "$..*", '"' + wide + '"'}), HasSubstr("exceeds proto"));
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
  for (const char* const line : {"JSON.SET k $.z 1", "JSON.SET k $.l[0].x 2", "JSON.DEL k a",
                                 "JSON.SET k $.a 3", "JSON.SET k $.z 4"})
    run(line);
  EXPECT_EQ(get(), R"({"l":[{"x":2}],"z":4,"a":3})");
  put("[]");
  EXPECT_EQ(ttl_ms("k"), 5000);
}

TEST_F(JsonTest, AFailedCommandChangesNothing) {
  put(R"({"a":1,"b":1e308,"c":[1,2],"d":[],"e":18446744073709551615})");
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

// Documents with many items, however they were made.
class LongJsonTest : public JsonTest {
 protected:
  static std::string numbers(int from, int to) {
    std::string text;
    for (int number = from; number < to; ++number)
      text.append(text.empty() ? "" : ",").append(std::to_string(number));
    return "[" + text + "]";
  }
  static std::string members(int count) {
    std::string text;
    for (int number = 0; number < count; ++number)
      text += std::format("{}\"m{}\":{}", number == 0 ? "" : ",", number, number);
    return "{" + text + "}";
  }

  // The reply, if the command gets by with some thousand steps, and with little memory.
  std::string ask_cheaply(const std::vector<std::string>& args) {
    RequestBudget budget({.base_bytes = 64 << 10, .max_bytes = 64 << 10});
    const RequestBudget::Scope scope(&budget);
    const uint64_t rows_before = rows_read();
    const std::string reply = ask(args);
    // With a cold cache, the fixture runs a command several times.
    EXPECT_LT(rows_read() - rows_before, 500U) << args.front();
    return budget.is_exceeded() ? std::string(budget.status().message()) : reply;
  }
  uint64_t rows_read() {
    const RowCacheStats cache = server().keyspace.stats().row_cache;
    return cache.hits + cache.misses;
  }

  // Of all elements' names and values.
  size_t stored_bytes() {
    Tick tick(server().keyspace);
    tick.begin_command(now_ms(), ReadTier::kDisk);
    const OrderedReader elements(tick, client_.db, "k", RowKind::kJson);
    size_t bytes = 0;
    elements.walk(elements.all(), false, [&](std::string_view name, std::string_view value) {
      bytes += name.size() + value.size();
      return true;
    });
    return bytes;
  }

  void expect_cheap_changes_of_array() {
    EXPECT_EQ(ask_cheaply({"JSON.ARRAPPEND", "k", "a", "-1"}), ":100001");
    EXPECT_EQ(ask_cheaply({"JSON.ARRINSERT", "k", "a", "50000", "-2", "-3"}), ":100003");
    EXPECT_EQ(ask_cheaply({"JSON.ARRPOP", "k", "a", "0"}), "0");
    EXPECT_EQ(ask_cheaply({"JSON.DEL", "k", "$.a[49998]"}), ":1");
    EXPECT_EQ(ask_cheaply({"JSON.NUMINCRBY", "k", "a[50000]", "5"}), "50005");
    EXPECT_EQ(ask_cheaply({"JSON.SET", "k", "$.a[-2]", R"({"n":1})"}), "+OK");
    EXPECT_EQ(ask_cheaply({"JSON.MERGE", "k", "$", R"({"b":1})"}), "+OK");
    EXPECT_EQ(ask_cheaply({"JSON.ARRTRIM", "k", "a", "1", "-1"}), ":100000");
    EXPECT_EQ(ask_cheaply({"JSON.GET", "k", "$.a[49996:50001]"}), "[49998,-2,-3,50005,50001]");
    EXPECT_EQ(ask_cheaply({"JSON.GET", "k", "$.a[0,-2,-1]"}), R"([2,{"n":1},-1])");
    EXPECT_EQ(ask_cheaply({"JSON.TYPE", "k", "a"}), "array");
    EXPECT_EQ(ask_cheaply({"JSON.OBJLEN", "k"}), ":2");
    EXPECT_EQ(ask_cheaply({"JSON.DEL", "k", "b"}), ":1");
    std::string expected = R"({"a":)" + numbers(2, 99'999) + "}";
    expected.replace(expected.find("49999,50000,"), 12, "-2,-3,50005,");
    expected.insert(expected.size() - 2, R"(,{"n":1},-1)");
    EXPECT_TRUE(get() == expected);
  }
};

TEST_F(LongJsonTest, SmallChangesOfAnArrayThatWasSetWholeAreCheap) {
  put(R"({"a":)" + numbers(0, 100'000) + "}");
  expect_cheap_changes_of_array();
}

TEST_F(LongJsonTest, SmallChangesOfAnArrayThatWasAppendedToAreCheap) {
  put(R"({"a":[]})");
  for (int first = 0; first < 100'000; first += 2000) {
    std::vector<std::string> request = {"JSON.ARRAPPEND", "k", "a"};
    for (int number = first; number < first + 2000; ++number)
      request.push_back(std::to_string(number));
    run_args(request);
  }
  expect_cheap_changes_of_array();
}

TEST_F(LongJsonTest, ATextThatVersion1HasStoredIsSplitByItsFirstChange) {
  {
    Tick tick(server().keyspace);
    tick.begin_command(now_ms(), ReadTier::kDisk);
    tick.begin_write();
    const std::string name = element_name({}, ElementForm::kSet);
    const std::string value = begin_set_element(0) + R"({"b":0,"a":)" + numbers(0, 100'000) + "}";
    ElementChange root{.name = name, .value = value};
    tick.put_elements(client_.db, "k", RowKind::kJson, {&root, 1}, now_ms() + 5000);
    ASSERT_TRUE(tick.commit().ok());
  }
  EXPECT_EQ(get("a[77777]"), "77777");
  EXPECT_EQ(show("JSON.DEL k b"), "1");
  EXPECT_EQ(ttl_ms("k"), 5000);
  expect_cheap_changes_of_array();
}

TEST_F(LongJsonTest, SmallChangesOfAnObjectThatWasSetWholeAreCheapAndKeepItsOrder) {
  put(members(100'000));
  EXPECT_EQ(ask_cheaply({"JSON.NUMINCRBY", "k", "m777", "1"}), "778");
  EXPECT_EQ(ask_cheaply({"JSON.MERGE", "k", "$", R"({"m0":null,"new":{"x":null},"m1":"one"})"}),
            "+OK");
  EXPECT_EQ(ask_cheaply({"JSON.DEL", "k", "m2"}), ":1");
  EXPECT_EQ(ask_cheaply({"JSON.OBJLEN", "k"}), ":99999");
  EXPECT_EQ(ask_cheaply({"JSON.GET", "k", "$['m99999','m2']"}), "[99999]");
  std::string expected = members(100'000);
  expected.replace(1, 20, R"("m1":"one")");
  expected.replace(expected.find(":777,"), 5, ":778,");
  expected.insert(expected.size() - 1, R"(,"new":{})");
  EXPECT_TRUE(get() == expected);
}

TEST_F(LongJsonTest, WhatIsReplacedOrRemovedDoesNotStayStored) {
  put(R"({"n":")" + std::string(1 << 20, 'x') + R"(","a":)" + numbers(0, 3000) + "}");
  run("JSON.SET k n 1");
  EXPECT_LT(stored_bytes(), 20'000U);
  for (int item = 0; item < 2990; ++item)
    ASSERT_EQ(show("JSON.ARRPOP k a 0"), std::to_string(item));
  EXPECT_LT(stored_bytes(), 30'000U) << "a removal for each item would be 48 KB";
  put(R"({"a":)" + numbers(0, 100'000) + "}");
  EXPECT_EQ(show("JSON.ARRTRIM k a 5 6"), "2");
  EXPECT_LT(stored_bytes(), 100U);
  EXPECT_EQ(get(), R"({"a":[5,6]})");
}

TEST_F(LongJsonTest, AChangeOfMostItemsWritesTheArrayAnew) {
  put(numbers(0, 20'000));
  const size_t bytes = stored_bytes();
  run("JSON.NUMINCRBY k $[*] 1");
  EXPECT_LT(stored_bytes(), bytes + 100);
  EXPECT_TRUE(get() == numbers(1, 20'001));
}

// Items of very different lengths make runs with very different counts.
TEST_F(LongJsonTest, EachItemIsFoundInUnevenRuns) {
  std::vector<std::string> items;
  for (size_t i = 0; i < 3000; ++i)
    items.push_back(i % 1000 < 60 ? '"' + std::string(150 * (i % 1000), 'a') + "\\\",]\""
                                  : std::to_string(i));
  std::string text;
  for (const std::string& item : items) text.append(text.empty() ? "[" : ",").append(item);
  put(text + "]");
  for (size_t i = 0; i < items.size(); ++i)
    ASSERT_TRUE(get("[" + std::to_string(i) + "]") == items[i]) << i;
  EXPECT_TRUE(get() == text + "]");
}

// Stored names and texts depend on these, so they must never change.
TEST(StoredTextTest, CheckVectors) {
  EXPECT_EQ(split_text(R"("1234567")", 8).text, "\1s0d5d0dd338e7fb310000000000000001");
  const SplitText array = split_text("[10,20,30]", 8);
  ASSERT_EQ(array.runs.size(), 2U);
  EXPECT_EQ(array.runs[0].value, "0,2,10,20");
  EXPECT_EQ(array.runs[1].value, "2,1,30");
  EXPECT_EQ(split_text(R"({"a\n":12})", 8).runs.at(0).value, R"(0,"a\n":12)");
  EXPECT_EQ(text_place({.id = 0x4142434445464748, .index = 0x31323334}),
            std::string(16, '\0') + '\2' + std::string(4, '\0') + "ABCDEFGH1234");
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

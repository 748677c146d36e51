// JSON. The input is taken as a text, as CBOR, and as a path into one document.
//
// Properties: simdjson and the syntax check refuse the same texts; what is parsed prints to a text that gives the
// same again; a path selects the same in the part that it has in focus.

#include <cstdint>
#include <string>

#include "storage/json/cbor_reader.h"
#include "storage/json/json_parser.h"
#include "storage/json/json_printer.h"
#include "storage/json/json_selection.h"
#include "storage/json/json_syntax.h"
#include "tests/fuzz/check.h"

namespace syntropy {
namespace {

void check_printing(const Result<JsonValue>& value) {
  if (!value.ok()) return;
  const std::string text = json_text(*value);
  const Result<JsonValue> again = parse_json(text);
  SYNTROPY_CHECK(again.ok() && are_equal(*again, *value, JsonNumbers::kByValueAndType) &&
                 json_text(*again) == text);
}

std::string selection_text(const JsonPath& path, JsonFocus focus) {
  JsonValue root = *parse_json(
      R"({"a":{"a":[1,2.5,{"a":"x","b":null}],"b":true},"b":[[0],[],{}],"c":"a+","":-1})", focus);
  const Result<JsonMatches> matches = select_json(path.segments, root);
  std::string text;
  for (const JsonValue* const match : matches.ok() ? *matches : JsonMatches())
    text += json_text(*match) + ' ';
  return text;
}

}  // namespace
}  // namespace syntropy

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace syntropy;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const Result<JsonValue> parsed = parse_json(input);
  SYNTROPY_CHECK(!parsed.ok() || input.starts_with('\xEF') || check_json_syntax(input).ok());
  SYNTROPY_CHECK(parsed.ok() || parsed.status().message().find("number") != std::string::npos ||
                 !check_json_syntax(input).ok());
  check_printing(parsed);
  check_printing(read_cbor_as_json(input));
  if (const Result<JsonPath> path = parse_json_path(input); path.ok())
    SYNTROPY_CHECK(selection_text(*path, path->focus) == selection_text(*path, {}));
  return 0;
}

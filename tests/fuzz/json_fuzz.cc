// JSON. The input is taken as a text, as CBOR, as a path into one document, and as a stored text with runs.
//
// Properties: simdjson and the syntax check refuse the same texts; what is parsed prints to a text that gives the
// same again; a text that is split into runs expands to itself; no stored text makes its reader crash or loop.

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "storage/json/cbor_reader.h"
#include "storage/json/document_elements.h"
#include "storage/json/json_parser.h"
#include "storage/json/json_printer.h"
#include "storage/json/json_selection.h"
#include "storage/json/json_syntax.h"
#include "storage/json/stored_text.h"
#include "tests/fuzz/check.h"

namespace syntropy {
namespace {

void check_splitting(const std::string& json, size_t max_bytes) {
  const SplitText split = split_text(json, max_bytes);
  std::map<std::string, std::string, std::less<>> runs;
  for (const SplitText::Run& run : split.runs) {
    SYNTROPY_CHECK(form_of_element(run.name) == ElementForm::kRun);
    SYNTROPY_CHECK(runs.emplace(run.name, run.value).second);
  }
  std::string expanded;
  const auto find_run = [&](std::string_view name) -> std::optional<std::string_view> {
    const auto found = runs.find(name);
    return found != runs.end() ? std::optional<std::string_view>(found->second) : std::nullopt;
  };
  SYNTROPY_CHECK(expand_text(split.text, {}, find_run, &expanded) && expanded == json);
}

void check_printing(const Result<JsonValue>& value) {
  if (!value.ok()) return;
  const std::string text = json_text(*value);
  const Result<JsonValue> again = parse_json(text);
  SYNTROPY_CHECK(again.ok() && are_equal(*again, *value, JsonNumbers::kByValueAndType) &&
                 json_text(*again) == text);
  for (const size_t max_bytes : {4, 48}) check_splitting(text, max_bytes);
}

void select_in_sample(const JsonPath& path) {
  JsonValue root = *parse_json(
      R"({"a":{"a":[1,2.5,{"a":"x","b":null}],"b":true},"b":[[0],[],{}],"c":"a+","":-1})");
  (void)select_json(path.segments, {&root});
}

// The first line is the text. Each further one is a run, which is found once, whatever name is asked for.
void read_as_stored_text(std::string_view input) {
  const std::string_view text = input.substr(0, input.find('\n'));
  std::string_view runs;
  const StoredText::RunFinder find_run = [&](std::string_view) -> std::optional<std::string_view> {
    if (runs.empty()) return std::nullopt;
    const std::string_view run = runs.substr(1, runs.find('\n', 1) - 1);
    runs.remove_prefix(1 + run.size());
    return run;
  };
  runs = input.substr(text.size());
  std::string expanded;
  (void)expand_text(text, {}, find_run, &expanded);
  (void)describe_document_element(text, runs);
  runs = input.substr(text.size());
  StoredText value(text, {}, find_run);
  if (shape_of_text(text) == JsonShape::kObject) (void)value.member(R"("a")");
  if (shape_of_text(text) != JsonShape::kArray || value.size() == 0) return;
  for (const uint64_t index : {value.size() / 2, uint64_t{0}, value.size() - 1})
    (void)value.item(index);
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
  if (const Result<JsonPath> path = parse_json_path(input); path.ok()) select_in_sample(*path);
  read_as_stored_text(input);
  return 0;
}

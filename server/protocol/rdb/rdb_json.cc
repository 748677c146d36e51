#include "server/protocol/rdb/rdb_json.h"

#include <optional>
#include <utility>

#include "server/protocol/rdb/rdb_string.h"
#include "storage/base/request_budget.h"
#include "storage/json/cbor_reader.h"
#include "storage/json/json_printer.h"

namespace syntropy {
namespace {

constexpr std::string_view kModuleIdLetters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
constexpr int kLetterBits = 6;
constexpr int kEncodingBits = 10;

constexpr uint64_t kEndPart = 0;
constexpr uint64_t kNumberPart = 2;
constexpr uint64_t kStringPart = 5;

constexpr uint64_t kIndexedTextEncoding = 2;
constexpr uint64_t kTextEncoding = 3;
constexpr uint64_t kCborEncoding = 4;

constexpr uint64_t json_module_id(uint64_t encoding) {
  uint64_t letters = 0;
  for (const char letter : kJsonTypeName)
    letters = letters << kLetterBits | kModuleIdLetters.find(letter);
  return letters << kEncodingBits | encoding;
}

Status ill_formed_document() { return Status::corruption("a JSON document is ill-formed"); }

Result<std::string> take_string_part(std::string_view* rest, size_t max_bytes) {
  if (take_rdb_length(rest) != kStringPart) return ill_formed_document();
  return take_rdb_string(rest, max_bytes);
}

// What an early version has kept for its search index.
bool pass_index_names(std::string_view* rest, size_t max_bytes) {
  if (take_rdb_length(rest) != kNumberPart) return false;
  const std::optional<uint64_t> has_index = take_rdb_length(rest);
  if (has_index.value_or(0) == 0) return has_index.has_value();
  const bool has_name = take_string_part(rest, max_bytes).ok();
  return has_name && take_string_part(rest, max_bytes).ok();
}

}  // namespace

std::string module_type_name(uint64_t id) {
  std::string name;
  for (int shift = 64 - kLetterBits; shift >= kEncodingBits; shift -= kLetterBits)
    name += kModuleIdLetters[(id >> shift) % kModuleIdLetters.size()];
  return name;
}

bool is_rdb_json(std::string_view body) {
  const uint64_t id = take_rdb_length(&body).value_or(0);
  return id >= json_module_id(kIndexedTextEncoding) && id <= json_module_id(kCborEncoding);
}

Result<ValueContent> read_rdb_json(std::string_view body, size_t max_bytes) {
  const std::optional<uint64_t> id = take_rdb_length(&body);
  Result<std::string> bytes = take_string_part(&body, max_bytes);
  if (!bytes.ok()) return bytes.status();
  if (id == json_module_id(kIndexedTextEncoding) && !pass_index_names(&body, max_bytes))
    return ill_formed_document();
  if (take_rdb_length(&body) != kEndPart || !body.empty()) return ill_formed_document();
  if (id != json_module_id(kCborEncoding))
    return ValueContent{ValueShape::kJson, *std::move(bytes), {}};
  RequestBudget& budget = RequestBudget::current();
  const RequestBudget::Frame tree(budget);
  const Result<JsonValue> root = read_cbor_as_json(*bytes);
  if (!root.ok()) return root.status();
  std::string text = json_text(*root);
  if (budget.is_exceeded()) return budget.status();
  return ValueContent{ValueShape::kJson, std::move(text), {}};
}

void append_rdb_json(std::string* out, std::string_view text) {
  append_rdb_length(out, json_module_id(kTextEncoding));
  append_rdb_length(out, kStringPart);
  append_rdb_string(out, text);
  append_rdb_length(out, kEndPart);
}

}  // namespace syntropy

#include "storage/json/json_parser.h"

#include <simdjson.h>

#include <optional>
#include <utility>

#include "storage/json/json_syntax.h"

namespace syntropy {
namespace {

namespace dom = simdjson::dom;

// `room`: how many more levels may follow. False: the value has more.
bool build_tree(dom::element element, size_t room, JsonValue* value);

bool build_array(dom::array items, size_t room, JsonArray* array) {
  array->reserve(items.size());
  for (const dom::element item : items) {
    if (!build_tree(item, room, &array->emplace_back())) return false;
  }
  return true;
}

bool build_object(dom::object members, size_t room, JsonObject* object) {
  object->reserve(members.size());
  for (const dom::key_value_pair member : members) {
    object->push_back({std::string(member.key), {}});
    if (!build_tree(member.value, room, &object->back().value)) return false;
  }
  merge_equal_names(object);
  return true;
}

bool build_tree(dom::element element, size_t room, JsonValue* value) {
  auto& content = value->content;
  if (element.is_string()) {
    content.emplace<std::string>(element.get_string().value_unsafe());
  } else if (element.is_array()) {
    return room > 0 &&
           build_array(element.get_array().value_unsafe(), room - 1, &content.emplace<JsonArray>());
  } else if (element.is_object()) {
    return room > 0 && build_object(element.get_object().value_unsafe(), room - 1,
                                    &content.emplace<JsonObject>());
  } else if (element.is_int64()) {
    content = element.get_int64().value_unsafe();
  } else if (element.is_uint64()) {
    content = element.get_uint64().value_unsafe();
  } else if (element.is_double()) {
    content = element.get_double().value_unsafe();
  } else if (element.is_bool()) {
    content = element.get_bool().value_unsafe();
  } else {
    content = nullptr;
  }
  return true;
}

bool build_focus(dom::element element, JsonFocus focus, size_t room, JsonValue* value) {
  if (focus.empty()) return build_tree(element, room, value);
  if (!element.is_object()) {
    value->content = nullptr;
    return true;
  }
  auto& object = value->content.emplace<JsonObject>();
  dom::element member;
  if (element.at_key(focus.front()).get(member) != simdjson::SUCCESS) return true;
  object.push_back({focus.front(), {}});
  return room > 0 && build_focus(member, focus.subspan(1), room - 1, &object.front().value);
}

std::optional<JsonValue> try_parse(std::string_view text, JsonFocus focus) {
  // A parser takes about fourteen times the size of its longest text, and keeps that memory.
  constexpr size_t kMaxKeptTextBytes = size_t{256} << 10;
  thread_local dom::parser kept;
  dom::parser own;
  dom::parser& parser = text.size() <= kMaxKeptTextBytes ? kept : own;
  dom::element root;
  JsonValue value;
  if (text.empty() || parser.parse(text.data(), text.size()).get(root) != simdjson::SUCCESS ||
      !build_focus(root, focus, kMaxJsonNesting, &value)) {
    return std::nullopt;
  }
  return value;
}

}  // namespace

Result<JsonValue> parse_json(std::string_view text, JsonFocus focus) {
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  if (std::optional<JsonValue> value = try_parse(text, focus)) return *std::move(value);
  const Result<std::string> widened = check_json_syntax(text);
  if (!widened.ok()) return widened.status();
  if (std::optional<JsonValue> value = try_parse(*widened, focus)) return *std::move(value);
  return Status::invalid_argument("the JSON text is too large to parse, or one of its numbers is");
}

bool is_utf8(std::string_view text) { return simdjson::validate_utf8(text.data(), text.size()); }

}  // namespace syntropy

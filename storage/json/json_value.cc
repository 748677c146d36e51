#include "storage/json/json_value.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <cassert>
#include <utility>

namespace syntropy {
namespace {

// So many bytes of a string take about as long to compare or print as a value.
constexpr size_t kBytesPerValue = 256;

std::vector<const JsonMember*> members_by_name(const JsonObject& object) {
  std::vector<const JsonMember*> members;
  members.reserve(object.size());
  for (const JsonMember& member : object) members.push_back(&member);
  std::ranges::sort(members, {}, &JsonMember::name);
  return members;
}

bool have_equal_members(const JsonObject& a, const JsonObject& b, uint64_t* work) {
  if (a.size() != b.size()) return false;
  *work += a.size();
  return std::ranges::equal(members_by_name(a), members_by_name(b),
                            [work](const JsonMember* of_a, const JsonMember* of_b) {
                              return of_a->name == of_b->name &&
                                     are_equal(of_a->value, of_b->value, work);
                            });
}

bool may_have_equal_names(const JsonObject& object) {
  constexpr size_t kUsualMembers = 32;
  boost::container::small_vector<size_t, kUsualMembers> hashes;
  for (const JsonMember& member : object) hashes.push_back(std::hash<std::string>()(member.name));
  std::sort(hashes.begin(), hashes.end());
  return std::adjacent_find(hashes.begin(), hashes.end()) != hashes.end();
}

}  // namespace

std::string_view json_type_name(const JsonValue& value) {
  switch (value.type()) {
    case JsonType::kNone:
    case JsonType::kNull:
      break;
    case JsonType::kBoolean:
      return "boolean";
    case JsonType::kInteger:
    case JsonType::kUnsigned:
      return "integer";
    case JsonType::kDouble:
      return "number";
    case JsonType::kString:
      return "string";
    case JsonType::kArray:
      return "array";
    case JsonType::kObject:
      return "object";
  }
  return "null";
}

long double json_number(const JsonValue& value) {
  assert(value.is_number());
  if (const auto* const integer = value.as<int64_t>()) return static_cast<long double>(*integer);
  if (const auto* const large = value.as<uint64_t>()) return static_cast<long double>(*large);
  return *value.as<double>();
}

JsonValue json_unsigned(uint64_t number) {
  return std::in_range<int64_t>(number) ? JsonValue{static_cast<int64_t>(number)}
                                        : JsonValue{number};
}

size_t json_nesting(const JsonValue& value) {
  if (value.type() != JsonType::kArray && value.type() != JsonType::kObject) return 0;
  size_t inner = 0;
  for_each_child(value,
                 [&](const JsonValue& child) { inner = std::max(inner, json_nesting(child)); });
  return inner + 1;
}

uint64_t count_json_values(const JsonValue& value) {
  const auto* const text = value.as<std::string>();
  uint64_t count = 1 + (text != nullptr ? text->size() / kBytesPerValue : 0);
  for_each_child(value, [&](const JsonValue& child) { count += count_json_values(child); });
  return count;
}

bool are_equal(const JsonValue& a, const JsonValue& b, uint64_t* work) {
  ++*work;
  if (a.type() != b.type()) return false;
  switch (a.type()) {
    case JsonType::kNone:
    case JsonType::kNull:
      break;
    case JsonType::kBoolean:
      return *a.as<bool>() == *b.as<bool>();
    case JsonType::kInteger:
    case JsonType::kUnsigned:
    case JsonType::kDouble:
      return json_number(a) == json_number(b);
    case JsonType::kString:
      *work += a.as<std::string>()->size() / kBytesPerValue;
      return *a.as<std::string>() == *b.as<std::string>();
    case JsonType::kArray:
      return std::ranges::equal(*a.as<JsonArray>(), *b.as<JsonArray>(),
                                [work](const JsonValue& of_a, const JsonValue& of_b) {
                                  return are_equal(of_a, of_b, work);
                                });
    case JsonType::kObject:
      return have_equal_members(*a.as<JsonObject>(), *b.as<JsonObject>(), work);
  }
  return true;
}

void drop_absent_children(JsonValue* container) {
  if (auto* const array = container->as<JsonArray>())
    std::erase_if(*array, [](const JsonValue& item) { return item.is_none(); });
  if (auto* const object = container->as<JsonObject>())
    std::erase_if(*object, [](const JsonMember& member) { return member.value.is_none(); });
}

void merge_equal_names(JsonObject* object) {
  if (!may_have_equal_names(*object)) return;
  MemberIndex index(*object);
  for (JsonMember& member : *object) {
    JsonMember& first = (*object)[index.find(member.name).value()];
    if (&first != &member) first.value = std::exchange(member.value, {});
  }
  std::erase_if(*object, [](const JsonMember& member) { return member.value.is_none(); });
}

std::optional<size_t> MemberIndex::find(std::string_view name) {
  constexpr size_t kMaxScans = 16;  // cost about as much as the table
  if (++scans_ <= kMaxScans) {
    const auto found = std::ranges::find(object_, name, &JsonMember::name);
    if (found == object_.end()) return std::nullopt;
    return static_cast<size_t>(found - object_.begin());
  }
  if (positions_.empty()) {
    for (size_t i = 0; i < object_.size(); ++i) positions_.emplace(object_[i].name, i);
  }
  const auto found = positions_.find(name);
  return found == positions_.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace syntropy

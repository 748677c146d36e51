#include "storage/json/json_value.h"

#include <algorithm>
#include <bit>
#include <boost/container/small_vector.hpp>
#include <cassert>
#include <utility>

#include "storage/base/request_budget.h"

namespace syntropy {
namespace {

// What the allocator may add to a block.
constexpr size_t kJsonBlockSlack = 16;

struct TreeSize {
  uint64_t values = 0;
  uint64_t bytes = 0;  // that they have allocated
};

void add_tree_size(const JsonValue& value, TreeSize* size) {
  ++size->values;
  if (const auto* const text = value.as<std::string>()) {
    size->bytes += json_string_memory(*text);
  } else if (const auto* const array = value.as<JsonArray>()) {
    size->bytes += json_container_memory(array->size(), sizeof(JsonValue));
  } else if (const auto* const object = value.as<JsonObject>()) {
    size->bytes += json_container_memory(object->size(), sizeof(JsonMember));
    for (const JsonMember& member : *object) size->bytes += json_string_memory(member.name);
  }
  for_each_child(value, [size](const JsonValue& child) { add_tree_size(child, size); });
}

std::vector<const JsonMember*> members_by_name(const JsonObject& object) {
  std::vector<const JsonMember*> members;
  members.reserve(object.size());
  for (const JsonMember& member : object) members.push_back(&member);
  std::ranges::sort(members, {}, &JsonMember::name);
  return members;
}

bool have_equal_members(const JsonObject& a, const JsonObject& b, JsonNumbers numbers) {
  if (a.size() != b.size()) return false;
  // A sort compares each name about so many times.
  const auto comparisons = static_cast<uint64_t>(std::bit_width(a.size()));
  uint64_t steps = a.size();
  for (const JsonObject* const object : {&a, &b}) {
    for (const JsonMember& member : *object)
      steps += member.name.size() / RequestBudget::kBytesPerStep;
  }
  return RequestBudget::current().take_steps(steps * comparisons) &&
         std::ranges::equal(members_by_name(a), members_by_name(b),
                            [numbers](const JsonMember* of_a, const JsonMember* of_b) {
                              return of_a->name == of_b->name &&
                                     are_equal(of_a->value, of_b->value, numbers);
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

std::optional<JsonInteger> json_integer(const JsonValue& value) {
  if (const auto* const integer = value.as<int64_t>()) return *integer;
  if (const auto* const large = value.as<uint64_t>()) return *large;
  return std::nullopt;
}

JsonValue json_of_integer(JsonInteger number) {
  if (number < INT64_MIN || number > UINT64_MAX) return {};
  return number < 0 ? JsonValue{static_cast<int64_t>(number)}
                    : json_unsigned(static_cast<uint64_t>(number));
}

size_t json_nesting(const JsonValue& value) {
  if (value.type() != JsonType::kArray && value.type() != JsonType::kObject) return 0;
  size_t inner = 0;
  for_each_child(value,
                 [&](const JsonValue& child) { inner = std::max(inner, json_nesting(child)); });
  return inner + 1;
}

size_t json_string_memory(std::string_view text) {
  return text.size() > std::string().capacity() ? text.size() + kJsonBlockSlack : 0;
}

size_t json_container_memory(size_t count, size_t bytes_each) {
  return count > 0 ? (count * bytes_each) + kJsonBlockSlack : 0;
}

bool afford_copies(const JsonValue& value, uint64_t copies) {
  TreeSize size;
  add_tree_size(value, &size);
  const auto times_copies = [copies](uint64_t each) {
    return std::min(each, RequestBudget::kUnlimited / std::max<uint64_t>(copies, 1)) * copies;
  };
  RequestBudget& budget = RequestBudget::current();
  return budget.take_bytes(times_copies(size.bytes)) &&
         budget.take_pass(times_copies(size.bytes)) && budget.take_steps(times_copies(size.values));
}

bool are_equal(const JsonValue& a, const JsonValue& b, JsonNumbers numbers) {
  RequestBudget& budget = RequestBudget::current();
  if (!budget.take_steps(1)) return false;
  const bool may_mix_types = numbers == JsonNumbers::kByValue && a.is_number() && b.is_number();
  if (a.type() != b.type() && !may_mix_types) return false;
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
    case JsonType::kString: {
      const std::string& text = *a.as<std::string>();
      return text.size() == b.as<std::string>()->size() && budget.take_pass(text.size()) &&
             text == *b.as<std::string>();
    }
    case JsonType::kArray:
      return std::ranges::equal(*a.as<JsonArray>(), *b.as<JsonArray>(),
                                [numbers](const JsonValue& of_a, const JsonValue& of_b) {
                                  return are_equal(of_a, of_b, numbers);
                                });
    case JsonType::kObject:
      return have_equal_members(*a.as<JsonObject>(), *b.as<JsonObject>(), numbers);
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

// JsonValue: a JSON value as a tree. Objects keep the order of their members.
//
// Invariants
//   1. Strings and names are UTF-8, numbers are finite, and no object has a name twice.
//   2. A uint64_t is above INT64_MAX.
//   3. A value that a parser gives is nested at most kMaxJsonNesting deep. So recursion is safe.
//
// Thread safety: values, and functions of the caller's data.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <variant>
#include <vector>

namespace syntropy {

/// How many arrays and objects may enclose each other.
inline constexpr size_t kMaxJsonNesting = 128;

/// In the order of JsonValue's alternatives. kNone is no JSON: it stands for a member or an item that
/// is absent.
enum class JsonType : uint8_t {
  kNone,
  kNull,
  kBoolean,
  kInteger,
  kUnsigned,
  kDouble,
  kString,
  kArray,
  kObject,
};

struct JsonValue;
struct JsonMember;
using JsonArray = std::vector<JsonValue>;
using JsonObject = std::vector<JsonMember>;

struct JsonValue {
  std::variant<std::monostate, std::nullptr_t, bool, int64_t, uint64_t, double, std::string,
               JsonArray, JsonObject>
      content;

  JsonType type() const { return static_cast<JsonType>(content.index()); }
  bool is_none() const { return type() == JsonType::kNone; }
  bool is_number() const { return type() >= JsonType::kInteger && type() <= JsonType::kDouble; }

  /// Null if the value is of another type.
  template <class T>
  T* as() {
    return std::get_if<T>(&content);
  }
  template <class T>
  const T* as() const {
    return std::get_if<T>(&content);
  }
};

struct JsonMember {
  std::string name;
  JsonValue value;
};

/// Calls `visit` with each item of an array, or with the value of each member of an object.
template <class Value, class Visit>
void for_each_child(Value& value, const Visit& visit) {
  if (auto* const array = value.template as<JsonArray>()) {
    for (auto& item : *array) visit(item);
  } else if (auto* const object = value.template as<JsonObject>()) {
    for (auto& member : *object) visit(member.value);
  }
}

/// As JSON.TYPE answers: "integer", "number", "object" and so on.
std::string_view json_type_name(const JsonValue& value);
/// Of a value that is_number(). It holds each integer exactly.
long double json_number(const JsonValue& value);
JsonValue json_unsigned(uint64_t number);

/// Holds each integer of a document, and the sum of two.
__extension__ using JsonInteger = __int128;
/// Unset: the value is no integer.
std::optional<JsonInteger> json_integer(const JsonValue& value);
/// JsonType::kNone: the number is below -2^63 or above 2^64 - 1.
JsonValue json_of_integer(JsonInteger number);

/// 0 for a value that is neither an array nor an object.
size_t json_nesting(const JsonValue& value);
/// Takes the memory and the work for so many copies of `value` from the current RequestBudget. False: the
/// budget is exceeded.
bool afford_copies(const JsonValue& value, uint64_t copies);
/// The bytes that a string with such a text allocates.
size_t json_string_memory(std::string_view text);
/// The bytes that an array or an object allocates for so many items or members of `bytes_each`.
size_t json_container_memory(size_t count, size_t bytes_each);

/// Whether 1 equals 1.0.
enum class JsonNumbers : uint8_t { kByValue, kByValueAndType };
/// The order of members doesn't count. Its work is taken from the current RequestBudget, and it returns false
/// if the budget is exceeded.
bool are_equal(const JsonValue& a, const JsonValue& b, JsonNumbers numbers);

/// Erases the items or members of `container` that are kNone.
void drop_absent_children(JsonValue* container);
/// Restores invariant 1 of a parsed object. Of equal names, the first place and the last value stay.
void merge_equal_names(JsonObject* object);

/// Finds members by name, in constant time if there are many lookups.
class MemberIndex {
 public:
  /// `object` must outlive this. Only its values may change meanwhile.
  explicit MemberIndex(const JsonObject& object) : object_(object) {}

  /// The member's position. Unset: there is none.
  std::optional<size_t> find(std::string_view name);

 private:
  const JsonObject& object_;
  size_t scans_ = 0;
  std::unordered_map<std::string_view, size_t> positions_;  // filled after some scans
};

}  // namespace syntropy

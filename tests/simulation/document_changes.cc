#include "tests/simulation/document_changes.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "storage/json/json_printer.h"

namespace syntropy::testing {
namespace {

using ValueChange = std::function<JsonEdit(JsonValue&)>;
using MemberNames = std::vector<std::string>;

// Gives the parent a member of JsonType::kNone if it lacks the last name. Null: there is no such parent.
JsonValue* place_in(JsonValue& root, const MemberNames& names) {
  JsonValue* value = &root;
  for (const std::string& name : names) {
    auto* const object = value->as<JsonObject>();
    if (object == nullptr) return nullptr;
    const auto found = std::ranges::find(*object, name, &JsonMember::name);
    if (found == object->end() && &name != &names.back()) return nullptr;
    value =
        found != object->end() ? &found->value : &object->emplace_back(JsonMember{name, {}}).value;
  }
  return value;
}

void change_member(Tick& tick, const std::string& key, const MemberNames& names,
                   const ValueChange& change) {
  const std::optional<StoredValue> stored = find_value(tick, 0, key);
  if (!stored) return;
  DocumentReader reader(tick, *stored);
  JsonValue root = reader.read(names);
  if (JsonValue* const place = place_in(root, names)) {
    (void)DocumentEditor(tick, 0, key, reader, SIZE_MAX / 2)
        .edit(root, {place}, [&](size_t, JsonValue& value) { return change(value); });
  }
}

ValueChange assigning(const JsonValue& value) {
  return [value](JsonValue& place) {
    const bool is_noop = place.is_none() && value.is_none();
    place = value;
    return is_noop ? JsonEdit() : JsonEdit{JsonEdit::Kind::kSet};
  };
}

// Appends to an array, or adds to an integer.
ValueChange growing(const JsonValue& by) {
  return [by](JsonValue& place) {
    if (auto* const array = place.as<JsonArray>()) {
      array->push_back(by);
      return JsonEdit{JsonEdit::Kind::kAppend, 1};
    }
    if (place.type() != JsonType::kInteger) return JsonEdit();
    *place.as<int64_t>() += *by.as<int64_t>();
    return JsonEdit{JsonEdit::Kind::kIncrement, *by.as<int64_t>()};
  };
}

JsonEdit pop_item(JsonValue& place) {
  auto* const array = place.as<JsonArray>();
  if (array == nullptr || array->empty()) return {};
  array->erase(array->begin());
  return {JsonEdit::Kind::kSet};
}

// put_document() would clear the key by time, unless it has histories.
void make_if_absent(Tick& tick, const std::string& key) {
  if (tick.get(0, key)) return;
  const std::string name = element_name({}, ElementForm::kSet);
  const std::string value = begin_set_element(0) + "{}";
  ElementChange root{.name = name, .value = value};
  tick.change_elements(0, key, RowKind::kJson, {&root, 1});
}

void grow_member(Tick& tick, const std::string& key, const std::string& name,
                 const JsonValue& empty, const JsonValue& by) {
  make_if_absent(tick, key);
  change_member(tick, key, {name}, [&](JsonValue& place) {
    return place.is_none() ? assigning(empty)(place) : JsonEdit();
  });
  change_member(tick, key, {name}, growing(by));
}

std::string any_member_name(Random& random) { return {static_cast<char>('a' + random.below(3))}; }

JsonValue any_json_value(Random& random, size_t depth) {
  const auto number = static_cast<int64_t>(random.below(100));
  switch (random.below(depth < 2 ? 5 : 3)) {
    case 0:
      return {number};
    case 1:
      return {JsonArray{JsonValue{number}}};
    case 2:
      return {std::string(static_cast<size_t>(number), 's')};
    default:
      JsonObject object;
      for (uint64_t left = random.below(4); left > 0; --left)
        object.push_back({any_member_name(random), any_json_value(random, depth + 1)});
      merge_equal_names(&object);
      return {std::move(object)};
  }
}

void drop_absent_members(JsonValue& value) {
  drop_absent_children(&value);
  for_each_child(value, drop_absent_members);
}

}  // namespace

std::optional<JsonValue> read_document(Tick& tick, const std::string& key) {
  const std::optional<StoredValue> stored = find_value(tick, 0, key);
  if (!stored || stored->row.kind != RowKind::kJson) return std::nullopt;
  return DocumentReader(tick, *stored).read();
}

void set_member(Tick& tick, const std::string& key, const std::string& name, JsonValue value) {
  make_if_absent(tick, key);
  change_member(tick, key, {name}, assigning(value));
}

void append_item(Tick& tick, const std::string& key, const std::string& name, JsonValue item) {
  grow_member(tick, key, name, {JsonArray()}, item);
}

void add_to_member(Tick& tick, const std::string& key, const std::string& name, int64_t delta) {
  grow_member(tick, key, name, {int64_t{0}}, {delta});
}

std::string change_document_at_random(Tick& tick, const std::string& key, Random& random) {
  std::optional<JsonValue> plain = read_document(tick, key);
  if (!plain || plain->type() != JsonType::kObject || random.one_in(40)) {
    put_document(tick, 0, key, {JsonObject{{"a", any_json_value(random, 0)}}}, 0);
    return {};
  }
  MemberNames names(1 + random.below(5) / 2);
  for (std::string& name : names) name = any_member_name(random);
  const uint64_t choice = random.below(8);
  const ValueChange change = choice < 2    ? assigning(any_json_value(random, names.size()))
                             : choice == 2 ? assigning({})
                             : choice == 3 ? pop_item
                                           : growing({static_cast<int64_t>(1 + random.below(9))});
  const std::string before = json_text(*plain);
  if (JsonValue* const place = place_in(*plain, names)) change(*place);
  drop_absent_members(*plain);
  change_member(tick, key, names, change);
  const std::string found = json_text(read_document(tick, key).value_or(JsonValue{nullptr}));
  if (!tick.error().ok() || found == json_text(*plain)) return {};
  return "a change of " + key + " has made " + found + " of " + before + ", and not " +
         json_text(*plain);
}

}  // namespace syntropy::testing

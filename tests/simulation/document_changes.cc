#include "tests/simulation/document_changes.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "storage/json/json_printer.h"

namespace syntropy::testing {
namespace {

// Changes a value, or says how an array of `size` items is to change.
using ValueChange = std::function<JsonEdit(JsonValue& value, uint64_t size)>;

JsonPath parent_of(JsonPath path) {
  path.segments.pop_back();
  return path;
}

// Gives the parent a member of JsonType::kNone if the path ends with a name that it lacks.
JsonMatches places_of(const JsonPath& path,
                      const std::function<JsonMatches(const JsonPath&)>& select) {
  JsonMatches found = select(path);
  if (!found.empty() || !is_singular(path.segments) ||
      !path.segments.back().is_only(JsonSelector::Kind::kName))
    return found;
  for (JsonValue* const parent : select(parent_of(path))) {
    if (auto* const object = parent->as<JsonObject>())
      found.push_back(&object->emplace_back(path.segments.back().selectors.front().name).value);
  }
  return found;
}

void change_stored(Tick& tick, const std::string& key, const JsonPath& path,
                   const ValueChange& change) {
  const std::optional<StoredValue> stored = find_value(tick, 0, key);
  if (!stored) return;
  DocumentReader reader(tick, *stored, /*will_edit=*/true);
  const JsonMatches places = places_of(path, [&](const JsonPath& wanted) {
    const Result<JsonMatches> found = reader.select(wanted, DocumentReader::Extent::kSurface);
    return found.ok() ? *found : JsonMatches();
  });
  (void)DocumentEditor(reader, 0, key, SIZE_MAX / 2).edit(places, [&](size_t, JsonValue& value) {
    return change(value, value.type() == JsonType::kArray ? reader.size_of(value) : 0);
  });
}

void drop_absent_members(JsonValue& value) {
  drop_absent_children(&value);
  for_each_child(value, drop_absent_members);
}

void change_tree(JsonValue& root, const JsonPath& path, const ValueChange& change) {
  const auto select = [&](const JsonPath& wanted) {
    return *select_json(wanted.segments, {&root});
  };
  for (JsonValue* const place : places_of(path, select)) {
    const JsonEdit edit =
        change(*place, place->type() == JsonType::kArray ? place->as<JsonArray>()->size() : 0);
    auto* const array = place->as<JsonArray>();
    const auto at = [array](uint64_t index) {
      return array->begin() + static_cast<ptrdiff_t>(index);
    };
    if (edit.kind == JsonEdit::Kind::kInsert)
      array->insert_range(at(edit.range.from), *edit.items->as<JsonArray>());
    if (edit.kind == JsonEdit::Kind::kRemove) array->erase(at(edit.range.from), at(edit.range.to));
    if (edit.kind == JsonEdit::Kind::kKeep)
      *array = JsonArray(at(edit.range.from), at(edit.range.to));
  }
  drop_absent_members(root);
}

ValueChange assigning(const JsonValue& value) {
  return [value](JsonValue& place, uint64_t) {
    const bool is_noop = place.is_none() && value.is_none();
    place = value;
    return is_noop ? JsonEdit() : JsonEdit{JsonEdit::Kind::kSet};
  };
}

// Inserts `items` into an array, at `index` modulo its places; unset: at its end. Or adds `delta` to an integer.
ValueChange growing(JsonArray items, int64_t delta, std::optional<uint64_t> index = {}) {
  return [all = JsonValue{std::move(items)}, delta, index](JsonValue& place, uint64_t size) {
    const uint64_t at = index.value_or(size) % (size + 1);
    if (place.type() == JsonType::kArray)
      return JsonEdit{.kind = JsonEdit::Kind::kInsert, .range = {at, at}, .items = &all};
    if (place.type() != JsonType::kInteger) return JsonEdit();
    *place.as<int64_t>() += delta;
    return JsonEdit{JsonEdit::Kind::kIncrement, delta};
  };
}

// Removes the item at `index` modulo the size, or trims the array by one item at each end.
ValueChange shrinking(uint64_t index, bool trims) {
  return [index, trims](JsonValue&, uint64_t size) {
    if (size == 0) return JsonEdit();
    if (trims && size > 1) return JsonEdit{.kind = JsonEdit::Kind::kKeep, .range = {1, size - 1}};
    return JsonEdit{.kind = JsonEdit::Kind::kRemove, .range = {index % size, (index % size) + 1}};
  };
}

JsonPath path_of_member(const std::string& name) {
  std::string path = "$";
  append_json_member(&path, name);
  return *parse_json_path(path);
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
                 const JsonValue& empty, const ValueChange& growth) {
  make_if_absent(tick, key);
  change_stored(tick, key, path_of_member(name), [&](JsonValue& place, uint64_t size) {
    return place.is_none() ? assigning(empty)(place, size) : JsonEdit();
  });
  change_stored(tick, key, path_of_member(name), growth);
}

std::string any_member_name(Random& random) { return {static_cast<char>('a' + random.below(3))}; }

// Now and then a string is long enough for runs under the default limits, or several are together.
JsonValue any_json_value(Random& random, size_t depth) {
  const auto number = static_cast<int64_t>(random.below(100));
  switch (random.below(depth < 3 ? 6 : 2)) {
    case 0:
      return {number};
    case 1:
      return {std::string(static_cast<size_t>(random.one_in(12) ? 100 * number : number), 's')};
    case 2:
    case 3: {
      JsonArray array;
      for (uint64_t left = random.below(6); left > 0; --left)
        array.push_back(any_json_value(random, depth + 1));
      return {std::move(array)};
    }
    default:
      JsonObject object;
      for (uint64_t left = random.below(4); left > 0; --left)
        object.push_back({any_member_name(random), any_json_value(random, depth + 1)});
      merge_equal_names(&object);
      return {std::move(object)};
  }
}

// Most paths lead to a value of the document. No match lies within another one.
std::string any_path(Random& random, JsonValue& root) {
  std::string path = "$";
  const JsonValue* value = &root;
  do {
    const auto* const array = value->as<JsonArray>();
    if (random.one_in(12)) {
      path += array != nullptr && random.one_in(2) ? "[1:3]" : "[*]";
    } else if (array != nullptr) {
      const uint64_t index = random.below(array->size() + 1);
      path += "[" + std::to_string(index) + "]";
    } else {
      path += "." + any_member_name(random);
    }
    const JsonMatches found = *select_json(parse_json_path(path)->segments, {&root});
    value = found.empty() ? nullptr : found.front();
  } while (value != nullptr && value->type() >= JsonType::kArray && !random.one_in(3));
  return path;
}

ValueChange any_change(Random& random, size_t depth) {
  const uint64_t choice = random.below(10);
  if (choice < 2) return assigning(any_json_value(random, depth));
  if (choice == 2) return assigning({});
  const uint64_t index = random.below(100);
  if (choice < 5) return shrinking(index, /*trims=*/random.one_in(4));
  JsonArray items;
  for (uint64_t left = 1 + random.below(2); left > 0; --left)
    items.push_back(any_json_value(random, depth + 1));
  const auto delta = static_cast<int64_t>(1 + random.below(9));
  return growing(std::move(items), delta, choice < 8 ? std::optional(index) : std::nullopt);
}

}  // namespace

std::optional<JsonValue> read_document(Tick& tick, const std::string& key) {
  const std::optional<StoredValue> stored = find_value(tick, 0, key);
  if (!stored || stored->row.kind != RowKind::kJson) return std::nullopt;
  return DocumentReader(tick, *stored).read();
}

void set_member(Tick& tick, const std::string& key, const std::string& name, JsonValue value) {
  make_if_absent(tick, key);
  change_stored(tick, key, path_of_member(name), assigning(value));
}

void append_item(Tick& tick, const std::string& key, const std::string& name, JsonValue item) {
  grow_member(tick, key, name, {JsonArray()}, growing({std::move(item)}, 0));
}

void add_to_member(Tick& tick, const std::string& key, const std::string& name, int64_t delta) {
  grow_member(tick, key, name, {int64_t{0}}, growing({{delta}}, delta));
}

void set_at_path(Tick& tick, const std::string& key, std::string_view path,
                 const JsonValue& value) {
  change_stored(tick, key, *parse_json_path(path), assigning(value));
}

void grow_at_path(Tick& tick, const std::string& key, std::string_view path, int64_t number,
                  std::optional<uint64_t> index) {
  change_stored(tick, key, *parse_json_path(path), growing({{number}}, number, index));
}

std::string change_document_at_random(Tick& tick, const std::string& key, Random& random) {
  std::optional<JsonValue> plain = read_document(tick, key);
  if (!tick.error().ok()) return {};
  if (!plain || plain->type() != JsonType::kObject || random.one_in(40)) {
    put_document(tick, 0, key, {JsonObject{{"a", any_json_value(random, 0)}}}, 0);
    return {};
  }
  const JsonPath path = *parse_json_path(any_path(random, *plain));
  const ValueChange change = any_change(random, path.segments.size());
  const std::string before = json_text(*plain);
  change_tree(*plain, path, change);
  change_stored(tick, key, path, change);
  const std::string found = json_text(read_document(tick, key).value_or(JsonValue{nullptr}));
  if (!tick.error().ok() || found == json_text(*plain)) return {};
  return "a change of " + path.text + " in " + key + " has made " + found + " of " + before +
         ", and not " + json_text(*plain);
}

}  // namespace syntropy::testing

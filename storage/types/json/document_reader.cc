#include "storage/types/json/document_reader.h"

#include <algorithm>
#include <utility>

#include "storage/json/json_printer.h"
#include "storage/row/counter.h"

namespace syntropy {
namespace {

// Takes the first elements off `elements`, as long as their names are below `end`.
std::span<const NamedValue> take_below(std::span<const NamedValue>* elements,
                                       const std::string& end) {
  const auto count = static_cast<size_t>(
      std::ranges::lower_bound(*elements, end, {}, &NamedValue::name) - elements->begin());
  return std::exchange(*elements, elements->subspan(count)).first(count);
}

}  // namespace

JsonValue DocumentReader::read(JsonFocus focus, Items items) {
  path_.clear();
  unread_items_ = 0;
  contests_.clear();
  full_sums_.clear();
  sets_.clear();
  JsonValue root;
  JsonValue* parent = nullptr;
  JsonValue* value = &root;
  size_t base = 0;
  size_t depth = 0;
  for (; depth < focus.size(); ++depth) {
    const RankRange assignments = ranks_of(path_, ElementForm::kDeletion, ElementForm::kSum);
    apply_assignments(value, copy(assignments), focus.subspan(depth), &base);
    auto* const object = value->as<JsonObject>();
    // Only all of its elements tell whether a contested value is an object.
    const ElementForm fitting = object != nullptr ? ElementForm::kMember : ElementForm::kEnd;
    if (ranks_of(path_, ElementForm::kSum, fitting).size() != 0) return read(focus.first(depth));
    if (object == nullptr) break;
    if (object->empty()) object->push_back({focus[depth], {}});
    parent = std::exchange(value, &object->front().value);
    append_member_step(&path_, focus[depth]);
  }
  if (depth == focus.size() && !read_focused(value, items, base)) return read(focus);
  if (parent != nullptr) drop_absent_children(parent);
  // Only deletions are left, which another site has made while this one deleted the key.
  if (root.is_none()) root.content.emplace<JsonObject>();
  return root;
}

// False: the items have been left out, and are needed.
bool DocumentReader::read_focused(JsonValue* value, Items items, size_t base) {
  RankRange ranks = ranks_of(path_, ElementForm::kDeletion, ElementForm::kEnd);
  if (items == Items::kCounted) {
    const RankRange appended = ranks_of(path_, ElementForm::kItem, ElementForm::kMember);
    if (appended.to != ranks.to) return false;
    unread_items_ = appended.size();
    ranks.to = appended.from;
  }
  apply_elements(value, copy(ranks), base, 0);
  return unread_items_ == 0 || (value->type() == JsonType::kArray && !contest_at(path_));
}

std::string DocumentReader::text() {
  const std::optional<std::string_view> root =
      elements_.size() == 1 ? elements_.find(element_name({}, ElementForm::kSet)) : std::nullopt;
  if (!root) return json_text(read());
  const std::string_view whole = decode_set_element(*root).text;
  if (!allow_parsing(whole) || !budget_.take_bytes(whole.size())) return "null";
  if (!check_json(whole).ok()) fail();
  return std::string(whole);
}

// Any element but a deletion makes its member show, whichever type wins there. If the other members have only
// deletions, those members show that are in the root's text and have no deletion.
bool DocumentReader::has_member_beside(std::string_view member) {
  std::string own;
  append_member_step(&own, member);
  const RankRange all = ranks_of({}, ElementForm::kMember, ElementForm::kEnd);
  const RankRange excluded = ranks_of(own, ElementForm::kDeletion, ElementForm::kEnd);
  std::set<std::string, std::less<>> deleted;
  bool is_found = false;
  const auto look_at = [&](std::string_view name, std::string_view) {
    is_found = form_of_element(name) != ElementForm::kDeletion;
    const std::optional<std::string_view> first_step = take_member_step(&name);
    if (first_step && !name.starts_with(static_cast<char>(ElementForm::kMember)))
      deleted.emplace(*first_step);
    return !is_found && afford_element(first_step.value_or("").size());
  };
  // In short ranges, because a walk announces its whole range as work.
  constexpr uint64_t kBatch = 64;
  for (const RankRange range : {RankRange{all.from, excluded.from}, {excluded.to, all.to}}) {
    for (uint64_t done = 0; done < range.size() && !is_found && !budget_.is_exceeded();
         done += kBatch)
      elements_.walk_names(range.part(done, kBatch), look_at);
  }
  const std::optional<std::string_view> root =
      is_found ? std::nullopt : elements_.find(element_name({}, ElementForm::kSet));
  if (!root) return is_found;
  const Result<bool> is_in_text = has_json_member(
      decode_set_element(*root).text,
      [&](std::string_view name) { return name != member && !deleted.contains(name); });
  return !is_in_text.ok() || *is_in_text;
}

const DocumentReader::SetFacts* DocumentReader::set_at(std::string_view path) const {
  const auto found = sets_.find(path);
  return found == sets_.end() ? nullptr : &found->second;
}

std::optional<DocumentReader::Contest> DocumentReader::contest_at(std::string_view path) const {
  const auto found = contests_.find(path);
  return found == contests_.end() ? std::nullopt : std::optional(found->second);
}

// `elements`: all at or below path_. Returns when the member was added; 0: it keeps its place.
HlcStamp DocumentReader::apply_elements(JsonValue* value, Elements elements, size_t base,
                                        size_t depth) {
  const Elements assignments = take_below(&elements, element_name(path_, ElementForm::kSum));
  const HlcStamp born = apply_assignments(value, assignments, {}, &base);
  if (elements.empty()) return born;
  const Additions additions = {take_below(&elements, element_name(path_, ElementForm::kItem)),
                               take_below(&elements, element_name(path_, ElementForm::kMember)),
                               elements};
  const bool all_fit = (additions.sum.empty() || value->is_number()) &&
                       (additions.items.empty() || value->type() == JsonType::kArray) &&
                       (additions.members.empty() || value->type() == JsonType::kObject);
  if (!all_fit) settle_contest(value, additions, base);
  if (value->is_number() && !additions.sum.empty()) apply_sum(value);
  if (auto* const array = value->as<JsonArray>()) {
    for (const NamedValue& item : additions.items) array->push_back(parse(item.value));
  }
  if (value->type() == JsonType::kObject) apply_members(value, additions.members, base, depth);
  return born;
}

// Rule 1. A set beside a deletion is one that the deletion has not seen, so it stays.
HlcStamp DocumentReader::apply_assignments(JsonValue* value, Elements assignments, JsonFocus focus,
                                           size_t* base) {
  if (assignments.empty()) return 0;
  const bool hides_parent = !std::exchange(*value, {}).is_none();
  if (assignments.back().name != element_name(path_, ElementForm::kSet)) return 0;
  const SetElement set = decode_set_element(assignments.back().value);
  *value = parse(set.text, focus);
  *base = path_.size();
  sets_[path_] = {set.born, hides_parent};
  return set.born;
}

// Rule 3. A deletion has no type, so it loses against any addition that it has not seen.
void DocumentReader::settle_contest(JsonValue* value, const Additions& additions, size_t base) {
  HlcStamp latest =
      value->is_none() ? 0 : stamp_of(element_name(path_.substr(0, base), ElementForm::kSet));
  JsonValue winner;  // none: the value's own type
  const auto compete = [&](Elements elements, bool fits, JsonValue empty) {
    const HlcStamp stamp = latest_write(elements);
    if (stamp <= latest) return;
    latest = stamp;
    winner = fits ? JsonValue() : std::move(empty);
  };
  compete(additions.sum, value->is_number(), {int64_t{0}});
  compete(additions.items, value->type() == JsonType::kArray, {JsonArray()});
  compete(additions.members, value->type() == JsonType::kObject, {JsonObject()});
  contests_[path_] = winner.is_none() ? Contest::kOwnValue : Contest::kAdditions;
  if (!winner.is_none()) *value = std::move(winner);
}

void DocumentReader::apply_sum(JsonValue* number) {
  const std::optional<RowView> row =
      CollectionReader(tick_, value_).find(element_name(path_, ElementForm::kSum));
  if (!row) return fail();
  const Result<int64_t> exact = counter_value_saturated(*row);
  // The increments of several sites may add up to more than 64 bits.
  const int64_t extreme = row->payload.starts_with('-') ? INT64_MIN : INT64_MAX;
  const int64_t sum = exact.ok() ? *exact : extreme;
  bool overflows = false;
  if (const std::optional<JsonInteger> integer = json_integer(*number)) {
    // An increment that takes a number beyond INT64_MAX is written as a set. So only the increments of
    // several sites come to an end of the number's type.
    const JsonInteger highest = number->type() == JsonType::kUnsigned ? UINT64_MAX : INT64_MAX;
    const JsonInteger total = std::clamp<JsonInteger>(*integer + sum, INT64_MIN, highest);
    overflows = total != *integer + sum;
    *number = json_of_integer(total);
  } else {
    number->content = static_cast<double>(json_number(*number) + static_cast<long double>(sum));
  }
  if (overflows || sum >= kMaxJsonSum || sum <= -kMaxJsonSum) full_sums_.insert(path_);
}

void DocumentReader::apply_members(JsonValue* object, Elements elements, size_t base,
                                   size_t depth) {
  JsonObject& members = *object->as<JsonObject>();
  MemberIndex index(members);
  std::vector<std::pair<HlcStamp, JsonMember>> added;
  const size_t path_bytes = path_.size();
  while (!elements.empty()) {
    std::string_view rest = std::string_view(elements.front().name).substr(path_bytes);
    const std::optional<std::string_view> name = take_member_step(&rest);
    if (!name || depth == kMaxJsonNesting || !form_of_element(rest)) return fail();
    append_member_step(&path_, *name);
    const std::optional<size_t> position = index.find(*name);
    JsonValue value = position ? std::exchange(members[*position].value, {}) : JsonValue();
    const Elements own = take_below(&elements, element_name(path_, ElementForm::kEnd));
    const HlcStamp born = apply_elements(&value, own, base, depth + 1);
    path_.resize(path_bytes);
    if (position && born == 0) {
      members[*position].value = std::move(value);
    } else {
      added.emplace_back(born, JsonMember{std::string(*name), std::move(value)});
    }
  }
  std::ranges::stable_sort(added, {}, [](const auto& member) { return member.first; });
  for (auto& [born, member] : added) members.push_back(std::move(member));
  drop_absent_children(object);
}

RankRange DocumentReader::ranks_of(std::string_view path, ElementForm from, ElementForm to) const {
  return {elements_.rank(element_name(path, from)), elements_.rank(element_name(path, to))};
}

// 0 if there are only deletions.
HlcStamp DocumentReader::latest_write(Elements elements) const {
  HlcStamp latest = 0;
  for (const NamedValue& element : elements) {
    if (form_of_element(element.name) != ElementForm::kDeletion)
      latest = std::max(latest, stamp_of(element.name));
  }
  return latest;
}

HlcStamp DocumentReader::stamp_of(std::string_view name) const {
  const std::optional<RowView> row = CollectionReader(tick_, value_).find(name);
  return row ? *newest_stamp_of(*row) : 0;
}

// An element is copied, and then has its entries in the tree and in the reader's tables.
bool DocumentReader::afford_element(size_t bytes) {
  constexpr uint64_t kStepsPerElement = 16;
  constexpr uint64_t kBytesPerElement = 192;
  return budget_.take_steps(kStepsPerElement) && budget_.take_pass(bytes) &&
         budget_.take_bytes(kBytesPerElement + bytes);
}

std::vector<NamedValue> DocumentReader::copy(RankRange ranks) {
  std::vector<NamedValue> copies;
  elements_.walk(ranks, /*backwards=*/false, [&](std::string_view name, std::string_view value) {
    if (!afford_element((2 * name.size()) + value.size())) return false;
    copies.push_back({std::string(name), std::string(value)});
    return true;
  });
  return copies;
}

bool DocumentReader::allow_parsing(std::string_view text) {
  constexpr size_t kBytesPerPart = 128;  // so a read of more than 1 MiB is a long one
  return tick_.long_command().allow_read(text.size() / kBytesPerPart);
}

// Null after a failure.
JsonValue DocumentReader::parse(std::string_view text, JsonFocus focus) {
  if (!allow_parsing(text)) return {nullptr};
  Result<JsonValue> value = parse_json(text, focus);
  if (value.ok()) return *std::move(value);
  fail();
  return {nullptr};
}

void DocumentReader::fail() {
  if (budget_.is_exceeded()) return;
  // After a miss or another error, the elements are incomplete.
  if (TickRows& rows = tick_.store().rows(); rows.ok() && !tick_.long_command().is_too_long())
    rows.fail_at(value_.key, Status::corruption("an element of the JSON document is ill-formed"));
}

}  // namespace syntropy

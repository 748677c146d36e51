#include "storage/json/json_selection.h"

#include <algorithm>
#include <compare>
#include <cstdlib>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "storage/base/request_budget.h"
#include "storage/json/json_pattern.h"

namespace syntropy {
namespace {

std::partial_ordering compare_scalars(const JsonValue& a, const JsonValue& b) {
  if (a.is_number() && b.is_number()) return json_number(a) <=> json_number(b);
  if (a.type() != b.type()) return std::partial_ordering::unordered;
  if (a.type() == JsonType::kString) return *a.as<std::string>() <=> *b.as<std::string>();
  if (a.type() == JsonType::kBoolean) return *a.as<bool>() <=> *b.as<bool>();
  return std::partial_ordering::unordered;
}

uint64_t string_bytes(const JsonValue& value) {
  const auto* const text = value.as<std::string>();
  return text != nullptr ? text->size() : 0;
}

// JsonType::kNone: the value has no length.
JsonValue length_of(const JsonValue& value) {
  if (const auto* const array = value.as<JsonArray>()) return json_unsigned(array->size());
  if (const auto* const object = value.as<JsonObject>()) return json_unsigned(object->size());
  const auto* const text = value.as<std::string>();
  if (text == nullptr) return {};
  const auto begins_character = [](char c) { return (static_cast<uint8_t>(c) & 0xC0) != 0x80; };
  return {int64_t{std::ranges::count_if(*text, begins_character)}};
}

// What an operand stands for: values of the document, or one other value, or nothing.
struct OperandValues {
  JsonMatches matches = {};
  const JsonValue* literal = nullptr;
  JsonValue computed = {};

  // Null: there is none.
  const JsonValue* first() const {
    if (!matches.empty()) return matches.front();
    return computed.is_none() ? literal : &computed;
  }

  template <class Test>
  bool any(const Test& test) const {
    if (matches.empty()) return first() != nullptr && test(*first());
    return std::ranges::any_of(matches, [&](const JsonValue* match) { return test(*match); });
  }
};

// One segment after the other, so that only filters and ".." recurse. After a failure, each loop ends at once.
class PathEvaluator {
 public:
  PathEvaluator(JsonValue& root, const std::function<bool()>& may_take_long)
      : root_(root), may_take_long_(may_take_long) {}

  Status status() const { return budget_.is_exceeded() ? budget_.status() : status_; }

  JsonMatches select(std::span<const JsonSegment> path, JsonMatches matches) {
    for (const JsonSegment& segment : path) {
      if (matches.empty()) break;
      for (JsonValue* const source : std::exchange(matches, {})) {
        if (!apply(segment, *source, &matches)) return {};
      }
    }
    return matches;
  }

 private:
  // False: the evaluation has failed.
  bool spend(uint64_t steps) {
    constexpr uint64_t kLongSteps = 200'000;  // some milliseconds
    if (!status_.ok() || !budget_.take_steps(steps)) return false;
    const bool was_long = steps_ > kLongSteps;
    steps_ += steps;
    if (!was_long && steps_ > kLongSteps && may_take_long_ && !may_take_long_())
      status_ = Status::incomplete("the JSON Path takes too long to run on this thread");
    return status_.ok();
  }
  bool spend_on_bytes(uint64_t bytes) { return spend(1 + (bytes / RequestBudget::kBytesPerStep)); }

  // With the slack of the vector.
  bool add(JsonValue& match, JsonMatches* matches) {
    if (!spend(1) || !budget_.take_bytes(2 * sizeof(JsonValue*))) return false;
    matches->push_back(&match);
    return true;
  }

  bool apply(const JsonSegment& segment, JsonValue& source, JsonMatches* matches) {
    for (const JsonSelector& selector : segment.selectors) {
      if (!spend(1)) return false;
      apply(selector, source, matches);
    }
    bool goes_on = true;
    if (segment.descends) {
      for_each_child(
          source, [&](JsonValue& child) { goes_on = goes_on && apply(segment, child, matches); });
    }
    return goes_on;
  }

  void apply(const JsonSelector& selector, JsonValue& source, JsonMatches* matches) {
    auto* const array = source.as<JsonArray>();
    switch (selector.kind) {
      case JsonSelector::Kind::kName:
        if (auto* const object = source.as<JsonObject>()) add_named(selector, *object, matches);
        return;
      case JsonSelector::Kind::kIndex:
      case JsonSelector::Kind::kSlice:
        if (array != nullptr) add_items(selected_indexes(selector, array->size()), *array, matches);
        return;
      case JsonSelector::Kind::kAll:
      case JsonSelector::Kind::kFilter:
        for_each_child(source, [&](JsonValue& child) {
          if (!selector.filter || passes(*selector.filter, child)) add(child, matches);
        });
    }
  }

  void add_named(const JsonSelector& selector, JsonObject& object, JsonMatches* matches) {
    // Most names differ in their length or their first bytes, but all may have a long beginning in common.
    if (!spend_on_bytes(object.size() * (8 + (selector.name.size() / 8)))) return;
    const auto found = std::ranges::find(object, selector.name, &JsonMember::name);
    if (found != object.end()) add(found->value, matches);
  }

  void add_items(SelectedIndexes indexes, JsonArray& array, JsonMatches* matches) {
    for (uint64_t i = 0; i < indexes.count && add(array[indexes.at(i)], matches);) ++i;
  }

  OperandValues evaluate(const JsonOperand& operand, JsonValue& current) {
    using Source = JsonOperand::Source;
    if (!spend(1)) return {};
    OperandValues argument;
    if (operand.argument) argument = evaluate(*operand.argument, current);
    switch (operand.source) {
      case Source::kLiteral:
        return {.literal = &operand.literal};
      case Source::kCurrent:
        return {select(operand.segments, {&current})};
      case Source::kRoot:
        return {select(operand.segments, {&root_})};
      case Source::kCount:
        return {.computed = json_unsigned(argument.matches.size())};
      case Source::kValue:
        if (argument.matches.size() != 1) return {};
        return argument;
      case Source::kLength:
        break;
    }
    const JsonValue* const measured = argument.first();
    if (measured == nullptr || !spend_on_bytes(string_bytes(*measured))) return {};
    return {.computed = length_of(*measured)};
  }

  bool passes(const JsonFilter& filter, JsonValue& current) {
    const auto part_passes = [&](const JsonFilter& part) { return passes(part, current); };
    const RequestBudget::Frame operands(budget_);
    if (!spend(filter.kind == JsonFilter::Kind::kNot ? 1 : 0)) return false;
    switch (filter.kind) {
      case JsonFilter::Kind::kAny:
        return std::ranges::any_of(filter.parts, part_passes);
      case JsonFilter::Kind::kAll:
        return std::ranges::all_of(filter.parts, part_passes);
      case JsonFilter::Kind::kNot:
        return std::ranges::none_of(filter.parts, part_passes);
      case JsonFilter::Kind::kExists:
        return !evaluate(filter.left, current).matches.empty();
      case JsonFilter::Kind::kEqual:
        return has_order(filter, current, [](auto order) { return std::is_eq(order); });
      case JsonFilter::Kind::kNotEqual:
        return !has_order(filter, current, [](auto order) { return std::is_eq(order); });
      case JsonFilter::Kind::kLess:
        return has_order(filter, current, [](auto order) { return std::is_lt(order); });
      case JsonFilter::Kind::kLessOrEqual:
        return has_order(filter, current, [](auto order) { return std::is_lteq(order); });
      case JsonFilter::Kind::kGreater:
        return has_order(filter, current, [](auto order) { return std::is_gt(order); });
      case JsonFilter::Kind::kGreaterOrEqual:
        return has_order(filter, current, [](auto order) { return std::is_gteq(order); });
      case JsonFilter::Kind::kMatches:
      case JsonFilter::Kind::kSearchFunction:
      case JsonFilter::Kind::kMatchFunction:
        break;
    }
    return matches_pattern(filter, current);
  }

  bool has_order(const JsonFilter& filter, JsonValue& current,
                 bool (*is_wanted)(std::partial_ordering)) {
    const OperandValues left = evaluate(filter.left, current);
    const OperandValues right = evaluate(filter.right, current);
    // In RFC 9535, two absent values are equal. Two empty lists have no values that could be equal.
    if (left.first() == nullptr && right.first() == nullptr) {
      return is_singular(filter.left.segments) && is_singular(filter.right.segments) &&
             is_wanted(std::partial_ordering::equivalent);
    }
    return left.any([&](const JsonValue& a) {
      return right.any([&](const JsonValue& b) {
        if (!spend_on_bytes(std::min(string_bytes(a), string_bytes(b)))) return true;
        return is_wanted(are_equal(a, b, JsonNumbers::kByValue) ? std::partial_ordering::equivalent
                                                                : compare_scalars(a, b));
      });
    });
  }

  bool matches_pattern(const JsonFilter& filter, JsonValue& current) {
    const OperandValues subjects = evaluate(filter.left, current);
    return evaluate(filter.right, current).any([&](const JsonValue& text) {
      const JsonPattern* const pattern = compile(filter, text);
      return pattern != nullptr && subjects.any([&](const JsonValue& value) {
        const auto* const subject = value.as<std::string>();
        if (!spend(1 + (subject != nullptr ? pattern->match_steps(*subject) : 0))) return true;
        return subject != nullptr && pattern->matches(*subject);
      });
    });
  }

  // Null: `value` is no pattern, or the evaluation has failed. Each filter keeps its last pattern.
  const JsonPattern* compile(const JsonFilter& filter, const JsonValue& value) {
    const auto* const text = value.as<std::string>();
    if (text == nullptr || !spend_on_bytes(text->size())) return nullptr;
    std::optional<JsonPattern>& pattern = patterns_[&filter];
    if (!pattern || pattern->text() != *text) {
      if (!pattern_memory_.add((pattern ? 0 : JsonPattern::kMaxBytes) +
                               JsonPattern::parse_bytes(*text))) {
        return nullptr;
      }
      if (!spend(JsonPattern::parse_steps(*text))) return nullptr;
      if (pattern)
        pattern_memory_.resize(pattern_memory_.bytes() - JsonPattern::parse_bytes(pattern->text()));
      pattern.emplace(filter.kind, *text);
      if (!spend(pattern->compile_steps())) return nullptr;
      // A pattern from the document is data, and an invalid one matches nothing.
      if (filter.right.source == JsonOperand::Source::kLiteral) status_ = pattern->status();
    }
    return pattern->is_valid() ? &*pattern : nullptr;
  }

  JsonValue& root_;
  const std::function<bool()>& may_take_long_;
  RequestBudget& budget_ = RequestBudget::current();
  uint64_t steps_ = 0;
  Status status_;
  std::map<const JsonFilter*, std::optional<JsonPattern>> patterns_;
  RequestBudget::Hold pattern_memory_{&budget_};
};

// `sorted`: by address.
void add_outermost(JsonValue& value, const JsonMatches& sorted, JsonMatches* outermost) {
  if (std::ranges::binary_search(sorted, &value)) return outermost->push_back(&value);
  for_each_child(value, [&](JsonValue& child) { add_outermost(child, sorted, outermost); });
}

}  // namespace

// RFC 9535, section 2.3.4.2.2.
SelectedIndexes selected_indexes(const JsonSelector& selector, uint64_t array_size) {
  const auto size = static_cast<int64_t>(array_size);
  if (selector.kind == JsonSelector::Kind::kIndex) {
    const int64_t index = selector.index < 0 ? selector.index + size : selector.index;
    return {.first = index, .count = index >= 0 && index < size ? 1U : 0U};
  }
  // A longer step selects the same, and could overflow.
  const int64_t step = std::clamp(selector.slice_step, -size, size);
  if (step == 0) return {};
  const bool is_forward = step > 0;
  const int64_t lowest = is_forward ? 0 : -1;
  const int64_t highest = lowest + size;
  const auto bound = [&](std::optional<int64_t> given, int64_t otherwise) {
    return given ? std::clamp(*given < 0 ? *given + size : *given, lowest, highest) : otherwise;
  };
  const int64_t first = bound(selector.slice_start, is_forward ? lowest : highest);
  const int64_t end = bound(selector.slice_end, is_forward ? highest : lowest);
  const int64_t span = is_forward ? end - first : first - end;
  return {first, step, span > 0 ? static_cast<uint64_t>(1 + ((span - 1) / std::abs(step))) : 0};
}

Result<JsonMatches> select_json(std::span<const JsonSegment> path, JsonMatches starts,
                                const std::function<bool()>& may_take_long) {
  if (starts.empty()) return starts;
  PathEvaluator evaluator(*starts.front(), may_take_long);
  JsonMatches matches = evaluator.select(path, std::move(starts));
  if (Status status = evaluator.status(); !status.ok()) return status;
  return matches;
}

JsonMatches outermost_matches(const JsonMatches& trees, JsonMatches matches) {
  if (matches.size() < 2) return matches;
  std::ranges::sort(matches);
  JsonMatches outermost;
  for (JsonValue* const tree : trees) add_outermost(*tree, matches, &outermost);
  return outermost;
}

}  // namespace syntropy

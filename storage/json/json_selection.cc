#include "storage/json/json_selection.h"

#include <re2/re2.h>

#include <algorithm>
#include <compare>
#include <map>
#include <memory>
#include <string>
#include <utility>

namespace syntropy {
namespace {

// Bytes of a string, or members of an object, that take about as long to pass as a visit.
constexpr uint64_t kStepsPerVisit = 16;

std::partial_ordering compare_scalars(const JsonValue& a, const JsonValue& b) {
  if (a.is_number() && b.is_number()) return json_number(a) <=> json_number(b);
  if (a.type() != b.type()) return std::partial_ordering::unordered;
  if (a.type() == JsonType::kString) return *a.as<std::string>() <=> *b.as<std::string>();
  if (a.type() == JsonType::kBoolean) return *a.as<bool>() <=> *b.as<bool>();
  return std::partial_ordering::unordered;
}

// One segment after the other, so that only filters and ".." recurse.
class PathEvaluator {
 public:
  explicit PathEvaluator(JsonValue& root) : root_(root) {}

  const Status& status() const { return status_; }

  JsonMatches select(std::span<const JsonSegment> path, JsonValue& start) {
    JsonMatches matches = {&start};
    for (const JsonSegment& segment : path) {
      if (matches.empty()) break;
      JsonMatches sources;
      if (segment.descends) {
        for (JsonValue* const value : matches) add_with_descendants(*value, &sources);
        matches.clear();
      } else {
        sources.swap(matches);
      }
      for (JsonValue* const source : sources) {
        for (const JsonSelector& selector : segment.selectors) {
          if (!spend(1)) return {};
          apply(selector, *source, &matches);
        }
      }
    }
    return matches;
  }

  /// A command works through each match, and a short path can select a large value a million times.
  void spend_on(const JsonMatches& matches) {
    for (const JsonValue* const match : matches) {
      if (!spend(count_json_values(*match))) return;
    }
  }

 private:
  // False: the evaluation has failed. Few paths come so far that the document must be counted.
  bool spend(uint64_t visits) {
    visits_ += visits;
    if (visits_ > max_visits_ && max_visits_ == kMaxJsonVisits)
      max_visits_ += kJsonVisitsPerValue * count_json_values(root_);
    if (visits_ > max_visits_ && status_.ok()) {
      status_ = Status::invalid_argument("the JSON Path visits more than " +
                                         std::to_string(max_visits_) + " values");
    }
    return status_.ok();
  }

  void add_with_descendants(JsonValue& value, JsonMatches* values) {
    if (!spend(1)) return;
    values->push_back(&value);
    for_each_child(value, [&](JsonValue& child) { add_with_descendants(child, values); });
  }

  void apply(const JsonSelector& selector, JsonValue& source, JsonMatches* matches) {
    switch (selector.kind) {
      case JsonSelector::Kind::kName:
        if (auto* const object = source.as<JsonObject>()) {
          spend(object->size() / kStepsPerVisit);
          const auto found = std::ranges::find(*object, selector.name, &JsonMember::name);
          if (found != object->end()) matches->push_back(&found->value);
        }
        return;
      case JsonSelector::Kind::kIndex:
      case JsonSelector::Kind::kSlice:
        if (auto* const array = source.as<JsonArray>()) add_items(selector, *array, matches);
        return;
      case JsonSelector::Kind::kAll:
      case JsonSelector::Kind::kFilter:
        for_each_child(source, [&](JsonValue& child) {
          if (spend(1) && (!selector.filter || passes(*selector.filter, child)))
            matches->push_back(&child);
        });
    }
  }

  void add_items(const JsonSelector& selector, JsonArray& array, JsonMatches* matches) {
    const auto size = static_cast<int64_t>(array.size());
    const auto from_front = [size](int64_t index) { return index < 0 ? index + size : index; };
    const int64_t first = from_front(selector.index);
    if (selector.kind == JsonSelector::Kind::kIndex) {
      if (first >= 0 && first < size) matches->push_back(&array[static_cast<size_t>(first)]);
      return;
    }
    const int64_t end = std::min(from_front(selector.slice_end), size);
    const int64_t step = std::min(selector.slice_step, size);
    for (int64_t i = std::max<int64_t>(first, 0); i < end && spend(1); i += step)
      matches->push_back(&array[static_cast<size_t>(i)]);
  }

  JsonMatches select(const JsonOperand& operand, JsonValue& current) {
    return select(operand.segments, operand.source == JsonOperand::Source::kRoot ? root_ : current);
  }

  // Null: the operand stands for no single value.
  const JsonValue* value_of(const JsonOperand& operand, JsonValue& current) {
    if (operand.source == JsonOperand::Source::kLiteral) return &operand.literal;
    const JsonMatches matches = select(operand, current);
    return matches.size() == 1 ? matches.front() : nullptr;
  }

  // Unordered if a value is missing, or if the two differ and have no order.
  std::partial_ordering compare(const JsonFilter& filter, JsonValue& current) {
    const JsonValue* const left = value_of(filter.left, current);
    const JsonValue* const right = value_of(filter.right, current);
    if (left == nullptr || right == nullptr) return std::partial_ordering::unordered;
    return are_equal(*left, *right, &visits_) ? std::partial_ordering::equivalent
                                              : compare_scalars(*left, *right);
  }

  bool passes(const JsonFilter& filter, JsonValue& current) {
    const auto part_passes = [&](const JsonFilter& part) { return passes(part, current); };
    if (!spend(filter.parts.empty() ? 1 : 0)) return false;
    switch (filter.kind) {
      case JsonFilter::Kind::kAny:
        return std::ranges::any_of(filter.parts, part_passes);
      case JsonFilter::Kind::kAll:
        return std::ranges::all_of(filter.parts, part_passes);
      case JsonFilter::Kind::kNot:
        return std::ranges::none_of(filter.parts, part_passes);
      case JsonFilter::Kind::kExists:
        return !select(filter.left, current).empty();
      case JsonFilter::Kind::kEqual:
        return std::is_eq(compare(filter, current));
      case JsonFilter::Kind::kNotEqual:
        return std::is_neq(compare(filter, current));
      case JsonFilter::Kind::kLess:
        return std::is_lt(compare(filter, current));
      case JsonFilter::Kind::kLessOrEqual:
        return std::is_lteq(compare(filter, current));
      case JsonFilter::Kind::kGreater:
        return std::is_gt(compare(filter, current));
      case JsonFilter::Kind::kGreaterOrEqual:
        return std::is_gteq(compare(filter, current));
      case JsonFilter::Kind::kMatches:
        break;
    }
    return matches_pattern(filter, current);
  }

  bool matches_pattern(const JsonFilter& filter, JsonValue& current) {
    const auto string_of = [&](const JsonOperand& operand) {
      const JsonValue* const value = value_of(operand, current);
      return value != nullptr ? value->as<std::string>() : nullptr;
    };
    const std::string* const subject = string_of(filter.left);
    const std::string* const pattern = string_of(filter.right);
    if (subject == nullptr || pattern == nullptr) return false;
    const RE2& compiled = compile(filter, *pattern);
    // A pattern from the document is data, and an invalid one matches nothing.
    if (!compiled.ok() && filter.right.source == JsonOperand::Source::kLiteral && status_.ok())
      status_ = Status::invalid_argument("invalid regular expression: " + compiled.error());
    return compiled.ok() && spend((subject->size() + pattern->size()) / kStepsPerVisit) &&
           RE2::PartialMatch(*subject, compiled);
  }

  // Each filter keeps its last pattern.
  const RE2& compile(const JsonFilter& filter, const std::string& pattern) {
    std::unique_ptr<RE2>& compiled = patterns_[&filter];
    if (compiled != nullptr && compiled->pattern() == pattern) return *compiled;
    constexpr int64_t kMaxPatternMemoryBytes = int64_t{1} << 20;
    constexpr uint64_t kVisitsPerInstruction = 32;
    RE2::Options options(RE2::Quiet);
    options.set_max_mem(kMaxPatternMemoryBytes);
    compiled = std::make_unique<RE2>(pattern, options);
    // A pattern may have failed only when its program had filled that memory.
    const int64_t instructions =
        compiled->ok() ? compiled->ProgramSize() : kMaxPatternMemoryBytes / 1024;
    spend(kVisitsPerInstruction * static_cast<uint64_t>(instructions));
    return *compiled;
  }

  JsonValue& root_;
  uint64_t visits_ = 0;
  uint64_t max_visits_ = kMaxJsonVisits;
  Status status_;
  std::map<const JsonFilter*, std::unique_ptr<RE2>> patterns_;
};

// `sorted`: by address.
void add_outermost(JsonValue& value, const JsonMatches& sorted, JsonMatches* outermost) {
  if (std::ranges::binary_search(sorted, &value)) return outermost->push_back(&value);
  for_each_child(value, [&](JsonValue& child) { add_outermost(child, sorted, outermost); });
}

}  // namespace

Result<JsonMatches> select_json(std::span<const JsonSegment> path, JsonValue& root) {
  PathEvaluator evaluator(root);
  JsonMatches matches = evaluator.select(path, root);
  if (matches.size() > 1) evaluator.spend_on(matches);
  if (!evaluator.status().ok()) return evaluator.status();
  return matches;
}

JsonMatches outermost_matches(JsonValue& root, JsonMatches matches) {
  if (matches.size() < 2) return matches;
  std::ranges::sort(matches);
  JsonMatches outermost;
  add_outermost(root, matches, &outermost);
  return outermost;
}

}  // namespace syntropy

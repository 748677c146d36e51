#include "storage/types/json/document_editor.h"

#include <algorithm>
#include <array>
#include <cassert>

namespace syntropy {
namespace {

// Rule 2.
bool are_many_items(uint64_t changed, uint64_t size) {
  constexpr uint64_t kShare = 8;
  return changed > kMaxSingleValues && changed > size / kShare;
}

// A path may select one long array many times. False: the budget is exceeded.
bool afford_moving(uint64_t items) {
  constexpr uint64_t kItemsPerStep = 4;
  return RequestBudget::current().take_steps(items / kItemsPerStep);
}

void insert_copies(const JsonValue& items, uint64_t index, JsonArray* array) {
  const JsonArray& added = *items.as<JsonArray>();
  const bool must_grow = array->size() + added.size() > array->capacity();
  if (afford_copies(items, 1) && afford_moving(array->size() - index) &&
      (!must_grow || RequestBudget::current().take_bytes(array->size() * sizeof(JsonValue)))) {
    array->insert(array->begin() + static_cast<ptrdiff_t>(index), added.begin(), added.end());
  }
}

void erase_items(RankRange range, JsonArray* array) {
  if (range.size() == 0 || !afford_moving(array->size() - range.from)) return;
  array->erase(array->begin() + static_cast<ptrdiff_t>(range.from),
               array->begin() + static_cast<ptrdiff_t>(range.to));
}

// The later range comes first. Both are empty unless the edit removes items.
std::array<RankRange, 2> removed_ranges(const JsonEdit& edit, uint64_t size) {
  if (edit.kind == JsonEdit::Kind::kKeep) return {{{edit.range.to, size}, {0, edit.range.from}}};
  return {{edit.kind == JsonEdit::Kind::kRemove ? edit.range : RankRange(), {}}};
}

}  // namespace

Result<bool> DocumentEditor::edit(const JsonMatches& matches, const Operation& operation) {
  assert(operation_ == nullptr);
  operation_ = &operation;
  constexpr uint64_t kStepsPerMatch = 4;
  if (!budget_.take_steps(kStepsPerMatch * matches.size()) ||
      !budget_.take_bytes(matches.size() * sizeof(matches_.front()))) {
    return budget_.status();
  }
  matches_.reserve(matches.size());
  for (size_t i = 0; i < matches.size(); ++i) matches_.emplace_back(matches[i], i);
  std::ranges::sort(matches_);
  matches_left_ = matches.size();
  bool has_changed = false;
  for (DocumentReader::Source* const source : reader_.sources()) {
    source_ = source->node.get();
    if (ok() && visit(source->tree, /*is_enclosed=*/false)) has_changed = true;
  }
  if (Status refused = writes_.status(); !refused.ok()) return refused;
  if (!status_.ok()) return status_;
  assert(matches_left_ == 0 || !ok());
  if (has_changed || !ok()) writes_.write();
  return has_changed;
}

// `is_enclosed`: by a value that is set anew. Returns whether the value has changed.
// The children come first, so no operation moves a match that is still to be visited.
bool DocumentEditor::visit(JsonValue& value, bool is_enclosed) {
  const bool is_set_anew = !is_enclosed && ((steps_.empty() && reader_.is_worn(*source_)) ||
                                            has_many_matched_items(value));
  const bool has_changed_inside = visit_children(value, is_enclosed || is_set_anew);
  JsonEdit edit = operate(value);
  const bool is_edited = edit.kind != JsonEdit::Kind::kNone;
  if (!is_edited && !has_changed_inside) return false;
  if (is_set_anew || (is_edited && has_changed_inside)) edit.kind = JsonEdit::Kind::kSet;
  if (!is_enclosed && ok()) write(value, edit);
  return true;
}

bool DocumentEditor::visit_children(JsonValue& value, bool are_enclosed) {
  bool has_changed = false;
  const auto visit_child = [&](Step step, JsonValue& child) {
    if (matches_left_ == 0 || !status_.ok() || budget_.is_exceeded()) return false;
    steps_.push_back(std::move(step));
    if (visit(child, are_enclosed)) has_changed = true;
    steps_.pop_back();
    return true;
  };
  if (auto* const array = value.as<JsonArray>()) {
    for (size_t i = 0; i < array->size() && visit_child({.index = i}, (*array)[i]);) ++i;
  } else if (auto* const object = value.as<JsonObject>()) {
    for (JsonMember& member : *object) {
      if (!visit_child({.member = &member.name}, member.value)) break;
    }
  }
  if (has_changed) drop_absent_children(&value);
  return has_changed;
}

bool DocumentEditor::has_many_matched_items(const JsonValue& value) const {
  const auto* const array = value.as<JsonArray>();
  if (array == nullptr || !are_many_items(std::min(matches_left_, array->size()), array->size()))
    return false;
  const auto count =
      std::ranges::count_if(*array, [this](const JsonValue& item) { return holds_match(item); });
  return are_many_items(static_cast<uint64_t>(count), array->size());
}

bool DocumentEditor::holds_match(const JsonValue& value) const {
  bool holds = !budget_.take_steps(1) ||
               std::ranges::binary_search(matches_, &value, {},
                                          [](const auto& match) { return match.first; });
  for_each_child(value, [&](const JsonValue& child) { holds = holds || holds_match(child); });
  return holds;
}

// A path may select a value several times. Several edits are one set.
JsonEdit DocumentEditor::operate(JsonValue& value) {
  JsonEdit all;
  for (auto match =
           std::ranges::lower_bound(matches_, std::pair<const JsonValue*, size_t>(&value, 0));
       match != matches_.end() && match->first == &value && ok(); ++match) {
    --matches_left_;
    Result<JsonEdit> edit = (*operation_)(match->second, value);
    status_ = edit.status();
    if (!ok() || edit->kind == JsonEdit::Kind::kNone) continue;
    if (edit->kind != JsonEdit::Kind::kSet && value.type() == JsonType::kArray)
      change_array(value, &*edit);
    all = all.kind == JsonEdit::Kind::kNone ? *edit : JsonEdit{JsonEdit::Kind::kSet};
  }
  return all;
}

// Makes the change in the tree, unless the array has come without its items and needs none.
void DocumentEditor::change_array(JsonValue& value, JsonEdit* edit) {
  const uint64_t size = reader_.size_of(value);
  const std::array<RankRange, 2> removed = removed_ranges(*edit, size);
  const bool removes_many = are_many_items(removed[0].size() + removed[1].size(), size);
  if (removes_many) reader_.read_children(value);
  if (!ok() || reader_.lacks_children(value)) return;
  JsonArray& array = *value.as<JsonArray>();
  if (edit->kind == JsonEdit::Kind::kInsert) insert_copies(*edit->items, edit->range.from, &array);
  for (const RankRange range : removed) erase_items(range, &array);
  if (removes_many) edit->kind = JsonEdit::Kind::kSet;
}

void DocumentEditor::write(const JsonValue& value, const JsonEdit& edit) {
  if (edit.kind == JsonEdit::Kind::kNone) return;
  DocumentNode& node = node_at_hand();
  if (!ok()) return;
  switch (edit.kind) {
    case JsonEdit::Kind::kNone:
    case JsonEdit::Kind::kSet:
      return value.is_none() ? writes_.erase(node) : writes_.set(node, value);
    case JsonEdit::Kind::kIncrement:
      if (edit.amount >= kMaxJsonSum || edit.amount <= -kMaxJsonSum || node.has_full_sum())
        return writes_.set(node, value);
      return writes_.add_to_sum(node, edit.amount);
    case JsonEdit::Kind::kInsert:
      return writes_.insert(node, edit.range.from, *edit.items->as<JsonArray>());
    case JsonEdit::Kind::kRemove:
    case JsonEdit::Kind::kKeep:
      for (const RankRange range : removed_ranges(edit, node.size())) {
        for (uint64_t index = range.from; index < range.to && ok(); ++index)
          writes_.erase(*node.item(index));
      }
  }
}

// After a failure it may be any node.
DocumentNode& DocumentEditor::node_at_hand() {
  DocumentNode* node = source_;
  for (Step& step : steps_) {
    if (!ok()) break;
    if (!step.node)
      step.node = step.member != nullptr ? node->member(*step.member) : node->item(step.index);
    node = step.node.get();
  }
  return *node;
}

}  // namespace syntropy

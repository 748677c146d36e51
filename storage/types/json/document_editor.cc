#include "storage/types/json/document_editor.h"

#include <algorithm>
#include <cassert>

#include "storage/json/json_printer.h"

namespace syntropy {

void put_document(Tick& tick, uint16_t db, std::string_view key, const JsonValue& root,
                  uint64_t expires_at_ms) {
  const std::string name = element_name({}, ElementForm::kSet);
  std::string value = begin_set_element(0);
  JsonPrinter(&value).print(root);
  if (RequestBudget::current().is_exceeded()) return;
  ElementChange whole{.name = name, .value = value};
  tick.put_elements(db, key, RowKind::kJson, {&whole, 1}, expires_at_ms);
}

Result<bool> DocumentEditor::edit(JsonValue& root, const JsonMatches& matches,
                                  const Operation& operation) {
  assert(operation_ == nullptr);
  operation_ = &operation;
  constexpr uint64_t kStepsPerMatch = 4;
  if (!afford(kStepsPerMatch * matches.size(), matches.size() * sizeof(matches_.front())))
    return status_;
  matches_.reserve(matches.size());
  for (size_t i = 0; i < matches.size(); ++i) matches_.emplace_back(matches[i], i);
  std::ranges::sort(matches_);
  matches_left_ = matches.size();
  visit(root, /*is_enclosed=*/false);
  if (!afford(0, 0)) return status_;
  assert(matches_left_ == 0);
  const bool has_changed = replaces_root_ || !writes_.empty();
  if (has_changed) write();
  return has_changed;
}

// `is_enclosed`: by an array. Returns whether the outermost one must be set (rule 3).
// The children come first, so no operation moves a match that is still to be visited.
bool DocumentEditor::visit(JsonValue& value, bool is_enclosed) {
  const bool is_new = value.is_none();
  const size_t deletions_before = deletions_;
  const bool has_changed_inside =
      visit_children(value, is_enclosed || value.type() == JsonType::kArray);
  if (deletions_ != deletions_before) {
    if (const auto contest = reader_.contest_at(path_)) end_contest(*contest);
  }
  JsonEdit edit = operate(value);
  if (!status_.ok() || (edit.kind == JsonEdit::Kind::kNone && !has_changed_inside)) return false;
  if (is_enclosed) return true;
  const bool may_overflow_sum =
      edit.amount >= kMaxJsonSum || edit.amount <= -kMaxJsonSum || reader_.has_full_sum(path_);
  if (has_changed_inside || may_overflow_sum) edit.kind = JsonEdit::Kind::kSet;
  switch (edit.kind) {
    case JsonEdit::Kind::kNone:
      break;
    case JsonEdit::Kind::kSet:
      note_set(value, is_new);
      break;
    case JsonEdit::Kind::kAppend:
      note_items(*value.as<JsonArray>(), static_cast<size_t>(edit.amount));
      break;
    case JsonEdit::Kind::kIncrement:
      add({.name = element_name(path_, ElementForm::kSum),
           .what = ElementChange::What::kCount,
           .delta = edit.amount});
  }
  return false;
}

bool DocumentEditor::visit_children(JsonValue& value, bool are_enclosed) {
  const auto goes_on = [this] { return matches_left_ > 0 && status_.ok(); };
  bool has_changed = false;
  if (are_enclosed) {
    for_each_child(value, [&](JsonValue& child) {
      if (goes_on() && visit(child, /*is_enclosed=*/true)) has_changed = true;
    });
  } else if (auto* const object = value.as<JsonObject>()) {
    const size_t path_bytes = path_.size();
    ++depth_;
    for (auto member = object->begin(); member != object->end() && goes_on(); ++member) {
      append_member_step(&path_, member->name);
      visit(member->value, /*is_enclosed=*/false);
      path_.resize(path_bytes);
    }
    --depth_;
  }
  if (has_changed) drop_absent_children(&value);
  return has_changed;
}

// A path may select a value several times. Several edits are one set.
JsonEdit DocumentEditor::operate(JsonValue& value) {
  JsonEdit all;
  for (auto match =
           std::ranges::lower_bound(matches_, std::pair<const JsonValue*, size_t>(&value, 0));
       match != matches_.end() && match->first == &value && status_.ok(); ++match) {
    --matches_left_;
    const Result<JsonEdit> edit = (*operation_)(match->second, value);
    status_ = budget_.is_exceeded() ? budget_.status() : edit.status();
    if (edit.ok() && edit->kind != JsonEdit::Kind::kNone)
      all = all.kind == JsonEdit::Kind::kNone ? *edit : JsonEdit{JsonEdit::Kind::kSet};
  }
  return all;
}

void DocumentEditor::note_set(const JsonValue& value, bool is_new) {
  const DocumentReader::SetFacts* const own = reader_.set_at(path_);
  if (value.is_none()) {
    assert(!path_.empty());
    ++deletions_;
    remove_names(ElementForm::kDeletion, ElementForm::kEnd);
    // Unless a deletion stays, the member would show again in the text of its parent.
    if (own == nullptr || own->hides_parent) add({element_name(path_, ElementForm::kDeletion)});
    return;
  }
  Write write{element_name(path_, ElementForm::kSet)};
  // To clear the collection takes no time, but it also overrides an expiry that another node sets meanwhile.
  replaces_root_ = path_.empty() && !tick_.long_command().fits_tick(reader_.element_count());
  if (!replaces_root_) remove_names(ElementForm::kDeletion, ElementForm::kEnd, write.name);
  const HlcStamp old_place = own != nullptr ? own->born : 0;
  write.value = begin_set_element(is_new ? tick_.next_version(db_, key_).stamp : old_place);
  append_text(value, depth_, &write.value);
  add(std::move(write));
}

// Rule 4, for an object. Its members keep their elements, so they still merge with those of other sites.
void DocumentEditor::end_contest(DocumentReader::Contest contest) {
  remove_names(ElementForm::kSum, ElementForm::kMember);
  if (contest == DocumentReader::Contest::kOwnValue) return;
  const DocumentReader::SetFacts* const own = reader_.set_at(path_);
  add({.name = element_name(path_, ElementForm::kSet),
       .value = begin_set_element(own != nullptr ? own->born : 0) + "{}"});
}

void DocumentEditor::remove_names(ElementForm from, ElementForm to, std::string_view kept) {
  reader_.walk_names(path_, from, to, [&](std::string_view name, std::string_view) {
    if (name != kept) add({std::string(name), ElementChange::What::kRemove});
    return status_.ok();
  });
}

void DocumentEditor::note_items(const JsonArray& array, size_t count) {
  for (const JsonValue& item : std::span(array).last(count)) {
    if (!status_.ok()) return;
    const Version now = tick_.next_version(db_, key_);
    Write write{.name = item_name(path_, now.stamp, now.writer), .is_unique = true};
    append_text(item, depth_ + 1, &write.value);
    add(std::move(write));
  }
}

// False: the edit has failed, now or earlier.
bool DocumentEditor::afford(uint64_t steps, uint64_t bytes) {
  if (status_.ok() && !(budget_.take_steps(steps) && budget_.take_bytes(bytes)))
    status_ = budget_.status();
  return status_.ok();
}

// Each name repeats the whole path, so the names can be far larger than the document.
void DocumentEditor::add(Write write) {
  constexpr uint64_t kStepsPerWrite = 16;
  const size_t name_bytes = write.name.capacity();
  if (afford(kStepsPerWrite + (name_bytes / RequestBudget::kBytesPerStep),
             (2 * sizeof(Write)) + sizeof(ElementChange) + name_bytes)) {
    writes_.push_back(std::move(write));
  }
}

// `depth`: how many arrays and objects enclose the value.
void DocumentEditor::append_text(const JsonValue& value, size_t depth, std::string* out) {
  if (!status_.ok()) return;
  const size_t before = out->size();
  JsonPrinter(out).print(value);
  if (depth + json_nesting(value) > kMaxJsonNesting) {
    status_ =
        Status::invalid_argument("recursion limit exceeded: a document has at most 128 levels");
  } else if (out->size() - before > room_bytes_) {
    status_ = Status::invalid_argument("the new JSON text exceeds proto-max-bulk-len");
  } else {
    room_bytes_ -= out->size() - before;
  }
}

void DocumentEditor::write() {
  std::vector<ElementChange> changes;
  changes.reserve(writes_.size());
  for (const Write& write : writes_) {
    changes.push_back({.name = write.name,
                       .what = write.what,
                       .value = write.value,
                       .delta = write.delta,
                       .is_unique = write.is_unique});
  }
  if (replaces_root_) {
    tick_.put_elements(db_, key_, RowKind::kJson, changes, tick_.expiry_of(db_, key_).value_or(0));
  } else {
    tick_.change_elements(db_, key_, RowKind::kJson, changes);
  }
}

}  // namespace syntropy

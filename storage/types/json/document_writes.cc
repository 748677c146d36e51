#include "storage/types/json/document_writes.h"

#include <cassert>
#include <utility>
#include <vector>

#include "storage/json/item_place.h"
#include "storage/json/json_printer.h"
#include "storage/row/list_place.h"

namespace syntropy {
namespace {

SplitText split_for_store(Tick& tick, std::string json) {
  return split_text(std::move(json), tick.store().shared().part_limits.changed_string_bytes);
}

std::string item_place_between(std::string_view left, std::string_view right, Version now) {
  const std::string first_byte(1, static_cast<char>(ListEnd::kRight));
  return place_between(first_byte + std::string(left), first_byte + std::string(right), now)
      .substr(1);
}

std::string removal_name_of(const DocumentNode& item, TextItem in_text) {
  return numbered_name(item.parent()->path(), ElementForm::kRemoval, in_text.id, in_text.index);
}

}  // namespace

void put_document(Tick& tick, uint16_t db, std::string_view key, const JsonValue& root,
                  uint64_t expires_at_ms) {
  const SplitText split = split_for_store(tick, json_text(root));
  if (RequestBudget::current().is_exceeded()) return;
  const std::string name = element_name({}, ElementForm::kSet);
  const std::string value = begin_set_element(0) + split.text;
  std::vector<ElementChange> elements = {{.name = name, .value = value}};
  for (const SplitText::Run& run : split.runs)
    elements.push_back({.name = run.name, .value = run.value});
  tick.put_elements(db, key, RowKind::kJson, elements, expires_at_ms);
}

void DocumentWrites::set_root(const JsonValue& value) {
  // To clear the collection takes no time, but it also overrides an expiry that another node sets meanwhile.
  replaces_collection_ = !tick_.long_command().fits_tick(table_.all().size());
  clear_path({}, replaces_collection_ ? RankRange() : table_.all());
  put_set({}, 0, stored_text_of(value, 0));
}

void DocumentWrites::set(DocumentNode& node, const JsonValue& value) {
  if (node.parent() == nullptr) return set_root(value);
  keep_enclosing_items(node);
  clear_path(node.path(), node.ranks());
  const bool is_new = node.shape() == JsonShape::kAbsent;
  put_set(node.path(), is_new ? tick_.next_version(db_, key_).stamp : node.born(),
          stored_text_of(value, node.depth()));
}

void DocumentWrites::erase(DocumentNode& node) {
  assert(node.parent() != nullptr);
  end_enclosing_contests(node);
  clear_path(node.path(), node.ranks());
  const bool is_item = !node.place().empty();
  if (is_item) {
    // The changes within the item may have written this element.
    std::string name = item_name(node.parent()->path(), node.place());
    writes_.erase(name);
    if (node.item_value()) add(std::move(name), {ElementChange::What::kRemove});
  }
  if (!node.is_in_parent_text()) return;
  if (is_item) add(removal_name_of(node, *text_item_at(node.place())), {});
  // Unless a deletion stays, the member would show again in the text of its parent. So would an item that
  // another site keeps by rule 3, with values that were replaced long ago.
  if (!is_item || tick_.is_linked()) add(element_name(node.path(), ElementForm::kDeletion), {});
}

void DocumentWrites::add_to_sum(DocumentNode& number, int64_t delta) {
  keep_enclosing_items(number);
  add(element_name(number.path(), ElementForm::kSum),
      {.what = ElementChange::What::kCount, .delta = delta});
}

void DocumentWrites::insert(DocumentNode& array, uint64_t index, const JsonArray& items) {
  keep_enclosing_items(array);
  const bool appends = index == array.size();
  std::string place =
      appends || index == 0 ? std::string(front_place()) : array.place_at(index - 1);
  const std::string right = appends ? std::string() : array.place_at(index);
  for (const JsonValue& item : items) {
    if (!status().ok() || !table_.ok()) return;
    const Version now = tick_.next_version(db_, key_);
    place = appends ? appended_place(now.stamp, now.writer) : item_place_between(place, right, now);
    SplitText text = stored_text_of(item, array.depth() + 1);
    Write write{.is_unique = true};
    // Rule 3 moves the text of a kItem element. A moved reference could outlive its runs.
    if (text.runs.empty()) {
      write.value = std::move(text.text);
    } else {
      std::string path = array.path();
      append_path_step(&path, {ElementForm::kItemStep, place});
      put_set(path, 0, std::move(text));
    }
    add(item_name(array.path(), place), std::move(write));
  }
}

// Rule 3. The element is written without a text, or the text would come back with it.
void DocumentWrites::keep_enclosing_items(const DocumentNode& node) {
  if (!tick_.is_linked()) return;
  for (const DocumentNode* item = &node; item->parent() != nullptr; item = item->parent()) {
    if (item->place().empty()) continue;
    add(item_name(item->parent()->path(), item->place()), {});
    // The array must not count the item twice.
    if (const std::optional<TextItem> in_text = text_item_at(item->place()))
      add(removal_name_of(*item, *in_text), {});
    if (const std::string_view text = item->item_value().value_or(""); !text.empty())
      add(element_name(item->path(), ElementForm::kItemText), {.value = std::string(text)});
  }
}

// Rule 4. The children keep their elements, so they still merge with those of other sites.
void DocumentWrites::end_enclosing_contests(const DocumentNode& node) {
  for (const DocumentNode* outer = node.parent(); outer != nullptr; outer = outer->parent()) {
    if (outer->contest() == DocumentNode::Contest::kNone ||
        !ended_contests_.insert(outer->path()).second)
      continue;
    const bool is_object = outer->shape() == JsonShape::kObject;
    remove_elements(
        outer->ranks(ElementForm::kSum, is_object ? ElementForm::kMember : ElementForm::kItem));
    remove_elements(is_object ? outer->ranks(ElementForm::kItemStep, ElementForm::kItemText)
                              : outer->ranks(ElementForm::kMember, ElementForm::kItemStep));
    if (outer->contest() == DocumentNode::Contest::kOwnValue) continue;
    remove_elements(outer->ranks(ElementForm::kRun));
    put_set(outer->path(), outer->born(), {is_object ? "{}" : "[]", {}});
  }
}

// `ranks`: of the stored elements at and below the path.
void DocumentWrites::clear_path(std::string_view path, RankRange ranks) {
  writes_.erase(writes_.lower_bound(path),
                writes_.lower_bound(element_name(path, ElementForm::kEnd)));
  remove_elements(ranks);
}

void DocumentWrites::remove_elements(RankRange ranks) {
  table_.walk_names(ranks, [this](std::string_view name, std::string_view) {
    add(std::string(name), {ElementChange::What::kRemove});
    return !budget_.is_exceeded();
  });
}

void DocumentWrites::put_set(std::string_view path, HlcStamp born, SplitText text) {
  add(element_name(path, ElementForm::kSet), {.value = begin_set_element(born) + text.text});
  for (SplitText::Run& run : text.runs)
    add(std::string(path) + run.name, {.value = std::move(run.value)});
}

// `depth`: how many arrays and objects enclose the value.
SplitText DocumentWrites::stored_text_of(const JsonValue& value, size_t depth) {
  if (!status().ok()) return {};
  std::string json = json_text(value);
  if (depth + json_nesting(value) > kMaxJsonNesting) {
    status_ =
        Status::invalid_argument("recursion limit exceeded: a document has at most 128 levels");
  } else if (json.size() > room_bytes_) {
    status_ = Status::invalid_argument("the new JSON text exceeds proto-max-bulk-len");
  } else {
    room_bytes_ -= json.size();
    return split_for_store(tick_, std::move(json));
  }
  return {};
}

// Each name repeats the whole path, so the names can be far larger than the document.
void DocumentWrites::add(std::string name, Write write) {
  constexpr uint64_t kStepsPerWrite = 16;
  constexpr uint64_t kBytesPerWrite = 128 + sizeof(ElementChange);
  if (budget_.take_steps(kStepsPerWrite + (name.capacity() / RequestBudget::kBytesPerStep)) &&
      budget_.take_bytes(kBytesPerWrite + name.capacity())) {
    writes_.insert_or_assign(std::move(name), std::move(write));
  }
}

void DocumentWrites::write() {
  table_.fail_if_runs_are_missing();
  if (!status().ok() || !table_.ok()) return;
  std::vector<ElementChange> changes;
  changes.reserve(writes_.size());
  for (const auto& [name, write] : writes_) {
    changes.push_back({.name = name,
                       .what = write.what,
                       .value = write.value,
                       .delta = write.delta,
                       .is_unique = write.is_unique});
  }
  if (replaces_collection_) {
    tick_.put_elements(db_, key_, RowKind::kJson, changes, tick_.expiry_of(db_, key_).value_or(0));
  } else {
    tick_.change_elements(db_, key_, RowKind::kJson, changes);
  }
}

}  // namespace syntropy

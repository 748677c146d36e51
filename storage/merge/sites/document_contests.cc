#include "storage/merge/sites/document_contests.h"

#include <algorithm>

#include "storage/json/document_elements.h"
#include "storage/json/stored_text.h"

namespace syntropy {
namespace {

// The name of the nearest set whose value that element adds to. Empty: there is none.
std::string set_above(const MergedDocument& document, std::string_view name) {
  std::string nearest;
  std::string_view rest = name;
  do {
    std::string set = element_name(name.substr(0, name.size() - rest.size()), ElementForm::kSet);
    if (set != name && document.find(set)) nearest = std::move(set);
  } while (take_path_step(&rest));
  return nearest;
}

StoredText::RunFinder run_finder_of(const MergedDocument& document) {
  return [&document](std::string_view name) {
    return document.find(name).transform([](const RowView& row) { return row.payload; });
  };
}

// Whether the element `name` fits the stored value at the first `path_bytes` of that name. An element fits where
// the value has nothing. An item's place names the text that the item was changed in, so all within an item fits.
bool element_fits(const MergedDocument& document, std::string_view text, std::string_view name,
                  size_t path_bytes) {
  const StoredText::RunFinder find_run = run_finder_of(document);
  std::string_view rest = name.substr(path_bytes);
  while (!text.empty()) {
    const std::string_view path = name.substr(0, name.size() - rest.size());
    const std::optional<PathStep> step = take_path_step(&rest);
    const JsonShape shape = shape_of_text(text);
    if (!step && form_of_element(rest) == ElementForm::kSum) return shape == JsonShape::kNumber;
    if (!step) return form_of_element(rest) != ElementForm::kItem || shape == JsonShape::kArray;
    if (step->form == ElementForm::kItemStep) return shape == JsonShape::kArray;
    if (shape != JsonShape::kObject) return false;
    text = StoredText(text, path, find_run).member(quote_member_name(step->name));
  }
  return true;
}

// Of the set and each addition that doesn't fit it, the earlier one loses.
void add_hidden(const MergedDocument& document, const std::string& set,
                const std::vector<std::string>& additions, std::vector<std::string>* hidden) {
  const std::optional<RowView> set_row = document.find(set);
  if (!set_row) return;
  for (const std::string& name : additions) {
    const std::optional<RowView> row = document.find(name);
    if (!row || !adds_value(form_of_element(name).value_or(ElementForm::kEnd)) ||
        element_fits(document, decode_set_element(set_row->payload).text, name, set.size() - 1))
      continue;
    hidden->push_back(*newest_stamp_of(*row) > set_row->version.stamp ? set : name);
  }
}

}  // namespace

std::vector<std::string> find_hidden_writes(const MergedDocument& document, std::string_view late,
                                            HlcStamp parted_at) {
  std::vector<std::string> hidden;
  const std::optional<RowView> row = document.find(late);
  if (!row) return hidden;
  const std::string above = set_above(document, late);
  const std::optional<RowView> set = above.empty() ? std::nullopt : document.find(above);
  // A sum has the version of its last reset, so its writer tells nothing.
  const bool may_be_apart = set && (set->version.writer != row->version.writer ||
                                    form_of_element(late) == ElementForm::kSum);
  if (may_be_apart && set->version.stamp > parted_at) {
    add_hidden(document, above, {std::string(late)}, &hidden);
    // A run has the version of its own set. So that set has lost, or will lose when it comes.
    if (form_of_element(late) == ElementForm::kRun && row->version < set->version)
      hidden.emplace_back(late);
  }
  if (form_of_element(late) != ElementForm::kSet) return hidden;
  // What the sender had seen below its set, it has removed.
  const std::string_view path = late.substr(0, late.size() - 1);
  std::vector<std::string> additions =
      document.names(element_name(path, ElementForm::kSum), element_name(path, ElementForm::kEnd));
  std::erase_if(additions,
                [&](const std::string& name) { return set_above(document, name) != late; });
  add_hidden(document, std::string(late), additions, &hidden);
  return hidden;
}

std::optional<std::string> expand_set(const MergedDocument& document, std::string_view name,
                                      std::string_view value) {
  const SetElement set = decode_set_element(value);
  if (form_of_element(name) != ElementForm::kSet || !has_references(set.text)) return std::nullopt;
  std::string expanded = begin_set_element(set.born);
  if (!expand_text(set.text, name.substr(0, name.size() - 1), run_finder_of(document), &expanded))
    return std::nullopt;
  return expanded;
}

}  // namespace syntropy

#include "storage/merge/sites/document_contests.h"

#include <algorithm>

#include "storage/json/document_elements.h"
#include "storage/json/json_parser.h"

namespace syntropy {
namespace {

// The name of the nearest set whose value that element adds to. Empty: there is none.
std::string set_above(const MergedDocument& document, std::string_view name) {
  std::string nearest;
  std::string_view rest = name;
  do {
    std::string set = element_name(name.substr(0, name.size() - rest.size()), ElementForm::kSet);
    if (set != name && document.find(set)) nearest = std::move(set);
  } while (take_member_step(&rest));
  return nearest;
}

// `rest` is an element's name, from the path of `value` on. An element fits where the value has nothing.
bool element_fits(const JsonValue& value, std::string_view rest) {
  if (const std::optional<std::string_view> member = take_member_step(&rest)) {
    const auto* const object = value.as<JsonObject>();
    if (object == nullptr) return form_of_element(rest) == ElementForm::kDeletion;
    const auto found = std::ranges::find(*object, *member, &JsonMember::name);
    return found == object->end() || element_fits(found->value, rest);
  }
  const std::optional<ElementForm> form = form_of_element(rest);
  if (form == ElementForm::kSum) return value.is_number();
  return form != ElementForm::kItem || value.type() == JsonType::kArray;
}

// Of the set and each addition that doesn't fit it, the earlier one loses.
void add_hidden(const MergedDocument& document, const std::string& set,
                const std::vector<std::string>& additions, std::vector<std::string>* hidden) {
  const std::optional<RowView> set_row = document.find(set);
  if (additions.empty() || !set_row) return;
  const Result<JsonValue> value = parse_json(decode_set_element(set_row->payload).text);
  for (const std::string& name : additions) {
    const std::optional<RowView> row = document.find(name);
    if (!value.ok() || !row || element_fits(*value, std::string_view(name).substr(set.size() - 1)))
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
  if (may_be_apart && set->version.stamp > parted_at)
    add_hidden(document, above, {std::string(late)}, &hidden);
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

}  // namespace syntropy

#include "storage/json/document_elements.h"

#include "storage/base/coding.h"
#include "storage/json/item_place.h"
#include "storage/json/json_path.h"
#include "storage/json/stored_text.h"

namespace syntropy {
namespace {

// Whether so many bytes may follow the form in a name.
bool fits_form(ElementForm form, size_t bytes) {
  switch (form) {
    case ElementForm::kDeletion:
    case ElementForm::kSet:
    case ElementForm::kSum:
    case ElementForm::kItemText:
      return bytes == 0;
    case ElementForm::kItem:
      return is_place_size(bytes);
    case ElementForm::kRemoval:
    case ElementForm::kRun:
      return bytes == sizeof(uint64_t) + sizeof(uint32_t);
    case ElementForm::kMember:
    case ElementForm::kItemStep:
    case ElementForm::kEnd:
      break;
  }
  return false;
}

}  // namespace

void append_path_step(std::string* path, PathStep step) {
  path->push_back(static_cast<char>(step.form));
  put_varint64(path, step.name.size());
  path->append(step.name);
}

void append_member_step(std::string* path, std::string_view member) {
  append_path_step(path, {ElementForm::kMember, member});
}

std::optional<PathStep> take_path_step(std::string_view* name) {
  if (name->empty()) return std::nullopt;
  PathStep step{static_cast<ElementForm>(name->front()), {}};
  if (step.form != ElementForm::kMember && step.form != ElementForm::kItemStep) return std::nullopt;
  ByteReader reader(name->substr(1));
  uint32_t bytes = 0;
  if (!reader.read_varint32(&bytes) || !reader.read_bytes(bytes, &step.name)) return std::nullopt;
  *name = reader.rest();
  return step;
}

std::string element_name(std::string_view path, ElementForm form) {
  return std::string(path) + static_cast<char>(form);
}

std::string item_name(std::string_view path, std::string_view place) {
  return element_name(path, ElementForm::kItem).append(place);
}

std::string numbered_name(std::string_view path, ElementForm form, uint64_t id, uint32_t number) {
  std::string name = element_name(path, form);
  put_fixed64_be(&name, id);
  put_fixed32_be(&name, number);
  return name;
}

uint32_t number_in_name(std::string_view name) {
  return name.size() < sizeof(uint32_t) ? 0
                                        : load_be<uint32_t>(&name[name.size() - sizeof(uint32_t)]);
}

std::optional<ElementForm> form_of_element(std::string_view name) {
  while (take_path_step(&name)) continue;
  if (name.empty()) return std::nullopt;
  const auto form = static_cast<ElementForm>(name.front());
  return fits_form(form, name.size() - 1) ? std::optional(form) : std::nullopt;
}

bool adds_value(ElementForm form) {
  return form == ElementForm::kSet || form == ElementForm::kSum || form == ElementForm::kItem;
}

std::string begin_set_element(HlcStamp born) {
  std::string value;
  put_fixed64_le(&value, born);
  return value;
}

SetElement decode_set_element(std::string_view value) {
  if (value.size() < sizeof(HlcStamp)) return {};
  return {load_le<HlcStamp>(value.data()), value.substr(sizeof(HlcStamp))};
}

std::string_view member_path_of_element(std::string_view name) {
  std::string_view rest = name;
  while (rest.starts_with(static_cast<char>(ElementForm::kMember)) && take_path_step(&rest))
    continue;
  return name.substr(0, name.size() - rest.size());
}

std::string path_of_element(std::string_view name) {
  std::string path = "$";
  std::string_view members = member_path_of_element(name);
  while (const std::optional<PathStep> step = take_path_step(&members))
    append_json_member(&path, step->name);
  return path;
}

DescribedElement describe_document_element(std::string_view name, std::string_view value) {
  const ElementForm form = form_of_element(name).value_or(ElementForm::kEnd);
  std::string path = "$";
  while (const std::optional<PathStep> step = take_path_step(&name)) {
    if (step->form == ElementForm::kMember) {
      append_json_member(&path, step->name);
    } else {
      path += "[*]";
    }
  }
  switch (form) {
    case ElementForm::kDeletion:
      return {path + " (deletion)", {}};
    case ElementForm::kSet:
      return {path, describe_stored_text(decode_set_element(value).text)};
    case ElementForm::kSum:
      return {path + " (increments)", std::string(value)};
    case ElementForm::kItem:
      if (value.empty()) return {path + " (changed item)", {}};
      return {path + (is_appended_place(name.substr(1)) ? " (appended item)" : " (inserted item)"),
              std::string(value)};
    case ElementForm::kRemoval:
      return {path + " (removal of item " + std::to_string(number_in_name(name)) + ")", {}};
    case ElementForm::kItemText:
      return {path + " (first value)", std::string(value)};
    case ElementForm::kRun:
      return {path + " (part " + std::to_string(number_in_name(name)) + " of a long value)",
              describe_stored_text(value)};
    case ElementForm::kMember:
    case ElementForm::kItemStep:
    case ElementForm::kEnd:
      break;
  }
  return {path + " (damaged)", std::string(value)};
}

}  // namespace syntropy

#include "storage/json/document_elements.h"

#include "storage/base/coding.h"
#include "storage/json/json_path.h"

namespace syntropy {

void append_member_step(std::string* path, std::string_view member) {
  path->push_back(static_cast<char>(ElementForm::kMember));
  put_varint64(path, member.size());
  path->append(member);
}

std::optional<std::string_view> take_member_step(std::string_view* name) {
  if (!name->starts_with(static_cast<char>(ElementForm::kMember))) return std::nullopt;
  ByteReader reader(name->substr(1));
  uint32_t bytes = 0;
  std::string_view member;
  if (!reader.read_varint32(&bytes) || !reader.read_bytes(bytes, &member)) return std::nullopt;
  *name = reader.rest();
  return member;
}

std::string element_name(std::string_view path, ElementForm form) {
  return std::string(path) + static_cast<char>(form);
}

std::string item_name(std::string_view path, HlcStamp stamp, uint64_t writer) {
  std::string name = element_name(path, ElementForm::kItem);
  put_fixed64_be(&name, stamp);
  put_fixed64_be(&name, writer);
  return name;
}

std::optional<ElementForm> form_of_element(std::string_view name) {
  while (take_member_step(&name)) continue;
  if (name.empty() || static_cast<uint8_t>(name[0]) > static_cast<uint8_t>(ElementForm::kItem))
    return std::nullopt;
  const auto form = static_cast<ElementForm>(name[0]);
  const size_t bytes = form == ElementForm::kItem ? 1 + 2 * sizeof(uint64_t) : 1;
  return name.size() == bytes ? std::optional(form) : std::nullopt;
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

std::string path_of_element(std::string_view name) {
  std::string path = "$";
  while (const std::optional<std::string_view> member = take_member_step(&name))
    append_json_member(&path, *member);
  return path;
}

DescribedElement describe_document_element(std::string_view name, std::string_view value) {
  const ElementForm form = form_of_element(name).value_or(ElementForm::kEnd);
  const std::string path = path_of_element(name);
  switch (form) {
    case ElementForm::kDeletion:
      return {path + " (deletion)", {}};
    case ElementForm::kSet:
      return {path, std::string(decode_set_element(value).text)};
    case ElementForm::kSum:
      return {path + " (increments)", std::string(value)};
    case ElementForm::kItem:
      return {path + " (appended item)", std::string(value)};
    case ElementForm::kMember:
    case ElementForm::kEnd:
      break;
  }
  return {path + " (damaged)", std::string(value)};
}

}  // namespace syntropy

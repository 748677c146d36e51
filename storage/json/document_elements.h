// The elements of a JSON document (RowKind::kJson). Each is a write that still shows. They merge as the fields of
// a hash do, and docs/internals/json.md says which document they give.
//
//   name  := step* form                        the steps are the *path*: the members that lead to the value
//   step  := 04 bytes:varint32 member_name
//   form  := 00                                deletion   no value
//          | 01                                set        born:u64 text
//          | 02                                sum        a counter
//          | 03 stamp:u64 writer:u64           item       text          (big-endian, so items sort by time)
//
// `text` is compact JSON. `born` (little-endian) is the stamp at which the member was added; 0: it keeps its place
// in the text of a parent. So the elements at a path come before those of its members, and all are one range.
//
// Check vector: the sum of $.a is named 04 01 61 02.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/hlc.h"

namespace syntropy {

/// The byte behind a path. Numbers are part of the disk format.
enum class ElementForm : char {
  kDeletion = 0,  // hides the member that the text of a parent has
  kSet = 1,
  kSum = 2,     // of whole increments
  kItem = 3,    // appended to an array
  kMember = 4,  // a further step follows
  kEnd = 5,     // above all names of a path; no element has it
};

void append_member_step(std::string* path, std::string_view member);
/// Takes a step off the front of `name`, and returns its member. Unset: `name` begins with none.
std::optional<std::string_view> take_member_step(std::string_view* name);

/// The name of that form. For kItem, kMember and kEnd, it is where the names of that form begin.
std::string element_name(std::string_view path, ElementForm form);
std::string item_name(std::string_view path, HlcStamp stamp, uint64_t writer);
/// Unset: the name is ill-formed.
std::optional<ElementForm> form_of_element(std::string_view name);

/// The value of a set.
struct SetElement {
  HlcStamp born = 0;
  std::string_view text;
};
/// The value without its text, which the caller appends.
std::string begin_set_element(HlcStamp born);
/// The text is empty if the value is too short.
SetElement decode_set_element(std::string_view value);

/// The JSONPath of the value that the element belongs to, such as "$.cart".
std::string path_of_element(std::string_view name);

/// An element for people, such as "$.cart (appended item)" and its JSON text.
struct DescribedElement {
  std::string name;
  std::string value;
};
/// `value`: that of the element; of a sum, its digits.
DescribedElement describe_document_element(std::string_view name, std::string_view value);

}  // namespace syntropy

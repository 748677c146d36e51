// The elements of a JSON document (RowKind::kJson). Each is a write that still shows. They merge as the fields of
// a hash do, and docs/internals/json.md says which document they give.
//
//   name  := step* form                        the steps are the *path*: the members and items that lead to the value
//   step  := 04 bytes:varint32 member_name
//          | 05 bytes:varint32 place           (item_place.h)
//   form  := 00                                deletion    no value
//          | 01                                set         born:u64 text
//          | 02                                sum         a counter
//          | 03 place                          item        text, or nothing if the item's own path has its value
//          | 06 id:u64 index:u32               removal     no value
//          | 07                                item text   text
//          | 08 id:u64 number:u32              run         (stored_text.h)
//
// `text` is compact JSON, and that of a set may refer to runs. `born` (little-endian) is the stamp at which the
// member was added; 0: it keeps its place in the text of a parent. `id` is StoredText::id(). Numbers in names are
// big-endian. So a value and all within it are one range of names, and so are the names of each of its forms.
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
  kDeletion = 0,  // hides the value that the text of a parent has
  kSet = 1,
  kSum = 2,       // of whole increments
  kItem = 3,      // the array has an item at that place
  kMember = 4,    // a step to a member follows
  kItemStep = 5,  // a step to an item follows
  kRemoval = 6,   // the array doesn't count that item of its text
  kItemText = 7,  // what the item's kItem element held when the item was first changed
  kRun = 8,       // a part of a long value
  kEnd = 9,       // above all names of a path; no element has it
};

/// One step of a path.
struct PathStep {
  ElementForm form = ElementForm::kMember;  // or kItemStep
  std::string_view name;                    // of the member, or the place of the item
};

void append_path_step(std::string* path, PathStep step);
void append_member_step(std::string* path, std::string_view member);
/// Takes a step off the front of `name`. Unset: `name` begins with none.
std::optional<PathStep> take_path_step(std::string_view* name);

/// The name of that form. If more follows the form in a name, it is where the names of that form begin.
std::string element_name(std::string_view path, ElementForm form);
std::string item_name(std::string_view path, std::string_view place);
/// The name of a kRemoval or a kRun.
std::string numbered_name(std::string_view path, ElementForm form, uint64_t id, uint32_t number);
/// The last argument of numbered_name(). 0 if the name is too short.
uint32_t number_in_name(std::string_view name);
/// Unset: the name is ill-formed.
std::optional<ElementForm> form_of_element(std::string_view name);
/// Whether such an element gives its path a value, and so a type. The others only take away, or are
/// parts of another element's value.
bool adds_value(ElementForm form);

/// The value of a set.
struct SetElement {
  HlcStamp born = 0;
  std::string_view text;
};
/// The value without its text, which the caller appends.
std::string begin_set_element(HlcStamp born);
/// The text is empty if the value is too short.
SetElement decode_set_element(std::string_view value);

/// The steps of the name before its first step to an item.
std::string_view member_path_of_element(std::string_view name);
/// Those steps as a JSONPath, such as "$.cart". A name doesn't tell the index of an item.
std::string path_of_element(std::string_view name);

/// An element for people, such as "$.cart (appended item)" and its JSON text.
struct DescribedElement {
  std::string name;
  std::string value;
};
/// `value`: that of the element; of a sum, its digits. An item on the path is written "[*]".
DescribedElement describe_document_element(std::string_view name, std::string_view value);

}  // namespace syntropy

// Finds the writes to a JSON document that a merge has hidden (storage/json/document_elements.h).
//
// One node may set a value while another adds something that doesn't fit it, such as an item to what is now a
// string. These are different elements, so the merge keeps both, but only the later one shows.
//
// Thread safety: as the tick.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/row/row.h"

namespace syntropy {

/// A document after the merge.
struct MergedDocument {
  /// The row of a live element, valid until the tick ends.
  std::function<std::optional<RowView>(std::string_view name)> find;
  /// The names of the elements from `from` on, before `to`.
  std::function<std::vector<std::string>(std::string_view from, std::string_view to)> names;
};

/// The names of the elements that lose in a contest with the element `late`, or that name if it loses itself. The
/// sender of `late` is taken to have seen the sets up to `parted_at`, so their texts are not parsed.
std::vector<std::string> find_hidden_writes(const MergedDocument& document, std::string_view late,
                                            HlcStamp parted_at);

/// The value of a set that has lost, with the JSON text in the place of its references, so that an operator can
/// read it. Unset: the element is no set with references, or the document lacks some of its runs.
std::optional<std::string> expand_set(const MergedDocument& document, std::string_view name,
                                      std::string_view value);

}  // namespace syntropy

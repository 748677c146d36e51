// The commands that repeat what a commit does to the elements of a list or a stream (commit_commands.h).
//
// Both functions read the value as the commit leaves it. If they return false, they have written nothing,
// and the value must be sent whole.
//
// Thread safety: as the tick.
#pragma once

#include <map>
#include <optional>
#include <string_view>

#include "server/migration/command_writer.h"
#include "storage/types/stored_value.h"

namespace syntropy {

/// nullopt: it isn't there. At least one of both is.
struct ChangedElement {
  std::optional<RowView> before;
  std::optional<RowView> after;
};
using ChangedElements = std::map<std::string_view, ChangedElement>;  // by name

bool write_list_changes(Tick& tick, const StoredValue& list, const ChangedElements& changes,
                        CommandWriter& out);
bool write_stream_changes(Tick& tick, const StoredValue& stream, const ChangedElements& changes,
                          CommandWriter& out);

}  // namespace syntropy

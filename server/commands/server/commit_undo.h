// The undo of a commit: how to get back the long rows that the commit has replaced.
//
// A standby records patches. Its commits are not those of its primary: one may hold several of these, and
// the archive may end among them. So when the standby is promoted, it adds the base before the first
// patch of each row. It finds the bases by undoing its commits, beginning with the rows of its store.
//
// An undo is a sequence of backup items (storage/log/backup_item.h), and never leaves the node:
//
//   kRow     the row before the commit
//   kPatch   `number` names the row after the commit. `value`: the patch, then the bytes that it drops
//
// Thread safety: pure functions.
#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/row_block.h"
#include "storage/base/status.h"

namespace syntropy {

/// Appends how to get from `row` back to `base`. `patch` leads from `base` to `row`; empty: the row is
/// recorded whole, or as a removal.
void put_undo_item(std::string* undo, const RowBlock& base, const RowBlock& row,
                   std::string_view patch);

/// Reads a row as it is after the last commit. Errors as Engine::get().
using StoredRowReader = std::function<Status(std::string_view row_key, std::string* row)>;

/// For each commit, the row items that its patches need and that no earlier commit leads to. `undos` are
/// those of all commits up to the last one, oldest first. Errors: those of `read`; kUnavailable if a row
/// has changed outside these commits, or if the rows take more than `max_bytes`.
Result<std::vector<std::string>> find_patch_bases(std::span<const std::string_view> undos,
                                                  const StoredRowReader& read, size_t max_bytes);

}  // namespace syntropy

// PatchedRow: a row of a backup, to which the patches of its archive are applied one after the other
// (docs/internals/backup-format.md). The row and the patches may be any bytes.
//
// Thread safety: none.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "storage/base/status.h"
#include "storage/log/backup_item.h"

namespace syntropy {

/// What can be checked of an item that is_patch() without its base. kCorruption: it is ill-formed.
Status check_backup_patch(const BackupItem& patch);

class PatchedRow {
 public:
  PatchedRow() = default;
  /// `row` is encoded. Empty: there is none.
  explicit PatchedRow(std::string row) : row_(std::move(row)) {}

  /// Applies an item that is_patch(). False: it is ill-formed, or of another row. Nothing has changed then.
  bool apply(const BackupItem& patch);
  const std::string& bytes() const { return row_; }

 private:
  bool apply_ranges(std::string_view patch);
  bool apply_elements(std::string_view patch);

  std::string row_;
  /// The row is a well-formed collection. So only the first element patch must read all of it.
  bool is_checked_ = false;
};

}  // namespace syntropy

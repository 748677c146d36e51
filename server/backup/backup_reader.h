// Reading a backup: its rows, merged with those of the backups that it adds to, and its archived changes.
//
// Errors are kCorruption, kIoError, and those of the callbacks.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/backup/backup_file.h"
#include "server/backup/backup_folder.h"
#include "storage/log/backup_item.h"

namespace syntropy {

/// Called often during long work, with how far that is. An error ends the work.
using BackupPulse = std::function<Status(std::string_view work, uint64_t done, uint64_t total)>;

/// The rows of a backup in the order of their keys. Holds one block of each backup of the chain.
class BackupRows {
 public:
  /// Has no rows.
  BackupRows() = default;
  /// Stands at the first row. `backup` needn't be in the catalog yet.
  BackupRows(const BackupFolder& folder, const Backup& backup);

  /// False at the end, and after an error.
  bool valid() const { return status_.ok() && !heap_.empty(); }
  const Status& status() const { return status_; }
  /// Valid until next().
  const BackupItem& row() const { return heap_.front()->row(); }
  void next();
  /// Moves on to the row with that key, and returns its value. Empty: there is no such row. Valid until the next move.
  Result<std::string_view> skip_to(std::string_view row_key);

 private:
  struct Layer {
    BlockReader file;
    uint64_t number = 0;
    std::string block = {};
    std::vector<BackupItem> rows = {};  // point into the block
    size_t at = 0;

    const BackupItem& row() const { return rows[at]; }
  };

  static bool comes_later(const std::unique_ptr<Layer>& a, const std::unique_ptr<Layer>& b);
  void push(std::unique_ptr<Layer> layer);

  std::vector<std::unique_ptr<Layer>> heap_;  // of the layers that have rows left
  std::string passed_key_;
  Status status_;
};

/// Visits the archived items up to `until_ms`, those of each shard in order. It leaves out the shard items.
Status read_backup_changes(const BackupFolder& folder, const Backup& backup, uint64_t until_ms,
                           const BackupPulse& pulse,
                           const std::function<Status(size_t shard, const BackupItem&)>& visit);

/// Checks all checksums, decodes each item, and compares the rows with the digest that the nodes gave.
Status verify_backup(const BackupFolder& folder, const Backup& backup, const BackupPulse& pulse);

inline uint16_t slot_of_row(std::string_view row_key) { return load_be<uint16_t>(row_key.data()); }
/// kCorruption unless both can be decoded and fit together. An empty value is a removal.
Status check_backup_row(std::string_view row_key, std::string_view value);

}  // namespace syntropy

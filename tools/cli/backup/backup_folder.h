// BackupFolder: the backups in one folder (docs/backup-format.md).
//
// Invariants
//   1. A backup exists once its manifest does. Its rows are durable before that, and never change.
//   2. Its coverage file names only durable changes.
//
// Thread safety: one thread. One process may write to a folder while others read it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/system/descriptor.h"
#include "tools/cli/backup/backup_catalog.h"

namespace syntropy {

class BackupFolder {
 public:
  /// Reads the catalog, damaged entries included. The folder may be a copy whose files are of
  /// different moments: an archive reaches as far as its changes show (tools/cli/backup/archive_reach.h).
  /// kNotFound: it holds no backup. Otherwise kIoError.
  static Result<BackupFolder> open(const std::string& path);
  /// Creates the folder, but not its parent, and locks it while this lives. kUnavailable: it is locked.
  static Result<BackupFolder> open_for_writing(const std::string& path);

  const BackupCatalog& catalog() const { return catalog_; }
  uint64_t next_number() const { return catalog_.empty() ? 1 : catalog_.rbegin()->first + 1; }
  std::string rows_path(uint64_t number) const { return file(number, "rows"); }
  std::string changes_path(uint64_t number) const { return file(number, "changes"); }

  // For the writer. All errors are kIoError.

  /// Removes what a failed attempt has left of the next backup.
  Status discard_unfinished() { return remove(next_number()); }
  /// Makes the backup exist. Its rows must be durable.
  Status add(const Backup& backup);
  /// Notes that the first `bytes` of an existing backup's changes have all up to `archived_ms`.
  Status set_coverage(uint64_t number, uint64_t archived_ms, uint64_t bytes);
  /// Removes all backups with a lower number, and returns how many.
  Result<uint64_t> remove_before(uint64_t number);

 private:
  std::string file(uint64_t number, std::string_view kind) const;
  Status read_catalog();
  Result<Backup> read_backup(uint64_t number) const;
  void read_coverage(Backup* backup) const;
  Status write_coverage(const Backup& backup) const;
  Status remove(uint64_t number);

  std::string path_;
  Descriptor lock_;
  BackupCatalog catalog_;
};

}  // namespace syntropy

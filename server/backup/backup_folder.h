// BackupFolder: the backups in one folder (docs/internals/backup-format.md).
//
// Invariants
//   1. A backup exists once its manifest does. Its rows are durable before that, and never change.
//   2. Its coverage file names only durable changes.
//   3. All backups of a folder are encrypted with one key, or none is.
//   4. Two writers share no name but that of a manifest, which only one of them can add.
//      A writer removes another's files only if no manifest can name them any more.
//   5. The same holds for the parts of an archive: a part exists once its record does, and no later write
//      to an earlier part counts.
//
// Thread safety: one thread. One process may write to a folder while others read it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/backup/backup_catalog.h"
#include "server/backup/backup_file.h"
#include "server/backup/s3_store.h"

namespace syntropy {

/// Where a folder is, as the user has named it.
struct BackupLocation {
  std::string folder;            // a path, or s3://bucket/prefix
  std::string key_file = {};     // empty: the folder isn't encrypted
  std::string s3_endpoint = {};  // empty: that of the environment, or Amazon's
  BackupWriter writer = {};

  /// Whether `folder` begins with a scheme, as "s3://" does. Such a text is never taken for a path.
  bool is_url() const;
  /// Touches nothing yet. kInvalidArgument: the scheme is unknown, or the URL or the credentials can't be used.
  Result<std::unique_ptr<BackupStore>> make_store() const;
};

/// A file without which some moments can't be restored.
struct NeededFile {
  BlockFile file;
  std::optional<uint64_t> bytes;  // how many of a large file count; unset: it is a small file
  uint64_t number = 0;            // of its backup
  bool is_inherited = false;      // the incremental backups that add to that backup need it too
};

class BackupFolder {
 public:
  static constexpr char kCipherHeaderFile[] = "backup.encryption";

  /// Reads the catalog, damaged entries included. The folder may be a copy whose files are of
  /// different moments: an archive reaches as far as its changes show (server/backup/archive_reach.h).
  /// kNotFound: it holds no backup. kInvalidArgument: the key doesn't fit. Otherwise kIoError.
  static Result<BackupFolder> open(const BackupLocation& location);
  /// Creates the folder, but not its parent, and locks it while this lives. kUnavailable: it is locked.
  static Result<BackupFolder> open_for_writing(const BackupLocation& location);
  /// What open() would say of the address, the credentials and the key's file. Doesn't touch the folder.
  static Status check(const BackupLocation& location);

  /// Reads only the newest backup, and expects it or its archive to reach that Unix time. kCorruption says why
  /// the folder can't give that moment: it or a file is missing, the key doesn't fit, or the archive ends
  /// earlier. kIoError: that isn't known.
  static Result<Backup> read_newest(const BackupLocation& location, uint64_t time_ms);
  /// Notes in the folder whether all members of the set see it. Needs no lock. Errors are kIoError.
  static Status set_shared(const BackupLocation& location, bool is_shared);

  /// kInvalidArgument if a member has noted that not all members see this folder. After a failover, newer
  /// writes are then in another folder.
  Status check_shared() const;
  /// The files of a backup of the catalog. `with_coverage`: also the file that an archiver keeps replacing.
  std::vector<NeededFile> needed_files(const Backup& backup, bool with_coverage) const;
  /// What the file kCipherHeaderFile holds. Empty: the folder isn't encrypted.
  const std::string& cipher_header() const { return cipher_header_; }
  const BackupCatalog& catalog() const { return catalog_; }
  uint64_t next_number() const { return catalog_.empty() ? 1 : catalog_.rbegin()->first + 1; }
  BlockFile rows_file(const Backup& backup) const { return file(backup, "rows", backup.id); }
  /// Of the archive's part with that index.
  BlockFile changes_file(const Backup& backup, size_t part) const;
  /// Of its newest part.
  BlockFile changes_file(const Backup& backup) const {
    return changes_file(backup, backup.parts.size());
  }
  /// The lines of ACL LIST. kNotFound: the backup has none. kCorruption, kIoError.
  Result<std::vector<std::string>> read_users(const Backup& backup) const;

  // For the writer. All errors are kIoError.

  /// The next backup, with its number and a new id. First removes what failed attempts have left, as far as
  /// that is safe. The number is at least `min_number`.
  Result<Backup> begin(uint64_t min_number = 1);
  /// BackupStore::confirm_lock().
  Status confirm_lock() const { return store_->confirm_lock(); }
  /// Removes the files of a backup from begin() that was not added.
  Status discard(const Backup& backup);
  /// Before add().
  Status write_users(const Backup& backup, const std::vector<std::string>& users) const;
  /// Makes the backup exist. Its rows must be durable.
  Status add(const Backup& backup);
  /// Of an existing backup, whose changes are durable that far.
  Status set_coverage(uint64_t number, const ArchiveCoverage& coverage);
  /// Begins another part behind the coverage of an existing backup's archive, and returns its changes.
  Result<BlockWriter> add_part(uint64_t number);
  /// Removes all backups with a lower number, and returns how many.
  Result<uint64_t> remove_before(uint64_t number);

 private:
  enum class Use : uint8_t { kWrite, kRead, kReadNewest };

  static Result<BackupFolder> load(const BackupLocation& location, Use use);
  Status load_cipher(const std::string& key_file, bool is_new);
  BlockFile manifest_file(uint64_t number) const;
  BlockFile file(const Backup& backup, std::string_view kind, uint64_t seed) const;
  BlockFile users_file(const Backup& backup) const { return file(backup, "users", backup.id + 1); }
  BlockFile coverage_file(const Backup& backup) const;
  BlockFile part_file(const Backup& backup, size_t part) const;
  void read_parts(Backup* backup) const;
  Status drop_unreachable_parts(Backup* backup) const;
  Result<Backup> read_backup(uint64_t number) const;
  void add_to_catalog(uint64_t number);
  void read_coverage(Backup* backup) const;
  Status write_coverage(const Backup& backup) const;
  Status remove(uint64_t number);
  Status remove_files(const std::string& prefix, const std::string& kept_prefix = {});

  std::unique_ptr<BackupStore> store_;
  std::unique_ptr<BackupCipher> cipher_;  // null: the folder isn't encrypted
  std::string cipher_header_;
  BackupCatalog catalog_;
  bool is_unshared_ = false;
  uint64_t offered_id_ = 0;  // of the backup whose manifest add() has sent last; 0: none
};

}  // namespace syntropy

// The catalog of a backup folder, and what follows from it: which backup has a given moment, which
// others it needs, which can go. No I/O. Times are Unix time in ms.
//
// Thread safety: pure functions and values. Results point into the catalog.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/log_point.h"
#include "storage/base/moment.h"
#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"
#include "storage/log/backup_item.h"

namespace syntropy {

struct BackupShard {
  std::string address;  // of its primary
  SlotRanges slots;
  std::string items;  // the numbers of its databases, and its libraries of functions
};

/// Something that an operator may want to undo.
struct ArchiveEvent {
  enum class Kind : uint8_t { kFlush = 1, kMassDeletion = 2 };

  uint64_t number = 0;  // from 1 on, within its backup
  Kind kind = Kind::kFlush;
  uint64_t time_ms = 0;  // the millisecond before has nothing of it
  std::string text;      // "flush of database 3"
};

/// How much of an archive is saved.
struct ArchiveCoverage {
  uint64_t archived_ms = 0;    // all changes up to then are archived; 0: none are
  uint64_t changes_bytes = 0;  // of the newest part
  std::vector<ArchiveEvent> events = {};
  /// In the log of the node or set, behind those bytes. Unset: no other writer can go on with the archive.
  std::optional<LogPoint> point = {};
};

/// A writer that goes on with an archive has files of its own, so that the former writer can't harm them.
struct ArchivePart {
  uint64_t id = 0;            // random; in its files' names, and the seed of their checksums
  uint64_t former_bytes = 0;  // so much of the part before it counts
};

struct Backup : ArchiveCoverage {
  uint64_t number = 0;     // from 1 on
  uint64_t id = 0;         // random; the seed of its checksums
  uint64_t parent_id = 0;  // of the backup before it, to which it adds; 0: it is a full one
  uint64_t time_ms = 0;
  uint64_t keys = 0;    // with those that it shares with its parent
  uint64_t digest = 0;  // the sum of backup_row_hash(), likewise
  uint64_t rows_bytes = 0;
  std::vector<BackupShard> shards;  // each slot is in exactly one
  Status damage;  // of its manifest, or of the size of its rows; if set, only `number` is sure
  /// The damage is a file that is missing or cut short, as in a copy of a folder that was in use.
  bool is_incomplete = false;

  std::vector<ArchivePart> parts;  // behind the archive's first one, which has the backup's id
  Status archive_damage;           // if set, the coverage is unknown
  /// If set, a file of the archive is missing or cut short. The coverage then describes what is left.
  Status archive_cut;
  bool has_changes_file = false;
  bool has_users_file = false;
  uint8_t format = kBackupFormat;  // lower if an earlier version has written the backup

  /// How much counts of the part with that index. The first one has the index 0.
  uint64_t part_bytes(size_t index) const {
    return index < parts.size() ? parts[index].former_bytes : changes_bytes;
  }
  /// Of all parts.
  uint64_t archive_bytes() const;
  /// Without the primaries that had no slots.
  size_t shard_count() const;
  uint64_t last_ms() const { return archived_ms > time_ms ? archived_ms : time_ms; }
};

/// By number.
using BackupCatalog = std::map<uint64_t, Backup>;

std::string encode_manifest(const Backup& backup);
/// kCorruption; kInvalidArgument if a newer version wrote it.
Result<Backup> decode_manifest(std::string_view bytes);
/// Of its ArchiveCoverage. False: the bytes are malformed.
std::string encode_coverage(const Backup& backup);
bool decode_coverage(std::string_view bytes, Backup* backup);
/// Whether each slot is in exactly one shard.
bool covers_each_slot_once(const std::vector<BackupShard>& shards);

/// The backup and those that it adds to, newest first. Fails if one is missing or damaged.
Result<std::vector<const Backup*>> chain_of(const BackupCatalog& catalog, const Backup& backup);
/// The backup to which the next one should add. Null: it should be a full one.
const Backup* next_parent(const BackupCatalog& catalog);
/// Backups below this number aren't needed to restore any moment from `since_ms` on.
uint64_t first_needed(const BackupCatalog& catalog, uint64_t since_ms);

struct RestorePoint {
  const Backup* backup = nullptr;
  std::optional<uint64_t> changes_until_ms =
      {};  // inclusive; nullopt: the backup without its changes
  /// Why no newer moment was taken: the files that are missing or cut short, one sentence each.
  std::vector<std::string> shortfalls = {};

  uint64_t time_ms() const { return changes_until_ms.value_or(backup->time_ms); }
};
/// The backup of that number, or else that moment. Never takes another moment instead: kNotFound
/// names the nearest ones. Without either, the newest moment whose files are complete; a damaged file
/// of a newer moment is an error.
Result<RestorePoint> find_restore_point(const BackupCatalog& catalog,
                                        std::optional<uint64_t> number,
                                        std::optional<uint64_t> time_ms);

/// A restore point, as the user has named it. At most one field is set.
struct RestoreChoice {
  std::optional<uint64_t> number;
  std::optional<std::string> moment;  // for parse_moment()
  std::optional<std::string> before;  // for find_event()
};
/// Errors as of those two and of find_restore_point().
Result<RestorePoint> choose_restore_point(const BackupCatalog& catalog,
                                          const RestoreChoice& choice);
/// The event that `backup list` calls `name`, such as "3.1", or the newest one for "last". kNotFound.
Result<ArchiveEvent> find_event(const BackupCatalog& catalog, std::string_view name);

/// Reads the form of moment_text(), RFC 3339, or "@" and Unix seconds. The fraction is optional, the zone is not.
Result<uint64_t> parse_moment(const std::string& text);

}  // namespace syntropy

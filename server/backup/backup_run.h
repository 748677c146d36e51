// Taking backups, and archiving the changes between them.
//
// An archiver first tries to go on with the newest archive of the folder. If an archive can't go on,
// another backup is taken. The time in between is a gap, which
// no restore crosses. An archiver also audits the folder (backup_audit.h), and ends once the newest moment can't
// be restored any more.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "server/backup/backup_reader.h"
#include "server/backup/backup_source.h"

namespace syntropy {

struct BackupOptions {
  BackupLocation location;
  bool full = false;                  // the first backup adds to no other one
  bool archives = false;              // go on until the pulse fails
  uint32_t every_s = 86'400;          // between the archiver's backups
  uint32_t wait_s = 60;               // how long the first backup is tried again
  std::optional<uint64_t> keep_days;  // nullopt: nothing is removed
  uint64_t announce_ms = 30'000;      // between the archiver's calls of BackupSource::announce()
  uint64_t min_number = 1;            // no new backup gets the number of a lost one below this
};

/// Takes one backup, or archives. If `pulse` stops an archiver that has a backup, the result is ok. After
/// any error the folder is consistent. kCorruption: files are gone or damaged, so only a full backup helps.
Status run_backup(const BackupOptions& options, BackupSource& source, const BackupPulse& pulse,
                  const BackupReport& report);

}  // namespace syntropy

// Taking backups, and archiving the changes between them.
//
// If an archive can't go on (archiver.h), another backup is taken. The time in between is a gap, which
// no restore crosses.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "server/protocol/client/node_connection.h"
#include "tools/cli/backup/backup_reader.h"

namespace syntropy {

struct BackupOptions {
  NodeAddress address;
  BackupLocation location;
  bool full = false;                  // the first backup adds to no other one
  bool archives = false;              // go on until the pulse fails
  uint32_t every_s = 86'400;          // between the archiver's backups
  uint32_t wait_s = 60;               // how long the first backup is tried again
  std::optional<uint64_t> keep_days;  // nullopt: nothing is removed
};

/// Takes one backup, or archives. `tell` gets a line for each event. If `pulse` stops an archiver that
/// has a backup, the result is ok. After any error the folder is consistent.
Status run_backup(const BackupOptions& options, const BackupPulse& pulse,
                  const std::function<void(const std::string&)>& tell);

}  // namespace syntropy

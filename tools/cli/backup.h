// The subcommands `backup` and `restore` (docs/backup.md), and what they share.
//
// Thread safety: one thread.
#pragma once

#include "server/backup/backup_reader.h"
#include "tools/cli/commands.h"
#include "tools/cli/progress.h"

namespace syntropy {

/// As those of tools/cli/commands.h.
void add_backup_command(CLI::App& app, int* exit_code);
void add_restore_command(CLI::App& app, int* exit_code);

/// Declares the folder as the first argument.
void add_folder_options(CLI::App& command, BackupLocation* location);
/// Declares --encryption-key-file and --s3-endpoint.
void add_folder_access_options(CLI::App& command, BackupLocation* location);
/// Declares --backup, --at and --before.
void add_restore_choice_options(CLI::App& command, RestoreChoice* choice);

/// Shows progress on `line`, which must outlive the result. It fails with kUnavailable after SIGINT or
/// SIGTERM. A second signal ends the process.
BackupPulse pulse_until_signal(Progress& line);

}  // namespace syntropy

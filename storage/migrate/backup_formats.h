// How the backups that versions before 2.0 have written differ from kBackupFormat
// (docs/internals/backup-format.md).
//
//   format   names of the files   coverage file   what it can hold
//   1        without the id       no log point    rows
//   2        without the id       no log point    also range patches and spool records
//   3        with the id          no log point    as 2
//   4        without the id       no log point    also element patches
//   5        with the id          no log point    as 4
//   6        without the id       a log point     as 4, and the archive may have several parts
//   7        with the id          a log point     as 6
//
// Blocks, manifests and items have the same bytes in all formats. So a reader needs only the two answers
// below. A node that goes on with an archive of format 6 names the new part's files as that format does.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>

namespace syntropy {

/// Whether the names of a backup's files lack the backup's id, as in "backup-000001.rows".
constexpr bool backup_names_lack_id(uint8_t format) {
  return format == 1 || format == 2 || format == 4 || format == 6;
}

/// Whether a backup's coverage file has its events directly behind the archived time.
constexpr bool backup_coverage_lacks_point(uint8_t format) { return format <= 5; }

}  // namespace syntropy

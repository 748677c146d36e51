// Versions before 2.0 kept the writes that waited for the archive in the folder `backup-journal`. The store has
// the outcome of those writes. Its log doesn't have them, so an archive that lacks one of them can't go on, and the
// archiver takes a new backup.
//
// Thread safety: one thread, at the start.
#pragma once

#include <filesystem>
#include <string>
#include <system_error>

namespace syntropy {

/// Removes that folder from the data directory. Returns a line for the log; empty: there was no journal.
inline std::string remove_old_journal(const std::string& dir) {
  const std::string folder = dir + "/backup-journal";
  std::error_code error;
  const bool had_files = std::filesystem::remove_all(folder, error) > 1;
  if (error) return "cannot remove " + folder + ", which is not needed: " + error.message();
  if (!had_files) return {};
  return "removed " + folder +
         " of an earlier version. If the archive lacks writes of it, a new backup has their "
         "outcome";
}

}  // namespace syntropy

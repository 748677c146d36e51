// Archiver: writes the changes that follow one backup into the newest part of its archive.
//
// Its functions return the folder's errors. Those of nodes only show in trouble().
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "server/backup/archive_events.h"
#include "server/backup/backup_folder.h"
#include "server/backup/backup_source.h"

namespace syntropy {

class Archiver {
 public:
  static constexpr uint64_t kPollMs = 100;

  /// Takes the changes of `frozen`. `backup` needn't be in the folder yet, which must outlive this.
  Archiver(BackupFolder& folder, const Backup& backup, BlockWriter changes, FrozenShards& frozen);

  /// Fetches and saves changes if that is due.
  Status tend();
  /// Fetches and syncs the changes that wait now, and notes them in a backup that is about to be added.
  Status cover(Backup* backup);
  /// Fetches and saves the changes that wait now. The last call but for the getters.
  Status finish();

  bool is_behind() const { return source_->is_behind(); }
  /// ChangeSource::trouble().
  std::string trouble() const { return source_->trouble(); }

 private:
  Status poll(ChangeSource::Round round);
  Status catch_up(ChangeSource::Round round);
  Result<ArchiveCoverage> sync();
  Status save();

  BackupFolder& folder_;
  const uint64_t number_;
  const size_t shards_;
  const uint64_t resumed_ms_;  // how far the earlier parts reach; 0: there are none
  const std::unique_ptr<ChangeSource> source_;
  BlockWriter changes_;
  ArchiveEvents events_;
  uint64_t newest_change_ms_ = 0;  // no written change is later, on the nodes' clocks
  uint64_t marked_ms_ = 0;         // the marks in the file reach this far
  uint64_t polled_ms_ = 0;         // steady
  uint64_t saved_ms_ = 0;          // steady
};

}  // namespace syntropy

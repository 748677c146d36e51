// FolderPlace: where this node has last seen its own archive. It tells a folder whose files were removed from the
// bare mount point of a lost volume: both are empty, but only the first has the same inode as before.
//
// The node's store keeps it, because a volume is most often missing after a restart.
//
// Thread safety: one thread that may wait for the disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "server/backup/backup_folder.h"
#include "storage/engine/engine.h"

namespace syntropy {

class FolderPlace {
 public:
  /// Reads what the store remembers of that location. `engine` must outlive this.
  FolderPlace(Engine& engine, const BackupLocation& location);

  /// Whether this node has ever seen its archive at this location.
  bool is_known() const { return seen_.has_value(); }
  /// Whether the path leads to the folder that had the archive. If the folder was removed, its parent decides.
  bool is_same() const;
  /// The archive is at the location now. If the store can't keep that, it is known until the next start.
  void remember();

 private:
  /// Numbers of inodes. 0: there is no such folder, as for a bucket.
  struct Inodes {
    uint64_t folder = 0;
    uint64_t parent = 0;

    bool operator==(const Inodes&) const = default;
  };

  Inodes look() const;

  Engine& engine_;
  const bool is_url_;
  const std::string folder_;  // a URL, or an absolute path
  std::optional<Inodes> seen_;
};

}  // namespace syntropy

// BackupNode: one moment of a backup folder, served by a temporary node inside this process. So a
// comparison can treat the backup as any other side.
//
// The node listens only on a Unix socket in a private folder. It needs disk space for the whole backup.
//
// Thread safety: one thread.
#pragma once

#include <memory>
#include <string>

#include "server/protocol/client/node_connection.h"
#include "tools/cli/backup/restore_state.h"

namespace syntropy {

class Node;

class BackupNode {
 public:
  /// The errors of the folder, of choose_restore_point() and of RestoreState.
  static Result<std::unique_ptr<BackupNode>> open(const BackupLocation& location,
                                                  const RestoreChoice& choice,
                                                  const std::string& temp_dir, BackupPulse pulse);
  explicit BackupNode(BackupFolder folder);
  /// Stops the node and removes its files.
  ~BackupNode();

  const NodeAddress& address() const { return address_; }
  /// Unix time of the moment.
  uint64_t time_ms() const { return time_ms_; }

 private:
  const BackupFolder folder_;
  std::unique_ptr<RestoreState> state_;
  std::unique_ptr<Node> node_;
  NodeAddress address_;
  uint64_t time_ms_ = 0;
};

}  // namespace syntropy

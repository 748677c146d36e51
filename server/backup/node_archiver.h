// NodeArchiver: the option `backup-to`. While the node is the primary, a thread runs the archiver of
// `syntropy backup archive` on the node's own rows and log (node_source.h). While it is a replica, the
// thread lets go of the log that the primary has archived, and proves that this member sees the same folder: it
// must find there the moment that the primary has announced.
//
// After any error the archiver begins again from what the folder holds. The ArchiveBoard has its state.
//
// Thread safety: one thread makes, starts and destroys it.
#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "server/backup/backup_run.h"
#include "server/backup/folder_place.h"
#include "server/backup/node_source.h"
#include "server/config/config.h"
#include "server/services/health/archive_board.h"

namespace syntropy {

class NodeArchiver {
 public:
  /// kInvalidArgument says why the options or the credentials can't be used. Doesn't touch the folder.
  static Status check_options(const Config& config);
  /// Takes over the log that the start has kept, so call it before the node serves. Null: the node archives nothing. `server` must
  /// outlive the result.
  static Result<std::unique_ptr<NodeArchiver>> open(ServerContext& server);

  NodeArchiver(ServerContext& server, std::shared_ptr<KeptLog> kept);
  /// Archives the last changes, for a few seconds at most. The log stays on disk for the next start.
  ~NodeArchiver();
  NodeArchiver(const NodeArchiver&) = delete;
  NodeArchiver& operator=(const NodeArchiver&) = delete;

  /// Once, when the node serves.
  void start();

 private:
  void run();
  void stand_by();
  void prove_sharing(const ArchiveBoard::State& told);
  Status find_announced(const ArchiveBoard::State& told, const BackupLocation& location) const;
  Status archive();
  Status check_folder(const BackupLocation& location);
  Status check_owner(const BackupLocation& location) const;
  bool must_end() const;
  uint64_t now_ms() const;

  ServerContext& server_;
  const std::shared_ptr<KeptLog> kept_;
  const BackupLocation location_;
  // Only for the thread.
  FolderPlace place_;
  std::optional<NodeSource> source_;  // while this node is the primary
  bool wants_full_ = false;           // an audit has found damage, and no backup has followed
  bool has_failed_ = false;           // the last attempt has failed before it had saved anything
  uint64_t next_proof_ms_ = 0;        // monotonic
  uint64_t first_missed_ms_ =
      0;  // Unix time of the first announced moment that it has missed since its last proof; 0: none

  std::mutex mutex_;  // for `stopped_`
  std::condition_variable stopped_;
  std::atomic<bool> stopping_{false};
  std::thread thread_;
};

}  // namespace syntropy

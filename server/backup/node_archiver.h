// NodeArchiver: the option `backup-to`. While the node is the primary, a thread runs the archiver of
// `syntropy backup archive` on the node's own rows and journal (commit_journal.h). While it is a replica, the
// thread only drops from the journal what the primary has archived.
//
// After any error the archiver begins again from what the folder holds. The ArchiveBoard has its state.
//
// Thread safety: one thread makes, starts and destroys it.
#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>

#include "server/backup/backup_run.h"
#include "server/backup/commit_journal.h"
#include "server/config/config.h"

namespace syntropy {

class NodeArchiver {
 public:
  /// kInvalidArgument says why the options or the credentials can't be used. Doesn't touch the folder.
  static Status check_options(const Config& config);
  /// Begins the journal, so call it before the node serves. Null: the node archives nothing. `server` must
  /// outlive the result.
  static Result<std::unique_ptr<NodeArchiver>> open(ServerContext& server);

  NodeArchiver(ServerContext& server, std::shared_ptr<CommitJournal> journal);
  /// Archives the last changes, for a few seconds at most. The journal goes on until the node has stopped.
  ~NodeArchiver();
  NodeArchiver(const NodeArchiver&) = delete;
  NodeArchiver& operator=(const NodeArchiver&) = delete;

  /// Once, when the node serves.
  void start();

 private:
  void run();
  void stand_by();
  Status archive();
  Status check_owner(const BackupLocation& location) const;
  bool must_end() const;
  uint64_t now_ms() const;

  ServerContext& server_;
  const std::shared_ptr<CommitJournal> journal_;
  std::mutex mutex_;  // for `stopped_`
  std::condition_variable stopped_;
  std::atomic<bool> stopping_{false};
  std::thread thread_;
};

}  // namespace syntropy

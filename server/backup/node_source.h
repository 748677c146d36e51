// NodeSource: a primary as the source of its own backups. The changes come from its journal.
//
// A commit goes into the archive once a majority of the members has it, so the next primary has all that is
// archived.
//
// The members answer each announcement with whether they see the archive in their own folders. The verdict on
// these answers goes to the ArchiveBoard.
//
// Thread safety: as a BackupSource.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "server/admin/node_calls.h"
#include "server/backup/backup_source.h"
#include "server/backup/commit_journal.h"

namespace syntropy {

/// Whether the node writes the log of its set, or is a standalone node.
bool is_archiving_primary(const ServerContext& server);

class NodeSource final : public BackupSource {
 public:
  /// All must outlive this. Once `stopping` is set, calls to other members fail soon.
  NodeSource(ServerContext& server, CommitJournal& journal, const std::atomic<bool>& stopping)
      : server_(server), journal_(journal), calls_(server, stopping) {}

  Result<FrozenShards> freeze(uint64_t number) override;
  Result<FrozenShards> resume(const Backup& backup) override;
  /// Each member then drops those commits from its journal.
  void announce(const Backup& newest) override;
  void announce_loss(const Status& why, BackupLoss loss) override;
  /// The highest number of a backup that it has announced; 0: none.
  uint64_t announced_number() const { return announced_number_; }

 private:
  void send_note(const RespCommand& note);
  std::unique_ptr<ChangeSource> changes_from(const CommitJournal::Cursor& cursor,
                                             uint64_t begun_ms);

  ServerContext& server_;
  CommitJournal& journal_;
  NodeCalls calls_;
  uint64_t announced_number_ = 0;
  std::map<std::string, std::string>
      blind_;         // the members that don't see the archive: addresses by id
  std::mutex mutex_;  // guards `cursors_`, and is held from a freeze until its cursor is listed
  std::vector<std::weak_ptr<const CommitJournal::Cursor>> cursors_;
};

}  // namespace syntropy

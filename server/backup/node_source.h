// NodeSource: a primary as the source of its own backups. The changes come from its write-ahead log.
//
// A commit goes into the archive once it is synced here, and a majority of the members has it. So the node has all
// that is archived after a power cut, and so has the next primary.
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
#include "server/commands/server/backup_kept_log.h"
#include "server/commands/server/backup_log_reader.h"

namespace syntropy {

/// Whether the node writes the log of its set, or is a standalone node.
bool is_archiving_primary(const ServerContext& server);

class NodeSource final : public BackupSource {
 public:
  /// All must outlive this. Once `stopping` is set, calls to other members fail soon.
  NodeSource(ServerContext& server, KeptLog& kept, const std::atomic<bool>& stopping)
      : server_(server), kept_(kept), calls_(server, stopping) {}

  Result<FrozenShards> freeze(uint64_t number) override;
  Result<FrozenShards> resume(const Backup& backup) override;
  /// Each member may then remove those commits from its log.
  void announce(const Backup& newest) override;
  void announce_loss(const Status& why, BackupLoss loss) override;
  /// The highest number of a backup that it has announced; 0: none.
  uint64_t announced_number() const { return announced_number_; }

 private:
  void send_note(const RespCommand& note);
  std::unique_ptr<ChangeSource> changes_from(ArchiveReader::Start start, uint64_t begun_ms);

  ServerContext& server_;
  KeptLog& kept_;
  NodeCalls calls_;
  uint64_t announced_number_ = 0;
  std::map<std::string, std::string>
      blind_;  // the members that don't see the archive: addresses by id
  /// Guards `offsets_`, and is held from a freeze until its reader is listed.
  std::mutex mutex_;
  std::vector<std::weak_ptr<const uint64_t>> offsets_;  // up to which each ChangeSource has read
};

}  // namespace syntropy

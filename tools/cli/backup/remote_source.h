// RemoteSource: finds the primaries of a node or cluster, and freezes their rows at one moment.
//
// Writes are held on all primaries before the first one is frozen, and released after the last one.
// So if the backup has a write, it has every write that was acknowledged before that one was sent.
//
// Thread safety: as a BackupSource.
#pragma once

#include <cstdint>
#include <utility>

#include "server/backup/backup_source.h"
#include "tools/cli/topology.h"

namespace syntropy {

class RemoteSource final : public BackupSource {
 public:
  /// The password and the TLS options of `address` are used for all nodes. `records`: the nodes keep
  /// later commits for an archive.
  RemoteSource(const NodeAddress& address, bool records, BackupReport report)
      : finder_(address, {.lists_slotless = true}), records_(records), report_(std::move(report)) {}

  Result<FrozenShards> freeze(uint64_t number) override;
  void announce(const Backup& newest) override;
  void announce_loss(const Status& why, BackupLoss loss) override;
  bool was_reached() const override { return finder_.was_reached(); }
  /// The Unix time that the nodes were last told; 0: none, or that the backups are lost.
  uint64_t announced_ms() const { return announced_ms_; }

 private:
  void send_note(uint64_t time_ms);

  TopologyFinder finder_;
  const bool records_;
  const BackupReport report_;
  uint64_t announced_ms_ = 0;
};

}  // namespace syntropy

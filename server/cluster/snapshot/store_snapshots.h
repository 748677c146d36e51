// StoreSnapshots: the SnapshotStore (snapshot_transfer.h) of a node's store. A node keeps one for all its life,
// because it remembers how far an install has come when the link breaks or the primary changes.
//
// Thread safety: as SnapshotStore. Installers run on the thread that calls MemberKeyspace::apply().
#pragma once

#include <atomic>
#include <memory>

#include "server/cluster/snapshot/install_target.h"
#include "server/cluster/snapshot/snapshot_transfer.h"
#include "server/cluster/trees/row_trees.h"

namespace syntropy {

class StoreSnapshots final : public SnapshotStore {
 public:
  /// All three must outlive this, and this must outlive its installers.
  StoreSnapshots(Keyspace& keyspace, MemberKeyspace& member, RowTrees& trees)
      : trees_(trees), target_(keyspace, member) {}

  Result<std::unique_ptr<SnapshotSource>> freeze() override;
  std::unique_ptr<SnapshotInstaller> install(const LogPosition& position,
                                             uint64_t committed = UINT64_MAX) override;
  /// A store that is installing already lists nothing: its rows are partly a primary's.
  std::unique_ptr<SnapshotInstaller> list_differences(const LogPosition& position,
                                                      RowListener listener) override;
  void suspect_damage() override { is_suspect_ = true; }

 private:
  RowTrees& trees_;
  InstallTarget target_;
  std::atomic<bool> is_suspect_{false};  // until an installer has taken note
};

}  // namespace syntropy

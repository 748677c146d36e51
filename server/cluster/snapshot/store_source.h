// StoreSource: the primary's side of a snapshot. It answers from a store and its trees as of the moment at which
// a segment of the log began, and remembers nothing of a follower but the slots of its reconcile sessions.
//
// Thread safety: one thread at a time, which may wait for the disk.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "merkle/responder.h"
#include "server/cluster/snapshot/snapshot_message.h"
#include "server/cluster/snapshot/snapshot_transfer.h"
#include "server/cluster/trees/frozen_tree_rows.h"
#include "server/cluster/trees/row_trees.h"

namespace syntropy {

class StoreSource final : public SnapshotSource, private ReconcileStore {
 public:
  /// As SnapshotStore::freeze(). The keyspace and the trees must outlive the result.
  static Result<std::unique_ptr<SnapshotSource>> freeze(Keyspace& keyspace, RowTrees& trees);

  const LogPosition& position() const override { return position_; }
  Result<std::string> answer(std::string_view request) override;

 private:
  StoreSource(Keyspace& keyspace, RowTrees& trees, RowTrees::Frozen frozen, LogPosition position);

  // The bodies of the replies.
  Result<std::string> body_for(const InstallRequest& request);
  Result<std::string> outline() const;
  Result<std::string> rows(std::string_view request);
  Result<std::string> records(const InstallRequest& request) const;
  Result<std::string> sums(const InstallRequest& request) const;

  const Tree& tree() const override { return rows_.tree(); }
  Status visit(uint64_t first, uint64_t end, const Visitor& visitor) const override;
  Result<RowMark> mark(std::string_view key, std::string_view value) const override {
    return rows_.mark(key, value);
  }
  Status merge(std::span<const ReconcileRow> rows) override { return rows_.merge(rows); }

  Engine& engine_;
  const LogPosition position_;
  FrozenTreeRows rows_;
  Responder responder_{this};
  mutable Status read_error_;  // of the request that is being answered
};

}  // namespace syntropy

// KeyspaceStore: the MemberStore (member_store.h) of a node.
//
// Thread safety: as MemberStore.
#pragma once

#include <atomic>
#include <optional>

#include "server/cluster/replication/tail/tail_verdict.h"
#include "server/cluster/shipping/member_store.h"
#include "server/cluster/trees/row_trees.h"
#include "storage/keyspace/follow/member_keyspace.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy::shipping {

class KeyspaceStore final : public MemberStore {
 public:
  /// `member` runs `keyspace`, `trees` are its, and all outlive this. A store without trees has no fingerprint.
  KeyspaceStore(Keyspace& keyspace, MemberKeyspace& member, RowTrees* trees)
      : keyspace_(keyspace), member_(member), trees_(trees) {}

  /// The node has left its shard, so no other log may be compared with this one. The next lead() or follow() first gives
  /// the log up, durably, and fails if it can't. With a lineage, which names no term, the rows stay until a primary
  /// has set aside what it lacks of them. Without one they go.
  void forget_log(std::optional<LineageId> lineage_of_rows);

  Engine& engine() const override { return keyspace_.engine(); }
  LogState state() const override { return member_.state(); }
  Status lead(const LineageId& id, HlcStamp known_clock) override;
  Status follow() override;
  Result<CommitLog::Applied> apply(uint64_t max_bytes) override;
  Status truncate(uint64_t offset) override { return member_.truncate(offset); }

  /// Of the root of the trees, and of the sums over the indexes.
  Fingerprint fingerprint() override;
  bool keeps_dead_rows() const override { return keyspace_.covers_dead_rows(); }
  void note_equal_rows() override { has_foreign_marks_ = false; }

  /// A client may rely on the tail if judge_tail() says so (server/cluster/replication/tail/tail_verdict.h), or if the
  /// tail has the first early reply of a lineage. Of any other tail, only the entries are passed on that this store has
  /// set aside for another node.
  Result<std::unique_ptr<Tail>> open_tail(const History& primary,
                                          std::optional<uint64_t> common) override;
  Status set_aside(std::string_view batch) override;

 private:
  struct Forgetting {
    std::optional<LineageId> lineage_of_rows;
  };

  Status forget_log_if_due();
  Result<std::optional<TailFilter>> judge(const History& primary, std::optional<uint64_t> common);

  Keyspace& keyspace_;
  MemberKeyspace& member_;
  RowTrees* const trees_;
  std::optional<Forgetting> forgetting_;  // from forget_log() until that is done
  /// The store has become a site while it followed. Its trees may since have taken out the marks of dead rows that only
  /// the primary had. A check reveals that, and a leader has to rebuild its trees instead.
  std::atomic<bool> has_foreign_marks_{false};
};

}  // namespace syntropy::shipping

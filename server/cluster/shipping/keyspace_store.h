// KeyspaceStore: the MemberStore (member_store.h) of a node.
//
// Thread safety: as MemberStore.
#pragma once

#include <functional>
#include <utility>

#include "server/cluster/shipping/member_store.h"
#include "storage/keyspace/follow/member_keyspace.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy::shipping {

class KeyspaceStore final : public MemberStore {
 public:
  /// `member` runs `keyspace`, and both outlive this. `is_salvaged` says whether the store may have forgotten how far
  /// its log was committed. It is called on the lane of changes.
  KeyspaceStore(Keyspace& keyspace, MemberKeyspace& member, std::function<bool()> is_salvaged)
      : keyspace_(keyspace), member_(member), is_salvaged_(std::move(is_salvaged)) {}

  Engine& engine() const override { return keyspace_.engine(); }
  LogState state() const override { return member_.state(); }
  Status lead(const LineageId& id, HlcStamp known_clock) override {
    return member_.lead(id, known_clock);
  }
  Status follow() override { return member_.follow(); }
  Result<CommitLog::Applied> apply(uint64_t max_bytes) override { return member_.apply(max_bytes); }
  Status truncate(uint64_t offset) override { return member_.truncate(offset); }

  /// A client may rely on the tail if judge_tail() says so (server/cluster/replication/tail/tail_verdict.h), if the
  /// store is salvaged, or if the tail has the first early reply of a lineage. Of any other tail, only the entries are
  /// passed on that this store has set aside for another node.
  Result<std::unique_ptr<Tail>> open_tail(const History& primary,
                                          std::optional<uint64_t> common) override;
  Status set_aside(std::string_view batch) override;

 private:
  Keyspace& keyspace_;
  MemberKeyspace& member_;
  const std::function<bool()> is_salvaged_;
};

}  // namespace syntropy::shipping

// TreeSessions: RowSessions over a store and its trees (server/cluster/trees).
//
// Rows that come from the other side are merged as the log is: on a primary as writes of its own,
// on a replica as rows that are owed (storage/merge/log_applier.h).
//
// Thread safety: as RowSessions says; what it gives must be gone before it.
#pragma once

#include <memory>
#include <mutex>

#include "server/cluster/replication/row_sessions.h"
#include "server/cluster/trees/row_trees.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/log_applier.h"

namespace syntropy {

class TreeSessions final : public RowSessions {
 public:
  /// Sessions with other shards don't see libraries of functions: each shard has its own.
  enum class Peers : uint8_t { kOwnShard, kOtherShards };

  /// All outlive this.
  TreeSessions(Keyspace& keyspace, RowTrees& trees, LogApplier& applier,
               Peers peers = Peers::kOwnShard)
      : keyspace_(keyspace), trees_(trees), applier_(applier), peers_(peers) {}

  /// Any thread. StoreMarks::foreign, from now on.
  void set_foreign(SlotRanges slots);
  SlotRanges foreign() const;

  std::shared_ptr<RowAnswers> answers(RowSender sender) override;
  std::shared_ptr<RowQuestions> questions(RowFlow flow, const SlotRanges& slots) override;
  std::shared_ptr<RowQuestions> discard_questions(const DiscardPlan& plan,
                                                  const SlotRanges& slots) override;
  std::shared_ptr<RowQuestions> staged_questions(const StagedCopyPlan& plan) override;
  bool has_pending_spool(const SlotRanges& slots) const override;
  std::shared_ptr<void> pause_spools() override;
  HlcStamp latest_stamp() const override { return keyspace_.latest_stamp(); }
  /// RowTrees::occupied_slots(), of the rows that sessions see. Any thread.
  Result<SlotRanges> occupied_slots() const;

 private:
  class Answers;
  class Questions;

  Result<RowTrees::Frozen> freeze(const SlotRanges& slots,
                                  const std::function<void()>& at_that_moment) const;

  Keyspace& keyspace_;
  RowTrees& trees_;
  LogApplier& applier_;
  const Peers peers_;

  mutable std::mutex mutex_;  // guards foreign_
  SlotRanges foreign_;
};

}  // namespace syntropy

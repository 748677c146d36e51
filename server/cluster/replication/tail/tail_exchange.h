// How a replica discards its tail, which its primary lacks. It is one comparison (comparison.h). Mostly nothing
// of the tail was acknowledged, and only phase 4 runs. Otherwise (tail_verdict.h) this node may have the only copy
// of acknowledged writes:
//
//   1. list       find the rows that differ, and move none
//   2. spools     send the rows that pending spools would write. To apply them first would take far longer,
//                 and the shard may need this node for its majority
//   3. set aside  send the rows of phase 1, and the flushes
//   4. discard    remove all rows that still differ, or leave that to the copy that follows
//
// Rows go in batches. The primary syncs what it sets aside of each (tail_keeper.h), and only then does the
// replica remove that batch.
//
// Thread safety: one thread at a time, which may wait for the disk.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/cluster/replication/row_sessions.h"
#include "server/cluster/replication/tail/row_listing.h"
#include "server/cluster/replication/tail/tail_keeper.h"
#include "server/cluster/replication/tail/tail_verdict.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/log_applier.h"

namespace syntropy {

class TailQuestions final : public RowQuestions {
 public:
  /// `make` gives the questions of phase 1 or, without a listener, those of phase 4. The keyspace and the
  /// applier outlive this.
  TailQuestions(Keyspace& keyspace, LogApplier& applier, DiscardPlan plan,
                RowListing::MakeQuestions make)
      : keyspace_(keyspace), applier_(applier), plan_(std::move(plan)), make_(std::move(make)) {}

  Result<RowStep> begin(const StoreMarks& theirs, const LogPoint& source) override;
  /// kUnavailable: the primary can't set the rows aside now. This node then keeps them.
  Result<RowStep> go_on(const std::vector<std::string>& replies, const LogPoint& source) override;
  Status note_log(std::string_view /*records*/) override { return {}; }  // no log comes meanwhile

 private:
  /// Each ends when its last reply has come.
  enum class Phase : uint8_t { kList, kSpools, kSetAside, kDiscard };

  Result<RowStep> after_listing(Result<RowStep> step);
  Result<RowStep> send_chunks();
  Result<RowStep> after_chunks();
  Result<RowStep> send_batch();
  Result<size_t> add_to_batch(const std::string& row_key, TailBatch* batch) const;
  Result<std::optional<EncodedRow>> removal_of(const std::string& part_key) const;
  Result<RowStep> after_batch(const LogPoint& source);
  Result<RowStep> begin_discard(const LogPoint& source);

  Keyspace& keyspace_;
  LogApplier& applier_;
  const DiscardPlan plan_;
  const RowListing::MakeQuestions make_;
  Phase phase_ = Phase::kList;
  TailFacts facts_;  // as of begin()
  TailVerdict verdict_;
  RowListing listing_;
  std::vector<std::string> sent_chunks_;  // keys of the spool records in the batch under way
  std::vector<std::string> row_keys_;     // that differ
  size_t removed_ = 0;                    // the first so many of them
  size_t sent_ = 0;
  std::shared_ptr<RowQuestions> discarding_;
};

}  // namespace syntropy

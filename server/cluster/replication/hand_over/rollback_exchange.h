// How a replica in a strict shard discards the end of its log, which its primary lacks. It is one comparison
// (comparison.h). Mostly that end was never committed, and only phase 4 runs. If the replica knows better
// (known_commit.h), the shard has *rolled back* committed writes, and this node may have their only copy:
//
//   1. list       find the rows that differ, and move none
//   2. spools     send the rows that pending spools would write. To apply them first would take far longer,
//                 and the shard may need this node for its majority
//   3. set aside  send the rows of phase 1
//   4. discard    remove all rows that still differ, or leave that to a staged copy (DiscardTime)
//
// Rows go in batches. The primary syncs each as an entry (storage/merge/set_aside.h), and only then does the
// replica remove that batch. The primary leaves out the rows that it has, or that its own spools will write.
//
// The replica can't tell which rows the lost writes have changed. So the entries also hold its rows that
// were changed since at the primary.
//
// A salvaged replica may have lost that knowledge, and kept the rows. So it runs phases 1 and 3 for its rows
// *in doubt*, which are newer than what it knows. The primary sets aside those that would change its own rows,
// as ordinary entries: mostly they were never committed.
//
// The messages of phases 2 and 3 stand beside those of merkle/reconcile_message.h, and 80 to 83 of other phases:
//
//   request := 84 rows / 85 rows       as in an entry; 85: they are in doubt
//   reply   := 84 message:rest         empty: the rows are set aside; else the error
//
// Thread safety: one thread at a time, which may wait for the disk.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/cluster/replication/hand_over/row_listing.h"
#include "server/cluster/replication/row_sessions.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/log_applier.h"

namespace syntropy {

class RollbackQuestions final : public RowQuestions {
 public:
  /// The primary has this node's log up to `common`. `make` gives the questions of phase 1 or, without a
  /// listener, those of phase 4. The keyspace and the applier outlive this.
  RollbackQuestions(Keyspace& keyspace, LogApplier& applier, uint64_t common, DiscardTime time,
                    RowListing::MakeQuestions make)
      : keyspace_(keyspace),
        applier_(applier),
        common_(common),
        time_(time),
        make_(std::move(make)) {}

  Result<RowStep> begin(const StoreMarks& theirs, const LogPoint& source) override;
  /// kUnavailable: the primary can't set the rows aside now. This node then keeps them.
  Result<RowStep> go_on(const std::vector<std::string>& replies, const LogPoint& source) override;
  Status note_log(std::string_view /*records*/) override { return {}; }  // no log comes meanwhile

 private:
  /// Each ends when its last reply has come.
  enum class Phase : uint8_t { kList, kSpools, kSetAside, kDiscard };

  Result<RowStep> after_listing(Result<RowStep> step, const LogPoint& source);
  Status keep_rows_in_doubt(HlcStamp stamp);
  Result<RowStep> send_chunks();
  Result<RowStep> after_chunks();
  Result<RowStep> send_batch();
  Result<RowStep> after_batch(const LogPoint& source);
  Result<RowStep> begin_discard(const LogPoint& source);

  Keyspace& keyspace_;
  LogApplier& applier_;
  const uint64_t common_;
  const DiscardTime time_;
  const RowListing::MakeQuestions make_;
  Phase phase_ = Phase::kList;
  std::optional<HlcStamp> doubt_stamp_;  // read_doubt_stamp(); unset in a rollback
  RowListing listing_;
  std::vector<std::string> sent_chunks_;  // keys of the spool records in the batch under way
  std::vector<std::string> row_keys_;     // that differ, and have a row here
  size_t removed_ = 0;                    // the first so many of them
  size_t sent_ = 0;
  std::shared_ptr<RowQuestions> discarding_;
};

bool is_rollback_request(std::string_view request);

/// The primary's side of phases 2 and 3.
std::string answer_rollback(Keyspace& keyspace, std::string_view request);

}  // namespace syntropy

// The part of a copy that brings the primary's spools (storage/keyspace/spool/README.md). A comparison
// brings only rows. Without the spools, a promoted replica could not finish a long write.
//
//   1. The primary names the spools that are open or pending when it freezes its rows (StoreMarks).
//   2. If there are any, the replica reads their records from that snapshot, page by page. The log
//      waits meanwhile, because it goes on to erase these records.
//   3. The comparison brings the rows, and the log brings all later changes of the spools.
//   4. The replica erases its own spool records that the snapshot lacks. It keeps them until then,
//      because they may be its only copy of rows that have yet to come.
//
// So a replica that arrives at an offset has the spools that its primary had there.
//
// The messages stand beside those of merkle/reconcile_message.h.
//
//   request := 83 after:rest            the key of the last record so far, or nothing
//   reply   := 83 00 record?            a log record (storage/log/log_record.h); none: there are no more
//            | 83 01 error:rest
//
// Thread safety: one thread at a time, which may wait for the disk.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/cluster/replication/row_sessions.h"
#include "storage/engine/engine.h"

namespace syntropy {

class SpoolCopyQuestions final : public RowQuestions {
 public:
  /// Takes a log record of spool records, as LogApplier::merge() does.
  using Store = std::function<Status(std::string_view record, const LogPoint& source)>;

  /// `rows` are the questions of step 3. `engine` is the replica's, and outlives this.
  SpoolCopyQuestions(Engine& engine, Store store, std::shared_ptr<RowQuestions> rows)
      : engine_(engine), store_(std::move(store)), rows_(std::move(rows)) {}

  Result<RowStep> begin(const StoreMarks& theirs, const LogPoint& source) override;
  Result<RowStep> go_on(const std::vector<std::string>& replies, const LogPoint& source) override;
  Status note_log(std::string_view records) override { return rows_->note_log(records); }

 private:
  Result<RowStep> store_page(std::string_view record, const LogPoint& source);
  Result<RowStep> erase_stale_if_done(Result<RowStep> step, const LogPoint& source);

  Engine& engine_;
  const Store store_;
  const std::shared_ptr<RowQuestions> rows_;
  std::optional<RowStep> first_step_;  // of `rows_`; set during step 2
  std::set<std::string> stale_keys_;   // of the replica's records that no page has brought
};

bool is_spool_request(std::string_view request);
/// The primary's reply to such a request, from the snapshot that the comparison uses.
std::string answer_spools(Engine& engine, const EngineSnapshot& snapshot, std::string_view request);

}  // namespace syntropy

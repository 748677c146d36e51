#include "server/cluster/shipping/keyspace_store.h"

#include "server/cluster/replication/tail/tail_keeper.h"
#include "server/cluster/replication/tail/tail_verdict.h"
#include "server/cluster/shipping/changed_keys.h"
#include "server/cluster/shipping/row_tail.h"
#include "storage/keyspace/stored_records.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"

namespace syntropy::shipping {
namespace {

// Of the records that readers see. None: no reply was early.
Result<LineageId> stored_early_reply_lineage(Engine& engine) {
  const Result<std::optional<std::string>> bytes = read_record(engine, early_reply_record_key());
  if (!bytes.ok()) return bytes.status();
  return bytes->and_then(LineageId::from_bytes).value_or(LineageId());
}

// A damaged file may hide rows, so it counts as having some.
bool may_have_rows(Engine& engine) {
  const std::unique_ptr<EngineIterator> at = engine.iterate({}, kRowKeysEnd, nullptr);
  at->seek({});
  return at->valid() || !at->status().ok();
}

bool is_lost_log(const Status& status) {
  return status.is(StatusCode::kNotFound) || status.is(StatusCode::kCorruption);
}

}  // namespace

Result<std::unique_ptr<Tail>> KeyspaceStore::open_tail(const History& primary,
                                                       std::optional<uint64_t> common) {
  const LogState own = state();
  // The tail was set aside before the install began. Now the rows are partly a primary's.
  if (own.is_installing) return std::unique_ptr<Tail>();
  const Result<LineageId> early = stored_early_reply_lineage(engine());
  if (!early.ok()) return early.status();
  const bool is_salvaged = is_salvaged_();
  const std::optional<TailVerdict> verdict = judge_tail(
      {.position = log().position(), .committed = own.committed, .early_reply_lineage = *early},
      primary, common);

  // Without a shared lineage or a verdict, the primary has had all that was committed.
  Result<ChangedKeys> changed = keys_changed_from(log(), common.value_or(own.committed));
  if (!changed.ok() && !is_lost_log(changed.status())) return changed.status();
  if (!changed.ok() || (!common && (verdict || is_salvaged))) {
    if (Status shown = member_.apply_uncommitted(); !shown.ok() && !is_lost_log(shown))
      return shown;
    if (!common && !may_have_rows(engine())) return std::unique_ptr<Tail>();
    return std::unique_ptr<Tail>(
        std::make_unique<RowTail>(keyspace_, verdict.value_or(TailVerdict()).filter));
  }

  const bool may_be_acknowledged =
      verdict || is_salvaged || changed->contains(early_reply_record_key());
  if (!may_be_acknowledged) {
    // The node that has sent such an entry was told that it is stored, and has dropped its rows.
    std::erase_if(*changed, [](const auto& change) {
      return !is_row_key(change.first) || !is_set_aside_row(change.first);
    });
  }
  if (changed->empty()) return std::unique_ptr<Tail>();
  if (Status shown = member_.apply_uncommitted(); !shown.ok()) return shown;
  const bool is_rollback = verdict && verdict->filter.is_rollback;
  return std::unique_ptr<Tail>(
      std::make_unique<RowTail>(keyspace_, is_rollback, *std::move(changed)));
}

Status KeyspaceStore::set_aside(std::string_view batch) {
  // A follower has other rows than its primary, so it can't tell what the shard lacks.
  if (keyspace_.is_follower()) return Status::unavailable("this node is not a primary");
  if (!is_tail_request(batch)) return Status::corruption("the bytes are no rows to set aside");
  const Result<bool> written = write_tail_batch(keyspace_, batch);
  if (!written.ok()) return written.status();
  // Also without new entries: the replica may send a batch again whose reply it has missed.
  return engine().sync();
}

}  // namespace syntropy::shipping

#include "server/cluster/shipping/keyspace_store.h"

#include <xxhash.h>

#include <vector>

#include "server/cluster/replication/migrate/old_history.h"
#include "server/cluster/replication/tail/tail_keeper.h"
#include "server/cluster/replication/tail/tail_verdict.h"
#include "server/cluster/shipping/changed_keys.h"
#include "server/cluster/shipping/row_tail.h"
#include "server/cluster/shipping/table_writer.h"
#include "storage/base/coding.h"
#include "storage/keyspace/stored_records.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/set_aside.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "storage/upkeep/derived_records.h"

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

bool may_have_entries(Keyspace& keyspace) {
  Tick tick(keyspace);
  tick.begin_command(0, ReadTier::kDisk);
  const Result<std::vector<SetAsideSummary>> entries = list_set_aside(tick);
  return !entries.ok() || !entries->empty();
}

bool is_lost_log(const Status& status) {
  return status.is(StatusCode::kNotFound) || status.is(StatusCode::kCorruption);
}

// The bound keeps the store's clock from going back.
bool outlasts_rows(std::string_view key) {
  return is_engine_record(key) || key == clock_record_key();
}

// The store is installing.
Status erase_records(MemberKeyspace& member, Engine& engine) {
  constexpr size_t kKeysPerWrite = 1000;
  std::vector<std::string> keys;
  const auto write = [&] {
    std::vector<TableRecord> erasures;
    erasures.reserve(keys.size());
    for (const std::string& key : keys) erasures.push_back({key, std::nullopt});
    const Status written = erasures.empty() ? Status() : member.write_to_tables(erasures);
    keys.clear();
    return written;
  };
  const Status walked = walk_records(engine, {}, {}, [&](std::string_view key, std::string_view) {
    if (!outlasts_rows(key)) keys.emplace_back(key);
    return keys.size() < kKeysPerWrite ? Status() : write();
  });
  return walked.ok() ? write() : walked;
}

}  // namespace

Status KeyspaceStore::lead(const LineageId& id, HlcStamp known_clock) {
  if (Status forgotten = forget_log_if_due(); !forgotten.ok()) return forgotten;
  if (state().is_installing) {
    // The counts and indexes are partly those of a snapshot, and partly older.
    TableWriter tables(engine(), member_);
    const Result<DerivedRecords> made =
        make_derived_records(tables, keyspace_.clock().wall_ms(), HlcOptions().max_drift_ms, {});
    if (!made.ok()) return made.status();
  }
  const bool was_site = keeps_dead_rows();
  const Status led = member_.lead(id, known_clock);
  if (!was_site && keeps_dead_rows()) has_foreign_marks_ = true;
  if (led.ok() && has_foreign_marks_.exchange(false) && trees_ != nullptr) trees_->distrust();
  return led;
}

Result<CommitLog::Applied> KeyspaceStore::apply(uint64_t max_bytes) {
  const bool was_site = keeps_dead_rows();
  Result<CommitLog::Applied> applied = member_.apply(max_bytes);
  if (!was_site && keeps_dead_rows()) has_foreign_marks_ = true;
  return applied;
}

Status KeyspaceStore::follow() {
  const Status follows = member_.follow();
  return follows.ok() ? forget_log_if_due() : follows;
}

void KeyspaceStore::forget_log(std::optional<LineageId> lineage_of_rows) {
  // Rows that were to go are still nobody's.
  const bool drops_rows = forgetting_ && !forgetting_->lineage_of_rows;
  forgetting_ = Forgetting{drops_rows ? std::nullopt : lineage_of_rows};
}

// It is the install of a snapshot that has no log. After a crash within it, the node asks for it again.
Status KeyspaceStore::forget_log_if_due() {
  if (!forgetting_) return {};
  const std::optional<LineageId>& lineage = forgetting_->lineage_of_rows;
  Status done = member_.follow();
  if (done.ok() && lineage && !state().is_installing) done = member_.apply_uncommitted();
  if (done.ok()) done = member_.begin_install();
  if (!done.ok()) return done;
  if (trees_ != nullptr) trees_->begin_install();
  if (!lineage) done = erase_records(member_, engine());
  if (done.ok()) done = member_.finish_install(lineage ? History{{*lineage, 0}} : History(), 0);
  if (done.ok()) forgetting_.reset();
  return done;
}

Fingerprint KeyspaceStore::fingerprint() {
  Fingerprint fingerprint;
  if (trees_ == nullptr) return fingerprint;
  const Result<RowTrees::Frozen> frozen =
      trees_->freeze(SlotRanges::all(), [&] { fingerprint.offset = log().state().applied; });
  if (!frozen.ok()) return fingerprint;
  const Summary root = frozen->tree->root(SlotRanges::all());
  std::string sums;
  put_fixed64_le(&sums, root.rows);
  put_fixed64_le(&sums, root.check);
  for (const uint64_t sum : frozen->index_sums) put_fixed64_le(&sums, sum);
  fingerprint.sum = XXH3_64bits(sums.data(), sums.size());
  return fingerprint;
}

// By the records that readers see now.
Result<std::optional<TailFilter>> KeyspaceStore::judge(const History& primary,
                                                       std::optional<uint64_t> common) {
  const Result<LineageId> early = stored_early_reply_lineage(engine());
  if (!early.ok()) return early.status();
  const TailFacts facts{
      .position = log().position(), .committed = state().committed, .early_reply_lineage = *early};
  if (!common) return judge_unrelated_tail(engine(), facts, primary);
  return judge_tail(facts, primary, common);
}

Result<std::unique_ptr<Tail>> KeyspaceStore::open_tail(const History& primary,
                                                       std::optional<uint64_t> common) {
  const LogState own = state();
  // The tail was set aside before the install began. Now the rows are partly a primary's.
  if (own.is_installing) return std::unique_ptr<Tail>();
  const Result<std::optional<TailFilter>> judged = judge(primary, common);
  if (!judged.ok()) return judged.status();
  const std::optional<TailFilter>& verdict = *judged;

  // Without a shared lineage or a verdict, the primary has had all that was committed.
  Result<ChangedKeys> changed = keys_changed_from(log(), common.value_or(own.committed));
  if (!changed.ok() && !is_lost_log(changed.status())) return changed.status();
  if (!changed.ok() || (!common && verdict)) {
    if (Status shown = member_.apply_uncommitted(); !shown.ok() && !is_lost_log(shown))
      return shown;
    // The first early reply may lie in what has just been shown.
    const Result<std::optional<TailFilter>> filter = judge(primary, common);
    if (!filter.ok()) return filter.status();
    const bool has_nothing =
        filter->has_value() ? !common && !may_have_rows(engine()) : !may_have_entries(keyspace_);
    if (has_nothing) return std::unique_ptr<Tail>();
    return std::unique_ptr<Tail>(std::make_unique<RowTail>(keyspace_, *filter));
  }

  const bool may_be_acknowledged = verdict || changed->contains(early_reply_record_key());
  if (!may_be_acknowledged) {
    // The node that has sent such an entry was told that it is stored, and has dropped its rows.
    std::erase_if(*changed, [](const auto& change) {
      return !is_row_key(change.first) || !is_set_aside_row(change.first);
    });
  }
  if (changed->empty()) return std::unique_ptr<Tail>();
  if (Status shown = member_.apply_uncommitted(); !shown.ok()) return shown;
  const bool is_rollback = verdict && verdict->is_rollback;
  return std::unique_ptr<Tail>(
      std::make_unique<RowTail>(keyspace_, is_rollback, *std::move(changed)));
}

Status KeyspaceStore::set_aside(std::string_view batch) {
  // A follower has other rows than its primary, so it can't tell what the shard lacks.
  if (keyspace_.is_follower()) return Status::unavailable("this node is not a primary");
  if (Status written = write_tail_batch(keyspace_, batch); !written.ok()) return written;
  // Also without new entries: the replica may send a batch again whose reply it has missed.
  return engine().sync();
}

}  // namespace syntropy::shipping

#include "storage/upkeep/dead_row_change.h"

#include <string>
#include <utility>
#include <vector>

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/tick.h"

namespace syntropy {
namespace {

constexpr size_t kSummariesPerStep = 256;  // the writers' lock is held that long

// Compaction takes no head that is merely empty. A spool or a slot move may still bring its elements.
void delete_if_empty(TickStore& store, const PartOwner& owner) {
  const SharedState& shared = store.shared();
  if (owner.db >= shared.databases.count || owner.kind == RowKind::kStream) return;
  if (shared.spools->is_locked(owner.key, /*for_writing=*/true) || shared.moves.imports != 0)
    return;
  RowPlace first = store.rows().find(owner.db, owner.head_key());
  const Result<RowView> head = first.row ? decode_row(first.row->value()) : RowView{};
  if (head.ok() && head->kind == owner.kind && is_spread(*head) &&
      !head->expired(store.expiry().now_ms()) &&
      head->version.stamp > store.databases().flush_stamp(owner.db)) {
    store.write_row(first, {RowKind::kTombstone, store.next_version(first), 0, {}});
  }
}

void note_dead_parts(TickStore& store, const PartOwner& owner) {
  bool is_empty = false;
  {
    Parts parts(store, owner);
    if (parts.summary().rows == 0) return;  // it is flushed
    parts.follow_head();
    parts.save();
    parts.save_sweep_record();
    is_empty = parts.summary().listed == 0;
  }
  if (is_empty) delete_if_empty(store, owner);
}

// Returns the key of the summary at which the next step begins. Empty: none is left.
std::string pass_some_summaries(TickStore& store, const std::string& from) {
  std::vector<std::string> keys;
  store.rows().walk(from.empty() ? std::string(1, kPartSummaryPrefix) : from,
                    std::string(1, kPartPagePrefix),
                    [&keys](std::string_view key, std::string_view) {
                      keys.emplace_back(key);
                      return keys.size() <= kSummariesPerStep;
                    });
  std::string next;
  if (keys.size() > kSummariesPerStep) {
    next = std::move(keys.back());
    keys.pop_back();
  }
  for (const std::string& key : keys) {
    const Result<PartOwner> owner = owner_of_record(key);
    if (owner.ok() && store.shared().databases.has_values(owner->db))
      note_dead_parts(store, *owner);
  }
  return next;
}

}  // namespace

Status step_dead_row_change(Keyspace& keyspace, uint64_t now_ms) {
  SharedState& shared = keyspace.shared();
  DeadRowChange& change = shared.dead_row_change;
  if (!change.is_due) return {};
  Tick tick(keyspace);
  tick.begin_command(now_ms, ReadTier::kDisk);
  tick.begin_background_write();
  if (!change.is_due || !shared.writer.check().ok()) return {};
  const bool is_site = shared.site.is_linked();
  std::string next;
  if (is_site) {
    tick.store_dead_rows(DeadRows::kKept);
  } else if (shared.dead_rows == DeadRows::kKept) {
    tick.store_dead_rows(DeadRows::kLeaving);
  } else {
    next = pass_some_summaries(tick.store_to_write(), change.next_summary);
    if (next.empty()) tick.store_dead_rows(DeadRows::kDropped);
  }
  if (!tick.error().ok()) return tick.error();
  // The commit releases the lock. If it fails, the pass begins again.
  change.next_summary = std::move(next);
  const Status committed = tick.commit();
  if (committed.ok()) return {};
  tick.begin_write();
  change.next_summary.clear();
  return committed.is(StatusCode::kUnavailable) ? Status() : committed;
}

}  // namespace syntropy

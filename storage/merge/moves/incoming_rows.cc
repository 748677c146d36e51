#include "storage/merge/moves/incoming_rows.h"

#include <algorithm>
#include <cassert>
#include <memory>
#include <utility>

#include "storage/keyspace/tick.h"
#include "storage/merge/background_commit.h"
#include "storage/merge/moves/unreported_flushes.h"
#include "storage/merge/row_merger.h"
#include "storage/merge/row_purger.h"
#include "storage/merge/sites/site_rows.h"
#include "storage/row/library_row.h"

namespace syntropy {

IncomingRows::IncomingRows(Keyspace& keyspace, Terms terms)
    : keyspace_(keyspace), terms_(std::move(terms)), overrun_ms_(keyspace.overrun_ms()) {
  assert(!terms_.slots.empty() && terms_.rows_per_step != 0);
  ++keyspace_.shared().moves.imports;
}

IncomingRows::~IncomingRows() { --keyspace_.shared().moves.imports; }

Status IncomingRows::begin(std::string batch) {
  batch_ = {};
  cursor_ = {};
  bytes_ = std::move(batch);
  Result<RowBatch> decoded = decode_row_batch(bytes_, terms_.slots);
  if (!decoded.ok()) return decoded.status();
  batch_ = *std::move(decoded);
  return {};
}

Result<IncomingRows::Step> IncomingRows::step() {
  Result<Plan> plan = plan_step();
  if (!plan.ok()) return plan.status();
  const Status done = carry_out(*plan);
  if (done.is(StatusCode::kUnavailable)) return Step::kBusy;
  if (!done.ok()) return done;
  has_committed_ = true;
  cursor_ = std::move(plan->next);
  return cursor_.range == batch_.ranges.size() ? Step::kDone : Step::kMore;
}

// Walks the stored and the incoming rows side by side, without the lock.
Result<IncomingRows::Plan> IncomingRows::plan_step() const {
  Plan plan;
  Cursor& next = plan.next = cursor_;
  if (next.range == batch_.ranges.size()) return plan;
  const RowCoverage coverage = keyspace_.coverage();
  const std::unique_ptr<EngineIterator> at = keyspace_.engine().iterate(
      key_at(PositionRange::of(terms_.slots.ranges().front()).begin),
      key_at(PositionRange::of(terms_.slots.ranges().back()).end), nullptr);
  for (; next.range < batch_.ranges.size(); ++next.range, next.from.clear()) {
    const RowBatch::Range& range = batch_.ranges[next.range];
    const std::string end = key_at(range.positions.end);
    at->seek_before(next.from.empty() ? key_at(range.positions.begin) : next.from, end);
    while (true) {
      if (!at->valid() && !at->status().ok()) return at->status();
      bool is_stored = at->valid() && at->key() < end;
      bool is_incoming = next.row < range.rows_end;
      if (!is_stored && !is_incoming) break;
      const RowBatch::Row incoming = is_incoming ? batch_.rows[next.row] : RowBatch::Row();
      const int order = is_stored && is_incoming ? at->key().compare(incoming.key) : 0;
      is_stored = is_stored && order <= 0;
      is_incoming = is_incoming && order >= 0;
      const std::string_view row_key = is_incoming ? incoming.key : at->key();
      if (plan.rows++ == terms_.rows_per_step) {
        next.from = row_key;
        return plan;
      }
      const Status planned = plan_row(coverage, row_key, is_stored ? at->value() : "",
                                      is_incoming ? incoming.value : "", &plan);
      if (!planned.ok()) return planned;
      if (is_stored) at->next();
      if (is_incoming) ++next.row;
    }
  }
  return plan;
}

// `stored` and `incoming` are encoded rows. An empty one: that side has none. If there is an
// incoming row, `row_key` points into the batch.
Status IncomingRows::plan_row(const RowCoverage& coverage, std::string_view row_key,
                              std::string_view stored, std::string_view incoming,
                              Plan* plan) const {
  const Result<RowKeyView> key = decode_row_key(row_key);
  if (!key.ok()) return key.status();
  if (is_library_row(row_key)) return {};
  const Result<RowView> ours = stored.empty() ? RowView{} : decode_row(stored);
  const Result<RowView> theirs = incoming.empty() ? RowView{} : decode_row(incoming);
  if (!ours.ok() || !theirs.ok()) return ours.ok() ? theirs.status() : ours.status();

  // An absent row has the version 0. A row of the source that is as old as the flush is dead there too.
  const HlcStamp flushed = coverage.flush_stamp(key->db);
  if (theirs->version.stamp <= flushed) {
    if (ours->version.stamp > flushed && !terms_.is_reunion)
      plan->erasures.push_back({std::string(row_key)});
    return {};
  }
  // A clock that was ahead has expired the row here. If compaction has dropped it, the cache may still have it.
  const bool is_drained_early =
      key->subkey.empty() && coverage.drained_early(stored.empty() ? *theirs : *ours, row_key);
  if (stored.empty() && is_drained_early) {
    plan->erasures.push_back({std::string(row_key)});
  } else if (!stored.empty()) {
    if (stored == incoming && !is_drained_early) return {};
    const bool keeps_head = kind_of_parts(stored) == kind_of_parts(incoming);
    const bool loses_parts = key->subkey.empty() && has_parts(*ours) && !keeps_head;
    // Where dead rows are kept, the new first row says by itself which parts have died.
    if (is_drained_early || (loses_parts && !coverage.dead_rows))
      plan->erasures.push_back({std::string(row_key), keeps_head});
  }
  plan->writes.push_back({row_key, incoming});
  return {};
}

// Erasures have a commit of their own, so that a row which is written again counts as a new one.
Status IncomingRows::carry_out(const Plan& plan) {
  Status done;
  // First, so that this store keeps the tombstones of a site.
  if (const std::string_view list = batch_.header.site_list; !list.empty()) {
    done = commit_in_background(
        keyspace_, [&](Tick& tick) { return take_over_site_row(tick, site_list_row_key(), list); });
    if (!done.ok()) return done;
    batch_.header.site_list = {};
  }
  if (!plan.erasures.empty()) {
    done = commit_in_background(keyspace_, [&](Tick& tick) {
      for (const Erasure& erasure : plan.erasures) {
        if (Status erased = erase(tick, erasure); !erased.ok()) return erased;
      }
      return Status();
    });
    if (!done.ok()) return done;
  }
  return commit_in_background(keyspace_, [&](Tick& tick) { return write(tick, plan); });
}

Status IncomingRows::erase(Tick& tick, const Erasure& erasure) {
  TickStore& store = tick.store_to_write();
  const Result<RowPlace*> at = store.locate_given(erasure.row_key);
  if (!at.ok()) return at.status();
  const RowRef stored = (*at)->row;
  if (!stored) return {};
  const Result<RowView> row = decode_row(stored->value());
  const Result<HlcStamp> newest = row.ok() ? newest_stamp_of(*row) : row.status();
  if (!newest.ok()) return newest.status();
  // The summary must learn that the parts are dead, or a later value at the key would have them.
  if (!has_subkey(erasure.row_key) && has_parts(*row) && !erasure.keeps_parts)
    store.write_row(**at, {RowKind::kTombstone, row->version, 0, {}});
  return RowPurger(tick).purge_row(erasure.row_key, *newest, RowPurger::LiveRow::kRemove).status();
}

Status IncomingRows::write(Tick& tick, const Plan& plan) {
  if (Status undisturbed = check_undisturbed(tick); !undisturbed.ok()) return undisturbed;
  // Those flushes came before this copy, and so have removed none of its keys.
  if (!has_committed_) (void)take_unreported_flushes(tick.store_to_write(), terms_.slots);
  RowMerger merger(tick);
  merger.observe(batch_.header.clock);
  for (const RowBatch::Row& row : plan.writes) {
    const Result<bool> copied = merger.copy_row(row.key, row.value);
    if (!copied.ok()) return copied.status();
  }
  if (plan.next.range != batch_.ranges.size()) return tick.error();
  if (!keyspace_.covers_dead_rows()) {
    // A watch that follows its slot can't learn here whether an absent key has come and gone there.
    RowPurger(tick).raise_purge_watermark(batch_.header.clock);
    keyspace_.shared().purge.dropped_keys().note_arrival(terms_.slots, batch_.header.clock);
  }
  const std::string_view marks = batch_.header.site_marks;
  return marks.empty() ? tick.error() : take_over_site_row(tick, site_marks_row_key(), marks);
}

Status IncomingRows::check_undisturbed(Tick& tick) {
  TickStore& store = tick.store_to_write();
  for (uint32_t db = 0; db < keyspace_.databases(); ++db) {
    if (store.databases().flush_stamp(static_cast<uint16_t>(db)) > terms_.floor)
      return Status::invalid_argument("the target was flushed");
  }
  const uint64_t overrun_ms = keyspace_.overrun_ms();
  const uint64_t drained_ms = store.shared().expiry.watermark_ms.load();
  const bool has_gone_back = overrun_ms > overrun_ms_ || drained_ms < drained_ms_;
  overrun_ms_ = overrun_ms;
  drained_ms_ = drained_ms;
  if (has_gone_back) return Status::invalid_argument("the target's clock was set back");
  return {};
}

}  // namespace syntropy

#include "server/sites/purge/site_purger.h"

#include <map>
#include <utility>
#include <vector>

#include "server/system/logger.h"
#include "storage/base/slot.h"
#include "storage/keyspace/libraries.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/row_purger.h"
#include "storage/row/library_row.h"
#include "storage/row/row.h"
#include "storage/upkeep/part_sweeper.h"

namespace syntropy {
namespace {

// Skips nothing while the trees are being built. The numbers are not of one moment. But they differ
// only in a slot that is being written to, and so will have another pass.
SkippedRows rows_to_skip(RowTrees& trees, const std::map<uint16_t, PartsInSlot>& parts) {
  const Result<SlotRanges> occupied = trees.occupied_slots();
  if (!occupied.ok()) return {};
  const Result<std::vector<uint64_t>> keys = trees.key_counts(*occupied);
  const Result<RowTrees::Access> access = trees.access(*occupied);
  if (!keys.ok() || !access.ok()) return {};
  SlotRanges wanted;
  SlotRanges live_parts;
  auto next_keys = keys->begin();
  for (const SlotRange& range : occupied->ranges()) {
    for (uint16_t slot = range.first; slot <= range.last; ++slot) {
      const auto found = parts.find(slot);
      const PartsInSlot in_slot = found != parts.end() ? found->second : PartsInSlot{};
      const uint64_t alive = *next_keys++ + in_slot.listed;
      if (access->tree().slot(slot).rows <= alive && !in_slot.may_have_dead) continue;
      wanted.add({slot, slot});
      if (in_slot.listed != 0 && !in_slot.may_have_dead) live_parts.add({slot, slot});
    }
  }
  return {SlotRanges::all().difference(wanted), live_parts};
}

}  // namespace

SitePurger::SitePurger(Keyspace& keyspace, RowTrees& trees, StoreWork& work, Events events)
    : keyspace_(keyspace), trees_(trees), work_(work), events_(std::move(events)) {}

void SitePurger::tick(TimeMs now) {
  now_ = now;
  if (now < next_deadline()) return;
  if (!std::exchange(is_passing_, true)) {
    pass_ = {};
    pass_at_ = now + options_.interval_ms;
  }
  // The write-back or the replicas are behind, and a client's write would wait behind these.
  if (keyspace_.engine().is_behind()) {
    step_at_ = now + options_.pause_ms;
    return;
  }
  step_at_ = UINT64_MAX;
  work_.read([this, pass = pass_, max_rows = options_.rows_per_step] {
    events_.post([this, step = look(pass, max_rows)] { purge(step); });
  });
}

// A row that is covered and is not a key, a library or a listed part is a dead one. Null: there is none.
std::shared_ptr<const SkippedRows> SitePurger::locate_dead_rows() const {
  uint64_t keys = 0;
  for (uint32_t db = 0; db < keyspace_.databases(); ++db) {
    keys += keyspace_.key_count(static_cast<uint16_t>(db));
  }
  Tick tick(keyspace_);
  keys += count_live_library_rows(tick);
  std::map<uint16_t, PartsInSlot> by_slot;
  const Result<uint64_t> parts = count_listed_parts(keyspace_, &by_slot);
  if (!parts.ok()) return std::make_shared<SkippedRows>();
  if (trees_.stats().rows <= keys + *parts) return nullptr;
  return std::make_shared<SkippedRows>(rows_to_skip(trees_, by_slot));
}

SitePurger::Step SitePurger::look(Pass pass, uint64_t max_rows) {
  if (pass.from.empty()) {
    pass.watermark = keyspace_.spools().limit_to_pending(keyspace_.freeze({}).clock);
    pass.skipped = locate_dead_rows();
    if (pass.skipped == nullptr) return {};
    // What other sites purge because of this node must not come back here with a loss of power.
    if (Status synced = keyspace_.engine().sync(); !synced.ok()) return {synced, {}, {}};
  }
  Result<PurgeScan> scan = scan_purgeable(keyspace_, 0, kSlotCount - 1, pass.watermark, pass.from,
                                          max_rows, *pass.skipped);
  if (!scan.ok()) return {scan.status(), {}, {}};
  Step step;
  const SlotRanges led = events_.led_slots();
  std::vector<std::string> row_keys;
  for (PurgedRow& row : scan->rows) {
    const Result<RowKeyView> key = decode_row_key(row.row_key);
    if (!key.ok() || (!led.contains(key->slot) && !is_library_row(row.row_key))) continue;
    row_keys.push_back(row.row_key);
    step.rows.push_back(std::move(row));
  }
  // So the commit need not read them while writers wait. It meets an error again by itself.
  (void)keyspace_.fetch(row_keys);
  pass.from = std::move(scan->next);
  pass.held_bytes += scan->held_bytes;
  step.next = std::move(pass);
  return step;
}

void SitePurger::purge(Step step) {
  if (!step.status.ok() || step.rows.empty()) return go_on(step, step.status);
  work_.change([this, step = std::move(step)] {
    const Status done = purge_rows(keyspace_, step.next.watermark, step.rows);
    events_.post([this, step, done] { go_on(step, done); });
    if (done.ok()) work_.when_durable([](const Status&) {});
  });
}

void SitePurger::go_on(const Step& step, const Status& status) {
  // A node that has stopped leading, or that holds its writes for a moment, leaves the rest to a later pass.
  if (!status.ok() && !status.is(StatusCode::kUnavailable))
    logger().warn("deleted and expired keys can't be removed from the disk: {}", status.message());
  if (status.ok()) purged_rows_ += step.rows.size();
  pass_ = step.next;
  step_at_ = now_ + options_.pause_ms;
  is_passing_ = status.ok() && !pass_.from.empty();
  if (status.ok() && !is_passing_) held_bytes_ = pass_.held_bytes;
}

}  // namespace syntropy

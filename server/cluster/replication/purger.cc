#include "server/cluster/replication/purger.h"

#include <map>
#include <utility>
#include <vector>

#include "server/system/logger.h"
#include "storage/base/slot.h"
#include "storage/keyspace/libraries.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/purge_scan.h"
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

Purger::Purger(Keyspace& keyspace, RowTrees& trees, LogApplier& applier, StoreWork& work,
               Events events)
    : keyspace_(keyspace),
      trees_(trees),
      applier_(applier),
      work_(work),
      events_(std::move(events)) {}

void Purger::stop(TimeMs now) {
  now_ = now;
  ++serial_;
  passing_ = false;
  last_step_end_ = earlier_step_end_ = 0;
  pass_at_ = now_ + options_.interval_ms;
}

void Purger::prove(std::optional<HlcStamp> stamp, TimeMs now) {
  now_ = now;
  pass_at_ = now + options_.interval_ms;
  if (passing_ || (stamp && *stamp <= last_)) return;
  passing_ = true;
  watermark_ = stamp;
  from_.clear();
  held_in_pass_ = 0;
  step_at_ = now;
}

void Purger::put_off(TimeMs now) {
  now_ = now;
  if (passing_ && step_at_ == UINT64_MAX) return;  // a step is under way: asked again after it
  passing_ = false;
  pass_at_ = now + options_.pause_ms * 10;
}

void Purger::tick(TimeMs now) {
  now_ = now;
  if (!wants_step(now)) return;
  if (!is_ahead_of_replicas()) return begin_step();
  step_at_ = now + options_.pause_ms;
}

// A purge takes few bytes of the log, but a replica reads each of its rows. A client's write would wait
// behind all steps that are on their way.
bool Purger::is_ahead_of_replicas() const {
  return keyspace_.replication_log()->least_applied().value_or(UINT64_MAX) < earlier_step_end_;
}

void Purger::begin_step() {
  step_at_ = UINT64_MAX;
  work_.read([this, serial = serial_, watermark = watermark_, from = from_, skipped = skipped_,
              rows = options_.rows_per_step] {
    Step step = look(watermark, from, skipped, rows);
    events_.post([this, serial, step = std::move(step)] { looked(serial, step); });
  });
}

// A row that is covered and is not a key, a library or a listed part is a dead one. Null: there is none.
std::shared_ptr<const SkippedRows> Purger::locate_dead_rows() const {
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

Purger::Step Purger::look(std::optional<HlcStamp> watermark, const std::string& from,
                          std::shared_ptr<const SkippedRows> skipped, uint64_t rows) {
  Step step;
  step.watermark =
      keyspace_.spools().limit_proof(watermark ? *watermark : keyspace_.freeze({}).clock);
  if (from.empty()) {
    skipped = locate_dead_rows();
    if (skipped == nullptr) return step;
    // What is purged elsewhere because of this node must not come back here with a loss of power.
    step.status = keyspace_.engine().sync();
    if (!step.status.ok()) return step;
  }
  Result<PurgeScan> scan =
      scan_purgeable(keyspace_, 0, kSlotCount - 1, step.watermark, from, rows, *skipped);
  step.skipped = std::move(skipped);
  step.status = scan.status();
  if (!scan.ok()) return step;
  SlotRanges spared = events_.leaving();
  spared.add(events_.foreign());
  std::vector<std::string> row_keys;
  for (PurgedRow& row : scan->rows) {
    const Result<RowKeyView> key = decode_row_key(row.row_key);
    if (!key.ok() || (spared.contains(key->slot) && !is_library_row(row.row_key))) continue;
    row_keys.push_back(row.row_key);
    step.rows.push_back(std::move(row));
  }
  // So the commit need not read them while writers wait. It meets an error again by itself.
  (void)keyspace_.fetch(row_keys);
  step.next = std::move(scan->next);
  step.held_bytes = scan->held_bytes;
  return step;
}

void Purger::looked(uint64_t serial, Step step) {
  if (serial != serial_) return;
  if (!step.status.ok() || step.rows.empty()) return go_on(step, step.status);
  work_.change([this, serial, step = std::move(step)] {
    const Status done = applier_.purge(step.watermark, step.rows);
    events_.post([this, serial, step, done] { purged(serial, step, done); });
    if (done.ok()) work_.when_durable([](const Status&) {});
  });
}

void Purger::purged(uint64_t serial, const Step& step, const Status& status) {
  if (serial != serial_) return;
  if (status.ok()) purged_rows_ += step.rows.size();
  earlier_step_end_ = std::exchange(last_step_end_, keyspace_.replication_log()->offset());
  go_on(step, status);
}

void Purger::go_on(const Step& step, const Status& status) {
  if (!status.ok())
    logger().warn("deleted and expired keys can't be removed from the disk: {}", status.message());
  from_ = step.next;
  skipped_ = step.skipped;
  held_in_pass_ += step.held_bytes;
  watermark_ = step.watermark;
  step_at_ = now_ + options_.pause_ms;
  if (!status.ok() || from_.empty()) {
    passing_ = false;
    if (status.ok()) last_ = step.watermark;
    if (status.ok()) held_bytes_ = held_in_pass_;
  }
  events_.done();
}

}  // namespace syntropy

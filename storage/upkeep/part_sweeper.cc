#include "storage/upkeep/part_sweeper.h"

#include <string>
#include <vector>

#include "storage/base/slot.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/tick.h"
#include "storage/row/counter.h"

namespace syntropy {
namespace {

constexpr size_t kPartsReadPerStep = 2000;
constexpr size_t kSweptPerStep = 128;  // the writers' lock is held that long
// A repair that brings a deleted value back may send parts before the head that revives them.
constexpr uint64_t kPauseAfterMergeMs = 10'000;

// The first slot from `from` on that has a sweep record.
std::optional<uint16_t> slot_to_sweep(TickStore& store, uint32_t from) {
  std::optional<uint16_t> slot;
  store.rows().walk(part_records_of_slot(kPartSweepPrefix, from), std::string(1, kPartExpiryPrefix),
                    [&](std::string_view key, std::string_view value) {
                      const std::optional<PartRecord> record = decode_part_record(value);
                      const Result<PartOwner> owner = owner_of_record(key);
                      if (!record || !owner.ok() || owner->db >= store.shared().databases.count)
                        return true;
                      if (record->stamp > store.databases().flush_stamp(owner->db))
                        slot = slot_of(owner->key);
                      return !slot;
                    });
  return slot;
}

// Looks at some parts of a slot from `*from` on, without the lock, and moves that on.
std::vector<std::string> find_dead_parts(TickStore& store, std::string* from) {
  const std::string begin = std::exchange(*from, parts_end(load_be<uint16_t>(from->data())));
  std::vector<std::string> dead;
  size_t looked_at = 0;
  store.rows().walk(begin, std::string(*from),
                    [&](std::string_view row_key, std::string_view value) {
                      if (looked_at++ == kPartsReadPerStep || dead.size() == kSweptPerStep) {
                        *from = row_key;
                        return false;
                      }
                      const Result<RowKeyView> key = decode_row_key(row_key);
                      const Result<RowView> row = decode_row(value);
                      if (!key.ok() || !row.ok() || key->subkey.empty() ||
                          key->db >= store.shared().databases.count)
                        return true;
                      if (Parts(store, owner_of(*key)).life(*row, row_key) != Life::kCounted)
                        dead.emplace_back(row_key);
                      return true;
                    });
  return dead;
}

void remove_if_dead(TickStore& store, const std::string& row_key) {
  const RowKeyView key = *decode_row_key(row_key);
  Parts parts(store, owner_of(key));
  RowPlace at = store.rows().find(key.db, row_key);
  const std::optional<RowView> part = parts.row_at(at);
  if (!part || parts.life(*part, row_key) == Life::kCounted) return;
  parts.remove(at, name_of(key), *newest_stamp_of(*part));
  parts.save();
}

}  // namespace

bool PartSweeper::has_work() const {
  const SharedState& shared = keyspace_.shared();
  return shared.parts.any && shared.parts.unswept && !shared.has_copies();
}

Result<bool> PartSweeper::step() {
  if (!has_work()) return false;
  SharedState& shared = keyspace_.shared();
  const uint64_t merged_ms = shared.parts.merged_ms;
  if (merged_ms != 0 && shared.clock.monotonic_us() / 1000 < merged_ms + kPauseAfterMergeMs)
    return false;
  Tick tick(keyspace_);
  tick.begin_command(shared.clock.wall_ms(), ReadTier::kDisk);
  const uint16_t at_slot = swept_to_.empty() ? 0 : load_be<uint16_t>(swept_to_.data());
  if (swept_to_ < parts_begin(at_slot)) {
    tick.begin_shared();  // waits until a tick that has set `unswept` has committed
    shared.parts.unswept = false;
    tick.end_shared();
    std::optional<uint16_t> slot = slot_to_sweep(tick.store(), at_slot);
    if (!slot && at_slot != 0) slot = slot_to_sweep(tick.store(), 0);
    if (!slot && tick.error().ok()) return false;
    shared.parts.unswept = true;
    if (!slot) return tick.error();
    swept_to_ = parts_begin(*slot);
  }
  const std::vector<std::string> dead = find_dead_parts(tick.store(), &swept_to_);
  if (const Status fetched = keyspace_.fetch(dead); !fetched.ok()) return fetched;
  tick.begin_write();
  if (shared.has_copies()) return false;
  for (const std::string& row_key : dead) remove_if_dead(tick.store(), row_key);
  const Status done = tick.error().ok() ? tick.commit() : tick.error();
  return done.ok() ? Result<bool>(true) : done;
}

Result<uint64_t> count_listed_parts(Keyspace& keyspace) {
  TickStore store(keyspace.shared());
  uint64_t listed = 0;
  store.rows().walk(std::string(1, kPartSummaryPrefix), std::string(1, kPartPagePrefix),
                    [&](std::string_view, std::string_view value) {
                      const Result<PartSummary> summary = decode_part_summary(value);
                      const uint16_t db = decode_part_record(value).value_or(PartRecord{}).db;
                      if (summary.ok() && db < keyspace.databases() &&
                          summary->newest.stamp > store.databases().flush_stamp(db)) {
                        listed += summary->listed;
                      }
                      return true;
                    });
  if (!store.rows().ok()) return store.rows().outcome();
  return listed;
}

}  // namespace syntropy

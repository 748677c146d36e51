#include "storage/upkeep/cache_sweeper.h"

#include <xxhash.h>

#include <algorithm>
#include <optional>
#include <shared_mutex>
#include <string>
#include <utility>
#include <vector>

#include "storage/keyspace/cache/key_uses.h"
#include "storage/keyspace/keyspace.h"
#include "storage/row/life.h"
#include "storage/row/local_keys.h"
#include "storage/row/part.h"
#include "storage/row/part_records.h"

namespace syntropy {
namespace {

// A set of the cache has up to seven rows on average, and the shortest row takes about 80 bytes. So the
// hand goes on while an eighth of the rows are dead, or fewer if they are longer.
constexpr uint64_t kSetsPerSweep = 512;
constexpr uint64_t kFreedBytesPerSet = 64;

RowCache::Hand one_round_after(const RowCache::Hand& hand) {
  return {hand.round + 1, hand.shard, hand.set};
}

HlcStamp last_flush_of(const SharedState& shared, uint16_t db) {
  return db < shared.databases.count ? shared.databases.at[db].flush_stamp.load() : 0;
}

bool is_behind_watermark(const SharedState& shared, const RowView& row) {
  return row.expires_at_ms != 0 && row.expires_at_ms <= shared.expiry.watermark_ms.load();
}

bool is_dead_key(const SharedState& shared, uint16_t db, const RowView& row) {
  const auto is_drained = [&] { return is_behind_watermark(shared, row); };
  return life_of(row, last_flush_of(shared, db), is_drained) != Life::kCounted;
}

bool is_dead_part(SharedState& shared, const RowKeyView& key, const RowView& part) {
  if (part.version.stamp <= last_flush_of(shared, key.db)) return true;
  // The PartSweeper is about to remove the dead parts, and would have to read them again.
  if (!shared.keeps_dead_rows()) return false;
  const PartOwner owner = owner_of(key);
  const std::string head_key = owner.head_key();
  const uint64_t hash = XXH3_64bits(head_key.data(), head_key.size());
  const RowRef first = shared.cache.peek_shown(hash, head_key);
  // Each use of a part begins at its head. So a head that has left the cache is dead, or cold. One that
  // is only hidden is being written.
  if (!first) return !shared.cache.peek(hash, head_key);
  const Result<RowView> head = decode_row(first->value());
  if (!head.ok()) return false;
  const auto is_drained = [&] { return is_behind_watermark(shared, part); };
  return is_dead_key(shared, key.db, *head) ||
         life_of_part(part, part_floor(*head, owner.kind), is_drained) != Life::kCounted;
}

bool is_dead_block(SharedState& shared, const RowBlock& block) {
  if (is_part_record(block.key())) {
    const std::optional<PartRecord> record = decode_part_record(block.value());
    return record && record->stamp <= last_flush_of(shared, record->db);
  }
  if (!is_row_key(block.key())) return false;
  const Result<RowKeyView> key = decode_row_key(block.key());
  const Result<RowView> row = decode_row(block.value());
  if (!key.ok() || !row.ok()) return false;
  return key->subkey.empty() ? is_dead_key(shared, key->db, *row)
                             : is_dead_part(shared, *key, *row);
}

}  // namespace

CacheSweeper::CacheSweeper(Keyspace& keyspace) : shared_(keyspace.shared()) {}

Status CacheSweeper::sweep() {
  const uint64_t dropped_dirty_bytes = may_have_dead_rows() ? drop_dead_rows(kSetsPerSweep) : 0;
  shrink_key_uses();
  if (!is_write_back_due(dropped_dirty_bytes)) return {};
  dead_dirty_bytes_ = 0;
  return shared_.engine.flush();
}

Status CacheSweeper::sweep_all() {
  drop_dead_rows(UINT64_MAX / 2);
  shrink_key_uses();
  dead_dirty_bytes_ = 0;
  return shared_.engine.flush();
}

// Rows die by commits, also when they expire. And a reader may bring a dead row back from the engine.
bool CacheSweeper::may_have_dead_rows() {
  uint64_t changes = shared_.cache.stats().fills;
  {
    const std::shared_lock lock(shared_.lock);
    changes += shared_.commits;
  }
  if (std::exchange(changes_, changes) != changes) rests_at_ = one_round_after(hand_);
  return hand_ < rests_at_;
}

uint64_t CacheSweeper::drop_dead_rows(uint64_t sets) {
  const RowCache::Hand end = one_round_after(hand_);
  uint64_t freed_bytes = 0;
  uint64_t dirty_bytes = 0;
  std::vector<RowRef> rows;
  for (uint64_t visited = 0; visited < sets + freed_bytes / kFreedBytesPerSet && hand_ < end;) {
    rows.clear();
    visited += shared_.cache.visit(&hand_, &rows);
    visited_rows_ += rows.size();
    for (const RowRef& row : rows) {
      if (!is_dead_block(shared_, *row.get()) || !shared_.cache.drop(row)) continue;
      freed_bytes += row->footprint();
      // Readers hold a row only for a moment, so the other holder is the write buffer.
      if (!row->has_one_reference()) dirty_bytes += row->footprint();
    }
  }
  shared_.cache.shrink();
  return dirty_bytes;
}

// While rows go on dying, the write buffer saves most of them from being written. So a steady load gets
// at most one more write-back in kEbbShare seconds.
bool CacheSweeper::is_write_back_due(uint64_t dropped_dirty_bytes) {
  constexpr uint64_t kEbbShare = 64;
  constexpr uint64_t kDeadShare = 4;
  constexpr uint64_t kMinDeadBytes = uint64_t{4} << 20;  // less is not worth a table file
  if (dead_dirty_bytes_ + dropped_dirty_bytes == 0) return false;
  const uint64_t buffered_bytes = shared_.engine.stats().memtable_bytes;
  // If some of them were written back meanwhile, the next write-back only comes too soon.
  dead_dirty_bytes_ = std::min(dead_dirty_bytes_ + dropped_dirty_bytes, buffered_bytes);
  const bool is_calm = dropped_dirty_bytes * kEbbShare <= dead_dirty_bytes_;
  calm_sweeps_ = is_calm ? std::min(calm_sweeps_ + 1, kCalmSweeps) : 0;
  return calm_sweeps_ == kCalmSweeps && shared_.engine.health().ok() &&
         dead_dirty_bytes_ >= std::max(kMinDeadBytes, buffered_bytes / kDeadShare);
}

void CacheSweeper::shrink_key_uses() {
  int64_t keys = 0;
  for (const CommittedDatabases::Database& database : shared_.databases.at) keys += database.keys;
  shared_.uses->shrink(static_cast<uint64_t>(std::max<int64_t>(keys, 0)), shared_.clock.wall_ms());
}

}  // namespace syntropy

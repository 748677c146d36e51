#include "storage/merge/purge_scan.h"

#include <algorithm>
#include <cassert>

#include "storage/base/hlc.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/tick_store.h"
#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/library_row.h"
#include "storage/row/life.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

std::string position_of_slot(uint32_t slot) {
  std::string key;
  encode_row_position(static_cast<uint16_t>(slot), 0, 0, &key);
  return key;
}

/// `newest` is the newest stamp in the row.
bool may_go(HlcStamp watermark, const RowCoverage& coverage, const RowKeyView& key,
            std::string_view row_key, const RowView& row, HlcStamp newest) {
  const Life life = life_of(row, coverage.flush_stamp(key.db), [&] {
    return row.expires_at_ms < hlc_ms(watermark) &&
           coverage.watermark.covers(row.expires_at_ms, row_key);
  });
  if (life == Life::kFlushed) return true;
  if (newest > watermark) return false;
  return life != Life::kCounted || !coverage.has_elements(row, row_key, 0);
}

// Reads without the lock: RowPurger::purge_row() judges again.
bool part_may_go(HlcStamp watermark, const RowCoverage& coverage, TickStore& store,
                 const RowKeyView& key, const RowView& part, HlcStamp newest) {
  if (part.version.stamp <= coverage.flush_stamp(key.db)) return true;
  if (newest > watermark) return false;
  const PartOwner owner = owner_of(key);
  const RowPlace first = store.rows().find(key.db, owner.head_key());
  const Result<RowView> head = first.row ? decode_row(first.row->value()) : RowView{};
  if (!head.ok()) return false;
  const Version floor =
      std::max(part_floor(*head, owner.kind), store.part_summary(first.row_key, owner.kind).floor);
  // A node that still has the elements in one row would make a part of this one again.
  if (part.version > floor && is_spread(*head)) {
    const Result<CollectionView> view = parse_collection(*head);
    if (!view.ok() || view->head.spread > watermark) return false;
  }
  // Another site may have replaced the expiry that hides the part, and then the part comes back.
  const bool is_hidden = is_collection(head->kind) && floor_of(*head) > cleared_of(*head);
  if (is_hidden && floor_of(*head).stamp >= watermark) return false;
  const auto expired = [&](const RowView& row) {
    return row.expires_at_ms != 0 && row.expires_at_ms < hlc_ms(watermark);
  };
  if (life_of_part(part, floor, [&] { return expired(part); }) != Life::kCounted) return true;
  const Result<HlcStamp> changed = newest_stamp_of(*head);
  return expired(*head) && changed.ok() && *changed <= watermark;
}

enum class Verdict : uint8_t { kStays, kHeld, kWanted };

/// `wanted` judges a row with its newest stamp.
template <class Wanted>
Result<PurgeScan> scan(Keyspace& keyspace, uint16_t first_slot, uint16_t last_slot,
                       std::string_view from, uint64_t max_rows, const FrozenRows& frozen,
                       const SkippedRows& skipped, const Wanted& wanted) {
  assert(max_rows > 0);
  const std::string begin = from.empty() ? position_of_slot(first_slot) : std::string(from);
  const std::unique_ptr<EngineIterator> at = keyspace.engine().iterate(
      begin, position_of_slot(uint32_t{last_slot} + 1), frozen.snapshot.get());
  PurgeScan scan;
  uint64_t looked_at = 0;
  const SlotRanges slots = SlotRanges{{first_slot, last_slot}}.difference(skipped.slots);
  for (const SlotRange& range : slots.ranges()) {
    const std::string end = position_of_slot(uint32_t{range.last} + 1);
    if (end <= begin) continue;
    at->seek_before(std::max(begin, position_of_slot(range.first)), end);
    while (at->valid() && at->key() < end) {
      if (looked_at++ == max_rows) {
        scan.next = at->key();
        return scan;
      }
      const Result<RowKeyView> key = decode_row_key(at->key());
      if (!key.ok()) return key.status();
      if (!key->subkey.empty() && skipped.parts.contains(key->slot)) {
        at->seek_before(position_of_slot(uint32_t{key->slot} + 1), end);
        continue;
      }
      const Result<RowView> row = decode_row(at->value());
      if (!row.ok()) return row.status();
      const Result<HlcStamp> newest = newest_stamp_of(*row);
      if (!newest.ok()) return newest.status();
      const Verdict verdict = wanted(*key, at->key(), *row, *newest);
      if (verdict == Verdict::kWanted) scan.rows.push_back({std::string(at->key()), *newest});
      if (verdict == Verdict::kHeld) scan.held_bytes += at->key().size() + at->value().size();
      at->next();
    }
    if (!at->status().ok()) return at->status();
  }
  return scan;
}

}  // namespace

Result<PurgeScan> scan_purgeable(Keyspace& keyspace, uint16_t first_slot, uint16_t last_slot,
                                 HlcStamp watermark, std::string_view from, uint64_t max_rows,
                                 const SkippedRows& skipped) {
  const FrozenRows frozen = keyspace.freeze({});
  TickStore store(keyspace.shared());
  store.rows().begin_command(ReadTier::kDisk);
  const auto purgeable = [&](const RowKeyView& key, std::string_view row_key, const RowView& row,
                             HlcStamp newest) {
    // A shard's libraries are its own. All other rows must be at all sites.
    const bool is_shared = keyspace.site().is_linked() && key.db != kLibraryDb;
    const HlcStamp limit = is_shared ? std::min(watermark, keyspace.purged_up_to(key.slot)) : watermark;
    const auto goes_by = [&](HlcStamp stamp) {
      return key.subkey.empty() ? may_go(stamp, frozen.coverage, key, row_key, row, newest)
                                : part_may_go(stamp, frozen.coverage, store, key, row, newest);
    };
    if (goes_by(limit)) return Verdict::kWanted;
    return limit < watermark && goes_by(watermark) ? Verdict::kHeld : Verdict::kStays;
  };
  return scan(keyspace, first_slot, last_slot, from, max_rows, frozen, skipped, purgeable);
}

Result<PurgeScan> scan_rows(Keyspace& keyspace, uint16_t first_slot, uint16_t last_slot,
                            HlcStamp newest_version, std::string_view from, uint64_t max_rows) {
  const auto wanted = [&](const RowKeyView&, std::string_view key, const RowView& row, HlcStamp) {
    if (is_library_row(key)) return Verdict::kStays;
    // Elements are told from flushed ones by versions of their own.
    const bool is_old = row.version.stamp <= newest_version ||
                        (is_collection(row.kind) && has_older_elements(row, newest_version));
    return is_old ? Verdict::kWanted : Verdict::kStays;
  };
  return scan(keyspace, first_slot, last_slot, from, max_rows, keyspace.freeze({}), {}, wanted);
}

Result<PurgeScan> scan_dead_keys(Keyspace& keyspace, SlotRange slots, std::string_view from,
                                 uint64_t max_rows) {
  const FrozenRows frozen = keyspace.freeze({});
  const auto is_dead = [&](const RowKeyView& key, std::string_view row_key, const RowView& row,
                           HlcStamp) {
    const bool stays = is_library_row(row_key) || frozen.coverage.is_live(key, row, row_key, 0);
    return stays ? Verdict::kStays : Verdict::kWanted;
  };
  return scan(keyspace, slots.first, slots.last, from, max_rows, frozen,
              {.slots = {}, .parts = SlotRanges::all()}, is_dead);
}

}  // namespace syntropy

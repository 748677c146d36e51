// What merges, flushes and purges of other nodes do to values in parts (storage/row/part.h).
#include <algorithm>
#include <set>
#include <string>

#include "storage/base/slot.h"
#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/large/string_pieces.h"
#include "storage/merge/row_merger.h"
#include "storage/row/counter.h"

namespace syntropy {

// A first row or a part.
void RowMerger::store_anywhere(const RowKeyView& key, RowPlace& at, std::string_view row) {
  if (key.subkey.empty()) return store_.write_encoded(at, row);
  Parts parts(store_, owner_of(key));
  parts.follow_head();
  parts.write(at, name_of(key), row);
  parts.save();
  shared_.parts.merged_ms = shared_.clock.monotonic_us() / 1000;
}

// One side of a merge has spread the collection, so the elements of the other side become parts. That
// includes those which the first side has seen: its parts may never come here.
bool RowMerger::merge_elements(const RowKeyView& key, const RowView& small, const RowView& spread,
                               std::string_view merged, HlcStamp purged) {
  const RowView head = *decode_row(merged);
  if (!is_spread(head)) return false;
  // Deaths up to then have come to all nodes, and left no parts. A row that is older has missed some.
  const CollectionHead theirs = parse_collection(spread)->head;
  const HlcStamp forgotten = theirs.purged;
  const bool is_stale = small.version.stamp < forgotten || theirs.spread <= forgotten;
  const uint64_t now_ms = shared_.clock.wall_ms();
  Parts parts(store_, {key.db, key.key, head.kind});
  parts.follow_head();
  bool changed = false;
  ElementReader reader(parse_collection(small)->elements);
  for (ElementView element; reader.next(&element);) {
    const RowView row = element.row();
    const HlcStamp newest = *newest_stamp_of(row);
    if (row.version <= cleared_of(head)) continue;
    const bool is_dead = row.kind == RowKind::kTombstone || row.expired(now_ms);
    if (newest <= forgotten && (is_dead || is_stale)) continue;
    RowPlace at = parts.find(element.name);
    if (at.known && (at.row || newest > purged))
      changed |= parts.merge(at, element.name, element.value);
  }
  parts.save();
  return changed;
}

// A value that was changed after another node's flush may have parts from before it.
void RowMerger::recount_flushed_parts(uint16_t physical_db) {
  const HlcStamp flushed = databases_.flush_stamp(physical_db);
  std::set<uint16_t> slots;
  rows_.walk(std::string(1, kPartSummaryPrefix), std::string(1, kPartPagePrefix),
             [&](std::string_view key, std::string_view value) {
               const Result<PartOwner> owner = owner_of_record(key);
               const Result<PartSummary> summary = decode_part_summary(value);
               if (!owner.ok() || !summary.ok() || owner->db != physical_db) return true;
               if (summary->first <= flushed && flushed < summary->newest.stamp)
                 slots.insert(slot_of(owner->key));
               return true;
             });
  for (const uint16_t slot : slots) Parts::rebuild(store_, slot);
}

// The checked first row of the key, if it is a head of that kind.
std::optional<RowView> RowMerger::head_of(const PartOwner& owner) {
  const RowPlace at = rows_.find(owner.db, owner.head_key());
  if (!at.row || kind_of_parts(at.row->value()) != owner.kind) return std::nullopt;
  const RowView head = *decode_row(at.row->value());
  if (!check_payload(*at.row.get(), head).ok()) return std::nullopt;
  rows_.pin(at.row);
  return head;
}

// A part whose head hasn't come yet is alive.
bool RowMerger::is_live_part(const RowKeyView& key, const RowPlace& at, const RowView& part) {
  if (part.version.stamp <= databases_.flush_stamp(key.db)) return false;
  Parts parts(store_, owner_of(key));
  parts.follow_head();
  parts.save();
  if (parts.life(part, at.row_key) != Life::kCounted) return false;
  const std::optional<RowView> head = head_of(owner_of(key));
  return !head || !head->expired(expiry_.now_ms());
}

// A node that returns with an older disk has the elements in one row, and must not make parts of those
// that were purged. So the head says that all nodes once knew of the spreading.
void RowMerger::note_spreading_settled(const PartOwner& owner, const RowView& row) {
  CollectionHead head = parse_collection(row)->head;
  if (head.spread > databases_.purged_up_to()) return;
  if (head.spread <= std::max(head.purged, head.cleared.stamp)) return;
  head.purged = head.spread;
  std::string settled;
  CollectionBuilder().finish(row.kind, row.version, std::move(head), &settled);
  RowPlace at = rows_.find(owner.db, owner.head_key());
  store_.write_encoded(at, settled);
}

bool RowMerger::purge_part(const RowKeyView& key, RowPlace& at, const RowView& part, HlcStamp stamp,
                           LiveRow alive) {
  if (!rows_.follows_log() && alive != LiveRow::kRemove) {
    // A part keeps its version when its collection is spread. So a node that lacks an old one may
    // not have purged it: it may just not have heard of the spreading.
    const std::optional<RowView> head = head_of(owner_of(key));
    const HlcStamp spread = head && is_spread(*head) ? parse_collection(*head)->head.spread : 0;
    if (spread > std::max(stamp, databases_.purged_up_to())) return false;
    const bool may_live = alive == LiveRow::kKeep || is_ours(part) || spread > stamp;
    if (may_live && is_live_part(key, at, part)) return false;
    if (alive == LiveRow::kKeep && head && is_spread(*head)) {
      note_spreading_settled(owner_of(key), *head);
    }
  }
  Parts parts(store_, owner_of(key));
  parts.remove(at, name_of(key), stamp);
  parts.save();
  return true;
}

Result<bool> RowMerger::remove_value(std::string_view row_key, HlcStamp stamp) {
  Result<bool> removed = purge_row(row_key, stamp, LiveRow::kRemove);
  if (!removed.ok() || !*removed) return removed;
  const RowKeyView key = *decode_row_key(row_key);
  if (!has_stored_parts(key)) return true;
  rows_.walk(parts_begin(key.slot), parts_end(key.slot),
             [&](std::string_view part_key, std::string_view) {
               const Result<RowKeyView> part = decode_row_key(part_key);
               if (part.ok() && part->db == key.db && part->key == key.key)
                 removed = purge_row(part_key, stamp, LiveRow::kRemove);
               return removed.ok();
             });
  if (!removed.ok()) return removed;
  return rows_.ok() ? Result<bool>(true) : rows_.outcome();
}

bool RowMerger::has_stored_parts(const RowKeyView& key) {
  return shared_.parts.any &&
         std::any_of(std::begin(kKindsWithParts), std::end(kKindsWithParts), [&](RowKind kind) {
           return Parts(store_, {key.db, key.key, kind}).summary().rows != 0;
         });
}

bool RowMerger::restamp_parts(RowPlace& at, const RowView& head, HlcStamp floor, Version version) {
  const PartOwner owner{at.db, decode_row_key(at.row_key)->key, head.kind};
  if (head.kind == RowKind::kLongString) {
    // Pieces have the version of their head, so all get it at once.
    const StringPieces pieces(store_, owner.db, owner.key, head);
    std::string bytes;
    pieces.read(0, pieces.size(), &bytes);
    StringPieces::create(store_, at, owner.key, bytes, head.expires_at_ms, floor);
    return true;
  }
  Parts parts(store_, owner);
  const bool done = parts.restamp_some(floor, version);
  parts.save();
  const std::string renewed =
      expire_collection(head, version, key_expiry(head), shared_.has_copies());
  // In the end the head is what the flush would make of it.
  std::string cleared;
  clear_collection(*decode_row(renewed), done ? all_up_to(floor) : Version{}, &cleared);
  store_.write_encoded(at, cleared);
  return done;
}

}  // namespace syntropy

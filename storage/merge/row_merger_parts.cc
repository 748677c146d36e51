// What merges and flushes of other nodes do to values in parts (storage/row/part.h).
#include <algorithm>
#include <set>
#include <string>

#include "storage/base/slot.h"
#include "storage/keyspace/large/parts.h"
#include "storage/merge/row_merger.h"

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
    const std::optional<std::string> rest =
        row.version <= cleared_of(head) ? outlast_clearing(row, cleared_of(head)) : std::nullopt;
    if (row.version <= cleared_of(head) && !rest) continue;
    const bool is_dead = row.kind == RowKind::kTombstone || row.expired(now_ms);
    if (newest <= forgotten && (is_dead || is_stale)) continue;
    RowPlace at = parts.find(element.name);
    if (at.known && (at.row || newest > purged))
      changed |= parts.merge(at, element.name, rest ? *rest : element.value);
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

}  // namespace syntropy

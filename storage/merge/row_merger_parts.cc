// What merges and flushes of other nodes do to values in parts (storage/row/part.h).
#include <algorithm>
#include <deque>
#include <set>
#include <string>
#include <vector>

#include "storage/base/slot.h"
#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/collection_writer.h"
#include "storage/keyspace/large/parts.h"
#include "storage/merge/row_merger.h"
#include "storage/merge/stream_merge.h"
#include "storage/row/sites/history_format.h"
#include "storage/row/stream_elements.h"

namespace syntropy {
namespace {

// The arguments of finish_stream_merge().
struct MergedElement {
  std::string row_key;
  RowView ours;
  RowRef our_bytes;  // that `ours` points into
  RowView theirs;
};

// When the checked row's collection was spread, as a version that is not above the row's. Zero if the
// row is no head.
Version spreading_of(const RowView& row) {
  return is_spread(row) ? Version{parse_collection(row)->head.spread, row.version.writer}
                        : Version{};
}

}  // namespace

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
  const bool has_rules = head.kind == RowKind::kStream && decides();
  std::vector<MergedElement> unfinished;
  std::deque<std::string> revealed;
  ElementReader reader(parse_collection(small)->elements);
  for (ElementView element; reader.next(&element);) {
    // The head's floor hides a part.
    if (auto content = reveal_element(element.row()))
      element.value = revealed.emplace_back(std::move(*content));
    const RowView row = element.row();
    const HlcStamp newest = *newest_stamp_of(row);
    const std::optional<std::string> rest =
        row.version <= cleared_of(head) ? outlast_clearing(row, cleared_of(head)) : std::nullopt;
    if (row.version <= cleared_of(head) && !rest) continue;
    const bool is_dead = row.kind == RowKind::kTombstone || row.expired(now_ms);
    if (newest <= forgotten && (is_dead || is_stale)) continue;
    RowPlace at = parts.find(element.name);
    if (!at.known || (!at.row && newest <= purged)) continue;
    if (has_rules)
      unfinished.push_back({at.row_key, parts.row_at(at).value_or(RowView{}), at.row, row});
    changed |= parts.merge(at, element.name, rest ? *rest : element.value);
  }
  parts.save();
  for (const MergedElement& part : unfinished)
    changed |= finish_stream_merge(store_, *decode_row_key(part.row_key), part.ours, part.theirs);
  return changed;
}

// The rules of a stream's merge are for parts. So a stream in one row is spread before another node's
// row of that stream is merged, unless that is the same row. `key` is of the `incoming` row.
// If that node has spread the stream since, the merge only repeats that, and is no write of its own.
bool RowMerger::spread_own_stream(const RowKeyView& key, std::string_view incoming) {
  RowPlace& first = rows_.locate(key.db, store_.first_row_key(key.db, key.key));
  if (!first.row || !is_stream_in_row(first.row->value()) || first.row->value() == incoming)
    return false;
  const RowView own = *decode_row(first.row->value());
  if (own.version.stamp <= databases_.flush_stamp(key.db)) return false;
  if (const Status sound = check_payload(*first.row.get(), own); !sound.ok()) {
    rows_.fail_at(key.key, sound);
    return false;
  }
  const Version theirs = spreading_of(*decode_row(incoming));
  // The new head may be the incoming one byte for byte, and then its merge follows no clock.
  shared_.versions.follow(theirs.stamp);
  CollectionWriter(store_, first, key.key, RowKind::kStream)
      .spread_row(theirs > own.version ? theirs : spreading_version(first, own));
  return true;
}

// Whether `merged` is a stream in one row that can't be stored as it is. Without parts here, the rules
// of a stream's merge have nothing to apply to.
bool RowMerger::needs_spreading(const RowPlace& at, std::string_view merged) {
  return is_stream_in_row(merged) && store_.part_summary(at.row_key, RowKind::kStream).rows != 0;
}

// A merge that spreads `row` by itself counts as a write. With the row's version in the head, a node
// that has only the row would seem to have purged the parts (RowPurger::purge_part()).
Version RowMerger::spreading_version(const RowPlace& at, const RowView& row) {
  const Version next = store_.next_version(at);
  return next.stamp > row.version.stamp
             ? next
             : Version{store_.stamp_above(row.version.stamp), next.writer};
}

// Stores another node's collection in one row as a head and parts.
void RowMerger::store_spread(const RowKeyView& key, RowPlace& at, const RowView& row) {
  const Version version = spreading_version(at, row);
  CollectionHead head = parse_collection(row)->head;
  head.spread = version.stamp;
  std::string first;
  CollectionBuilder().finish(row.kind, version, std::move(head), &first);
  store_.write_encoded(at, first);
  merge_elements(key, row, *decode_row(first), first, 0);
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

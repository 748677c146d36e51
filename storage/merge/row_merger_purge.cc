// What a tick removes for good, once it is proved that nobody needs it any more.
//
// Every replica of a range has held a dead row, at one position of the log, before the writer
// purges it. So nobody brings the row that it deleted, except who was away since; and he is told by
// the stamps:
//
//   1. Rows go by the newest stamp in them, not by their version, which in a counter that was
//      incremented is that of its base. What was written after the proof is above the watermark
//      and stays.
//   2. The writer doesn't purge what is alive: between the proof and the purge a dead counter can
//      have come to life by a merge that brought nothing newer. Followers do as the log says.
//   3. What is written from then on, counters that begin anew included, is above the watermark
//      (TickStore::purge_floor()). So whatever comes back with another node loses against it.
//   4. A row of which nothing is above the watermark, and of which this node knows nothing, was
//      purged here, and is no news (merge_unless_purged()); so is an element of a collection. The other way round, a writer that has come back
//      with an older disk hears from a follower with a greater watermark what was purged meanwhile,
//      and removes it, alive or not; but nothing that it wrote itself since: with its disk it may
//      have lost how far its clock was ahead.
#include <algorithm>
#include <cassert>

#include "storage/keyspace/checked_row.h"
#include "storage/merge/row_merger.h"
#include "storage/row/collection.h"
#include "storage/row/counter.h"

namespace syntropy {

// Whether something in the row was written by this writer: since the last start that was not clean.
// What it has handed over to another primary since then counts as that one's.
bool RowMerger::is_ours(const RowView& row) const {
  if (*newest_stamp_of(row) <= shared_.versions.handed_over()) return false;
  if (row.version.writer == shared_.versions.writer()) return true;
  if (is_collection(row.kind)) {
    const Result<CollectionView> view = parse_collection(row);
    return !view.ok() ||
           std::any_of(view->head.seen.begin(), view->head.seen.end(),
                       [&](Version seen) { return seen.writer == shared_.versions.writer(); });
  }
  if (row.kind == RowKind::kLongString || row.kind == RowKind::kPiece ||
      row.kind == RowKind::kSketch) {
    Version changed;
    ByteReader payload(row.payload);
    return !read_version(&payload, &changed) || changed.writer == shared_.versions.writer();
  }
  if (row.kind != RowKind::kCounter) return false;
  const Result<Counter> counter = parse_counter(row);
  return !counter.ok() || std::any_of(counter->entries.begin(), counter->entries.end(),
                                      [&](const CounterEntry& entry) {
                                        return entry.writer == shared_.versions.writer();
                                      });
}

Result<bool> RowMerger::purge_row(std::string_view row_key, HlcStamp stamp, LiveRow alive) {
  if (stamp == UINT64_MAX) return Status::corruption("purge: the stamp is no time");
  const Result<RowPlace*> at = store_.locate_given(row_key);
  if (!at.ok()) return at.status();
  if (!(*at)->row || stamp == 0) return false;
  const Result<RowView> row = decode_row((*at)->row->value());
  if (!row.ok()) return row.status();
  const Result<HlcStamp> newest = newest_stamp_of(*row);
  if (!newest.ok()) return newest.status();
  if (*newest > stamp) return false;
  const RowKeyView key = *decode_row_key(row_key);
  if (!key.subkey.empty()) {
    const bool purged = purge_part(key, **at, *row, stamp, alive);
    return rows_.ok() ? Result<bool>(purged) : rows_.outcome();
  }
  const bool may_live =
      !rows_.follows_log() &&
      (alive == LiveRow::kKeep || (alive == LiveRow::kRemoveForeign && is_ours(*row)));
  if (may_live && store_.live(*row, (*at)->db, row_key)) return false;
  // A node that copies dead parts knows only by the first row that they are dead.
  if (may_live && has_stored_parts(key)) return false;
  if (!rows_.ok()) return rows_.outcome();
  store_.remove_row(**at, stamp);
  return true;
}

Result<bool> RowMerger::restamp_row(std::string_view row_key, HlcStamp floor) {
  const Result<RowPlace*> place = store_.locate_given(row_key);
  if (!place.ok()) return place.status();
  RowPlace& at = **place;
  if (!at.row || has_subkey(row_key)) return true;
  rows_.pin(at.row);
  const Result<RowView> row = decode_row(at.row->value());
  const Status sound = row.ok() ? check_payload(*at.row.get(), *row) : row.status();
  if (!sound.ok()) return sound;
  if (!store_.live(*row, at.db, row_key)) return true;
  const HlcStamp above = std::max({floor, store_.write_floor(at), expiry_version_of(*row).stamp});
  const Version version{store_.stamp_above(above), shared_.versions.writer()};
  bool done = true;
  if (has_parts(*row)) {
    done = restamp_parts(at, *row, floor, version);
  } else if (is_collection(row->kind)) {
    store_.write_encoded(at, renew_collection(*row, version, all_up_to(above), key_expiry(*row),
                                              expiry_.now_ms(), shared_.has_copies()));
  } else {
    store_.write_encoded(at, renew_element(*row, version));
  }
  return rows_.ok() ? Result<bool>(done) : rows_.outcome();
}

void RowMerger::raise_purge_watermark(HlcStamp stamp) {
  assert(stamp != UINT64_MAX);
  if (stamp <= databases_.purged_up_to()) return;
  databases_.set_purged_up_to(stamp);
  rows_.note_uncommitted();
  shared_.versions.follow(stamp);
}

Result<bool> RowMerger::merge_from_owner(std::string_view row_key, std::string_view row_value) {
  const Result<RowView> row = decode_row(row_value);
  const Result<RowPlace*> at = store_.locate_given(row_key);
  if (row.ok() && row->expires_at_ms != 0 && at.ok() && (*at)->row) {
    const Result<RowView> stored = decode_row((*at)->row->value());
    const Version burial{expiry_version_of(*row).stamp + 1, 0};  // keyspace_overrun.cc
    if (stored.ok() && expiry_version_of(*stored) == burial &&
        (stored->kind == RowKind::kTombstone || stored->expired(1))) {
      return purge_row(row_key, *newest_stamp_of(*stored), LiveRow::kRemove);
    }
  }
  is_from_owner_ = true;
  Result<bool> merged = merge_row(row_key, row_value);
  is_from_owner_ = false;
  return merged;
}

Result<bool> RowMerger::merge_unless_purged(std::string_view row_key, std::string_view row_value) {
  const Result<RowView> row = decode_row(row_value);
  if (!row.ok()) return row.status();
  const Result<HlcStamp> newest = newest_stamp_of(*row);
  if (!newest.ok()) return newest.status();
  const Result<RowPlace*> at = store_.locate_given(row_key);
  if (!at.ok()) return at.status();
  if (*newest <= databases_.purged_up_to() && !(*at)->row) return false;
  if (!is_collection(row->kind)) return merge_row(row_key, row_value);
  const Status checked = check_collection(*row);
  if (!checked.ok()) return checked;
  // What is stored knows what was deleted.
  if ((*at)->row)
    return merge_news(row_key, row_value, Deletions::kCount, databases_.purged_up_to());
  std::string news;
  drop_purged(*row, databases_.purged_up_to(), &news);
  return merge_row(row_key, news);
}

}  // namespace syntropy

#include "storage/merge/row_merger.h"

#include <algorithm>
#include <cassert>
#include <vector>

#include "storage/base/hlc.h"
#include "storage/base/last_stamp.h"
#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/collection_writer.h"
#include "storage/keyspace/tick_scan.h"
#include "storage/merge/stream_merge.h"
#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/library_row.h"
#include "storage/row/merge.h"
#include "storage/row/part.h"
#include "storage/row/sites/history_format.h"
#include "storage/row/stream_elements.h"

namespace syntropy {
namespace {

// Whether all nodes had `old` when the collection was written, and may have purged it.
bool has_outlived(const RowView& collection, const RowView& old) {
  if (!is_collection(collection.kind) || collection.version <= old.version) return false;
  const Result<HlcStamp> newest = newest_stamp_of(old);
  return newest.ok() && *newest <= parse_collection(collection)->head.purged;
}

// A node that has missed a purge still has the dead row. Neither its deletion nor its expiry may pass
// to the collection that was begun in its place.
void merge_unless_settled(const RowView& a, const RowView& b, std::string* out) {
  if (has_outlived(a, b)) return encode_row(a, out);
  if (has_outlived(b, a)) return encode_row(b, out);
  merge(a, b, out);
}

Status check_library_row(std::string_view row_key, const RowView& row) {
  if (row.kind == RowKind::kTombstone || feed_row_of(row_key) == FeedRow::kStream) return {};
  if (row.kind != RowKind::kString || row.expires_at_ms != 0)
    return Status::corruption("the row of a library holds no code");
  if (row_key == site_list_row_key()) return decode_site_list(row.payload).status();
  return row_key == site_marks_row_key() ? decode_site_marks(row.payload).status() : Status();
}

}  // namespace

Result<bool> RowMerger::merge_row(std::string_view row_key, std::string_view row_value,
                                  Deletions deletions) {
  const Ignored ignored = deletions == Deletions::kForgotten ? Ignored::kDeletion : Ignored::kNone;
  return merge_news(row_key, row_value, ignored, 0);
}

Result<bool> RowMerger::merge_copied(std::string_view row_key, std::string_view row_value) {
  is_copied_ = true;
  Result<bool> merged = merge_row(row_key, row_value);
  is_copied_ = false;
  return merged;
}

Result<bool> RowMerger::copy_row(std::string_view row_key, std::string_view row_value) {
  is_copied_ = true;
  Result<bool> copied = merge_news(row_key, row_value, Ignored::kAny, 0);
  is_copied_ = false;
  return copied;
}

Result<bool> RowMerger::merge_unless_purged(std::string_view row_key, std::string_view row_value) {
  const Result<RowView> row = decode_row(row_value);
  if (!row.ok()) return row.status();
  const Result<HlcStamp> newest = newest_stamp_of(*row);
  if (!newest.ok()) return newest.status();
  const Result<RowPlace*> at = store_.locate_given(row_key);
  if (!at.ok()) return at.status();
  const auto purged = [&] { return store_.purged_up_to(load_be<uint16_t>(row_key.data())); };
  if (!(*at)->row && *newest <= purged()) return false;
  if (!is_collection(row->kind)) return merge_row(row_key, row_value);
  const Status checked = check_collection(*row);
  if (!checked.ok()) return checked;
  // What is stored knows what was deleted.
  if ((*at)->row) return merge_news(row_key, row_value, Ignored::kNone, purged());
  std::string news;
  drop_purged(*row, purged(), &news);
  return merge_row(row_key, news);
}

// Elements that are as old as `purged` don't become parts where there are none.
Result<bool> RowMerger::merge_news(std::string_view row_key, std::string_view row_value,
                                   Ignored ignored, HlcStamp purged) {
  Result<RowKeyView> key = decode_row_key(row_key);
  if (!key.ok()) return key.status();
  Result<RowView> row = decode_row(row_value);
  if (!row.ok()) return row.status();
  Status checked = check_row(*key, *row);
  if (checked.ok()) checked = check_stamp(*newest_stamp_of(*row), "row");
  if (checked.ok() && is_library_row(row_key)) checked = check_library_row(row_key, *row);
  if (!checked.ok()) return checked;
  if (const Result<RowPlace*> at = store_.locate_given(*key, row_key); !at.ok()) return at.status();
  // Rows that a flush has killed are gone for good wherever its stamp is known.
  if (row->version.stamp <= databases_.flush_stamp(key->db)) return false;

  const RowKind kind = key->subkey.empty() ? row->kind : owner_of(*key).kind;
  const bool was_spread = kind == RowKind::kStream && decides() && spread_own_stream(*key, row_value);
  const Result<bool> joined = join_stored(*key, row_key, *row, row_value, ignored, purged);
  if (!joined.ok()) return joined;
  if (*joined && kind == RowKind::kStream) store_.note_filled(key->key);
  if (!rows_.ok()) return rows_.outcome();
  return was_spread || *joined;
}

// `key` and `row` are `row_key` and `row_value`, decoded and checked. Reads that fail are left in `rows_`.
Result<bool> RowMerger::join_stored(const RowKeyView& key, std::string_view row_key,
                                    const RowView& row, std::string_view row_value,
                                    Ignored ignored, HlcStamp purged) {
  const Result<RowPlace*> place = store_.locate_given(row_key);
  if (!place.ok()) return place.status();
  RowPlace& at = **place;
  const RowRef stored = at.row;
  std::optional<RowView> present;
  if (stored && ignored != Ignored::kAny) {
    const Result<RowView> decoded = decode_row(stored->value());
    if (!decoded.ok()) return decoded.status();
    const Status sound =
        is_collection(decoded->kind) ? check_payload(*stored.get(), *decoded) : Status();
    if (!sound.ok()) return sound;
    const bool forgotten = ignored == Ignored::kDeletion &&
                           decoded->kind == RowKind::kTombstone && row.kind != RowKind::kTombstone;
    // A merge with an older copy may bring back what a change of type has removed at the hub. The edge
    // never sends that result, so it would differ from its hub for good.
    const bool is_outdated_copy = key.subkey.empty() && is_scalar(decoded->kind) &&
                                  is_scalar(row.kind) && decoded->version < row.version &&
                                  shared_.site.only_reads(row_key);
    if (!forgotten && !is_outdated_copy) present = *decoded;
  }
  std::string joined;
  if (present) merge_unless_settled(*present, row, &joined);
  std::string standing;
  const std::string_view merged = without_flushed(present ? joined : row_value, key.db, &standing);
  bool changed = !stored || merged != stored->value();
  if (changed) {
    follow_clocks_of(row);
    if (row.kind == RowKind::kStream && decides() && needs_spreading(at, merged)) {
      store_spread(key, at, *decode_row(merged));
      return true;
    }
    store_anywhere(key, at, merged);
  }
  if (present && present->kind == row.kind && is_spread(*present) != is_spread(row)) {
    if (is_spread(*present)) {
      // What is settled here and has no part was deleted, however late an old row comes.
      const HlcStamp forgotten = parse_collection(*present)->head.purged;
      purged = std::max(purged, std::min(forgotten, store_.purged_up_to(key.slot)));
    }
    changed |= is_spread(row) ? merge_elements(key, *present, row, merged, 0)
                               : merge_elements(key, row, *present, merged, purged);
  }
  if (!key.subkey.empty() && owner_of(key).kind == RowKind::kStream && decides())
    changed |= finish_stream_merge(store_, key, present.value_or(RowView{}), row);
  return changed;
}

// Elements of a collection that a flush has killed go as well. The result may point into `buffer`.
std::string_view RowMerger::without_flushed(std::string_view row, uint16_t physical_db,
                                            std::string* buffer) const {
  if (!is_collection(peek_kind(row))) return row;
  const RowView whole = *decode_row(row);
  const HlcStamp flushed = databases_.flush_stamp(physical_db);
  if (!has_older_elements(whole, flushed)) return row;
  clear_collection(whole, all_up_to(flushed), buffer);
  return *buffer;
}

void RowMerger::follow_clocks_of(const RowView& row) {
  if (!is_counter(row.kind)) return shared_.versions.follow(*newest_stamp_of(row));
  shared_.versions.follow(row.version.stamp);
  const Result<Counter> counter = parse_counter(row);
  assert(counter.ok());
  shared_.versions.follow(counter->expiry_version.stamp);
  for (const CounterEntry& entry : counter->entries) shared_.versions.follow(entry.stamp);
}

Result<bool> RowMerger::merge_flush(uint16_t physical_db, HlcStamp stamp) {
  assert(store_.expiry().drained().empty());
  if (physical_db >= shared_.databases.count) {
    return Status::invalid_argument("a flush of database " + std::to_string(physical_db) +
                                    ", of which this node has " +
                                    std::to_string(shared_.databases.count));
  }
  const Status checked = check_stamp(stamp, "flush");
  if (!checked.ok()) return checked;
  if (stamp <= databases_.flush_stamp(physical_db)) return false;
  TickDatabases::Changes before = databases_.changes();
  databases_.flush(physical_db, stamp);
  rows_.forget_located();
  rows_.note_uncommitted();
  // No row is stamped above the clock or above what it didn't follow.
  if (stamp < shared_.versions.highest()) {
    Result<DatabaseCounts> survivors = count_survivors(physical_db);
    if (!survivors.ok()) {
      databases_.restore(std::move(before));
      return survivors.status();
    }
    databases_.set_survivors(physical_db, *survivors);
    recount_flushed_parts(physical_db);
    const Status cleared = clear_survivors(physical_db);
    if (!cleared.ok()) return cleared;
  }
  const bool has_survivors = databases_.survivors(physical_db).keys != 0;
  store_.feeds().note_database(has_survivors ? FeedNote::Kind::kReplaced : FeedNote::Kind::kFlushed,
                               physical_db);
  shared_.versions.follow(stamp);
  return true;
}

// Of a collection that was changed after the flush, elements may be older: they are gone.
Status RowMerger::clear_survivors(uint16_t physical_db) {
  std::vector<std::string> row_keys;
  std::string lower;
  encode_row_position(0, physical_db, 0, &lower);
  TickScan rows(shared_, rows_.overlay(), physical_db, lower, TickScan::Content::kRows);
  const HlcStamp flushed = databases_.flush_stamp(physical_db);
  for (; rows.valid(); rows.next()) {
    const Result<RowView> row = decode_row(rows.value());
    if (!row.ok()) return row.status();
    const bool survives = is_collection(row->kind) && row->version.stamp > flushed;
    if (survives && has_older_elements(*row, flushed)) row_keys.emplace_back(rows.row_key());
  }
  if (!rows.status().ok()) return rows.status();
  std::string rest;
  for (const std::string& row_key : row_keys) {
    RowPlace& at = rows_.locate(physical_db, row_key);
    if (!at.known) return rows_.outcome();
    const RowView whole = *decode_row(at.row->value());
    const Status sound = check_payload(*at.row.get(), whole);
    if (!sound.ok()) return sound;
    rest.clear();
    clear_collection(whole, {flushed, UINT64_MAX}, &rest);
    store_.write_encoded(at, rest);
  }
  return rows_.outcome();
}

// The committed keys that the flush stamp of this tick leaves.
Result<DatabaseCounts> RowMerger::count_survivors(uint16_t physical_db) {
  DatabaseCounts survivors;
  Overlay none;
  std::string lower;
  encode_row_position(0, physical_db, 0, &lower);
  TickScan rows(shared_, none, physical_db, lower, TickScan::Content::kRows);
  std::string row_key;
  for (; rows.valid(); rows.next()) {
    if (!rows.key().subkey.empty()) continue;
    Result<RowView> row = decode_row(rows.value());
    if (!row.ok()) return row.status();
    row_key.clear();
    encode_row_key(physical_db, rows.key().key, {}, &row_key);
    if (!store_.is_counted(*row, physical_db, row_key)) continue;
    ++survivors.keys;
    survivors.expiring += row->expires_at_ms != 0;
  }
  if (!rows.status().ok()) return rows.status();
  return survivors;
}

}  // namespace syntropy

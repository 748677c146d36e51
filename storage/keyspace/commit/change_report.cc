#include "storage/keyspace/commit/change_report.h"

#include <xxhash.h>

#include <algorithm>

#include "storage/base/coding.h"
#include "storage/keyspace/libraries.h"
#include "storage/keyspace/space/database_slots.h"
#include "storage/keyspace/space/flushed_space.h"
#include "storage/row/library_row.h"
#include "storage/row/life.h"

namespace syntropy {
namespace {

RowRef make_block_of(std::string_view key, std::string_view value) {
  return RowBlock::make(XXH3_64bits(key.data(), key.size()), key, value);
}

}  // namespace

// Whether nothing that was committed survives the flushes of this tick.
KilledRows ChangeReport::killed() const {
  if (databases_.changes().flush_stamp.empty()) return KilledRows::kNone;
  const bool all =
      databases_.changes().survivors.empty() &&
      std::find(databases_.changes().flush_stamp.begin(), databases_.changes().flush_stamp.end(),
                HlcStamp{0}) == databases_.changes().flush_stamp.end();
  return all ? KilledRows::kAll : KilledRows::kSome;
}

// As of `watermark`, with the flushes of this tick.
bool ChangeReport::covers(const RowView& row, uint16_t physical_db, std::string_view row_key,
                          const ExpiryWatermark& watermark) const {
  const auto is_drained = [&] { return watermark.covers(row.expires_at_ms, row_key); };
  return is_covered(life_of(row, databases_.flush_stamp(physical_db), is_drained),
                    shared_.keeps_dead_rows(), row_key);
}

// Until this tick drained the row that it replaces, if it did.
bool ChangeReport::was_covered(const Overlay::Entry& entry) {
  if (!entry.base) return false;
  const Result<RowView> row = decode_row(entry.base->value());
  if (!row.ok() || !covers(*row, entry.db, entry.base->key(), shared_.expiry.watermark))
    return false;
  const bool in_doubt = !has_subkey(entry.base->key()) && row->expires_at_ms != 0 &&
                        row->expires_at_ms <= shared_.expiry.overrun.until_ms &&
                        row->version.stamp <= shared_.expiry.set_back_stamp;
  return shared_.keeps_dead_rows() || !in_doubt ||
         expiry_.is_indexed(row->expires_at_ms, entry.base->key());
}

// With the flushes of this tick.
bool ChangeReport::covers_index_record(std::string_view value) const {
  const std::optional<PartRecord> record = decode_part_record(value);
  return record && record->stamp > databases_.flush_stamp(record->db);
}

const RowBlock* ChangeReport::keep(RowRef block) {
  return read_.emplace_back(std::move(block)).get();
}

const RowChanges& ChangeReport::collect() {
  changes_.rows.clear();
  changes_.dropped.clear();
  changes_.kept.clear();
  read_.clear();
  collect_rows();
  collect_index_records();
  collect_slot_keys();
  KilledRows unnamed = killed();
  if (unnamed == KilledRows::kSome && add_flushed()) unnamed = KilledRows::kNone;
  if (!shared_.keeps_dead_rows() && !add_drained_changes() && unnamed == KilledRows::kNone) {
    unnamed = KilledRows::kSome;
  }
  if (unnamed == KilledRows::kAll && !add_libraries()) {
    unnamed = KilledRows::kSome;
  }
  changes_.killed = unnamed;
  return changes_;
}

void ChangeReport::collect_rows() {
  const auto is_covered = [&](const Overlay::Entry& entry) {
    const Result<RowView> row = decode_row(entry.current->leading_bytes());
    return row.ok() && covers(*row, entry.db, entry.current->key(), expiry_.watermark());
  };
  const bool counts_hold = !databases_.rearranged() && !expiry_.changed() &&
                           shared_.expiry.overrun.until_ms == 0;
  for (const auto& [position, entry] : sorted_) {
    const bool stays_key = counts_hold && entry->base_counted && entry->keys_delta == 0;
    changes_.rows.push_back({
        .replaced = entry->base.get(),
        .written = entry->current.get(),
        .was_covered = stays_key || was_covered(*entry),
        .is_covered = stays_key || (!entry->removed() && is_covered(*entry)),
    });
  }
}

void ChangeReport::collect_index_records() {
  std::string stored;
  rows_.records().for_each_as_written([&](const Overlay::Entry& entry) {
    const std::string_view key = entry.current->key();
    if (!is_index_record(key)) return;
    const RowBlock* replaced = entry.base.get();
    // A tick may write such a record without reading it. One that is lost in a damaged file stays in its
    // slot's sum, where the next verification finds it.
    if (replaced == nullptr && shared_.engine.get(key, ReadTier::kDisk, &stored).ok())
      replaced = keep(RowBlock::make(entry.current->hash(), key, stored));
    changes_.rows.push_back({
        .replaced = replaced,
        .written = entry.current.get(),
        .was_covered = replaced != nullptr && covers_index_record(replaced->value()),
        .is_covered = !entry.removed() && covers_index_record(entry.current->leading_bytes()),
    });
  });
}

// Names what the flushes of small databases kill. False: that is too much, or can't be read.
bool ChangeReport::add_flushed() {
  const TickDatabases::Changes& databases = databases_.changes();
  if (!databases.survivors.empty()) return false;
  if (!name_flushed_rows(shared_, databases.flush_stamp, &changes_, &read_)) return false;
  for (size_t db = 0; db < databases.flush_stamp.size() && shared_.parts.any; ++db) {
    if (databases.flush_stamp[db] != 0 && !add_flushed_index_records(static_cast<uint16_t>(db)))
      return false;
  }
  return true;
}

// These take no more bytes than the rows that they list, which were few enough. But earlier flushes may
// have left many void records between them. False: there are too many of those, or a read has failed.
bool ChangeReport::add_flushed_index_records(uint16_t db) {
  constexpr size_t kMaxVoidRecords = 16'384;
  const DatabaseSlots::Slots slots = shared_.slots->rows(db);
  const HlcStamp flushed_before = shared_.databases.at[db].flush_stamp.load();
  size_t void_records = 0;
  for (const char prefix : kIndexPrefixes) {
    const std::string end = part_records_of_slot(prefix, kSlotCount);
    const auto at = shared_.engine.iterate(part_records_of_slot(prefix, 0), end, nullptr);
    at->seek(part_records_of_slot(prefix, 0));
    for (uint32_t slot = 0; slot < kSlotCount && at->valid(); ++slot) {
      if (!slots[slot]) continue;
      std::string first(1, prefix);
      put_fixed16_be(&first, static_cast<uint16_t>(slot));
      put_fixed16_be(&first, db);
      if (at->key() < first) at->seek(first);
      for (; at->valid() && at->key().starts_with(first); at->next()) {
        const std::optional<PartRecord> record = decode_part_record(at->value());
        if (record && record->stamp > flushed_before && !covers_index_record(at->value())) {
          changes_.dropped.push_back(keep(make_block_of(at->key(), at->value())));
        } else if (++void_records > kMaxVoidRecords) {
          return false;
        }
      }
    }
    if (!at->status().ok()) return false;
  }
  return true;
}

// No flush kills libraries, so a listener that forgets all rows is told of them anew. False: they
// could not be read, or they are the many rows of a feed.
bool ChangeReport::add_libraries() {
  if (parts_in_library_slot(rows_).of_feeds) return false;
  std::vector<RowRef> libraries;
  walk_library_rows(rows_, [&](std::string_view key, std::string_view value) {
    const Result<RowView> row = decode_row(value);
    if (row.ok() && covers(*row, kLibraryDb, key, expiry_.watermark()))
      libraries.push_back(make_block_of(key, value));
    return true;
  });
  if (!rows_.error().ok()) return false;
  for (RowChange& change : changes_.rows) change.was_covered = false;
  for (RowRef& row : libraries) {
    const bool is_written = rows_.overlay().find(row->hash(), row->key()) != nullptr;
    if (!is_written) changes_.kept.push_back(keep(std::move(row)));
  }
  return true;
}

void ChangeReport::collect_slot_keys() {
  changes_.keys.clear();
  const auto add = [this](std::string_view row_key, int64_t delta) {
    if (delta == 0) return;
    const auto slot = load_be<uint16_t>(row_key.data());
    if (changes_.keys.empty() || changes_.keys.back().slot != slot)
      changes_.keys.push_back({slot, 0});
    changes_.keys.back().delta += delta;
  };
  for (const auto& [position, entry] : sorted_) add(entry->current->key(), entry->keys_delta);
  for (const DueKey& due : expiry_.drained()) add(due.row_key, due.leaves_count ? -1 : 0);
  for (const DueKey& due : expiry_.recounted()) add(due.row_key, 1);
}

// Rows that expired and of which nobody else has to hear are covered no more. False: one of them
// could not be read. The disk is read whatever the tier, as draining the index does.
bool ChangeReport::add_drained_changes() {
  bool all_known = true;
  for (const DueKey& due : expiry_.drained()) {
    if (due.stamp <= databases_.flush_stamp(due.db) ||
        rows_.overlay().find(due.hash, due.row_key) != nullptr) {
      continue;
    }
    bool known = false;
    RowRef row = rows_.load(due.hash, due.row_key, ReadTier::kDisk, &known);
    all_known = all_known && known;
    if (!row) continue;
    const Result<RowView> view = decode_row(row->value());
    if (!view.ok() || view->expires_at_ms != due.expires_at_ms) continue;
    changes_.dropped.push_back(keep(std::move(row)));
  }
  return all_known;
}

}  // namespace syntropy

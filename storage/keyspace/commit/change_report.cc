#include "storage/keyspace/commit/change_report.h"

#include <xxhash.h>

#include <algorithm>

#include "storage/base/coding.h"
#include "storage/keyspace/libraries.h"
#include "storage/keyspace/space/flushed_space.h"
#include "storage/row/library_row.h"
#include "storage/row/life.h"

namespace syntropy {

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
                    shared_.has_log(), row_key);
}

// Until this tick drained the row that it replaces, if it did.
bool ChangeReport::was_covered(const Overlay::Entry& entry) {
  if (!entry.base) return false;
  const Result<RowView> row = decode_row(entry.base->value());
  if (!row.ok() || !covers(*row, entry.db, entry.base->key(), shared_.expiry.watermark))
    return false;
  const bool in_doubt = !has_subkey(entry.base->key()) && row->expires_at_ms != 0 &&
                        row->expires_at_ms <= shared_.expiry.overrun.until_ms;
  return shared_.has_log() || !in_doubt ||
         expiry_.is_indexed(row->expires_at_ms, entry.base->key());
}

const RowChanges& ChangeReport::collect() {
  changes_.rows.clear();
  const auto is_covered = [&](const Overlay::Entry& entry) {
    const Result<RowView> row = decode_row(entry.current->leading_bytes());
    return row.ok() && covers(*row, entry.db, entry.current->key(), expiry_.watermark());
  };
  const bool counts_hold = !databases_.rearranged() && !expiry_.changed() &&
                           shared_.expiry.overrun.until_ms == 0;
  for (const auto& [position, entry] : sorted_) {
    if (counts_hold && entry->base_counted && entry->keys_delta == 0) {
      changes_.rows.push_back({entry->base.get(), entry->current.get()});  // a key is covered
      continue;
    }
    RowChange change;
    if (was_covered(*entry)) change.before = entry->base.get();
    if (!entry->removed() && is_covered(*entry)) {
      change.after = entry->current.get();
    }
    if (change.before != nullptr || change.after != nullptr) changes_.rows.push_back(change);
  }
  drained_rows_.clear();
  KilledRows unnamed = killed();
  collect_slot_keys();
  const TickDatabases::Changes& databases = databases_.changes();
  if (unnamed == KilledRows::kSome && databases.survivors.empty() &&
      name_flushed_rows(shared_, databases.flush_stamp, &changes_, &drained_rows_)) {
    unnamed = KilledRows::kNone;
  }
  if (!shared_.has_log() && !add_drained_changes() && unnamed == KilledRows::kNone) {
    unnamed = KilledRows::kSome;
  }
  if (unnamed == KilledRows::kAll && !add_libraries()) {
    unnamed = KilledRows::kSome;
  }
  changes_.killed = unnamed;
  return changes_;
}

// No flush kills libraries, so a listener that forgets all rows is told of them anew. False: they
// could not be read, or they are the many rows of a feed.
bool ChangeReport::add_libraries() {
  if (parts_in_library_slot(rows_).of_feeds) return false;
  std::vector<RowRef> libraries;
  walk_library_rows(rows_, [&](std::string_view key, std::string_view value) {
    const Result<RowView> row = decode_row(value);
    if (row.ok() && covers(*row, kLibraryDb, key, expiry_.watermark())) {
      libraries.push_back(RowBlock::make(XXH3_64bits(key.data(), key.size()), key, value));
    }
    return true;
  });
  if (!rows_.error().ok()) return false;
  std::erase_if(changes_.rows, [](const RowChange& row) { return is_library_row(row.row_key()); });
  for (RowRef& row : libraries) {
    changes_.rows.push_back({nullptr, row.get()});
    drained_rows_.push_back(std::move(row));  // keeps it alive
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
    drained_rows_.push_back(row);
    changes_.rows.push_back({row.get(), nullptr});
  }
  return all_known;
}

}  // namespace syntropy

#include "storage/keyspace/key_counts.h"

#include <xxhash.h>

#include <algorithm>
#include <cassert>

#include "storage/base/coding.h"
#include "storage/keyspace/space/database_slots.h"
#include "storage/row/life.h"
#include "storage/row/part_records.h"

namespace syntropy {
namespace {

std::vector<DatabaseSlots::Write> written_slots(TickStore& store) {
  using Content = DatabaseSlots::Content;
  std::vector<DatabaseSlots::Write> writes;
  const auto add = [&](uint16_t db, std::string_view row_key, Content content) {
    const DatabaseSlots::Write write{db, load_be<uint16_t>(row_key.data()), content};
    if (writes.empty() || writes.back() != write) writes.push_back(write);
  };
  store.rows().overlay().for_each_as_written([&](const Overlay::Entry& entry) {
    if (entry.removed() || entry.db >= store.shared().databases.count) return;
    const std::string_view row_key = entry.current->key();
    const bool is_no_key =
        has_subkey(row_key) || peek_kind(entry.current->leading_bytes()) == RowKind::kTombstone;
    add(entry.db, row_key, is_no_key ? Content::kRows : Content::kKeys);
  });
  for (const DueKey& due : store.expiry().recounted()) add(due.db, due.row_key, Content::kKeys);
  return writes;
}

// A field from another node, or of a clock that was set back, may be due before the last drain.
void lower_fields_due_from(TickStore& store) {
  uint64_t& due_from_ms = store.shared().expiry.fields_due_from_ms;
  store.rows().records().for_each_as_written([&](const Overlay::Entry& entry) {
    const std::string_view key = entry.current->key();
    if (key.front() == kPartExpiryPrefix && !entry.removed())
      due_from_ms = std::min(due_from_ms, load_be<uint64_t>(key.data() + 1));
  });
}

}  // namespace

bool KeyCounts::base_survives(const Overlay::Entry& entry) const {
  if (!databases_.flushed_here(entry.db)) return true;
  if (!entry.base) return false;
  Result<RowView> base = decode_row(entry.base->value());
  return base.ok() && is_there(*base, databases_.flush_stamp(entry.db));
}

void KeyCounts::add(Overlay::Entry& entry) {
  entry.keys_delta = entry.expiring_delta = 0;
  // Libraries and parts are no keys.
  if (entry.db >= shared_.databases.count || has_subkey(entry.current->key())) return;
  if (base_survives(entry)) {
    entry.keys_delta = entry.base_counted ? -1 : 0;
    entry.expiring_delta = entry.base_expiring ? -1 : 0;
  }
  if (!entry.removed()) {
    Result<RowView> row = decode_row(entry.current->leading_bytes());
    assert(row.ok());
    if (store_.counts(*row, entry.db, entry.current->key())) {
      ++entry.keys_delta;
      if (row->expires_at_ms != 0) {
        ++entry.expiring_delta;
        // A row from another node, or of a clock that was set back, may be due before the last drain.
        uint64_t& due_from_ms = shared_.expiry.keys_due_from_ms;
        due_from_ms = std::min(due_from_ms, row->expires_at_ms);
      }
    }
  }
  CountDelta& delta = delta_of(entry.db);
  delta.keys += entry.keys_delta;
  delta.expiring += entry.expiring_delta;
}

void KeyCounts::add_again(Overlay::Entry& entry) {
  if (entry.db >= shared_.databases.count) return;
  CountDelta& delta = delta_of(entry.db);
  delta.keys -= entry.keys_delta;
  delta.expiring -= entry.expiring_delta;
  add(entry);
}

void KeyCounts::update() {
  Overlay& overlay = rows_.overlay();
  Overlay& records = rows_.records();
  // Only a tick that holds the lock may read the watermark, and only rows depend on it.
  Terms terms{databases_.changes().flush_stamp,
              overlay.empty() ? 0 : expiry_.watermark().expires_at_ms, expiry_.drained().size(),
              expiry_.recounted().size()};
  if (overlay.empty() || !overlay.tracks_changes() || !records.tracks_changes() ||
      terms != terms_) {
    measure();
  } else {
    overlay.for_each_changed([&](Overlay::Entry& entry) { add_again(entry); });
    // A spread collection is a key while its summary lists an element.
    records.for_each_changed([&](const Overlay::Entry& record) {
      const std::string_view key = record.current->key();
      if (key.front() != kPartSummaryPrefix) return;
      const std::string_view head = key.substr(1, key.size() - 2);
      Overlay::Entry* const entry = overlay.find(XXH3_64bits(head.data(), head.size()), head);
      if (entry != nullptr) add_again(*entry);
    });
  }
  terms_ = std::move(terms);
  overlay.track_changes();
  records.track_changes();
}

// What the tick changes of the counts. A database that it flushes starts from what survives that
// (nothing, if the flush is our own), so there only what is live after the flush adds to it.
void KeyCounts::measure() {
  for (const uint16_t db : counted_) count_delta_[db] = {};
  counted_.clear();
  for (uint32_t db = 0; db < databases_.changes().flush_stamp.size(); ++db) {
    if (databases_.changes().flush_stamp[db] != 0) delta_of(static_cast<uint16_t>(db));
  }
  // After a flush, the life of a collection may depend on its elements.
  if (databases_.rearranged()) rows_.overlay().make_whole();
  rows_.overlay().for_each_as_written([&](Overlay::Entry& entry) { add(entry); });
  for (DueKey& due : expiry_.drained()) {
    due.leaves_count = false;
    if (due.stamp <= databases_.flush_stamp(due.db)) continue;
    // A row that the tick wrote before it was drained is accounted for by its entry.
    const Overlay::Entry* entry = rows_.overlay().find(due.hash, due.row_key);
    if (entry != nullptr && entry->base_counted) continue;
    due.leaves_count = true;
    --delta_of(due.db).keys;
    --delta_of(due.db).expiring;
  }
  for (const DueKey& due : expiry_.recounted()) {
    ++delta_of(due.db).keys;
    ++delta_of(due.db).expiring;
  }
}

KeyCounts::CountDelta& KeyCounts::delta_of(uint16_t physical_db) {
  if (count_delta_.empty()) count_delta_.resize(shared_.databases.count);
  CountDelta& delta = count_delta_[physical_db];
  if (!delta.measured) counted_.push_back(physical_db);
  delta.measured = true;
  return delta;
}

DatabaseCounts KeyCounts::of(uint16_t physical_db) {
  const CountDelta& delta = delta_of(physical_db);
  const CommittedDatabases::Database& committed = shared_.databases.at[physical_db];
  const DatabaseCounts left = databases_.survivors(physical_db);
  const auto sum = [&](uint64_t survivors, int64_t before, int64_t more) {
    if (databases_.flushed_here(physical_db)) before = static_cast<int64_t>(survivors);
    return static_cast<uint64_t>(std::max<int64_t>(before + more, 0));
  };
  return {sum(left.keys, committed.keys, delta.keys),
          sum(left.expiring, committed.expiring, delta.expiring)};
}

void KeyCounts::save(EngineBatch& batch) {
  if (shared_.slots) shared_.slots->begin_commit(written_slots(store_));
  lower_fields_due_from(store_);
  for (const uint16_t db : counted_) {
    const CountDelta& delta = count_delta_[db];
    const bool flushed = databases_.flushed_here(db);
    if (flushed) batch.put(flush_record_key(db), encode_u64(databases_.flush_stamp(db)));
    if (!flushed && delta.keys == 0 && delta.expiring == 0) continue;
    batch.put(count_record_key(db), encode_counts(of(db)));
  }
}

void KeyCounts::publish() {
  for (const uint16_t db : counted_) {
    CommittedDatabases::Database& database = shared_.databases.at[db];
    if (databases_.flushed_here(db)) {
      shared_.set_flush_stamp(db, databases_.changes().flush_stamp[db],
                              databases_.survivors(db).keys);
      database.keys.store(static_cast<int64_t>(databases_.survivors(db).keys));
      database.expiring.store(static_cast<int64_t>(databases_.survivors(db).expiring));
      if (shared_.slots) shared_.slots->note_flush(db, !databases_.changes().survivors.empty());
    }
    const CountDelta& delta = count_delta_[db];
    if (delta.keys != 0) database.keys.fetch_add(delta.keys);
    if (delta.expiring != 0) database.expiring.fetch_add(delta.expiring);
  }
  if (shared_.slots) shared_.slots->end_commit();
}

}  // namespace syntropy

#include "storage/keyspace/follow/replayed_sizes.h"

#include <algorithm>
#include <optional>

#include "storage/keyspace/commit/size_changes.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/stored_state.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "storage/row/part_records.h"

namespace syntropy {

ReplayedSizes::ReplayedSizes(SharedState& shared, std::span<const CommitChange> changes)
    : shared_(shared) {
  for (const CommitChange& change : changes) note_change(change.key);
  measure(Moment::kBefore);
}

void ReplayedSizes::note_change(std::string_view key) {
  if (is_row_key(key)) return note_row(key);
  // A drain takes a key out of the counts, and leaves its row as it is.
  if (const std::optional<ExpiryKeyView> due = decode_expiry_key(key))
    return note_row(due->row_key);
  if (key.starts_with(kPartSummaryPrefix)) {
    const Result<PartOwner> owner = owner_of_record(key);
    if (!owner.ok() || owner->db >= shared_.databases.count) return;
    note_value(*owner);
    return note_row(owner->head_key());  // a head is a key while its summary lists an element
  }
  if (state_record_of(key) != StateRecord::kFlush) return;
  if (const Result<uint16_t> db = database_of_record(key); db.ok()) flushed_.push_back(*db);
}

void ReplayedSizes::note_row(std::string_view row_key) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  if (!key.ok() || key->db >= shared_.databases.count) return;
  if (key->subkey.empty()) {
    keys_[std::string(row_key)].place = place_of_key(row_key);
  } else {
    note_value(owner_of(*key)).parts.emplace_back(row_key);
  }
}

ReplayedSizes::Value& ReplayedSizes::note_value(const PartOwner& owner) {
  Value& value = values_[{owner.head_key(), owner.kind}];
  value.change.place = {owner.db, slot_of(owner.key)};
  value.change.id = id_of_value(owner);
  return value;
}

void ReplayedSizes::measure(Moment moment) {
  if (keys_.empty() && values_.empty()) return;
  TickStore store(shared_);
  store.rows().begin_command(ReadTier::kDisk);
  for (auto& [row_key, change] : keys_) measure_key(store, row_key, moment, &change);
  for (auto& [name, value] : values_) measure_value(store, name, moment, &value);
  has_failed_ = has_failed_ || !store.rows().ok();
}

void ReplayedSizes::measure_key(TickStore& store, const std::string& row_key, Moment moment,
                                SizeChanges::Key* change) {
  const RowPlace at = store.rows().find(change->place.db, row_key);
  if (!at.row || !store.entry_over(at).base_counted) return;
  const RowView row = *decode_row(at.row->value());
  const int32_t sign = moment == Moment::kBefore ? -1 : 1;
  change->keys += sign;
  if (key_expiry(row) != 0) change->expiring += sign;
  change->bytes += sign * size_of_row(at.row);
  if (has_parts(row)) note_value({at.db, decode_row_key(row_key)->key, row.kind});
}

void ReplayedSizes::measure_value(TickStore& store, const ValueName& name, Moment moment,
                                  Value* value) {
  SizeChanges::Value& change = value->change;
  const PartOwner owner{change.place.db, decode_row_key(name.first)->key, name.second};
  const Parts parts(store, owner);
  const bool is_after = moment == Moment::kAfter;
  const RowPlace head = store.rows().find(owner.db, name.first);
  (is_after ? change.counted : change.counted_before) =
      head.row && kind_of_parts(head.row->value()) == owner.kind &&
      store.entry_over(head).base_counted;
  change.parts = static_cast<int64_t>(parts.summary().listed);
  // A value that is first met after the commit has got a head, and its summary is the one from before.
  if (!std::exchange(value->is_measured, true)) change.parts_before = change.parts;
  const HlcStamp flushed = store.databases().flush_stamp(owner.db);
  for (const std::string& row_key : value->parts) {
    add_if_listed(parts, flushed, store.rows().find(owner.db, row_key).row,
                  is_after ? &change.added : &change.removed);
  }
}

// The ledger empties the database first.
void ReplayedSizes::forget_flushed(uint16_t db) {
  for (auto& [row_key, change] : keys_) {
    if (change.place.db == db) change = {.place = change.place};
  }
  for (auto& [name, value] : values_) {
    if (value.change.place.db == db)
      value.change = {.place = value.change.place, .id = value.change.id};
  }
}

// A flush that was merged from another store kills only the older keys, and the commit doesn't name the others.
bool ReplayedSizes::has_survivors(uint16_t db) const {
  std::string record;
  if (!shared_.engine.get(count_record_key(db), ReadTier::kDisk, &record).ok()) return true;
  const Result<DatabaseCounts> counts = decode_counts(record);
  const auto is_named = [db](const auto& key) {
    return key.second.place.db == db && key.second.keys > 0;
  };
  return !counts.ok() || std::cmp_not_equal(counts->keys, std::ranges::count_if(keys_, is_named));
}

SizeChanges ReplayedSizes::finish() {
  for (const uint16_t db : flushed_) forget_flushed(db);
  measure(Moment::kAfter);
  SizeChanges changes;
  changes.unknown = has_failed_ || std::ranges::any_of(
                                       flushed_, [this](uint16_t db) { return has_survivors(db); });
  changes.flushed = flushed_;
  for (const auto& [row_key, change] : keys_) {
    if (change.bytes != 0 || change.expiring != 0) changes.keys.push_back(change);
  }
  for (const auto& [name, value] : values_) changes.values.push_back(value.change);
  return changes;
}

}  // namespace syntropy

#include "storage/keyspace/large/field_counts.h"

#include <algorithm>
#include <cassert>
#include <optional>
#include <string_view>
#include <utility>

#include "storage/keyspace/field_expiry.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/tick_store.h"
#include "storage/row/collection.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"

namespace syntropy {
namespace {

using CountedHash = FieldCounts::CountedHash;

constexpr std::string_view kCensusEnd = kPartWatermarkKey;  // above all counting records
constexpr size_t kRecordsPerCensusStep = 1024;

// The key of an expiry record: its time, and the row key of a field or of a small hash.
ExpiryKeyView expiry_of_record(std::string_view record_key) {
  ByteReader reader(record_key.substr(1));
  ExpiryKeyView record;
  reader.read_fixed64_be(&record.expires_at_ms);
  record.row_key = reader.rest();
  return record;
}

// The row key of the hash for which the part record may be the counting record. Empty: it can't be one.
std::string_view hash_of_record(std::string_view record_key) {
  if (record_key.front() == kPartExpiryPrefix) {
    const std::string_view row_key = expiry_of_record(record_key).row_key;
    return decode_row_key(row_key).ok() && !has_subkey(row_key) ? row_key : std::string_view();
  }
  if (record_key.front() != kPartSummaryPrefix) return {};
  const bool is_hash = record_key.back() == static_cast<char>(RowKind::kHash);
  return is_hash && owner_of_record(record_key).ok() ? record_key.substr(1, record_key.size() - 2)
                                                     : std::string_view();
}

bool summary_has_expiring(std::string_view value) {
  const Result<PartSummary> summary = decode_part_summary(value);
  return summary.ok() && summary->expiring != 0;
}

// Hashes as one store sees them: the committed store, or that of a tick.
class ExpiringHashReader {
 public:
  struct State {
    std::optional<CountedHash> counted;
    bool dies_with_last_field = false;
    uint64_t due_fields = 0;  // of a small hash: expired, and not drained
  };

  explicit ExpiringHashReader(TickStore& store)
      : store_(store), disk_(store.rows()), drained_(part_watermark(store.rows())) {}

  const ExpiryWatermark& drained() const { return drained_; }

  State read(std::string_view row_key, uint64_t now_ms) {
    const uint16_t db = database_of_row(row_key);
    RowRef block;
    const std::optional<RowView> row = find_hash(row_key, &block);
    if (!row) return {};
    State state{std::nullopt, dies_with_last_field(*row)};
    std::string record_key;
    if (!is_spread(*row)) {
      uint64_t last_ms = 0;
      for (const uint64_t time_ms : all_field_expiry_times(*row)) {
        if (drained_.covers(time_ms, row_key)) continue;
        last_ms = std::max(last_ms, time_ms);
        if (time_ms <= now_ms && lives_until(*row, time_ms)) ++state.due_fields;
      }
      if (last_ms != 0) record_key = part_expiry_key(last_ms, row_key);
    } else if (store_.part_summary(row_key, row->kind).expiring != 0) {
      record_key = part_record_key(kPartSummaryPrefix, row_key, row->kind);
    }
    if (!record_key.empty() && store_.counts(*row, db, row_key)) {
      state.counted = CountedHash{std::move(record_key), db,
                                  state.dies_with_last_field && key_expiry(*row) == 0};
    }
    return state;
  }

  // Whether the record is of a field of a large hash that has lived until its time, and isn't drained.
  bool is_listed_field(const ExpiryKeyView& record) {
    const Result<RowKeyView> key = decode_row_key(record.row_key);
    if (!key.ok() || key->subkey.empty()) return false;
    RowRef block;
    const std::optional<RowView> head = find_hash(owner_of(*key).head_key(), &block);
    if (!head || !lives_until(*head, record.expires_at_ms)) return false;
    const Parts parts(store_, owner_of(*key));
    const RowPlace at = parts.find(name_of(*key));
    const std::optional<RowView> field = parts.row_at(at);
    return field && field->expires_at_ms == record.expires_at_ms &&
           parts.life(*field, at.row_key) == Life::kCounted;
  }

 private:
  // The fields of a key that expires first go with the key, and don't count as expired.
  static bool lives_until(const RowView& hash, uint64_t time_ms) {
    const uint64_t key_ms = key_expiry(hash);
    return key_ms == 0 || time_ms <= key_ms;
  }

  // The result points into `*block`. nullopt: the key is flushed, or has no hash.
  std::optional<RowView> find_hash(std::string_view row_key, RowRef* block) {
    const uint16_t db = database_of_row(row_key);
    if (db >= store_.shared().databases.count) return std::nullopt;
    *block = store_.rows().find(db, std::string(row_key)).row;
    if (!*block) return std::nullopt;
    const Result<RowView> row = decode_row((*block)->value());
    if (!row.ok() || row->kind != RowKind::kHash) return std::nullopt;
    if (row->version.stamp <= store_.databases().flush_stamp(db)) return std::nullopt;
    return *row;
  }

  TickStore& store_;
  const TickRows::UseDisk disk_;
  const ExpiryWatermark drained_;
};

// Shows the key of each committed expiry record that the tick drains, or erases once it is due.
template <class Visit>
void for_each_expired_record(TickStore& committed, TickStore& store, const ExpiryWatermark& from,
                             const ExpiryWatermark& to, const Visit& visit) {
  if (!from.covers(to.expires_at_ms, to.row_key)) {
    committed.rows().walk(part_expiry_key(from.expires_at_ms, from.row_key) + '\0',
                          part_expiry_key(to.expires_at_ms, to.row_key) + '\0',
                          [&](std::string_view key, std::string_view) {
                            visit(key);
                            return true;
                          });
  }
  store.rows().records().for_each_as_written([&](const Overlay::Entry& entry) {
    const std::string_view key = entry.current->key();
    if (key.front() != kPartExpiryPrefix || !entry.removed()) return;
    const ExpiryKeyView record = expiry_of_record(key);
    if (record.expires_at_ms <= store.expiry().now_ms() &&
        !to.covers(record.expires_at_ms, record.row_key)) {
      visit(key);
    }
  });
}

// Whether the tick has drained expiry records of fields, or has written over such a record.
bool touches_expiry_records(TickStore& store) {
  bool touches = false;
  store.rows().records().for_each_as_written([&](const Overlay::Entry& entry) {
    const std::string_view key = entry.current->key();
    touches = touches || key.front() == kPartExpiryPrefix || key == kPartWatermarkKey;
  });
  return touches;
}

// Calls `visit(record_key, hash_row_key)` for the possible counting records in one step of the census, and
// returns where the next step begins.
template <class Visit>
std::string walk_census_step(TickRows& rows, const std::string& from, const Visit& visit) {
  std::string next;
  size_t records = 0;
  const auto look = [&](std::string_view key, std::string_view value) {
    if (records++ == kRecordsPerCensusStep) {
      next = key;
      return false;
    }
    const std::string_view hash = hash_of_record(key);
    if (!hash.empty() && (key.front() == kPartExpiryPrefix || summary_has_expiring(value)))
      visit(key, hash);
    return true;
  };
  for (const char prefix : {kPartSummaryPrefix, kPartExpiryPrefix}) {
    const std::string end(1, static_cast<char>(prefix + 1));
    if (next.empty() && from < end) rows.walk(std::max(from, std::string(1, prefix)), end, look);
  }
  return next.empty() ? std::string(kCensusEnd) : next;
}

// Brings the rows of a step into the cache. Needs no lock.
void fetch_hashes(SharedState& shared, const std::string& from) {
  TickRows rows(shared.engine, shared.cache);
  rows.begin_command(ReadTier::kDisk);
  walk_census_step(rows, from, [&](std::string_view, std::string_view hash) {
    (void)rows.find(database_of_row(hash), std::string(hash));
  });
}

// Adds the hashes of a step to `*found`, and returns where the next step begins.
std::string find_counted_hashes(SharedState& shared, const std::string& from,
                                std::vector<CountedHash>* found) {
  TickStore store(shared);
  ExpiringHashReader reader(store);
  return walk_census_step(store.rows(), from, [&](std::string_view key, std::string_view hash) {
    std::optional<CountedHash> counted = reader.read(hash, 0).counted;
    if (counted && counted->record_key == key) found->push_back(*std::move(counted));
  });
}

}  // namespace

FieldCounts::FieldCounts(uint32_t databases) : hashes_(databases) {}

FieldCounts::Hashes FieldCounts::hashes(uint16_t physical_db) const {
  const std::lock_guard lock(mutex_);
  return shown_.empty() ? hashes_[physical_db] : shown_[physical_db];
}

FieldCounts::Expired FieldCounts::expired() const {
  const std::lock_guard lock(mutex_);
  return expired_;
}

void FieldCounts::note_expired(uint64_t fields) {
  const std::lock_guard lock(mutex_);
  expired_.fields += fields;
}

void FieldCounts::reset_stats() {
  const std::lock_guard lock(mutex_);
  expired_ = {};
}

bool FieldCounts::may_have_hashes(uint16_t physical_db) const {
  const std::lock_guard lock(mutex_);
  return physical_db < hashes_.size() && hashes_[physical_db].expiring != 0;
}

// The hashes that the tick may change without a write of their first row.
void FieldCounts::add_named_hashes(TickStore& store, std::vector<std::string>* hashes) const {
  for (const DueKey& due : store.expiry().drained()) {
    if (may_have_hashes(due.db)) hashes->push_back(due.row_key);
  }
  store.rows().records().for_each_as_written([&](const Overlay::Entry& entry) {
    const std::string_view key = entry.current->key();
    const std::string_view hash = key.front() == kPartSummaryPrefix ? hash_of_record(key) : "";
    if (hash.empty()) return;
    const bool has_expiring = !entry.removed() && summary_has_expiring(entry.current->value());
    if (has_expiring || may_have_hashes(database_of_row(hash))) hashes->emplace_back(hash);
  });
}

FieldCounts::Changes FieldCounts::measure(TickStore& store, std::vector<std::string> hashes) const {
  SharedState& shared = store.shared();
  const TickDatabases& databases = store.databases();
  Changes changes;
  for (uint32_t number = 0; number < databases.changes().flush_stamp.size(); ++number) {
    const auto db = static_cast<uint16_t>(number);
    if (!databases.flushed_here(db)) continue;
    changes.flushed.push_back(db);
    // Another node's flush leaves the rows that are newer.
    if (databases.survivors(db).keys != 0) changes.needs_census = true;
  }
  // A clock that was set back revives keys and fields.
  if (store.expiry().watermark().expires_at_ms < shared.expiry.watermark.expires_at_ms)
    changes.needs_census = true;
  add_named_hashes(store, &hashes);
  if (hashes.empty() && !touches_expiry_records(store)) return changes;

  TickStore committed(shared);
  ExpiringHashReader before(committed);
  ExpiringHashReader after(store);
  if (after.drained().expires_at_ms < before.drained().expires_at_ms) changes.needs_census = true;
  for_each_expired_record(committed, store, before.drained(), after.drained(),
                          [&](std::string_view key) {
                            if (const std::string_view hash = hash_of_record(key); !hash.empty())
                              hashes.emplace_back(hash);
                            if (before.is_listed_field(expiry_of_record(key)))
                              ++changes.expired.fields;
                          });
  std::ranges::sort(hashes);
  hashes.erase(std::unique(hashes.begin(), hashes.end()), hashes.end());
  const uint64_t now_ms = std::max(store.expiry().now_ms(), after.drained().expires_at_ms);
  for (const std::string& hash : hashes) {
    ExpiringHashReader::State was = before.read(hash, now_ms);
    ExpiringHashReader::State is = after.read(hash, now_ms);
    changes.expired.fields += was.due_fields - std::min(was.due_fields, is.due_fields);
    if (was.counted && databases.flushed_here(was.counted->db)) was.counted.reset();
    if (was.counted == is.counted) continue;
    if (was.counted) changes.removed.push_back(*std::move(was.counted));
    if (is.counted) changes.added.push_back(*std::move(is.counted));
  }
  for (const DueKey& due : store.expiry().drained()) {
    if (std::ranges::binary_search(hashes, due.row_key) &&
        before.read(due.row_key, now_ms).dies_with_last_field) {
      ++changes.expired.emptied_keys;
    }
  }
  return changes;
}

void FieldCounts::publish(const Changes& changes) {
  const bool is_empty = changes.flushed.empty() && changes.removed.empty() &&
                        changes.added.empty() && changes.expired.fields == 0 &&
                        changes.expired.emptied_keys == 0 && !changes.needs_census;
  if (is_empty) return;  // most commits, which then take no mutex
  const std::lock_guard lock(mutex_);
  expired_.fields += changes.expired.fields;
  expired_.emptied_keys += changes.expired.emptied_keys;
  if (changes.needs_census) {
    std::ranges::fill(hashes_, Hashes{});
    counted_to_.clear();
  }
  for (const uint16_t db : changes.flushed) hashes_[db] = {};
  for (const CountedHash& counted : changes.removed) remove(counted);
  for (const CountedHash& counted : changes.added) add(counted);
}

void FieldCounts::clear() {
  const std::lock_guard lock(mutex_);
  std::ranges::fill(hashes_, Hashes{});
  counted_to_ = kCensusEnd;
}

void FieldCounts::count_again() {
  const std::lock_guard lock(mutex_);
  std::ranges::fill(hashes_, Hashes{});
  shown_.clear();
  counted_to_.clear();
  has_counted_ = is_outdated_ = false;
}

void FieldCounts::note_replay(bool changes_expiry) {
  const std::lock_guard lock(mutex_);
  is_outdated_ = is_outdated_ || changes_expiry || has_counted_;
}

void FieldCounts::add(const CountedHash& counted) {
  assert(counted.db < hashes_.size());
  if (counted.record_key >= counted_to_) return;
  has_counted_ = true;
  ++hashes_[counted.db].expiring;
  if (counted.without_key_expiry) ++hashes_[counted.db].without_key_expiry;
}

// The census misses a small hash that an early version has stored without expiry records. So a count
// may be 0 already.
void FieldCounts::remove(const CountedHash& counted) {
  assert(counted.db < hashes_.size());
  if (counted.record_key >= counted_to_) return;
  Hashes& counts = hashes_[counted.db];
  if (counts.expiring != 0) --counts.expiring;
  if (counts.without_key_expiry != 0 && counted.without_key_expiry) --counts.without_key_expiry;
}

void FieldCounts::count_some(SharedState& shared) {
  const auto position = [this] {
    const std::lock_guard lock(mutex_);
    if (counted_to_ == kCensusEnd && std::exchange(is_outdated_, false)) {
      shown_ = std::exchange(hashes_, std::vector<Hashes>(hashes_.size()));
      counted_to_.clear();
      has_counted_ = false;
    }
    return counted_to_;
  };
  if (shared.records != RecordsState::kLoaded || position() == kCensusEnd) return;
  // No writer waits while the rows come from the disk.
  if (shared.parts.any) fetch_hashes(shared, position());
  const std::lock_guard keyspace_lock(shared.lock);
  std::vector<CountedHash> found;
  std::string next =
      shared.parts.any ? find_counted_hashes(shared, position(), &found) : std::string(kCensusEnd);
  const std::lock_guard lock(mutex_);
  assert(next >= counted_to_);
  counted_to_ = std::move(next);
  for (const CountedHash& counted : found) add(counted);
  if (counted_to_ == kCensusEnd) shown_.clear();
}

}  // namespace syntropy

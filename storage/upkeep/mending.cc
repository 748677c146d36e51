#include "storage/upkeep/mending.h"

#include <xxhash.h>

#include <algorithm>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "storage/engine/commit_log.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/memo/row_memo.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/keyspace/space/database_slots.h"
#include "storage/keyspace/stored_records.h"
#include "storage/keyspace/tick.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

// Drains those of the expiry records that stand for no row, as if the row had expired.
Status drop_expiries(TickStore& store, const std::vector<std::string>& records) {
  for (const std::string& record_key : records) {
    const std::optional<ExpiryKeyView> record = decode_expiry_key(record_key);
    const Result<std::optional<std::string>> bytes = read_record(store.shared().engine, record_key);
    if (!bytes.ok()) return bytes.status();
    if (!*bytes) continue;  // it has been drained meanwhile
    const Result<uint64_t> stamp = decode_u64(**bytes);
    if (!stamp.ok()) return stamp.status();
    const Result<RowPlace*> at = store.locate_given(record->row_key);
    if (!at.ok()) return at.status();
    const Result<RowView> row =
        (*at)->row ? decode_row((*at)->row->value()) : Result<RowView>(RowView{});
    if (!row.ok()) return row.status();
    const bool stands = (*at)->row && row->expires_at_ms == record->expires_at_ms &&
                        store.counts(*row, (*at)->db, record->row_key);
    if (stands) continue;
    store.expiry().drain(
        {record->expires_at_ms, *stamp, (*at)->db, (*at)->hash, std::string(record->row_key)});
  }
  return {};
}

// Adds to the counts of a physical database. The numbers may be negative.
Status correct_counts(Keyspace& keyspace, uint16_t db, int64_t keys, int64_t expiring) {
  if (keys == 0 && expiring == 0) return {};
  SharedState& shared = keyspace.shared();
  const std::lock_guard lock(shared.lock);
  CommittedDatabases::Database& database = shared.databases.at[db];
  const auto sum = [](int64_t counted, int64_t more) {
    return static_cast<uint64_t>(std::max<int64_t>(counted + more, 0));
  };
  const std::unique_ptr<EngineBatch> batch = shared.engine.new_batch();
  batch->put(count_record_key(db), encode_counts({sum(database.keys.load(), keys),
                                                  sum(database.expiring.load(), expiring)}));
  const Status written = shared.engine.write(*batch);
  if (!written.ok()) return written;
  database.keys.fetch_add(keys);
  database.expiring.fetch_add(expiring);
  shared.sizes->count_again();
  return {};
}

// The other members of the shard have the right record, so it must not travel in the log.
Status write_below_log(Engine& engine, const std::string& key,
                       std::optional<std::string_view> value) {
  if (engine.log() == nullptr) {
    const std::unique_ptr<EngineBatch> batch = engine.new_batch();
    if (value) {
      batch->put(key, *value);
    } else {
      batch->erase(key);
    }
    return engine.write(*batch);
  }
  const TableRecord record{key, value};
  if (Status written = engine.log()->write_to_tables({&record, 1}); !written.ok()) return written;
  const Result<std::optional<std::string>> shown = read_record(engine, key);
  if (!shown.ok()) return shown.status();
  if (*shown != value) return Status::unavailable("a change of the row has yet to be written back");
  return {};
}

}  // namespace

Status mend_row(Keyspace& keyspace, const std::string& row_key,
                const std::optional<std::string>& present, std::optional<std::string_view> value) {
  SharedState& shared = keyspace.shared();
  const std::lock_guard lock(shared.lock);
  Result<std::optional<std::string>> now = read_record(shared.engine, row_key);
  if (!now.ok()) return now.status();
  if (*now != present) return Status::unavailable("the row was written to meanwhile");
  const uint64_t hash = XXH3_64bits(row_key.data(), row_key.size());
  shared.cache.begin_commit(hash, row_key, RowRef());
  const Status written = write_below_log(shared.engine, row_key, value);
  shared.slots->forget();
  shared.databases.library_epoch += 2;  // it may be a library's row
  if (!written.ok()) {
    shared.cache.abort_commit(hash, row_key);
  } else if (value) {
    shared.cache.end_commit(make_block(hash, row_key, *value), RowRef());
  } else {
    shared.cache.end_removal(hash, row_key);
  }
  return written;
}

Status settle_lost_expiries(Keyspace& keyspace,
                            const std::function<bool(std::string_view row_key)>& was_lost) {
  const SharedState& shared = keyspace.shared();
  std::vector<int64_t> counted;
  const FrozenRows frozen = keyspace.freeze([&](uint64_t) {
    for (uint32_t db = 0; db < shared.databases.count; ++db)
      counted.push_back(shared.databases.at[db].expiring.load());
  });
  const RowCoverage& coverage = frozen.coverage;
  std::vector<int64_t> records(shared.databases.count);
  std::vector<std::string> doubtful;
  const std::string begin = expiry_position(0);
  const auto at = shared.engine.iterate(begin, expiry_keys_end(), frozen.snapshot.get());
  for (at->seek(begin); at->valid(); at->next()) {
    const std::optional<ExpiryKeyView> record = decode_expiry_key(at->key());
    const Result<uint64_t> stamp = decode_u64(at->value());
    if (!record || !stamp.ok()) {
      return Status::corruption("a record of the expiry index is ill-formed");
    }
    const Result<RowKeyView> key = decode_row_key(record->row_key);
    if (!key.ok()) return key.status();
    if (key->db >= shared.databases.count || *stamp <= coverage.flush_stamps[key->db]) continue;
    if (coverage.watermark.covers(record->expires_at_ms, record->row_key)) continue;
    ++records[key->db];
    if (was_lost(record->row_key)) doubtful.emplace_back(at->key());
  }
  if (!at->status().ok()) return at->status();
  Tick tick(keyspace);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  Status settled = drop_expiries(tick.store_to_write(), doubtful);
  if (settled.ok()) settled = tick.commit();
  for (uint32_t db = 0; db < shared.databases.count && settled.ok(); ++db) {
    settled = correct_counts(keyspace, static_cast<uint16_t>(db), 0, records[db] - counted[db]);
  }
  return settled;
}

Status settle_lost_parts(Keyspace& keyspace, uint16_t slot) {
  if (!keyspace.shared().parts.any) return {};
  Tick tick(keyspace);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  Parts::rebuild(tick.store_to_write(), slot);
  return tick.error().ok() ? tick.commit() : tick.error();
}

Status recount_keys(Keyspace& keyspace) {
  const SharedState& shared = keyspace.shared();
  std::vector<int64_t> uncounted;  // by database
  const FrozenRows frozen = keyspace.freeze([&](uint64_t) {
    for (uint32_t db = 0; db < shared.databases.count; ++db)
      uncounted.push_back(-shared.databases.at[db].keys.load());
  });
  const auto at = shared.engine.iterate({}, kRowKeysEnd, frozen.snapshot.get());
  for (at->seek({}); at->valid(); at->next()) {
    const Result<RowKeyView> key = decode_row_key(at->key());
    const Result<RowView> row = decode_row(at->value());
    if (!key.ok() || !row.ok()) return key.ok() ? row.status() : key.status();
    if (key->db >= uncounted.size() || !frozen.coverage.covers(*key, *row, at->key())) continue;
    if (frozen.coverage.counts(*row, at->key())) ++uncounted[key->db];
  }
  Status done = at->status();
  for (size_t db = 0; db < uncounted.size() && done.ok(); ++db) {
    done = correct_counts(keyspace, static_cast<uint16_t>(db), uncounted[db], 0);
  }
  return done;
}

}  // namespace syntropy

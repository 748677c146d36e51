#include "storage/keyspace/keyspace.h"

#include <xxhash.h>

#include <algorithm>
#include <numeric>
#include <optional>
#include <shared_mutex>
#include <utility>

#include "storage/keyspace/cache/key_uses.h"
#include "storage/keyspace/cache/row_fetch.h"
#include "storage/keyspace/large/field_counts.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/keyspace/space/database_slots.h"
#include "storage/keyspace/space/flushed_space.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/stored_records.h"
#include "storage/migrate/store_migration.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

Result<WriterId> writer_id_of(Engine& engine, WriterId new_id, bool replicated) {
  Result<uint64_t> stored = read_number(engine, writer_record_key());
  if (!stored.ok()) return stored;
  Result<std::optional<std::string>> clean = read_record(engine, clean_record_key());
  if (!clean.ok()) return clean.status();
  const bool keep = *stored != 0 && (clean->has_value() || !replicated);
  if (keep && !clean->has_value()) return stored;
  std::unique_ptr<EngineBatch> batch = engine.new_batch();
  if (!keep) batch->put(writer_record_key(), encode_u64(new_id));
  if (clean->has_value()) batch->erase(clean_record_key());
  Status written = engine.write(*batch);
  // No row may be stamped with an id that the loss of power could take back.
  if (written.ok()) written = engine.sync();
  if (!written.ok()) return written;
  return keep ? *stored : new_id;
}

}  // namespace

Keyspace::Keyspace(Engine& engine, Clock& clock, PurgePolicy& purge, const KeyspaceOptions& options,
                   const VersionClock::Stored& stored)
    : shared_{engine,
              clock,
              purge,
              RowCache(options.row_cache_bytes, options.hash_seed),
              VersionClock(clock, stored, options.max_clock_drift_ms),
              CommittedDatabases(options.databases)} {
  shared_.uses = std::make_shared<KeyUses>();
  shared_.sizes = std::make_shared<SizeLedger>();
  shared_.spools = std::make_shared<SpoolTable>(shared_.parts.has_locks);
  shared_.fields = std::make_shared<FieldCounts>(options.databases);
}

Result<std::unique_ptr<Keyspace>> Keyspace::open(Engine& engine, Clock& clock, PurgePolicy& purge,
                                                 const KeyspaceOptions& options) {
  if (Status migrated = migrate_store(engine); !migrated.ok()) return migrated;
  Result<bool> was_replicated = ReplicationLog::exists(engine);
  if (!was_replicated.ok()) return was_replicated.status();
  const bool replicated = options.replicated || *was_replicated;
  Result<WriterId> writer = writer_id_of(engine, options.new_writer_id, replicated);
  if (!writer.ok()) return writer.status();
  Result<uint64_t> clock_bound = read_number(engine, clock_record_key());
  if (!clock_bound.ok()) return clock_bound.status();
  Result<uint64_t> ahead = read_number(engine, ahead_record_key());
  if (!ahead.ok()) return ahead.status();
  Result<uint64_t> promised = read_number(engine, promise_record_key());
  if (!promised.ok()) return promised.status();
  Result<uint64_t> purged = read_number(engine, purged_record_key());
  if (!purged.ok()) return purged.status();
  std::unique_ptr<Keyspace> keyspace(
      new Keyspace(engine, clock, purge, options,
                   {*writer, *clock_bound, *ahead, options.is_alone ? *promised : 0}));
  keyspace->shared_.databases.purged_up_to = *purged;
  keyspace->shared_.databases.purged_keys_up_to = *purged;
  keyspace->shared_.part_limits = options.part_limits;
  const Result<bool> parts = has_held_parts(engine);
  if (!parts.ok()) return parts.status();
  keyspace->shared_.parts.any = *parts;
  if (replicated) {
    Result<std::unique_ptr<ReplicationLog>> log = ReplicationLog::open(engine, options.log);
    if (!log.ok()) return log.status();
    keyspace->log_ = std::move(*log);
    keyspace->shared_.log = keyspace->log_.get();
    keyspace->shared_.expiry.role = ExpiryRole::kUnknown;
  }
  Status loaded = keyspace->load_databases();
  if (loaded.ok()) loaded = keyspace->load_watermark();
  if (loaded.ok()) loaded = keyspace->shared_.site.load(engine);
  if (loaded.ok()) loaded = keyspace->feeds().load(engine);
  if (loaded.ok()) loaded = keyspace->spools().load(engine);
  if (!loaded.ok()) return loaded;
  const std::unique_ptr<EngineIterator> rows = engine.iterate({}, kRowKeysEnd, nullptr);
  rows->seek({});
  const bool is_empty = !rows->valid() && rows->status().ok() && !keyspace->shared_.parts.any;
  if (is_empty) keyspace->shared_.cache.begin_empty();
  keyspace->shared_.slots = std::make_shared<DatabaseSlots>(options.databases, is_empty);
  keyspace->fields().count_some(keyspace->shared_);
  return keyspace;
}

Status Keyspace::load_databases() {
  const auto each_record = [&](const std::string& begin, auto&& take) -> Status {
    return walk_records(shared_.engine, begin, end_of(begin), [&](auto key, auto value) {
      const Result<uint16_t> db = database_of_record(key);
      return db.ok() ? take(*db, value) : db.status();
    });
  };
  const Status counted =
      each_record(count_records_begin(), [&](uint16_t db, std::string_view value) -> Status {
        Result<DatabaseCounts> counts = decode_counts(value);
        if (!counts.ok()) return counts.status();
        if (db >= shared_.databases.count) {
          if (counts->keys == 0) return Status();
          return Status::invalid_argument(
              "database " + std::to_string(db) + " holds " + std::to_string(counts->keys) +
              " keys: start with 'databases' at least " + std::to_string(db + 1));
        }
        shared_.databases.at[db].keys = static_cast<int64_t>(counts->keys);
        shared_.databases.at[db].expiring = static_cast<int64_t>(counts->expiring);
        return Status();
      });
  if (!counted.ok()) return counted;
  const Status flushed =
      each_record(flush_records_begin(), [&](uint16_t db, std::string_view value) -> Status {
        Result<uint64_t> stamp = decode_u64(value);
        if (!stamp.ok()) return stamp.status();
        shared_.purge.set_flush_stamp(db, *stamp);
        if (db < shared_.databases.count) shared_.databases.at[db].flush_stamp = *stamp;
        return Status();
      });
  if (!flushed.ok()) return flushed;
  return load_database_map();
}

Status Keyspace::load_database_map() {
  std::vector<uint16_t> physical(shared_.databases.count);
  std::iota(physical.begin(), physical.end(), uint16_t{0});
  Result<std::optional<std::string>> record = read_record(shared_.engine, databases_record_key());
  if (!record.ok()) return record.status();
  if (*record) {
    Result<std::vector<uint16_t>> stored = decode_database_map(**record);
    if (!stored.ok()) return stored.status();
    // Databases added since keep their own numbers; one less than was swapped can't be mapped.
    for (size_t db = 0; db < stored->size(); ++db) {
      if (db < shared_.databases.count && (*stored)[db] < shared_.databases.count) {
        physical[db] = (*stored)[db];
      } else if ((*stored)[db] != db) {
        return Status::invalid_argument("SWAPDB has exchanged database " + std::to_string(db) +
                                        ": start with 'databases' at least " +
                                        std::to_string(stored->size()));
      }
    }
  }
  for (uint32_t db = 0; db < shared_.databases.count; ++db)
    shared_.databases.physical[db] = physical[db];
  return Status();
}

Status Keyspace::load_watermark() {
  Result<std::optional<std::string>> record = read_record(shared_.engine, watermark_record_key());
  if (!record.ok()) return record.status();
  if (!*record) return Status();
  Result<ExpiryWatermark> watermark = decode_watermark(**record);
  if (!watermark.ok()) return watermark.status();
  shared_.set_watermark(*watermark);
  record = read_record(shared_.engine, overrun_record_key());
  if (!record.ok()) return record.status();
  if (!*record) return Status();
  Result<Overrun> overrun = decode_overrun(**record);
  if (!overrun.ok()) return overrun.status();
  shared_.expiry.set_overrun(*overrun);
  return Status();
}

Result<bool> Keyspace::settle_purge() {
  using Settled = UnsettledPurge::Settled;
  const Result<Settled> settled = shared_.unsettled.settle(shared_.engine);
  if (!settled.ok()) return settled.status();
  if (*settled == Settled::kNotYet) return false;  // a compaction would free little
  const bool deleted = shared_.dead_space.take_if_due(
      shared_.clock.monotonic_us() / 1000, [this] { return stored_row_bytes(shared_.engine); });
  const bool flushed = *settled == Settled::kFlush &&
                       flushes_pay_for_compaction(shared_, shared_.unsettled.flushed_keys());
  if (flushed) {
    shared_.unsettled.forget_flushed_keys();
    shared_.slots->forget_flushed();
  }
  return flushed || deleted;
}

void Keyspace::refresh_clock() {
  const std::lock_guard lock(shared_.lock);
  shared_.versions.refresh(shared_.engine);
}

uint64_t Keyspace::key_count(uint16_t db) const {
  const int64_t keys = shared_.databases.at[shared_.databases.physical[db].load()].keys.load();
  return keys < 0 ? 0 : static_cast<uint64_t>(keys);
}

uint64_t Keyspace::expiring_count(uint16_t db) const {
  const int64_t keys = shared_.databases.at[shared_.databases.physical[db].load()].expiring.load();
  return keys < 0 ? 0 : static_cast<uint64_t>(keys);
}

Status Keyspace::fetch(const std::vector<std::string>& row_keys) {
  return fetch_rows(shared_.engine, row_keys, shared_.cache);
}

Result<RowRef> Keyspace::committed_row(const std::string& row_key) {
  const uint64_t hash = XXH3_64bits(row_key.data(), row_key.size());
  RowCache::Lookup cached = shared_.cache.lookup(hash, row_key);
  if (cached.row || cached.absent) return std::move(cached.row);
  const Result<std::optional<std::string>> value = read_record(shared_.engine, row_key);
  if (!value.ok()) return value.status();
  return *value ? RowBlock::make(hash, row_key, **value) : RowRef();
}

Status Keyspace::start_replication(const ReplicationLogOptions& options, const LineageId& first) {
  const std::lock_guard lock(shared_.lock);
  if (log_) return {};
  Result<std::unique_ptr<ReplicationLog>> log = ReplicationLog::open(shared_.engine, options);
  if (!log.ok()) return log.status();
  LogChange change;
  change.kind = LogChange::Kind::kMove;
  change.position.begin_lineage(first);
  change.writer = true;
  std::unique_ptr<EngineBatch> batch = shared_.engine.new_batch();
  Status written = (*log)->stage(&change, UINT64_MAX, *batch);
  if (written.ok()) written = shared_.engine.write(*batch);
  if (!written.ok()) return written;
  (*log)->publish();
  log_ = std::move(*log);
  shared_.log.store(log_.get(), std::memory_order_release);
  shared_.expiry.role = ExpiryRole::kWriter;
  shared_.listeners.reset_rows(KilledRows::kSome);
  return {};
}

Result<uint64_t> Keyspace::store_commit_numbers() {
  const std::lock_guard lock(shared_.lock);
  Result<uint64_t> stored = read_number(shared_.engine, commits_record_key());
  if (!stored.ok()) return stored;
  shared_.commits = *stored;
  shared_.stores_commits = true;
  return stored;
}

Status Keyspace::forget_commit_numbers() {
  const Result<std::optional<std::string>> record =
      read_record(shared_.engine, commits_record_key());
  if (!record.ok() || !*record) return record.status();
  const std::unique_ptr<EngineBatch> batch = shared_.engine.new_batch();
  batch->erase(commits_record_key());
  return shared_.engine.write(*batch);
}

RowCoverage Keyspace::coverage() {
  const std::shared_lock lock(shared_.lock);
  return shared_.coverage();
}

FrozenRows Keyspace::freeze(const std::function<void(uint64_t commit)>& frozen) {
  FrozenRows rows;
  const std::shared_lock lock(shared_.lock);
  rows.snapshot = shared_.take_snapshot();
  rows.commit = shared_.commits;
  rows.coverage = shared_.coverage();
  rows.coverage.snapshot = rows.snapshot.get();
  rows.clock = shared_.versions.last();
  if (frozen) frozen(rows.commit);
  return rows;
}

void Keyspace::between_commits(const std::function<void()>& call) {
  const std::shared_lock lock(shared_.lock);
  call();
}

Status Keyspace::mark_clean() {
  std::unique_ptr<EngineBatch> batch = shared_.engine.new_batch();
  batch->put(clean_record_key(), {});
  std::unique_lock lock(shared_.lock);
  shared_.versions.save_last(*batch);
  // In one log with the rest, so it is durable only if all before it is.
  const Status written = shared_.engine.write(*batch);
  lock.unlock();
  return written.ok() ? shared_.engine.sync() : written;
}

KeyspaceStats Keyspace::stats() const {
  KeyspaceStats stats;
  stats.row_cache = shared_.cache.stats();
  stats.expired_keys = shared_.expiry.expired_keys.load(std::memory_order_relaxed);
  stats.write_lock_us = shared_.lock.held_us();
  stats.writer_id = shared_.versions.writer();
  stats.clock_refusals = shared_.versions.refusals();
  stats.clock_worst_drift_ms = shared_.versions.worst_drift_ms();
  return stats;
}

}  // namespace syntropy

#include "storage/keyspace/keyspace.h"

#include <xxhash.h>

#include <algorithm>
#include <cassert>
#include <numeric>
#include <optional>
#include <shared_mutex>
#include <span>
#include <utility>

#include "storage/base/slot.h"
#include "storage/base/stop_point.h"
#include "storage/keyspace/cache/key_uses.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/stored_records.h"
#include "storage/log/unit_table.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"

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

// An older version's store that is opened read-only says so by its format alone.
Result<bool> has_held_parts(Engine& engine) {
  const Result<std::optional<std::string>> format = read_record(engine, meta_key("format"));
  if (!format.ok()) return format.status();
  const Result<std::optional<std::string>> parts = read_record(engine, parts_record_key());
  if (!parts.ok()) return parts.status();
  return parts->has_value() || *format == encode_format(kPartsStoreFormat);
}

// About how many bytes the rows of a physical database take.
uint64_t bytes_of(const Engine& engine, uint16_t db) {
  std::vector<std::string> bounds;
  bounds.reserve(2 * size_t{kSlotCount});
  for (uint32_t slot = 0; slot < kSlotCount; ++slot) {
    const bool last = db == UINT16_MAX;
    encode_row_position(static_cast<uint16_t>(slot), db, 0, &bounds.emplace_back());
    encode_row_position(static_cast<uint16_t>(slot + last), last ? 0 : db + 1, 0,
                        &bounds.emplace_back());
  }
  const std::vector<uint64_t> sizes = engine.sizes(bounds);
  uint64_t bytes = 0;
  for (size_t i = 0; i < sizes.size(); i += 2) bytes += sizes[i];  // between them are the others
  return bytes;
}

// The share of all parts that flushes have killed, by the summaries of the first slots' values.
double flushed_share_of_parts(const SharedState& shared) {
  constexpr int kMaxSummaries = 50'000;
  const std::string begin(1, kPartSummaryPrefix);
  const auto at = shared.engine.iterate(begin, std::string(1, kPartPagePrefix), nullptr);
  uint64_t all = 0;
  uint64_t flushed = 0;
  at->seek(begin);
  for (int read = 0; at->valid() && read < kMaxSummaries; at->next(), ++read) {
    const Result<PartSummary> summary = decode_part_summary(at->value());
    if (!summary.ok()) continue;
    all += summary->rows;
    if (shared.purge.may_drop(at->key(), at->value())) flushed += summary->rows;
  }
  return static_cast<double>(flushed) / static_cast<double>(std::max<uint64_t>(all, 1));
}

// Fixes the marks that are settled next, if there are some. True: they wait for a snapshot to end.
bool has_older_snapshots(UnsettledPurge& unsettled) {
  const std::lock_guard lock(unsettled.mutex);
  if (!unsettled.next && (unsettled.watermark_ms != 0 || !unsettled.flush_stamps.empty())) {
    unsettled.next = {unsettled.watermark_ms, unsettled.flush_stamps, unsettled.discards,
                      std::exchange(unsettled.snapshots, std::make_shared<char>())};
  }
  return unsettled.next && !unsettled.next->older_snapshots.expired();
}

}  // namespace

Keyspace::Keyspace(Engine& engine, Clock& clock, PurgePolicy& purge, const KeyspaceOptions& options,
                   const VersionClock::Stored& stored)
    : shared_{engine,
              clock,
              purge,
              RowCache(options.row_cache_bytes),
              VersionClock(clock, stored, options.max_clock_drift_ms),
              CommittedDatabases(options.databases)} {
  shared_.uses = std::make_shared<KeyUses>();
  shared_.sizes = std::make_shared<SizeLedger>();
  shared_.spools = std::make_shared<SpoolTable>(shared_.parts.has_locks);
  shared_.units = std::make_shared<UnitTable>();
}

Result<std::unique_ptr<Keyspace>> Keyspace::open(Engine& engine, Clock& clock, PurgePolicy& purge,
                                                 const KeyspaceOptions& options) {
  Result<bool> was_replicated = ReplicationLog::exists(engine);
  if (!was_replicated.ok()) return was_replicated.status();
  const bool replicated = options.replicated || *was_replicated;
  Result<WriterId> writer = writer_id_of(engine, options.new_writer_id, replicated);
  if (!writer.ok()) return writer.status();
  Result<uint64_t> clock_bound = read_number(engine, clock_record_key());
  if (!clock_bound.ok()) return clock_bound.status();
  Result<uint64_t> ahead = read_number(engine, ahead_record_key());
  if (!ahead.ok()) return ahead.status();
  Result<uint64_t> purged = read_number(engine, purged_record_key());
  if (!purged.ok()) return purged.status();
  std::unique_ptr<Keyspace> keyspace(
      new Keyspace(engine, clock, purge, options, {*writer, *clock_bound, *ahead}));
  keyspace->shared_.databases.purged_up_to = *purged;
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
  FormatLevel held = keyspace->shared_.parts.any ? FormatLevel::kAllTypes : FormatLevel::kStrings;
  if (!replicated) held = FormatLevel::kSpools;
  Status loaded = keyspace->shared_.formats.load(engine, held);
  if (loaded.ok()) loaded = keyspace->load_databases();
  if (loaded.ok()) loaded = keyspace->load_watermark();
  if (loaded.ok()) loaded = keyspace->shared_.site.load(engine);
  if (loaded.ok()) loaded = keyspace->spools().load(engine);
  if (loaded.ok()) loaded = keyspace->units().load(engine, clock.monotonic_us() / 1000);
  if (!loaded.ok()) return loaded;
  const std::unique_ptr<EngineIterator> rows = engine.iterate({}, kRowKeysEnd, nullptr);
  rows->seek({});
  const bool is_empty = !rows->valid() && rows->status().ok() && !keyspace->shared_.parts.any;
  if (is_empty) keyspace->shared_.cache.begin_empty();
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
  if (has_older_snapshots(shared_.unsettled)) return false;  // a compaction would free little
  Result<bool> flushed = settle_marks();
  if (!flushed.ok()) return flushed;
  DeadSpace::Moment moment{.now_ms = shared_.clock.monotonic_us() / 1000,
                           .expired_keys = shared_.expiry.expired_keys.load()};
  for (uint32_t db = 0; db < databases(); ++db) moment.keys += key_count(static_cast<uint16_t>(db));
  const bool deleted = shared_.dead_space.take_if_due(moment, [this] { return stored_row_bytes(); });
  return (*flushed && flushes_pay_for_compaction()) || deleted;
}

uint64_t Keyspace::stored_row_bytes() const {
  const std::vector<uint64_t> all = shared_.engine.sizes({std::string(), kRowKeysEnd});
  return all.empty() ? 0 : all.front();
}

// Returns whether there was a flush among what it has settled.
Result<bool> Keyspace::settle_marks() {
  {
    const std::lock_guard lock(shared_.unsettled.mutex);
    if (!shared_.unsettled.next) return false;
  }
  const Status synced = shared_.engine.sync();
  if (!synced.ok()) return synced;
  const std::lock_guard lock(shared_.unsettled.mutex);
  const auto [watermark_ms, flushed, discards, ended] = *std::exchange(shared_.unsettled.next, {});
  assert(ended.expired());
  shared_.purge.set_drained_watermark(watermark_ms);
  if (discards != shared_.unsettled.discards) return false;
  for (const auto& [db, stamp] : flushed) shared_.purge.set_flush_stamp(db, stamp);
  if (shared_.unsettled.watermark_ms == watermark_ms) shared_.unsettled.watermark_ms = 0;
  shared_.unsettled.flush_stamps.erase(
      shared_.unsettled.flush_stamps.begin(),
      shared_.unsettled.flush_stamps.begin() + static_cast<std::ptrdiff_t>(flushed.size()));
  return !flushed.empty();
}

// By the bytes of each flushed database, as far as its keys are dead ones, and by the flushed parts.
bool Keyspace::flushes_pay_for_compaction() {
  std::map<uint16_t, uint64_t> flushed;
  {
    const std::lock_guard lock(shared_.unsettled.mutex);
    flushed = shared_.unsettled.flushed_keys;
  }
  const auto alive_in = [this](uint16_t db) {
    return static_cast<double>(std::max<int64_t>(shared_.databases.at[db].keys.load(), 0));
  };
  bool has_other_keys = false;
  for (uint32_t db = 0; db < databases(); ++db) {
    const auto physical = static_cast<uint16_t>(db);
    has_other_keys = has_other_keys || (!flushed.contains(physical) && alive_in(physical) != 0);
  }
  const auto all_bytes = static_cast<double>(stored_row_bytes());
  double dead_bytes = 0;
  for (const auto& [db, keys] : flushed) {
    // The sizes of ranges leave out much of a database that has few keys in a slot.
    const double bytes = has_other_keys ? static_cast<double>(bytes_of(shared_.engine, db))
                                        : all_bytes / static_cast<double>(flushed.size());
    dead_bytes += bytes * static_cast<double>(keys) / (static_cast<double>(keys) + alive_in(db));
  }
  if (shared_.parts.any && !flushed.empty()) {
    dead_bytes +=
        static_cast<double>(bytes_of(shared_.engine, kPartsArea)) * flushed_share_of_parts(shared_);
  }
  if (dead_bytes == 0 || dead_bytes * DeadSpace::kRewrittenPerFreed < all_bytes) return false;
  const std::lock_guard lock(shared_.unsettled.mutex);
  shared_.unsettled.flushed_keys.clear();
  return true;
}

void Keyspace::refresh_clock() {
  const std::lock_guard lock(shared_.lock);
  shared_.versions.refresh(shared_.engine);
}

void Keyspace::date_unheard() {
  const std::lock_guard lock(shared_.lock);
  shared_.versions.date_unheard();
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
  // Another site's batch names many rows, mostly cached ones. The waits for a group's memory overlap.
  constexpr size_t kGroup = 32;
  std::vector<uint64_t> hashes;
  hashes.reserve(row_keys.size());
  for (const std::string& row_key : row_keys)
    hashes.push_back(XXH3_64bits(row_key.data(), row_key.size()));
  std::string value;
  for (size_t i = 0; i < row_keys.size(); ++i) {
    if (i % kGroup == 0)
      shared_.cache.prefetch(std::span(hashes).subspan(i, std::min(kGroup, hashes.size() - i)));
    const std::string& row_key = row_keys[i];
    const uint64_t hash = hashes[i];
    const RowCache::Lookup cached = shared_.cache.lookup(hash, row_key);
    if (cached.row || cached.absent) continue;
    const Status read = shared_.engine.get(row_key, ReadTier::kDisk, &value);
    if (read.ok()) {
      pass_stop_point(StopPoint::kRowRead);
      shared_.cache.fill(RowBlock::make(hash, row_key, value), cached.generation);
    } else if (!read.is(StatusCode::kNotFound)) {
      return read;
    }
  }
  return Status();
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
  // In one log with the rest, so it is durable only if all before it is.
  const Status written = shared_.engine.write(*batch);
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

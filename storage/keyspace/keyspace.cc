#include "storage/keyspace/keyspace.h"

#include <xxhash.h>

#include <algorithm>
#include <optional>
#include <shared_mutex>
#include <utility>

#include "storage/engine/commit_log.h"
#include "storage/keyspace/cache/key_uses.h"
#include "storage/keyspace/cache/row_fetch.h"
#include "storage/keyspace/large/field_counts.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/keyspace/space/database_slots.h"
#include "storage/keyspace/space/flushed_space.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/store_home.h"
#include "storage/keyspace/stored_records.h"
#include "storage/keyspace/stored_state.h"
#include "storage/keyspace/tick.h"
#include "storage/migrate/store_migration.h"

namespace syntropy {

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
  shared_.slots = std::make_shared<DatabaseSlots>(options.databases, /*is_store_empty=*/false);
  shared_.part_limits = options.part_limits;
  shared_.site_log.set_options(options.log);
}

Result<std::unique_ptr<Keyspace>> Keyspace::open(Engine& engine, Clock& clock, PurgePolicy& purge,
                                                 const KeyspaceOptions& options) {
  if (Status migrated = migrate_store(engine); !migrated.ok()) return migrated;
  const Result<DeadRows> dead_rows = read_dead_rows(engine);
  if (!dead_rows.ok()) return dead_rows.status();
  Result<WriterId> writer = claim_writer_id(engine, options.new_writer_id,
                                            options.is_site || *dead_rows == DeadRows::kKept);
  if (!writer.ok()) return writer.status();
  Result<uint64_t> promised = read_number(engine, promise_record_key());
  if (!promised.ok()) return promised.status();
  std::unique_ptr<Keyspace> keyspace(
      new Keyspace(engine, clock, purge, options,
                   {.writer = *writer, .promised = options.is_alone ? *promised : 0}));
  SharedState& shared = keyspace->shared_;
  const LogState log = engine.log() != nullptr ? engine.log()->state() : LogState();
  // Compaction may have acted on all that an earlier process knew to be committed.
  if (!log.is_installing) shared.unsettled.note_settled(log.committed);
  if (log.role != LogRole::kAlone) shared.member_log = engine.log();
  shared.is_follower = log.role == LogRole::kFollower;
  if (shared.is_follower) shared.cache.clear();  // so a replay finds it unused
  if (shared.is_follower) {
    shared.writer.stop_writing();
  } else if (engine.log() != nullptr) {
    // A store that is opened read-only may have no lineage.
    const History history = engine.log()->position().history;
    if (!history.empty()) shared.site_log.begin_lineage(history.back().id);
  }
  if (Status loaded = load_state(shared); !loaded.ok()) return loaded;
  shared.fields->count_some(shared);
  if (!options.is_site || shared.is_follower) return keyspace;
  if (Status become = keyspace->become_site(); !become.ok()) return become;
  return keyspace;
}

Result<bool> Keyspace::settle_purge() {
  using Settled = UnsettledPurge::Settled;
  const Result<Settled> settled = shared_.unsettled.settle(shared_.engine);
  if (!settled.ok()) return settled.status();
  if (*settled == Settled::kNotYet) return false;  // a compaction would free little
  // A compaction rewrites the indexes too, and those of a list or a stream are as large as its rows.
  const auto all_bytes = [this] {
    const std::vector<uint64_t> sizes = shared_.engine.sizes({std::string(), "\xff"});
    return sizes.empty() ? 0 : sizes.front();
  };
  const bool deleted =
      shared_.dead_space.take_if_due(shared_.clock.monotonic_us() / 1000, all_bytes);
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
  if (!is_follower()) shared_.versions.refresh(shared_.engine);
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

RowRef Keyspace::cached_row(std::string_view row_key) {
  return shared_.cache.peek_shown(XXH3_64bits(row_key.data(), row_key.size()), row_key);
}

Status Keyspace::become_site() {
  Tick tick(*this);
  tick.begin_command(shared_.clock.wall_ms(), ReadTier::kDisk);
  tick.begin_write();
  if (!covers_dead_rows() || shared_.dead_row_change.is_due) tick.store_dead_rows(DeadRows::kKept);
  return tick.commit();
}

Status Keyspace::pause_writes(bool paused) {
  const std::scoped_lock lock(shared_.lock);
  if (paused && !shared_.writer.is_writer()) return shared_.writer.check();
  shared_.writer.set_paused(paused);
  return {};
}

void Keyspace::fence(uint64_t generation) {
  const std::scoped_lock lock(shared_.lock);
  shared_.writer.fence(generation);
}

Status Keyspace::hold_writes(uint64_t generation) {
  const std::scoped_lock lock(shared_.lock);
  if (!shared_.writer.is_writer()) return shared_.writer.check();
  shared_.writer.fence(generation);
  shared_.writer.set_only_judged(true);
  return {};
}

void Keyspace::release_writes() {
  const std::scoped_lock lock(shared_.lock);
  shared_.writer.set_only_judged(false);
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
  std::unique_lock lock(shared_.lock);
  Status written;
  if (!is_follower()) {
    shared_.versions.save_last(*batch);
    written = shared_.engine.write(*batch);
  }
  lock.unlock();
  return written.ok() ? note_clean_stop(shared_.engine) : written;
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

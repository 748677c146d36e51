#include "storage/keyspace/stored_state.h"

#include <array>
#include <memory>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/engine/commit_log.h"
#include "storage/keyspace/large/field_counts.h"
#include "storage/keyspace/shared_state.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/keyspace/space/database_slots.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/stored_records.h"
#include "storage/migrate/replication_records.h"
#include "storage/migrate/store_migration.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

// The default value if there is no such record.
template <class T>
Result<T> read_decoded(Engine& engine, std::string_view key,
                       Result<T> (*decode)(std::string_view)) {
  const Result<std::optional<std::string>> record = read_record(engine, std::string(key));
  if (!record.ok()) return record.status();
  return *record ? decode(**record) : Result<T>(T{});
}

Status check_database_fits(const SharedState& shared, uint16_t db, const DatabaseCounts& counts) {
  if (db < shared.databases.count || counts.keys == 0) return {};
  return Status::invalid_argument(
      "database " + std::to_string(db) + " holds " + std::to_string(counts.keys) +
      " keys: start with 'databases' at least " + std::to_string(db + 1));
}

void set_counts(CommittedDatabases::Database& database, const DatabaseCounts& counts) {
  database.keys = static_cast<int64_t>(counts.keys);
  database.expiring = static_cast<int64_t>(counts.expiring);
}

Status load_count(SharedState& shared, std::string_view key) {
  const Result<uint16_t> db = database_of_record(key);
  if (!db.ok()) return db.status();
  const Result<DatabaseCounts> counts = read_decoded(shared.engine, key, decode_counts);
  if (!counts.ok()) return counts.status();
  if (*db < shared.databases.count) set_counts(shared.databases.at[*db], *counts);
  return check_database_fits(shared, *db, *counts);
}

// The count of the database is still that from before the flush, and says how many keys have died.
Status load_flush(SharedState& shared, std::string_view key) {
  const Result<uint16_t> db = database_of_record(key);
  if (!db.ok()) return db.status();
  const Result<uint64_t> stamp = read_number(shared.engine, std::string(key));
  if (!stamp.ok() || *db >= shared.databases.count) return stamp.status();
  shared.set_flush_stamp(*db, *stamp, /*surviving_keys=*/0);
  shared.slots->note_flush(*db, /*has_survivors=*/true);
  return {};
}

template <class Take>
Status walk_database_records(Engine& engine, const std::string& begin, const Take& take) {
  return walk_records(engine, begin, end_of(begin), [&](auto key, auto value) {
    const Result<uint16_t> db = database_of_record(key);
    return db.ok() ? take(*db, value) : db.status();
  });
}

Status load_all_counts(SharedState& shared) {
  std::vector<DatabaseCounts> all(shared.databases.count);
  const auto take = [&](uint16_t db, std::string_view value) {
    const Result<DatabaseCounts> counts = decode_counts(value);
    if (!counts.ok()) return counts.status();
    if (db < all.size()) all[db] = *counts;
    return check_database_fits(shared, db, *counts);
  };
  const Status walked = walk_database_records(shared.engine, count_records_begin(), take);
  if (!walked.ok()) return walked;
  for (size_t db = 0; db < all.size(); ++db) set_counts(shared.databases.at[db], all[db]);
  return {};
}

Status load_all_flushes(SharedState& shared) {
  const bool is_member = shared.member_log.load() != nullptr;
  std::vector<HlcStamp> all(shared.databases.count);
  const auto take = [&](uint16_t db, std::string_view value) {
    const Result<uint64_t> stamp = decode_u64(value);
    if (!stamp.ok()) return stamp.status();
    if (db < all.size()) all[db] = *stamp;
    // A member's records may be those of commits that a truncation will take back.
    if (is_member) {
      shared.unsettled.note_flush(db, *stamp, /*killed_keys=*/0);
    } else {
      shared.purge.set_flush_stamp(db, *stamp);
    }
    return Status();
  };
  const Status walked = walk_database_records(shared.engine, flush_records_begin(), take);
  if (!walked.ok()) return walked;
  for (size_t db = 0; db < all.size(); ++db) shared.databases.at[db].flush_stamp = all[db];
  return {};
}

Status load_database_map(SharedState& shared) {
  const uint32_t count = shared.databases.count;
  const Result<std::vector<uint16_t>> stored =
      read_decoded(shared.engine, databases_record_key(), decode_database_map);
  if (!stored.ok()) return stored.status();
  std::vector<uint16_t> physical(count);
  std::ranges::iota(physical, uint16_t{0});
  // Databases added since keep their own numbers; one less than was swapped can't be mapped.
  for (size_t db = 0; db < stored->size(); ++db) {
    if (db < count && (*stored)[db] < count) {
      physical[db] = (*stored)[db];
    } else if ((*stored)[db] != db) {
      return Status::invalid_argument("SWAPDB has exchanged database " + std::to_string(db) +
                                      ": start with 'databases' at least " +
                                      std::to_string(stored->size()));
    }
  }
  for (uint32_t db = 0; db < count; ++db) shared.databases.physical[db] = physical[db];
  return {};
}

Status load_clock(SharedState& shared) {
  const Result<uint64_t> bound = read_number(shared.engine, clock_record_key());
  if (!bound.ok()) return bound.status();
  const Result<uint64_t> ahead = read_number(shared.engine, ahead_record_key());
  if (ahead.ok()) shared.versions.load(*bound, *ahead);
  return ahead.status();
}

Status load_expiry(SharedState& shared) {
  const Result<Overrun> overrun = read_decoded(shared.engine, overrun_record_key(), decode_overrun);
  if (!overrun.ok()) return overrun.status();
  Result<ExpiryWatermark> watermark =
      read_decoded(shared.engine, watermark_record_key(), decode_watermark);
  if (!watermark.ok()) return watermark.status();
  // A replay loads the clock only at its end, but a watermark that goes back needs the stamps of all rows so far.
  if (Status loaded = overrun->until_ms != 0 ? load_clock(shared) : Status(); !loaded.ok())
    return loaded;
  // Keys may count again without a write of their rows.
  if (*overrun != shared.expiry.overrun) shared.slots->forget();
  shared.expiry.set_overrun(*overrun);  // before readers see a watermark that was set back
  if (watermark->expires_at_ms != 0 || shared.expiry.watermark.expires_at_ms != 0)
    shared.set_watermark(*std::move(watermark));
  return {};
}

Status load_purged(SharedState& shared) {
  const Result<uint64_t> purged = read_number(shared.engine, purged_record_key());
  if (!purged.ok()) return purged.status();
  shared.databases.purged_keys_up_to = *purged;
  shared.databases.purged_up_to = *purged;
  return {};
}

Status load_has_parts(SharedState& shared) {
  const Result<bool> has_parts = has_held_parts(shared.engine);
  if (has_parts.ok()) shared.parts.any = *has_parts;
  return has_parts.status();
}

std::string dead_rows_record_key() { return meta_key("dead-rows"); }

Status load_dead_rows(SharedState& shared) {
  const Result<DeadRows> stored = read_dead_rows(shared.engine);
  if (stored.ok()) shared.set_dead_rows(*stored);
  return stored.status();
}

// After all records are loaded.
Status plan_dead_row_change(SharedState& shared) {
  const Result<bool> is_old = has_old_replication_records(shared.engine);
  if (!is_old.ok()) return is_old.status();
  const DeadRows wanted = shared.site.is_linked() ? DeadRows::kKept : DeadRows::kDropped;
  shared.dead_row_change.next_summary.clear();
  shared.dead_row_change.is_due = *is_old || shared.dead_rows != wanted;
  // A restored site must not lose a tombstone before its record is written.
  if (wanted == DeadRows::kKept) shared.set_dead_rows(wanted);
  // A truncation or an install has taken back the note that they may go.
  if (shared.dead_rows == DeadRows::kDropped && shared.member_log != nullptr &&
      shared.purge.mode() == PurgePolicy::Mode::kNever) {
    shared.unsettled.note_dead_rows_may_go();
  }
  return {};
}

Status load_early_reply(SharedState& shared) {
  return shared.writer.load_early_reply(shared.engine);
}
Status load_site(SharedState& shared) { return shared.site.load(shared.engine); }
Status load_feeds(SharedState& shared) { return shared.feeds.load(shared.engine); }
Status load_spools(SharedState& shared) { return shared.spools->load(shared.engine); }

// All that is only in memory, and that the commits of a writer keep up to date.
void forget_what_commits_told(SharedState& shared) {
  shared.expiry.settled_to.clear();
  shared.expiry.set_back_stamp = shared.versions.highest();
  shared.expiry.keys_due_from_ms = 0;
  shared.expiry.fields_due_from_ms = 0;
  shared.parts.unswept = true;
  shared.databases.library_epoch += 2;
  shared.sizes->count_again();
  shared.fields->count_again();
  // A follower doesn't tell the cache of new rows, so its cache can't know which ones are absent.
  const std::unique_ptr<EngineIterator> rows = shared.engine.iterate({}, kRowKeysEnd, nullptr);
  rows->seek({});
  const bool is_empty = !rows->valid() && rows->status().ok() && !shared.parts.any;
  if (is_empty && !shared.is_follower) shared.cache.begin_empty();
  is_empty ? shared.slots->begin_empty() : shared.slots->forget();
}

StateRecord library_record_of(std::string_view row_key) {
  if (row_key == site_list_row_key()) return StateRecord::kSiteList;
  if (row_key == site_marks_row_key()) return StateRecord::kSiteMarks;
  const std::optional<FeedRow> of_feed = feed_row_of(row_key);
  if (!of_feed) return StateRecord::kLibrary;
  return of_feed == FeedRow::kDefinition ? StateRecord::kFeed : StateRecord::kNone;
}

StateRecord meta_record_of(std::string_view key) {
  using Named = std::pair<std::string, StateRecord>;
  static const std::string kCounts = count_records_begin();
  static const std::string kFlushes = flush_records_begin();
  static const std::array kNamed{Named{clock_record_key(), StateRecord::kClock},
                                 Named{ahead_record_key(), StateRecord::kClock},
                                 Named{watermark_record_key(), StateRecord::kWatermark},
                                 Named{overrun_record_key(), StateRecord::kOverrun},
                                 Named{databases_record_key(), StateRecord::kDatabaseMap},
                                 Named{purged_record_key(), StateRecord::kPurged},
                                 Named{parts_record_key(), StateRecord::kParts},
                                 Named{dead_rows_record_key(), StateRecord::kDeadRows},
                                 Named{early_reply_record_key(), StateRecord::kEarlyReply}};
  if (key.starts_with(kCounts)) return StateRecord::kCount;
  if (key.starts_with(kFlushes)) return StateRecord::kFlush;
  for (const auto& [name, record] : kNamed) {
    if (key == name) return record;
  }
  return StateRecord::kNone;
}

}  // namespace

Result<DeadRows> read_dead_rows(Engine& engine) {
  const Result<std::optional<std::string>> record = read_record(engine, dead_rows_record_key());
  if (!record.ok()) return record.status();
  if (!record->has_value()) {
    const Result<bool> is_old = has_old_replication_records(engine);
    if (!is_old.ok()) return is_old.status();
    return *is_old ? DeadRows::kKept : DeadRows::kDropped;
  }
  for (const DeadRows known : {DeadRows::kKept, DeadRows::kLeaving}) {
    if (*record == std::string(1, static_cast<char>(known))) return known;
  }
  return Status::corruption("the record 'dead-rows' is ill-formed");
}

void stage_dead_rows(DeadRows dead_rows, EngineBatch& batch) {
  if (dead_rows == DeadRows::kDropped) {
    batch.erase(dead_rows_record_key());
  } else {
    batch.put(dead_rows_record_key(), std::string(1, static_cast<char>(dead_rows)));
  }
  erase_old_replication_records(batch);
}

Status load_state(SharedState& shared) {
  const CommitLog* const log = shared.member_log.load();
  const bool is_installing = log != nullptr && log->state().is_installing;
  // The records are then a mix of two stores, and say nothing about which rows are dead.
  if (is_installing) {
    shared.purge.set_suspended(true);
    shared.records = RecordsState::kInstalling;
    return {};
  }
  for (const auto load : {load_clock, load_purged, load_has_parts, load_dead_rows, load_early_reply,
                          load_all_counts, load_all_flushes, load_database_map, load_expiry,
                          load_site, load_feeds, load_spools, plan_dead_row_change}) {
    if (Status loaded = load(shared); !loaded.ok()) {
      shared.records = RecordsState::kUnloaded;
      return loaded;
    }
  }
  // A follower's bound is above stamps that are still to come.
  shared.versions.set_committed_last(shared.is_follower ? 0 : shared.versions.last());
  forget_what_commits_told(shared);
  shared.purge.set_suspended(false);
  shared.records = RecordsState::kLoaded;
  return {};
}

StateRecord state_record_of(std::string_view key) {
  if (is_row_key(key)) {
    const bool is_in_library = key.size() >= 2 * sizeof(uint16_t) &&
                               load_be<uint16_t>(key.data() + sizeof(uint16_t)) == kLibraryDb;
    return is_in_library ? library_record_of(key) : StateRecord::kNone;
  }
  if (key.starts_with(kMetaPrefix)) return meta_record_of(key);
  if (!key.starts_with(kSpoolPrefix)) return StateRecord::kNone;
  const std::optional<SpoolKey> spool = decode_spool_key(key);
  return spool && spool->is_header() ? StateRecord::kSpoolHeader : StateRecord::kNone;
}

Status load_state_record(SharedState& shared, std::string_view key) {
  switch (state_record_of(key)) {
    case StateRecord::kNone:
      break;
    case StateRecord::kCount:
      return load_count(shared, key);
    case StateRecord::kClock:
      return load_clock(shared);
    case StateRecord::kFlush:
      return load_flush(shared, key);
    case StateRecord::kDatabaseMap:
      return load_database_map(shared);
    case StateRecord::kWatermark:
    case StateRecord::kOverrun:
      return load_expiry(shared);
    case StateRecord::kPurged:
      return load_purged(shared);
    case StateRecord::kParts:
      return load_has_parts(shared);
    case StateRecord::kDeadRows:
      return load_dead_rows(shared);
    case StateRecord::kEarlyReply:
      return load_early_reply(shared);
    case StateRecord::kSiteList:
      shared.databases.library_epoch += 2;
      return load_site(shared);
    case StateRecord::kSiteMarks:
      shared.databases.library_epoch += 2;
      return shared.site.load_row(shared.engine, site_marks_row_key());
    case StateRecord::kFeed:
      return load_feeds(shared);
    case StateRecord::kLibrary:
      shared.databases.library_epoch += 2;
      break;
    case StateRecord::kSpoolHeader:
      return load_spools(shared);
  }
  return {};
}

}  // namespace syntropy

// Keyspace: databases of keys over an engine. Rows go in and out through ticks (storage/keyspace/tick.h);
// the keyspace holds what all ticks share: the clock that stamps rows, the row cache, the exact
// number of keys per database, the expiry index, and the writers' lock. The jobs that keep it in order,
// such as expire_due(), are in storage/upkeep/.
//
// Databases. Clients name them 0..n-1; rows carry physical numbers. SWAPDB exchanges two entries
// of the mapping. FLUSHDB writes a flush stamp: rows of the database with a version not above it
// are dead, whatever else they say, and are removed by compaction.
//
// Counting. A key counts from the moment its first row is live until it is deleted, flushed or
// drained. A row whose expiry has come reads as absent at once; it leaves the counts when the
// expiry index is drained up to it, which a timer and every count do. The drained position is a
// watermark (time, row key), persisted with the counts in the same write as the rows.
//
// A clock that was ahead. When the clock turns out to be behind the watermark, that goes back to it,
// and how far it had been stays known as the *overrun*, until the clock has passed it. Of the rows
// that expire in between, those in the expiry index are newer than that and live as long as they say.
// The others were drained before their time. Clients were told that they have expired, so they stay dead, and
// expire_due() writes that they are. At a linked site it counts them again instead, because one wrong clock must
// not delete keys at all sites. The leader of a shard that is no site writes nothing, and keeps the overrun until
// the clock has passed it: its own compaction may have dropped rows that a follower still has. Only the rows from
// before the overrun cost a look into the index.
//
// Purging. At a site, dead rows stay until the layer above has proved that all sites hold them; then
// RowPurger::purge_row() removes them for good. The *purge watermark* is a stamp: rows that died at or before it
// may have been removed. Every other store, also in a shard, leaves its dead rows to compaction (purge.h).
//
// Invariants
//   1. The counts equal the live rows plus the expired ones behind the watermark, after any crash; an
//      overrun apart.
//   2. The expiry index holds one record for each counted row that has an expiry.
//   3. A row written here has a greater version than the one that it replaces.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/clock.h"
#include "storage/base/hlc.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/cache/row_cache.h"
#include "storage/keyspace/commit/row_changes.h"
#include "storage/keyspace/purge.h"
#include "storage/keyspace/shared_state.h"
#include "storage/log/site_log.h"
#include "storage/row/local_records.h"

namespace syntropy {

struct KeyspaceOptions {
  uint32_t databases = 16;                     // 1..65536
  size_t row_cache_bytes = size_t{128} << 20;  // 0: none
  uint64_t hash_seed = 0;  // random and secret, if clients choose the keys (cache/ghost_rows.h)
  uint64_t max_clock_drift_ms = 60'000;        // storage/base/hlc.h
  /// For a directory that has none yet, and for a site whose last stop was not clean (store_home.h). Random; not 0.
  WriterId new_writer_id = 0;
  /// Keyspace::open() calls become_site(), unless the store is a follower.
  bool is_site = false;
  /// The node is in no cluster or replica set, so its clock may go back (VersionClock::promise()).
  bool is_alone = false;
  SiteLogOptions log;
  PartLimits part_limits;
};

struct KeyspaceStats {
  RowCacheStats row_cache;
  uint64_t clock_refusals = 0;  // remote stamps too far ahead to be followed
  uint64_t clock_worst_drift_ms = 0;
  uint64_t expired_keys = 0;  // drained since the start
  uint64_t write_lock_us = 0;  // for which writers have held the lock since the start
  WriterId writer_id = 0;
};

class Keyspace {
 public:
  /// Migrates the store of an older version, and loads its state (stored_state.h). It commits nothing if the
  /// engine's log is a follower; follow/member_keyspace.h then runs the keyspace.
  /// `engine`, `clock` and `purge` must outlive the keyspace. kInvalidArgument when a database above
  /// `databases` holds keys, or when a newer version has opened the store.
  static Result<std::unique_ptr<Keyspace>> open(Engine& engine, Clock& clock, PurgePolicy& purge,
                                                const KeyspaceOptions& options);

  /// Whether the store replays the log of its shard's leader. Then every commit of a write is refused, and no read
  /// writes: expired keys stay counted until the leader's log drains them.
  bool is_follower() const { return shared_.is_follower; }
  /// Whether the store is a shard's leader or follower. Its position is that of engine().log().
  bool is_member() const { return shared_.member_log != nullptr; }
  /// Whether ticks may change rows.
  WriterRole& writer_role() { return shared_.writer; }

  // These four wait for the commit that is under way. The caller holds no tick's lock.

  /// WriterRole::set_paused(). While paused, the log grows only by commits that change no row. kUnavailable:
  /// `paused` is true, and this node doesn't write.
  Status pause_writes(bool paused);
  /// WriterRole::fence().
  void fence(uint64_t generation);
  /// fence(), and WriterRole::set_only_judged() until release_writes() or a change of roles. kUnavailable: this
  /// node doesn't write.
  Status hold_writes(uint64_t generation);
  void release_writes();

  uint32_t databases() const { return shared_.databases.count; }
  /// Which rows listeners are told of, as of now.
  RowCoverage coverage();
  /// Keys of the database, with those expired that aren't drained yet. For INFO; a tick's
  /// key_count() is exact.
  uint64_t key_count(uint16_t db) const;
  uint64_t expiring_count(uint16_t db) const;

  /// Reads rows, by their encoded keys, from the disk into the caches, so that a tick finds them in
  /// memory. The first error ends it.
  Status fetch(const std::vector<std::string>& row_keys);

  /// The committed row at an encoded key; empty if there is none. May read the disk, and fills no cache.
  Result<RowRef> committed_row(const std::string& row_key);
  /// The committed row if the row cache shows it; otherwise empty. It reads nothing else, and takes no lock of the
  /// keyspace.
  RowRef cached_row(std::string_view row_key);

  /// Until then (Unix time) rows may have been drained before their time; 0: none were.
  uint64_t overrun_ms() const { return shared_.expiry.overrun_ms.load(); }

  /// Lets compaction remove what was flushed or drained: makes durable first what says so, because
  /// a removal is for good. It does nothing while a snapshot from before is open, or until the shard has
  /// committed that. Called once in a while by a timer, from one thread. Returns whether flushes, deletions or expiry have killed so much that
  /// it is worth compacting the whole store now.
  Result<bool> settle_purge();

  /// The purge watermark: 0 when nothing was ever purged. Stored in the same write as the removals
  /// that it allows; goes back only when uncommitted writes or all rows are discarded.
  HlcStamp purged_up_to() const { return shared_.databases.purged_up_to.load(); }
  /// The watermark that holds for the rows of one slot: at a linked site that of all sites.
  HlcStamp purged_up_to(uint16_t slot) const {
    return site().is_linked() ? site().watermark(slot) : purged_up_to();
  }
  /// A key without a row may have been there until this stamp. Purged elements raise the watermark,
  /// but not this stamp. Only a site purges.
  HlcStamp purged_keys_up_to() const {
    return std::min(purged_up_to(), shared_.databases.purged_keys_up_to.load());
  }
  /// The store's part in a group of sites.
  const SiteState& site() const { return shared_.site; }

  /// No row, flush or purge that was committed here has a greater stamp. Any thread.
  HlcStamp latest_stamp() const { return shared_.versions.committed(); }
  /// All later writes get greater stamps. Call it under the lock, as from between_commits().
  HlcStamp clock_stamp() const { return shared_.versions.last(); }
  /// clock_stamp() when the last commit ended. Any thread.
  HlcStamp committed_clock_stamp() const { return shared_.versions.committed_last(); }
  /// Moves the clock to the present, as a write does. Who is told where it stands (FrozenRows::clock)
  /// knows by that how far it is ahead.
  void refresh_clock();

  /// What this node commits, for the links to other sites. It grows only while this node writes a linked store.
  SiteLog& site_log() { return shared_.site_log; }
  /// The last lineage in which this node has answered a write early (Tick::note_early_reply()). It is stored
  /// with that write. None: there was no such write.
  LineageId early_reply_lineage() const { return shared_.writer.early_reply_lineage(); }
  /// From now on the store keeps its dead rows, as it does by itself from the commit that stores a list of sites.
  /// Without such a list, it becomes a standalone store again after its next start or promotion. The caller holds
  /// no tick's lock. Errors as Tick::commit(); nothing has changed then.
  Status become_site();
  /// What the owner of the PurgePolicy sets after open(). The keyspace makes all later changes itself.
  PurgePolicy::Mode purge_mode() const {
    return shared_.dead_rows == DeadRows::kDropped && shared_.records == RecordsState::kLoaded
               ? PurgePolicy::Mode::kImmediate
               : PurgePolicy::Mode::kNever;
  }

  /// Who follows the commits, and what ticks have to collect for them.
  CommitListeners& listeners() { return shared_.listeners; }
  KeyInterest& interest() { return shared_.interest; }
  /// All rows as of now, and what listeners are told of. `frozen` is called at that very moment,
  /// while nothing is committed.
  FrozenRows freeze(const std::function<void(uint64_t commit)>& frozen);
  /// Calls `call` while nothing is committed. Writers wait for it.
  void between_commits(const std::function<void()>& call);
  /// Whose rows the database's are: SWAPDB exchanges these numbers.
  uint16_t physical_database(uint16_t db) const {
    return shared_.databases.physical[db].load(std::memory_order_relaxed);
  }
  /// The physical number of each database. Call it under the lock, as from freeze().
  std::vector<uint16_t> database_mapping() const { return shared_.databases.mapping(); }
  /// Whether the store keeps dead rows, as a site does. They are covered then (commit/row_changes.h).
  bool covers_dead_rows() const { return shared_.keeps_dead_rows(); }

  /// The last call before a shutdown: makes everything durable and notes that nothing was lost.
  Status mark_clean();

  KeyspaceStats stats() const;
  void set_row_cache_bytes(size_t bytes) { shared_.cache.set_capacity(bytes); }
  /// Empties the row cache, which may hold rows that a compaction has dropped. The caller doesn't hold the lock.
  void forget_cached_rows() {
    between_commits([this] { shared_.cache.clear(); });
  }
  Engine& engine() { return shared_.engine; }
  Clock& clock() const { return shared_.clock; }
  FeedBoard& feeds() { return shared_.feeds; }
  SizeLedger& sizes() { return *shared_.sizes; }
  KeyUses& uses() { return *shared_.uses; }
  SpoolTable& spools() { return *shared_.spools; }
  FieldCounts& fields() { return *shared_.fields; }
  const SetAsideTotals& set_aside() const { return shared_.set_aside; }
  /// Whether all listeners can take a write that comes in several commits.
  bool can_spool() const { return shared_.interest.in_whole_commands == 0; }
  /// Whether the store has ever held a value in parts.
  bool may_have_parts() const { return shared_.parts.any; }
  /// Grows when a library of functions changes. Odd while that change is uncommitted.
  uint64_t library_epoch() const { return shared_.databases.library_epoch; }

  /// For storage/ alone.
  SharedState& shared() { return shared_; }

 private:
  Keyspace(Engine& engine, Clock& clock, PurgePolicy& purge, const KeyspaceOptions& options,
           const VersionClock::Stored& stored);

  SharedState shared_;
};

}  // namespace syntropy

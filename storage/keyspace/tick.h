// Tick: one thread's turn at the keyspace. "Commit once per tick": a thread executes all commands
// that are ready, commits what they wrote with one engine write, and only then sends the replies.
//
// Life of a tick:   { begin_command  get/put/erase...  [rollback_command] }*   commit   release
//
// Reads see the tick's own uncommitted writes first (the overlay), then the row cache, then the
// engine. The first write takes the keyspace's lock exclusively (begin_write) and keeps it until
// commit(), so that writers are serialized, every command is atomic, and each tick sees all earlier
// ones. A command that must see several rows as of one moment takes it shared (begin_shared).
// Single-row reads take no lock.
//
// Reading never blocks on the disk unless allowed: with ReadTier::kMemory a get() whose row isn't
// in memory notes the row in misses() and reports "absent"; the caller rolls the command back,
// discards its reply, has the rows fetched by another thread, and runs the command again.
//
// Database numbers here are those that clients see; SWAPDB's mapping is applied inside.
//
// Tick itself has the keys as commands see them. Its parts, from the bottom up:
//   TickRows        rows as bytes: overlay, cache, engine
//   TickDatabases   flushes and SWAPDB
//   TickFeeds       what feeds have to know of its changes
//   TickExpiry      the time, and draining the expiry index
//   TickStore       what is alive, and which version a write gets
//   TickCommit      the batch and the log, with KeyCounts; calls the CommitListeners
//   TickLock        its hold on the keyspace's lock
//   KeyLockCheck    keys that long writes have locked
//   LongCommand     a command that goes on with a snapshot, and may write to a spool
// CollectionWriter and StringPieces write values that may have Parts.
// RowMerger brings the rows of other nodes into a tick.
//
// Thread safety: one thread at a time. Several ticks of one keyspace run on several threads.
#pragma once

#include <cassert>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/slot.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/commit/tick_commit.h"
#include "storage/keyspace/commit/tick_lock.h"
#include "storage/keyspace/key_counts.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/spool/key_lock_check.h"
#include "storage/keyspace/spool/long_command.h"
#include "storage/keyspace/tick_store.h"
#include "storage/row/collection_edit.h"
#include "storage/row/row.h"

namespace syntropy {

class PartialRow;

/// Where a scan stands: the next (slot, hash) to visit. 0,0 is the start.
struct ScanPosition {
  uint16_t slot = 0;
  uint32_t hash = 0;
};

class Tick {
 public:
  explicit Tick(Keyspace& keyspace);
  ~Tick();  // releases the lock; uncommitted writes are dropped
  Tick(const Tick&) = delete;
  Tick& operator=(const Tick&) = delete;

  // --- one command -----------------------------------------------------------------------------

  /// Starts a command: forgets the previous one's misses, error and pinned rows, and sets the time
  /// at which rows count as expired: never before the keyspace's expiry watermark, which goes back
  /// with the clock in the next tick that writes.
  void begin_command(uint64_t now_ms, ReadTier tier);
  uint64_t now_ms() const { return expiry_.now_ms(); }

  /// Takes the keyspace's lock exclusively, if not held already. Must precede the first write.
  void begin_write();
  /// The same for a step of background work, which holds no lock yet. Threads that wait for the lock
  /// go first.
  void begin_background_write();
  /// Takes the lock shared until end_shared(); nothing when held exclusively.
  void begin_shared();
  void end_shared();
  bool holds_lock() const { return lock_.is_held(); }
  /// Whose the rows are was judged by what was known under this number: commit() fails when that
  /// has been fenced off meanwhile (WriterRole::fence()). UINT64_MAX: it doesn't matter.
  void set_routing_generation(uint64_t generation) { commit_.set_routing_generation(generation); }

  /// While it lives, the tick reads the clock for its first stamp, and not for each. All requests that
  /// run meanwhile must have arrived before it was made. Then no write is dated before its request.
  class SharedDate {
   public:
    explicit SharedDate(Tick& tick) : store_(tick.store_) { store_.share_date(true); }
    ~SharedDate() { store_.share_date(false); }
    SharedDate(const SharedDate&) = delete;
    SharedDate& operator=(const SharedDate&) = delete;

   private:
    TickStore& store_;
  };

  /// Keys that commands will soon look up, in their order: warm() notes them, and prefetch() fetches what
  /// the row cache holds of them into the processor's caches (storage/keyspace/cache/row_prefetcher.h).
  void warm(uint16_t db, std::string_view key, const ElementHint& hint = {}) {
    store_.prefetcher().add(databases_.physical(db), key, hint);
  }
  size_t warmed() { return store_.prefetcher().size(); }
  void prefetch() { store_.prefetcher().run(*shared_.uses, shared_.parts.any); }

  /// Ends a command that is not rolled back: what it has changed becomes one transaction in each feed.
  /// That may set error(). Changes outside of commands become one transaction at the commit.
  void end_command() {
    if (feeds_.has_notes()) record_for_feeds(/*by_command=*/true);
  }

  /// Of several that run as one (EXEC) the next: what get() gave until now is no longer valid.
  void next_in_command() { rows_.unpin(); }
  /// What the tick had written at some moment. Valid until commit(), or a rollback to an earlier one.
  struct Savepoint {
    size_t rows = 0;
    size_t records = 0;
    size_t logged_bytes = 0;
    size_t events = 0;
    TickFeeds::Mark feeds;
    HlcStamp purged_up_to = 0;  // TickDatabases::Changes::purged_up_to
    std::shared_ptr<const TickDatabases::Changes> databases;  // null: none is flushed or exchanged
  };
  Savepoint savepoint();
  /// Undoes what was written since then.
  void rollback_to(const Savepoint& savepoint);
  /// Between two commands: no savepoint will be used again, so what only they need is freed.
  void release_savepoints();
  /// Undoes what the current command wrote.
  void rollback_command() { rollback_to(command_began_); }
  /// Encoded row keys that the current command needed and that weren't in memory.
  const std::vector<std::string>& misses() const { return rows_.misses(); }
  /// The first engine error that the current command met (a read that failed); ok otherwise.
  const Status& error() const { return rows_.error(); }
  /// Sets error(), so that the current command is rolled back.
  void fail(Status error) { rows_.fail(std::move(error)); }
  /// True when the current command read or wrote what isn't committed yet: rows, counts, databases.
  bool touched_uncommitted() const { return rows_.touched_uncommitted(); }

  // --- reading ---------------------------------------------------------------------------------

  /// The live first row of the key: nullopt when absent, deleted, expired or flushed.
  /// The view stays valid until the next begin_command() or commit(). If the value has parts, the
  /// lock is taken shared, until end_shared(): storage/types/ reads such values.
  /// The name of a feed gives its stream. Only a Stream changes that; the writes below refuse the name.
  std::optional<RowView> get(uint16_t db, std::string_view key);

  /// Whether the keys that are read or written from now on count as used (storage/keyspace/cache/key_uses.h).
  /// Off at first. A rollback doesn't take a use back.
  void set_touching(bool touching) {
    touching_ = touching;
    last_touched_ = 0;
  }

  TickFeeds& feeds() { return feeds_; }

  /// Whether the store belongs to a group of sites. Then a removal takes only what this site has seen
  /// (storage/row/sites/history.h).
  bool is_linked() const { return shared_.site.is_linked(); }

  /// Whose rows those of a client's database are.
  uint16_t physical_database(uint16_t db) const { return databases_.physical(db); }
  /// The client's number of a physical database. nullopt: clients don't see that database.
  std::optional<uint16_t> logical_database(uint16_t physical_db) const {
    return databases_.logical(physical_db);
  }

  /// Begins a command that reads the snapshot, at exactly that time, until end_shared(). No lock is held.
  void read_from(const EngineSnapshot& snapshot, uint64_t now_ms) {
    begin_command(now_ms, ReadTier::kDisk);
    expiry_.set_now(now_ms);
    rows_.read_from(&snapshot);
  }

  // --- long commands (storage/keyspace/spool/) ---------------------------------------------------

  KeyLockCheck& key_locks() { return key_locks_; }
  const KeyLockCheck& key_locks() const { return key_locks_; }
  LongCommand& long_command() { return long_command_; }
  const LongCommand& long_command() const { return long_command_; }
  /// Whether the key is there after the command's writes so far. A tick that spools can't get() them.
  bool will_exist(uint16_t db, std::string_view key);
  /// A version above all that is in the key's value, and above those that were given before. The
  /// command's write of the key is above it in turn, so it may serve as the name of an element.
  /// A tick that spools doesn't look at the value, so it must add no such element to an existing one.
  Version next_version(uint16_t db, std::string_view key);

  // --- lookups, counts and scans -------------------------------------------------------------------

  /// How many get()s found a live row and how many found none, since the last call of this or of
  /// begin_command().
  struct Lookups {
    uint32_t found = 0;
    uint32_t absent = 0;
  };
  Lookups take_lookups() { return std::exchange(lookups_, {}); }

  /// Changes since the last call, as Redis counts them: a key that was written, deleted or given
  /// another expiry, and each that a flush took. Whoever rolls a command back takes and drops them.
  uint64_t take_changes() { return std::exchange(key_changes_, 0); }
  /// The current command counts as so many, whatever it wrote (RENAME writes two keys).
  void set_changes(uint64_t count) { key_changes_ = count; }

  /// For WATCH (storage/types/watched_rows.h): all further writes are stamped later.
  HlcStamp watch_stamp() const;
  /// No row that was committed so far was stamped later.
  HlcStamp latest_stamp() const;

  /// Live keys of the database, exact as of now_ms() once drain_expired() has returned.
  uint64_t key_count(uint16_t db);
  /// Those of them that have an expiry.
  uint64_t expiring_count(uint16_t db);

  /// Visits live keys in (slot, hash) order from `from`, before `end_slot`, until it has visited
  /// `budget` of them or has passed `budget` + kMaxDeadRows rows. All keys of one (slot, hash) are
  /// visited in the same call. Returns where to go on, or
  /// nullopt at the end. `visit` returns false to stop early; the position returned is then behind
  /// the (slot, hash) of the key visited last. Reads the disk whatever the tier. Sees uncommitted
  /// writes of this tick. A key that is there throughout a scan is visited at least once.
  using Visitor = std::function<bool(std::string_view key, const RowView& row)>;
  Result<std::optional<ScanPosition>> scan(uint16_t db, ScanPosition from, uint64_t budget,
                                           const Visitor& visit, uint16_t end_slot = kSlotCount);
  static constexpr uint64_t kMaxDeadRows = 8192;  // some milliseconds

  // --- writing (after begin_write) ---------------------------------------------------------------

  /// Writes the first row of the key with a new version, whatever was there.
  /// `expires_at_ms` 0: never. A time already past deletes the key (as Redis does), as erase().
  void put(uint16_t db, std::string_view key, RowKind kind, std::string_view payload,
           uint64_t expires_at_ms);
  /// Has the effects of get(), except that it misses no row that put() can do without. Needs no lock.
  void prepare_put(uint16_t db, std::string_view key);
  /// Deletes the key. False when it wasn't there. At a linked site that too is recorded, because another
  /// site may hold the key, and a collection costs all its elements.
  bool erase(uint16_t db, std::string_view key);
  /// key_expiry() of what get() gives, for a command that may set_expiry() next. nullopt: there is no
  /// such key. Unlike get(), it doesn't copy a long row that the tick has changed once.
  std::optional<uint64_t> expiry_of(uint16_t db, std::string_view key);
  /// Gives the live key another expiry (0: none); false when there is no such key. A time already
  /// past deletes it, there or not.
  bool set_expiry(uint16_t db, std::string_view key, uint64_t expires_at_ms);
  /// Adds to the integer at the key (absent: 0) as a counter that merges. Keeps the expiry.
  /// kInvalidArgument when the row isn't an integer string or counter, kUnavailable when the sum
  /// doesn't fit into 64 bits.
  Result<int64_t> increment(uint16_t db, std::string_view key, int64_t delta);

  /// Stores the result of an increment by a fraction. The key is absent, or holds a number, and keeps its
  /// expiry. At a linked site, such increments add up.
  void put_sum(uint16_t db, std::string_view key, std::string_view sum);

  /// Changes elements of the collection at the key, in their order, and says how many changes made a
  /// difference. Makes the collection if there is none; without elements the key is gone. The live row
  /// at the key, if there is one, is of that kind.
  size_t change_elements(uint16_t db, std::string_view key, RowKind kind,
                         std::span<ElementChange> changes);
  /// Writes a collection of these elements, whatever was at the key; none: deletes it.
  void put_elements(uint16_t db, std::string_view key, RowKind kind,
                    std::span<ElementChange> elements, uint64_t expires_at_ms);

  /// From now on, the tick notes each key that get() finds expired, as touched_uncommitted().
  void note_expired_keys() { notes_expired_ = true; }
  /// Before commit(), also without begin_write(): deletes the noted keys, so that no node with an
  /// earlier date shows them again. Returns false if there were none.
  bool bury_expired_keys();

  /// Deletes all keys of the database, in constant time. At a linked site the command fails.
  void flush_db(uint16_t db);
  /// Exchanges two databases, in constant time. At a linked site the command fails.
  void swap_dbs(uint16_t a, uint16_t b);
  /// Takes at most `limit` due keys and fields out of the counts; returns how many. 0: none is due,
  /// or the store is a follower.
  uint64_t drain_expired(uint64_t limit);

  // --- the end -----------------------------------------------------------------------------------

  /// Has commit() store what becomes of dead rows. For storage/ alone, after begin_write().
  void store_dead_rows(DeadRows dead_rows) { commit_.store_dead_rows(dead_rows); }
  /// Says that a write is answered before the replicas have it. Call it between commands, before the
  /// commit() that the reply waits for. Once in each lineage, that commit stores the lineage in the same
  /// write (Keyspace::early_reply_lineage()); the call then takes the lock as begin_write() does, and
  /// has_writes() is true. A rollback doesn't take it back. Nothing happens unless this node leads a shard.
  void note_early_reply();
  /// Writes the overlay to the engine, makes it visible to all, releases the lock.
  /// On an error (of the
  /// engine, or kUnavailable: this node follows another one) nothing was written, and every reply
  /// that touched_uncommitted() must be replaced by it. Ok doesn't say yet that it is stored
  /// (Engine::write()): Durability::finish_tick() does.
  Status commit();
  /// Where the tick's last commit() ends in the engine's log. 0: it wrote nothing.
  uint64_t log_end() const { return log_end_; }
  bool has_writes() const { return commit_.has_writes(); }
  /// Before commit(): if the tick has only made keys and deleted them again, and no other node or
  /// listener has to hear of that, nothing will be written. WATCH doesn't see those keys then.
  void drop_transient_writes() { commit_.drop_transient_writes(); }
  /// Bytes of rows waiting for commit(): the caller commits early when they grow large.
  size_t pending_bytes() const { return rows_.pending_bytes() + feeds_.pending_bytes(); }
  /// How many rows wait for commit().
  size_t pending_rows() const { return rows_.overlay().size(); }

  /// Becomes CommitView::key_changes(). Commands add their events if wants_events(); a rollback takes them back.
  KeyChanges& key_changes() { return store_.changes(); }
  bool wants_events() const { return shared_.interest.in_events != 0; }

  /// For storage/ alone.
  TickStore& store() { return store_; }
  TickStore& store_to_write() {
    assert(lock_.is_exclusive());
    return store_;
  }

 private:
  bool is_readable();
  std::optional<RowView> get_once(uint16_t db, std::string_view key);
  std::optional<RowView> get_frozen(uint16_t db, std::string_view key);
  Result<std::optional<ScanPosition>> scan_on(uint16_t physical_db, ScanPosition from,
                                              uint64_t budget, const Visitor& visit,
                                              uint16_t end_slot);
  DatabaseCounts counts_of(uint16_t db);
  void write_key(RowPlace& at, const RowView& row);
  std::optional<PartialRow> get_partial(uint16_t db, std::string_view key);
  bool spool_removals(uint16_t db, std::string_view key);
  void erase_with_history(RowPlace& at, std::string_view key);
  bool clear_collection_at(RowPlace& at, std::string_view key, RowKind kind);
  void bury_expired(RowPlace& at);
  void note_expired(const RowPlace& at, const RowView& row);
  void note_use(const RowPlace& at, bool is_live);
  void note_overwrite(const RowPlace& at);

  bool refuses_feed(uint16_t db, std::string_view key);
  void record_for_feeds(bool by_command);
  void append_to_feeds();
  Status finish_feeds();

  void save_to(Savepoint* now);
  void note_write_lock();

  TickStore store_;
  SharedState& shared_ = store_.shared();
  TickRows& rows_ = store_.rows();
  TickDatabases& databases_ = store_.databases();
  TickFeeds& feeds_ = store_.feeds();
  TickExpiry& expiry_ = store_.expiry();
  TickCommit commit_{store_, this};
  KeyCounts counts_{store_};  // for commands; the commit measures for itself
  TickLock lock_{shared_.lock};
  KeyLockCheck key_locks_{store_, lock_};
  LongCommand long_command_{store_, lock_, key_locks_};
  uint64_t log_end_ = 0;
  bool notes_expired_ = false;
  std::vector<std::pair<std::string, RowRef>> expired_;  // by row key, as they were found

  // The current command.
  Savepoint command_began_;
  std::string buffer_;  // within one function
  Lookups lookups_;
  bool touching_ = false;
  uint64_t last_touched_ = 0;  // a hash: a command that looks at its key twice uses it once
  uint64_t key_changes_ = 0;
};

}  // namespace syntropy

// The reading half of a tick and the life of a command; tick_write.cc has the writing half.
#include "storage/keyspace/tick.h"

#include <xxhash.h>

#include <algorithm>
#include <cassert>

#include "storage/keyspace/cache/key_uses.h"
#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/field_expiry.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/spool/spool_writer.h"
#include "storage/keyspace/tick_scan.h"
#include "storage/row/life.h"

namespace syntropy {
namespace {

// Null: there are none.
[[gnu::cold]] std::shared_ptr<const TickDatabases::Changes> copy_changes(const TickDatabases& of) {
  return of.changed() ? std::make_shared<TickDatabases::Changes>(of.changes()) : nullptr;
}

}  // namespace

Tick::Tick(Keyspace& keyspace) : store_(keyspace.shared()) {}

Tick::~Tick() { unlock(); }

void Tick::begin_command(uint64_t now_ms, ReadTier tier) {
  expiry_.begin_command(now_ms);
  if (lock_ == Lock::kExclusive) expiry_.follow_clock_back();
  rows_.begin_command(tier);
  lookups_ = {};
  parts_read_ = 0;
  is_too_long_ = false;
  locked_key_.reset();
  may_spool_ = false;
  save_to(&command_began_);
}

void Tick::begin_write() {
  if (lock_ == Lock::kExclusive) return;
  end_shared();
  shared_.lock.lock();
  note_write_lock();
}

void Tick::begin_background_write() {
  assert(lock_ == Lock::kNone && !rows_.is_frozen());
  shared_.lock.lock_after_waiters();
  note_write_lock();
}

void Tick::note_write_lock() {
  lock_ = Lock::kExclusive;
  rows_.forget_located();  // what was read without the lock may be old by now
  store_.forget_date();
  expiry_.follow_clock_back();
}

void Tick::begin_shared() {
  if (lock_ != Lock::kNone || rows_.is_frozen()) return;
  shared_.lock.lock_shared();
  lock_ = Lock::kShared;
  rows_.forget_located();
}

void Tick::end_shared() {
  if (lock_ == Lock::kShared) unlock();
  if (!rows_.is_frozen()) return;
  rows_.read_from(nullptr);
  snapshot_.reset();
  partial_keys_.clear();
  spool_ = nullptr;
  databases_.thaw();
}

bool Tick::allow_long_read(uint64_t parts) {
  constexpr uint64_t kManyParts = 8192;  // some milliseconds, if they are in memory
  parts_read_ += parts;
  if (parts_read_ <= kManyParts) return true;
  if (rows_.tier() == ReadTier::kMemory || may_spool_) {
    is_too_long_ = true;
  } else if (lock_ == Lock::kShared) {
    freeze_present();
  }
  return !is_too_long_;
}

void Tick::freeze(std::shared_ptr<const EngineSnapshot> snapshot) {
  assert(lock_ == Lock::kShared);
  snapshot_ = std::move(snapshot);
  rows_.read_from(snapshot_.get(), TickRows::FrozenReads::kCached);
  databases_.freeze();
  unlock();
}

void Tick::freeze_present() {
  partial_keys_ = shared_.spools->pending_keys();
  freeze(shared_.take_snapshot());
}

void Tick::begin_spooling(SpoolWriter& spool) {
  freeze_present();
  spool_ = &spool;
}

// Expiry, eviction, flushes and other nodes' rows don't wait for the lock on the copy.
std::shared_ptr<const CopySource> Tick::read_copy_source(uint16_t db, std::string_view key) {
  SpoolTable& spools = *shared_.spools;
  std::shared_ptr<const CopySource> source = spools.source_of(databases_.physical(db), key);
  if (source == nullptr) return nullptr;
  const RowPlace& at = store_.locate(db, key);
  if (!at.row || at.row->value() != source->copy_head ||
      !store_.live(*decode_row(source->copy_head), at.db, at.row_key)) {
    spools.drop_source(*source);
    return nullptr;
  }
  freeze(source->snapshot);
  databases_.redirect(db, source->physical_db, source->flush_stamp);
  return source;
}

bool Tick::check_locks_for(std::string_view key) {
  const SpoolTable& spools = *shared_.spools;
  if (!respects_locks_ || rows_.is_frozen() || !spools.is_locked(key, lock_ == Lock::kExclusive))
    return true;
  lock_out(key);
  return false;
}

void Tick::lock_out(std::string_view key) {
  const SpoolTable& spools = *shared_.spools;
  const Status failure = spools.is_locked(key, /*for_writing=*/false) ? spools.failure() : Status();
  locked_key_.reset();
  if (failure.ok()) locked_key_ = {std::string(key), lock_ == Lock::kExclusive};
  const std::string why = failure.ok() ? "try again" : std::string(failure.message());
  rows_.fail_at(key, Status::invalid_argument("a long write to the key has not ended: " + why));
}

bool Tick::will_exist(uint16_t db, std::string_view key) {
  const std::optional<bool> spooled = spool_ != nullptr ? spool_->will_exist(db, key) : std::nullopt;
  return spooled ? *spooled : expiry_of(db, key).has_value();
}

void Tick::unlock() {
  if (lock_ == Lock::kExclusive) shared_.lock.unlock();
  if (lock_ == Lock::kShared) shared_.lock.unlock_shared();
  lock_ = Lock::kNone;
}

Tick::Savepoint Tick::savepoint() {
  Savepoint now;
  save_to(&now);
  return now;
}

// Each command does this, so it makes no second Savepoint.
inline void Tick::save_to(Savepoint* now) {
  now->rows = rows_.overlay().mark();
  now->records = rows_.records().mark();
  now->logged_bytes = rows_.logged_bytes();
  now->events = key_changes().events.size();
  now->purged_up_to = databases_.changes().purged_up_to;
  if (now->databases || databases_.rearranged()) now->databases = copy_changes(databases_);
}

void Tick::rollback_to(const Savepoint& savepoint) {
  rows_.overlay().undo_to(savepoint.rows);
  rows_.records().undo_to(savepoint.records);
  rows_.set_logged_bytes(savepoint.logged_bytes);
  key_changes().events.resize(std::min(key_changes().events.size(), savepoint.events));
  rows_.forget_located();
  databases_.restore(savepoint.databases ? *savepoint.databases : TickDatabases::Changes{});
  databases_.set_purged_up_to(savepoint.purged_up_to);
}

void Tick::release_savepoints() {
  rows_.overlay().forget_marks();
  rows_.records().forget_marks();
  save_to(&command_began_);
}

Status Tick::commit() {
  end_shared();
  expired_.clear();
  const bool writes = lock_ == Lock::kExclusive && has_writes();
  const Result<bool> logged = writes ? commit_.write() : false;
  if (!key_changes().empty()) {
    if (!writes) {
      const CommitView view(this, store_, nullptr, 0);
      shared_.listeners.for_each([&](CommitListener& listener) { listener.committed(view, true); });
    }
    key_changes() = {};
  }
  key_changes().are_named = false;
  save_to(&command_began_);
  unlock();
  if (logged.ok() && *logged) {
    shared_.listeners.for_each([](CommitListener& listener) { listener.log_moved(); });
  }
  return logged.status();
}

uint64_t Tick::key_count(uint16_t db) { return counts_of(db).keys; }

uint64_t Tick::expiring_count(uint16_t db) { return counts_of(db).expiring; }

DatabaseCounts Tick::counts_of(uint16_t db) {
  if (has_writes()) rows_.note_uncommitted();
  counts_.update();
  return counts_.of(databases_.physical(db));
}

std::optional<RowView> Tick::get(uint16_t db, std::string_view key) {
  if (rows_.is_frozen()) return get_frozen(db, key);
  if (lock_ != Lock::kNone) return get_once(db, key);
  // Without the lock, the row, the mapping and the flush stamps aren't of one moment by themselves.
  while (true) {
    const uint64_t epoch = shared_.databases.epoch.load();
    if (shared_.expiry.overrun_ms.load() != 0) {
      begin_shared();  // nor are the row and its record in the expiry index
      std::optional<RowView> row = get_once(db, key);
      if (!row || !has_parts(*row)) end_shared();
      return row;
    }
    if (epoch % 2 == 0) {
      std::optional<RowView> row = get_once(db, key);
      if (holds_lock() || shared_.databases.epoch.load() == epoch) return row;
      rows_.forget_located();
      rows_.forget_misses();
    }
    begin_shared();  // until that commit has ended
    end_shared();
  }
}

// Most commands have checked their keys before the snapshot, but SORT finds further ones.
std::optional<RowView> Tick::get_frozen(uint16_t db, std::string_view key) {
  if (respects_locks_ && std::ranges::count(partial_keys_, key) != 0) {
    lock_out(key);
    return std::nullopt;
  }
  const std::optional<RowView> row = get_once(db, key);
  if (spool_ != nullptr) spool_->note_read(db, key, row ? rows_.located().row : RowRef());
  return row;
}

void Tick::note_use(const RowPlace& at, bool is_live) {
  if (!touching_ || std::exchange(last_touched_, at.hash) == at.hash) return;
  KeyUses& uses = *shared_.uses;
  if (is_live) return uses.touch(at.hash, now_ms());
  // A key that is made here inherits nothing from an earlier one of its name.
  if (lock_ == Lock::kExclusive && uses.follows_writes() && rows_.ok()) uses.forget(at.hash);
}

void Tick::note_overwrite(const RowPlace& at) {
  if (!touching_ || !shared_.uses->follows_writes()) return;
  if (!at.row) return note_use(at, false);
  const Result<RowView> row = decode_row(at.row->value());
  note_use(at, row.ok() && store_.live(*row, at.db, at.row_key));
}

std::optional<RowView> Tick::get_once(uint16_t db, std::string_view key) {
  RowPlace& at = store_.locate(db, key);
  // Without the lock it gets no further than a head, and only a value with a head has a spool.
  if (lock_ != Lock::kNone && !check_lock(key)) return std::nullopt;
  if (at.written || databases_.rearranged()) rows_.note_uncommitted();
  if (!at.row) {
    note_use(at, false);
    ++lookups_.absent;
    return std::nullopt;
  }
  Result<RowView> row = decode_row(at.row->value());
  if (!row.ok()) {
    rows_.fail_at(key, row.status());
    return std::nullopt;
  }
  if (is_collection(row->kind) && at.row->memo_room() == 0) at.row->prefetch();
  if (lock_ == Lock::kNone && has_parts(*row) && !rows_.is_frozen()) {
    begin_shared();  // a head and its parts must be of one moment
    return get_once(db, key);
  }
  // Handlers take the payload for well-formed.
  if (const Status checked = check_payload(*at.row.get(), *row); !checked.ok()) {
    rows_.fail_at(key, checked);
    return std::nullopt;
  }
  const bool is_live = store_.live(*row, at.db, at.row_key);
  note_use(at, is_live);
  if (!is_live) {
    if (notes_expired_) note_expired(at, *row);
    ++lookups_.absent;
    return std::nullopt;
  }
  ++lookups_.found;
  rows_.pin(at.row);
  return *row;
}

HlcStamp Tick::latest_stamp() const {
  // Holding the lock exclusively, the tick's own uncommitted rows count as well.
  return lock_ == Lock::kExclusive ? shared_.versions.highest() : shared_.versions.committed();
}

HlcStamp Tick::watch_stamp() const {
  // Not latest_stamp(): writes stay below a stamp that is too far ahead to be followed.
  return lock_ == Lock::kExclusive ? shared_.versions.last() : shared_.versions.committed_last();
}

uint64_t Tick::fingerprint(uint16_t db, std::string_view key, HlcStamp since) {
  if (const std::optional<RowView> row = get(db, key)) {
    const RowRef stored = rows_.located().row;
    // The row stays as it is when a field expires.
    const uint64_t fields = count_fields_left(store_, databases_.physical(db), key, *row);
    return XXH3_64bits_withSeed(stored->value().data(), stored->value().size(), fields) | 2;
  }
  const auto of_absence = [&](HlcStamp gone_at) { return gone_at > since ? (gone_at << 2) | 1 : 0; };
  // Of what was purged since, nobody knows any more whether it had come and gone.
  if (!rows_.located().row) return of_absence(databases_.purged_keys_up_to());
  const Result<RowView> dead = decode_row(rows_.located().row->value());
  return dead.ok() ? of_absence(dead->version.stamp) : 0;
}

Result<std::optional<ScanPosition>> Tick::scan(uint16_t db, ScanPosition from, uint64_t budget,
                                               const Visitor& visit, uint16_t end_slot) {
  if (has_writes()) rows_.note_uncommitted();
  const uint16_t physical_db = databases_.physical(db);
  const TickRows::UseDisk disk(rows_);
  // As in get().
  const bool shared = lock_ == Lock::kNone && shared_.expiry.overrun_ms.load() != 0;
  if (shared) begin_shared();
  Result<std::optional<ScanPosition>> next = scan_on(physical_db, from, budget, visit, end_slot);
  if (shared) end_shared();
  return next;
}

Result<std::optional<ScanPosition>> Tick::scan_on(uint16_t physical_db, ScanPosition from,
                                                  uint64_t budget, const Visitor& visit,
                                                  uint16_t end_slot) {
  std::string lower;
  encode_row_position(from.slot, physical_db, from.hash, &lower);
  TickScan walk(shared_, rows_.overlay(), physical_db, lower, TickScan::Content::kKeys, end_slot);
  std::optional<ScanPosition> group;
  bool stop = false;
  uint64_t visited = 0;
  for (uint64_t passed = 0; walk.valid(); walk.next(), ++passed) {
    const RowKeyView& at = walk.key();
    const bool same_group = group && group->slot == at.slot && group->hash == at.hash;
    const bool is_spent = visited >= budget || passed - std::min(passed, kMaxDeadRows) >= budget;
    if (!same_group && (stop || is_spent)) return std::optional(ScanPosition{at.slot, at.hash});
    group = ScanPosition{at.slot, at.hash};
    if (!at.subkey.empty() || stop) continue;
    Result<RowView> row = decode_row(walk.value());
    if (!row.ok()) return row.status();
    if (!store_.live(*row, physical_db, walk.row_key())) continue;
    ++visited;
    stop = !visit(at.key, *row);
  }
  if (!walk.status().ok()) return walk.status();
  return std::optional<ScanPosition>();
}

}  // namespace syntropy

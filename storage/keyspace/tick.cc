// The reading half of a tick and the life of a command; tick_write.cc has the writing half.
#include "storage/keyspace/tick.h"

#include <xxhash.h>

#include <algorithm>
#include <cassert>

#include "storage/base/request_budget.h"
#include "storage/keyspace/cache/key_uses.h"
#include "storage/keyspace/checked_row.h"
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

Tick::~Tick() = default;

void Tick::begin_command(uint64_t now_ms, ReadTier tier) {
  expiry_.begin_command(now_ms);
  if (lock_.is_exclusive()) expiry_.follow_clock_back();
  rows_.begin_command(tier);
  store_.forget_used_stamp();
  lookups_ = {};
  key_locks_.begin_command();
  long_command_.begin_command();
  save_to(&command_began_);
}

void Tick::begin_write() {
  if (lock_.is_exclusive()) return;
  end_shared();
  lock_.take_exclusive();
  note_write_lock();
}

void Tick::begin_background_write() {
  assert(!rows_.is_frozen());
  lock_.take_exclusive_after_waiters();
  note_write_lock();
}

void Tick::note_early_reply() {
  if (!shared_.writer.lacks_early_reply_record()) return;
  begin_write();
  commit_.note_early_reply();
}

void Tick::note_write_lock() {
  rows_.forget_located();  // what was read without the lock may be old by now
  store_.forget_date();
  expiry_.follow_clock_back();
}

void Tick::begin_shared() {
  if (lock_.is_held() || rows_.is_frozen()) return;
  lock_.take_shared();
  rows_.forget_located();
}

void Tick::end_shared() {
  if (lock_.is_shared()) lock_.release();
  if (rows_.is_frozen()) long_command_.end_snapshot();
}

bool Tick::will_exist(uint16_t db, std::string_view key) {
  SpoolWriter* const spool = long_command_.spool();
  const std::optional<bool> spooled = spool != nullptr ? spool->will_exist(db, key) : std::nullopt;
  return spooled ? *spooled : expiry_of(db, key).has_value();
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
  now->feeds = feeds_.mark();
  now->purged_up_to = databases_.changes().purged_up_to;
  if (now->databases || databases_.rearranged()) now->databases = copy_changes(databases_);
}

void Tick::rollback_to(const Savepoint& savepoint) {
  rows_.overlay().undo_to(savepoint.rows);
  rows_.records().undo_to(savepoint.records);
  rows_.set_logged_bytes(savepoint.logged_bytes);
  key_changes().events.resize(std::min(key_changes().events.size(), savepoint.events));
  feeds_.rollback_to(savepoint.feeds);
  rows_.forget_located();
  databases_.restore(savepoint.databases ? *savepoint.databases : TickDatabases::Changes{});
  databases_.set_purged_up_to(savepoint.purged_up_to);
}

void Tick::release_savepoints() {
  rows_.overlay().forget_marks();
  rows_.records().forget_marks();
  save_to(&command_began_);
}

void Tick::record_for_feeds(bool by_command) {
  assert(lock_.is_exclusive());
  const FeedRecorder& recorder = shared_.feeds.recorder();
  if (recorder.record == nullptr)
    return fail(Status::invalid_argument("this program can't record the change for a feed"));
  // The command has had its effects, so it can't run again after a miss or with a spool.
  const TickRows::UseDisk disk(rows_);
  long_command_.allow_other_write();
  recorder.record(*this, by_command);
}

// An append is no change and no lookup of the command that happens to cause it.
void Tick::append_to_feeds() {
  assert(lock_.is_exclusive());
  const TickRows::UseDisk disk(rows_);
  const bool may_spool = long_command_.may_spool();
  long_command_.allow_other_write();
  const uint64_t key_changes = key_changes_;
  const Lookups lookups = lookups_;
  shared_.feeds.recorder().append(*this);
  key_changes_ = key_changes;
  lookups_ = lookups;
  if (may_spool) long_command_.offer_spool();
}

// No change is committed without its entries.
Status Tick::finish_feeds() {
  if (!feeds_.has_notes() && !feeds_.has_entries()) return {};
  rows_.begin_command(ReadTier::kDisk);
  long_command_.begin_command();
  if (feeds_.has_notes()) record_for_feeds(/*by_command=*/false);
  if (feeds_.has_entries() && error().ok()) append_to_feeds();
  Status finished = error();
  if (!finished.ok()) {
    commit_.forget_writes();
    key_changes() = {};
  }
  return finished;
}

Status Tick::commit() {
  // A command may commit its tick, which has the writes of other requests too. No budget may stop that.
  const RequestBudget::Scope no_request(nullptr);
  const TickRows::Charging unpaid(rows_, nullptr);
  end_shared();
  expired_.clear();
  const Status finished = finish_feeds();
  feeds_.clear();
  const bool writes = lock_.is_exclusive() && has_writes();
  const Result<bool> logged = writes ? commit_.write() : false;
  log_end_ = writes && logged.ok() ? commit_.log_end() : 0;
  if (!key_changes().empty()) {
    if (!writes) {
      const CommitView view(this, store_);
      shared_.listeners.for_each([&](CommitListener& listener) { listener.committed(view, true); });
    }
    key_changes() = {};
  }
  key_changes().are_named = false;
  save_to(&command_began_);
  lock_.release();
  if (logged.ok() && *logged) {
    shared_.listeners.for_each([](CommitListener& listener) { listener.log_moved(); });
  }
  return finished.ok() ? logged.status() : finished;
}

uint64_t Tick::key_count(uint16_t db) { return counts_of(db).keys; }

uint64_t Tick::expiring_count(uint16_t db) { return counts_of(db).expiring; }

// False: the command has failed. A snapshot has the records as they were before.
inline bool Tick::is_readable() {
  if (shared_.records == RecordsState::kLoaded || rows_.is_frozen()) [[likely]]
    return true;
  const Status readable = shared_.check_readable();
  if (!readable.ok()) rows_.fail(readable);
  return readable.ok();
}

DatabaseCounts Tick::counts_of(uint16_t db) {
  if (!is_readable()) return {};
  if (has_writes()) rows_.note_uncommitted();
  counts_.update();
  return counts_.of(databases_.physical(db));
}

std::optional<RowView> Tick::get(uint16_t db, std::string_view key) {
  if (const FeedTable::Entry* const feed = feeds_.named(db, key)) [[unlikely]] {
    if (feeds_.has_entries()) append_to_feeds();
    // A spool locks the feed's name and not its stream, so only clients wait, and entries still come.
    const std::optional<RowView> head = get(kLibraryDb, feed->stream_key);
    return lock_.is_held() && !key_locks_.allows(key) ? std::nullopt : head;
  }
  if (rows_.is_frozen()) return get_frozen(db, key);
  if (lock_.is_held()) return get_once(db, key);
  // Without the lock, the row, the mapping and the flush stamps aren't of one moment by themselves.
  while (true) {
    const uint64_t epoch = shared_.databases.epoch.load();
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

std::optional<RowView> Tick::get_frozen(uint16_t db, std::string_view key) {
  if (!key_locks_.allows_in_snapshot(key)) return std::nullopt;
  const std::optional<RowView> row = get_once(db, key);
  if (SpoolWriter* const spool = long_command_.spool())
    spool->note_read(db, key, row ? rows_.located().row : RowRef());
  return row;
}

void Tick::note_use(const RowPlace& at, bool is_live) {
  if (!touching_ || std::exchange(last_touched_, at.hash) == at.hash) return;
  KeyUses& uses = *shared_.uses;
  if (is_live) return uses.touch(at.hash, now_ms());
  // A key that is made here inherits nothing from an earlier one of its name.
  if (lock_.is_exclusive() && uses.follows_writes() && rows_.ok()) uses.forget(at.hash);
}

void Tick::note_overwrite(const RowPlace& at) {
  if (!touching_ || !shared_.uses->follows_writes()) return;
  if (!at.row) return note_use(at, false);
  const Result<RowView> row = decode_row(at.row->value());
  note_use(at, row.ok() && store_.live(*row, at.db, at.row_key));
}

std::optional<RowView> Tick::get_once(uint16_t db, std::string_view key) {
  RowPlace& at = store_.locate(db, key);
  if (!is_readable()) return std::nullopt;
  // Without the lock it gets no further than a head, and only a value with a head has a spool.
  if (lock_.is_held() && !key_locks_.allows(key)) return std::nullopt;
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
  if (!lock_.is_held() && has_parts(*row) && !rows_.is_frozen()) {
    begin_shared();  // a head and its parts must be of one moment
    return get_once(db, key);
  }
  if (row->expires_at_ms != 0 && !lock_.is_held() && !rows_.is_frozen() && expiry_.is_in_doubt(*row)) {
    begin_shared();  // a row and its record in the expiry index must be of one moment
    const std::optional<RowView> locked = get_once(db, key);
    if (!locked || !has_parts(*locked)) end_shared();
    return locked;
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
  return lock_.is_exclusive() ? shared_.versions.highest() : shared_.versions.committed();
}

HlcStamp Tick::watch_stamp() const {
  // Not latest_stamp(): writes stay below a stamp that is too far ahead to be followed.
  return lock_.is_exclusive() ? shared_.versions.last() : shared_.versions.committed_last();
}

Result<std::optional<ScanPosition>> Tick::scan(uint16_t db, ScanPosition from, uint64_t budget,
                                               const Visitor& visit, uint16_t end_slot) {
  if (has_writes()) rows_.note_uncommitted();
  const uint16_t physical_db = databases_.physical(db);
  const TickRows::UseDisk disk(rows_);
  // During an overrun, a row and its record in the expiry index must be of one moment.
  const bool shared = !lock_.is_held() && shared_.expiry.overrun_ms.load() != 0;
  if (shared) begin_shared();
  Result<std::optional<ScanPosition>> next =
      is_readable() ? scan_on(physical_db, from, budget, visit, end_slot) : error();
  if (shared) end_shared();
  // An install may have begun before the walk did.
  return next.ok() && !is_readable() ? error() : next;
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
  RequestBudget& request = RequestBudget::current();
  for (uint64_t passed = 0; walk.valid(); walk.next(), ++passed) {
    constexpr uint64_t kRowSteps = 8;
    const std::string_view row_key = walk.row_key();
    request.add_stored_input(XXH3_64bits(row_key.data(), row_key.size()),
                             RequestBudget::kInputBytesPerItem + row_key.size());
    if (!request.take_steps(kRowSteps)) return request.status();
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

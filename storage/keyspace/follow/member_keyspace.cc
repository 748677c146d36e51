#include "storage/keyspace/follow/member_keyspace.h"

#include <algorithm>
#include <cassert>
#include <mutex>
#include <string>
#include <vector>

#include "storage/keyspace/follow/replay_watch.h"
#include "storage/keyspace/follow/replayed_changes.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/stored_state.h"

namespace syntropy {
namespace {

// While it lives, readers without the keyspace's lock wait (Tick::get()).
class OddEpoch {
 public:
  explicit OddEpoch(CommittedDatabases& databases) : epoch_(databases.epoch) { ++epoch_; }
  ~OddEpoch() { ++epoch_; }
  OddEpoch(const OddEpoch&) = delete;
  OddEpoch& operator=(const OddEpoch&) = delete;

 private:
  std::atomic<uint64_t>& epoch_;
};

Status only_for_followers() { return Status::unavailable("this node is not a replica"); }

}  // namespace

MemberKeyspace::MemberKeyspace(Keyspace& keyspace)
    : shared_(keyspace.shared()),
      log_(*keyspace.engine().log()),
      watch_(std::make_unique<ReplayWatch>(shared_)) {}

Result<std::unique_ptr<MemberKeyspace>> MemberKeyspace::open(Keyspace& keyspace) {
  assert(keyspace.engine().log() != nullptr);
  std::unique_ptr<MemberKeyspace> member(new MemberKeyspace(keyspace));
  member->check_role();
  DroppedKeys& dropped = member->shared_.purge.dropped_keys();
  dropped.begin(member->shared_.versions.last());
  if (!keyspace.is_follower()) return member;
  dropped.set_own_writes_from(DroppedKeys::kNoOwnWrites);
  if (Status listens = member->listen(true); !listens.ok()) return listens;
  return member;
}

MemberKeyspace::~MemberKeyspace() { (void)listen(false); }

// A leader's writes should not pay for a listener that has nothing to do.
Status MemberKeyspace::listen(bool listens) {
  if (listens == is_listening_) return {};
  Status changed;
  if (listens) {
    changed = log_.add_listener(watch_.get(), /*replays=*/false);
  } else {
    log_.remove_listener(watch_.get());
  }
  if (changed.ok()) is_listening_ = listens;
  return changed;
}

void MemberKeyspace::check_role() const {
  assert(shared_.is_follower == (log_.state().role == LogRole::kFollower));
  assert(!shared_.is_follower || !shared_.writer.is_writer());
}

LogState MemberKeyspace::state() const {
  LogState state = log_.state();
  // The log may be committed further by now than `state` says.
  const uint64_t settled = std::min(shared_.unsettled.settled_offset(), state.committed);
  state.min_truncation = std::max(state.min_truncation, settled);
  return state;
}

Status MemberKeyspace::lead(const LineageId& id, HlcStamp known_clock) {
  const std::scoped_lock lock(shared_.lock);
  const bool was_follower = shared_.is_follower;
  // The rest of the log is replayed as always, so the cache stays warm and listeners miss nothing.
  if (was_follower) {
    if (Status listens = listen(true); !listens.ok()) return listens;
    watch_->begin();
  }
  Status led = log_.lead(id);
  if (was_follower) (void)watch_->end();  // all is loaded below, or by the next call
  const OddEpoch odd(shared_.databases);
  if (led.ok()) led = begin_writing(id, known_clock);
  if (!led.ok() && log_.state().role != LogRole::kAlone) (void)stop_writing();
  check_role();
  return led;
}

Status MemberKeyspace::begin_writing(const LineageId& id, HlcStamp known_clock) {
  (void)listen(false);
  if (shared_.records != RecordsState::kLoaded) shared_.cache.clear();
  shared_.member_log = &log_;
  shared_.is_follower = false;
  if (Status loaded = load_state(shared_); !loaded.ok()) return loaded;
  shared_.versions.advance_past_last_writer(known_clock);
  // No reply may tell of the records until this lineage has a committed offset.
  shared_.writer.begin_writing(id, log_.state().end);
  shared_.site_log.begin_lineage(id);
  shared_.versions.set_committed_last(shared_.versions.last());
  shared_.purge.dropped_keys().set_own_writes_from(shared_.versions.last());
  return {};
}

Status MemberKeyspace::follow() {
  if (shared_.is_follower) return {};
  const std::scoped_lock lock(shared_.lock);
  const OddEpoch odd(shared_.databases);
  const Status stopped = stop_writing();
  check_role();
  return stopped;
}

Status MemberKeyspace::stop_writing() {
  const Status follows = log_.follow();
  if (log_.state().role != LogRole::kFollower) return follows;
  shared_.writer.stop_writing();
  shared_.member_log = &log_;
  shared_.is_follower = true;
  shared_.site_log.begin_lineage({});
  shared_.purge.dropped_keys().set_own_writes_from(DroppedKeys::kNoOwnWrites);
  // The next leader may take the chunks of an open spool for garbage.
  shared_.spools->spoil_open();
  // A writer's cache shares blocks with the engine, and believes to know which rows are absent.
  shared_.cache.clear();
  const Status loaded = load_state(shared_);
  const Status listens = listen(true);
  if (!follows.ok()) return follows;
  return loaded.ok() ? listens : loaded;
}

// The records have changed in ways that nobody has named.
Status MemberKeyspace::reload() {
  assert(shared_.databases.epoch % 2 != 0);
  shared_.cache.clear();
  const Status loaded = load_state(shared_);
  publish_changed_names(shared_, {}, /*rearranges=*/true);
  return loaded;
}

template <class Replay>
Status MemberKeyspace::replay(const Replay& call) {
  if (!shared_.is_follower) return only_for_followers();
  if (Status listens = listen(true); !listens.ok()) return listens;
  // A follower that catches up takes the lock again at once, and would keep its readers out.
  shared_.lock.lock_after_waiters();
  const std::scoped_lock lock(std::adopt_lock, shared_.lock);
  if (shared_.records == RecordsState::kUnloaded) {
    const OddEpoch odd(shared_.databases);
    if (Status loaded = reload(); !loaded.ok()) return loaded;
  }
  watch_->begin();
  const Status replayed = call();
  const Status loaded = watch_->end();
  return replayed.ok() ? loaded : replayed;
}

Result<CommitLog::Applied> MemberKeyspace::apply(uint64_t max_bytes) {
  Result<CommitLog::Applied> applied = CommitLog::Applied::kAll;
  const Status done = replay([&] { return (applied = log_.apply(max_bytes)).status(); });
  return done.ok() ? applied : done;
}

Status MemberKeyspace::apply_uncommitted() {
  return replay([this] { return log_.apply_uncommitted(); });
}

Status MemberKeyspace::truncate(uint64_t offset) {
  if (!shared_.is_follower) return only_for_followers();
  const std::scoped_lock lock(shared_.lock);
  // Readers have seen nothing of what goes.
  if (offset >= log_.state().applied) return log_.truncate(offset);
  if (!shared_.unsettled.take_back_beyond(offset)) {
    return Status::invalid_argument("the log can't be cut at " + std::to_string(offset) +
                                    ": compaction may have dropped rows that died later");
  }
  const OddEpoch odd(shared_.databases);
  const Status truncated = log_.truncate(offset);
  const Status loaded = reload();
  return truncated.ok() ? loaded : truncated;
}

Status MemberKeyspace::begin_install() {
  if (!shared_.is_follower) return only_for_followers();
  const std::scoped_lock lock(shared_.lock);
  if (shared_.records == RecordsState::kInstalling) return {};
  const OddEpoch odd(shared_.databases);
  const Status begun = log_.begin_install();
  if (!log_.state().is_installing) return begun;
  // The new records may be those of a log in which these flushes and drains have never happened.
  shared_.unsettled.forget_all();
  const Status loaded = reload();
  return begun.ok() ? loaded : begun;
}

Status MemberKeyspace::write_to_tables(std::span<const TableRecord> records) {
  if (!shared_.is_follower) return only_for_followers();
  if (shared_.records == RecordsState::kInstalling) return log_.write_to_tables(records);
  std::vector<CommitChange> changes;
  changes.reserve(records.size());
  for (const TableRecord& record : records)
    changes.push_back({.key = record.key, .erases = !record.value});
  const std::scoped_lock lock(shared_.lock);
  watch_->begin();
  watch_->begin_changes(changes);
  const Status written = log_.write_to_tables(records);
  const Status loaded = watch_->end();
  return written.ok() ? loaded : written;
}

Status MemberKeyspace::finish_install(const History& history, uint64_t offset, uint64_t committed) {
  if (!shared_.is_follower) return only_for_followers();
  const std::scoped_lock lock(shared_.lock);
  const OddEpoch odd(shared_.databases);
  const Status finished = log_.finish_install(history, offset, committed);
  const Status loaded = reload();
  shared_.purge.dropped_keys().begin(shared_.versions.last());
  return finished.ok() ? loaded : finished;
}

}  // namespace syntropy

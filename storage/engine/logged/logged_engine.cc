#include "storage/engine/logged/logged_engine.h"

#include <algorithm>
#include <cassert>
#include <string>
#include <utility>

#include "storage/base/random.h"
#include "storage/base/thread_role.h"
#include "storage/engine/logged/logged_batch.h"

namespace syntropy {
namespace {

// The thread sorts new keys whenever there are so many, so that no reader has to sort more.
constexpr size_t kSortInterval = size_t{1} << 15;
// A start writes back at once what takes no more memory than this. More would delay it.
constexpr size_t kMaxBytesWrittenAtStart = size_t{16} << 20;
// A start or a promotion that replays more than this, and than four buffers, writes back as it goes.
constexpr uint64_t kMaxReplayedBytes = uint64_t{256} << 20;

// A node is quiet if it logs less than so many bytes in so long. Its log is then written back, unless
// it is below a share of the buffer: a slow trickle of writes would make many tiny table files.
constexpr uint64_t kQuietLogBytes = uint64_t{64} << 10;
constexpr uint64_t kQuietMs = 20'000;
constexpr uint64_t kQuietBufferShare = 16;

}  // namespace

// --- start and end -------------------------------------------------------------------------------

LoggedEngine::LoggedEngine(std::shared_ptr<Engine> tables, std::shared_ptr<SegmentFiles> files,
                           const LoggedEngineOptions& options, const LogCheckpoint& checkpoint)
    : tables_(std::move(tables)),
      files_(std::move(files)),
      options_(options),
      checkpointer_(*tables_, log_, dirty_, listeners_, options.buffer_bytes, checkpoint),
      is_installing_(checkpoint.is_installing) {
  log_.index().set_backlog_bytes(options.backlog_bytes);
}

Result<std::unique_ptr<LoggedEngine>> LoggedEngine::open(std::shared_ptr<Engine> tables,
                                                         std::shared_ptr<SegmentFiles> files,
                                                         const LoggedEngineOptions& options) {
  Result<FoundLog> found = find_log(*tables, *files, options.on_damage);
  if (!found.ok()) return found.status();
  std::optional<LogSurvey> survey;
  if (const std::optional<EndedLog> ended = std::move(found->ended)) {
    survey = ended->survey;
    Status done = accept_damage(*tables, *survey, options.on_damage);
    if (done.ok())
      done = write_back_ended_log(*tables, *files, *ended, found->checkpoint, options.buffer_bytes);
    if (!done.ok()) return done;
  }
  std::unique_ptr<LoggedEngine> engine(
      new LoggedEngine(std::move(tables), std::move(files), options, found->checkpoint));
  const Result<LogSurvey> loaded = engine->log_.load(found->checkpoint);
  if (!loaded.ok()) return loaded.status();
  engine->survey_ = survey.value_or(*loaded);
  Status done = accept_damage(*engine->tables_, *loaded, options.on_damage);
  if (done.ok()) done = engine->start();
  const bool salvages = options.on_damage == LogDamagePolicy::kKeepAll;
  if (done.ok())
    done = engine->own_.open(*engine,
                             salvages ? OwnRecords::Mode::kSalvage : OwnRecords::Mode::kStrict);
  if (!done.ok()) return done;
  return engine;
}

Status LoggedEngine::start() {
  is_read_only_ = false;
  Status done = log_.open();
  if (done.ok()) done = options_.is_member ? start_as_follower() : start_alone();
  if (!done.ok()) return done;
  writer_.note_synced(active_.sequence());
  // On a full disk the node may still start, and serve reads.
  if (options_.background && !awaits_listener_ && checkpointer_.bytes() <= kMaxBytesWrittenAtStart)
    (void)degrade(write_back_frozen());
  log_.remove_obsolete(checkpointer_.checkpoint().first_file);
  dirty_.free_retired();
  active_.set_purge(options_.purge.get());
  if (options_.purge != nullptr) options_.purge->watch(&dirty_);
  if (!options_.background) return {};
  has_work_ = true;
  thread_ = std::thread([this] {
    name_this_thread("write-back");
    give_way_on_wakeups();
    run();
  });
  return {};
}

Status LoggedEngine::start_alone() {
  Status done = is_installing_ ? end_install({}, log_.end(), log_.end()) : replay_up_to(log_.end());
  replayer_.release();
  const uint64_t file = log_.next_file();
  SeededRandom of_log(log_.end() ^ file << 40);
  if (done.ok())
    done = switch_segment(options_.lineage ? options_.lineage : LineageId::random(of_log));
  if (!done.ok() || has_frozen() || checkpointer_.checkpoint().last_file >= file) return done;
  // No write-back is going to say soon that the file exists. Without that, a start would not miss it.
  LogCheckpoint checkpoint = checkpointer_.checkpoint();
  checkpoint.last_file = file;
  (void)degrade(checkpointer_.store(std::move(checkpoint)));
  return {};
}

LogReplayer::Room LoggedEngine::room_for_long_replay() const {
  return {.bytes = std::max(kMaxReplayedBytes, 4 * options_.buffer_bytes)};
}

Status LoggedEngine::start_as_follower() {
  log_.share();
  role_ = LogRole::kFollower;
  // Readers would otherwise see the part of a write-back that the tables have.
  Status done = replay_up_to(std::min(checkpointer_.min_truncation(), log_.end()));
  // The rest may be gigabytes, for which apply() is called.
  if (done.ok())
    done = replayer_.replay(log_.committed(), UINT64_MAX, room_for_long_replay()).status();
  const std::optional<SegmentSpan> newest = log_.index().last_from(log_.end());
  if (newest && !checkpointer_.has_taken(newest->begin)) append_check_.reset(newest->begin);
  return done;
}

Result<std::unique_ptr<LoggedEngine>> LoggedEngine::open_read_only(
    std::shared_ptr<Engine> tables, std::shared_ptr<SegmentFiles> files) {
  const Result<FoundLog> found = find_log(*tables, *files, LogDamagePolicy::kRefuse);
  if (!found.ok()) return found.status();
  std::unique_ptr<LoggedEngine> engine(new LoggedEngine(std::move(tables), std::move(files),
                                                        {.background = false}, found->checkpoint));
  const Result<LogSurvey> loaded = engine->log_.load(found->checkpoint);
  if (!loaded.ok()) return loaded.status();
  engine->survey_ = *loaded;
  if (const std::optional<EndedLog>& ended = found->ended) {
    engine->survey_ = ended->survey;
    for (const std::shared_ptr<DirtyTable>& table : ended->segments)
      engine->dirty_.push(table, engine->active_.next_sequence());
  }
  const Status replayed = engine->replayer_.replay(engine->log_.end(), UINT64_MAX, {}).status();
  if (!replayed.ok()) return replayed;
  engine->replayer_.release();
  (void)engine->own_.open(*engine, OwnRecords::Mode::kReadOnly);
  return engine;
}

LoggedEngine::~LoggedEngine() {
  {
    const std::lock_guard lock(wake_mutex_);
    is_stopping_ = true;
  }
  work_wanted_.notify_all();
  if (thread_.joinable()) thread_.join();
  if (options_.purge != nullptr) options_.purge->watch(nullptr);
}

Status LoggedEngine::close() {
  const std::lock_guard work(work_mutex_);
  Status done = health();
  {
    const std::scoped_lock lock(segment_mutex_, write_mutex_);
    if (is_read_only_ || is_closed_.exchange(true)) return {};
    // A member keeps its newest segment, because its leader's log may go on with it.
    if (done.ok() && role_ == LogRole::kAlone)
      active_.freeze(std::make_shared<DirtyTable>(), log_.next_file(), checkpoint_without_log());
  }
  if (done.ok() && role_ != LogRole::kAlone) done = sync_committed();
  if (done.ok()) done = degrade(write_back_frozen());
  dirty_.free_retired();
  if (done.ok()) done = own_.update_anchor();
  if (done.ok()) done = tables_->close();
  if (done.ok() && role_ == LogRole::kAlone) log_.close();
  return done;
}

// --- figures -------------------------------------------------------------------------------------

std::vector<uint64_t> LoggedEngine::sizes(const std::vector<std::string>& bounds) const {
  std::vector<uint64_t> sizes = tables_->sizes(bounds);
  dirty_.add_sizes(bounds, sizes);
  return sizes;
}

EngineStats LoggedEngine::stats() const {
  EngineStats stats = tables_->stats();
  const uint64_t dirty_bytes = dirty_.bytes();
  stats.memtable_bytes += dirty_bytes;
  stats.write_stalled = stats.write_stalled || backlog_ > 0 ||
                        (has_frozen() && writer_.fill() >= WritePacer::kPacedFill);
  stats.recoveries = recoveries_;
  stats.dropped_tail = stats.dropped_tail || survey_.lost_tail || survey_.damaged_tail;
  stats.has_damaged_log = has_damage(survey_);
  const auto add = [&stats](const char* name, uint64_t value) {
    stats.more.emplace_back(name, std::to_string(value));
  };
  add("dirty_bytes", dirty_bytes);
  add("dirty_chained_bytes", writer_.chained_bytes());
  add("log_kept_bytes", log_.end() - std::min(log_.index().begin(), log_.end()));
  add("log_segment_bytes", writer_.segment_bytes());
  add("log_written_bytes", logged_bytes_);
  add("unapplied_chains", checkpointer_.unapplied_chains());
  add("write_back_in_progress", has_frozen() ? 1 : 0);
  add("write_backs", checkpointer_.write_backs());
  add("write_delay_us", delayed_us_);
  return stats;
}

// --- writing -------------------------------------------------------------------------------------

std::unique_ptr<EngineBatch> LoggedEngine::new_batch() { return std::make_unique<LoggedBatch>(); }

Status LoggedEngine::check_open() const {
  if (is_read_only_ || is_closed_) return Status::unavailable("the store is not open for writes");
  return {};
}

Status LoggedEngine::check_writer() const {
  if (role_ == LogRole::kFollower) return Status::unavailable("the store follows another one");
  return check_open();
}

// A leader that waited for its replicas here would hold the locks that it needs to step down.
Status LoggedEngine::check_room() const {
  if (writer_.fill() < 2 || !checkpointer_.waits_for_commit()) return {};
  if (writer_.fill() * static_cast<double>(writer_.buffer_bytes()) <
      static_cast<double>(options_.max_waiting_bytes))
    return {};
  return Status::unavailable("too many writes wait for the replicas");
}

Status LoggedEngine::write(EngineBatch& given) {
  auto& batch = static_cast<LoggedBatch&>(given);
  if (batch.is_too_large()) return Status::invalid_argument("a key or value has 4 GiB or more");
  WritePacer::Duration delay{};
  bool has_work = false;
  {
    const std::lock_guard lock(write_mutex_);
    if (Status may = check_writer(); !may.ok()) return may;
    if (Status healthy = health(); !healthy.ok() || batch.empty()) return healthy;
    if (Status room = check_room(); !room.ok()) return room;
    // Every follower would refuse the commit, for ever.
    if (role_ == LogRole::kLeader && batch.names_engine_record())
      return Status::invalid_argument("a commit cannot change a record of the engine");
    const size_t entries_before = active_.table()->entries();
    const double fill_before = writer_.fill();
    const uint64_t end_before = log_.end();
    (void)degrade(writer_.commit(batch));
    logged_bytes_ += log_.end() - end_before;
    delay = pacer_.delay(
        {writer_.fill(), writer_.fill() - fill_before, checkpointer_.has_work(), backlog_});
    has_work = (is_write_back_due() && (!has_frozen() || awaits_listener_)) ||
               entries_before / kSortInterval != active_.table()->entries() / kSortInterval;
  }
  if (has_work) wake();
  after_write(delay);
  return {};
}

// The writer has had its turn. It pays for the room that it took, so that the next one finds some.
void LoggedEngine::after_write(WritePacer::Duration delay) {
  const auto may_go_on = [this] { return writer_.fill() < 1 || checkpointer_.waits_for_commit(); };
  if (!options_.background) {
    const std::lock_guard work(work_mutex_);
    while (step_if_due().ok() && !may_go_on()) {
    }
    dirty_.free_retired();
    return;
  }
  if (delay == WritePacer::Duration::zero() && writer_.fill() < 1) return;
  const auto began = std::chrono::steady_clock::now();
  std::unique_lock lock(wake_mutex_);
  room_made_.wait_for(lock, delay, [this] { return is_degraded_.load(); });
  room_made_.wait(lock, [&] { return may_go_on() || is_degraded_; });
  const auto waited = std::chrono::steady_clock::now() - began;
  delayed_us_ += static_cast<uint64_t>(waited / std::chrono::microseconds(1));
}

Status LoggedEngine::sync() {
  if (Status healthy = health(); !healthy.ok() || is_read_only_) return healthy;
  // A commit gets its number after it is appended.
  const uint64_t sequence = active_.sequence();
  const Status synced = degrade(log_.sync());
  if (synced.ok()) writer_.note_synced(sequence);
  return synced;
}

Status LoggedEngine::write_own(std::span<const OwnChange> changes) {
  const Status written = own_.write(changes);
  return is_read_only_ ? written : degrade(written);
}

// --- failure -------------------------------------------------------------------------------------

Status LoggedEngine::health() const {
  if (!is_degraded_.load(std::memory_order_acquire)) return tables_->health();
  const std::lock_guard lock(wake_mutex_);
  return failure_;
}

// Returns `cause`. If that is an error, the engine is degraded.
Status LoggedEngine::degrade(const Status& cause) {
  if (cause.ok()) return cause;
  const std::lock_guard lock(wake_mutex_);
  if (failure_.ok()) failure_ = cause;
  is_degraded_ = true;
  room_made_.notify_all();
  return cause;
}

Status LoggedEngine::recover() {
  const std::lock_guard work(work_mutex_);
  if (degrade(health()).ok() || is_read_only_) return {};
  // No commit is under way after this, and no further one begins.
  std::unique_lock(write_mutex_).unlock();
  Status done = tables_->recover();
  if (done.ok()) done = checkpointer_.recover();
  if (done.ok() && !log_.health().ok()) {
    const std::scoped_lock lock(segment_mutex_, write_mutex_);
    done = log_.is_shared() ? log_.rewrite() : writer_.restart_log();
  }
  if (done.ok()) done = log_.sync();
  // Otherwise frozen tables would pile up on a disk that takes the log and refuses the tables.
  if (done.ok()) done = write_back_frozen();
  if (done.ok() && role_ != LogRole::kFollower) {
    const std::lock_guard segment(segment_mutex_);
    done = log_.prepare_segment();
  }
  if (!done.ok()) return done;
  ++recoveries_;
  {
    const std::lock_guard lock(wake_mutex_);
    failure_ = Status();
    is_degraded_ = false;
  }
  wake();
  return {};
}

// --- write-back ----------------------------------------------------------------------------------

// The write-back thread may have work, and writers may have room.
void LoggedEngine::wake() {
  const std::lock_guard lock(wake_mutex_);
  has_work_ = true;
  work_wanted_.notify_one();
  room_made_.notify_all();
}

void LoggedEngine::run() {
  while (true) {
    {
      std::unique_lock lock(wake_mutex_);
      work_wanted_.wait(lock, [this] { return has_work_ || is_stopping_; });
      if (is_stopping_) return;
      has_work_ = false;
    }
    dirty_.free_retired();
    const std::shared_ptr<DirtyTable> active = dirty_.tables().front();
    if (active->entries() >= kSortInterval && !has_frozen()) (void)active->runs({}, {});
    const std::lock_guard work(work_mutex_);
    checkpointer_.remove_obsolete_files();
    if (step_if_due().ok() && may_step()) wake();
  }
}

Status LoggedEngine::step_if_due() {
  if (Status healthy = health(); !healthy.ok()) return degrade(healthy);
  // Writers must not wait for a listener that may never come.
  if (is_write_back_due()) awaits_listener_ = false;
  if (has_frozen()) return may_step() ? degrade(step_write_back()) : Status();
  bool is_quiet = false;
  {
    const std::lock_guard lock(wake_mutex_);
    is_quiet = std::exchange(is_quiet_, false);
  }
  const std::lock_guard segment(segment_mutex_);
  // A follower has no fill, because its leader ends the segments.
  const bool is_due = is_write_back_due() || (is_quiet && writer_.segment_bytes() != 0);
  return is_due && !is_closed_ ? degrade(switch_segment()) : Status();
}

// `lineage` none: the present one goes on.
Status LoggedEngine::switch_segment(const LineageId& lineage) {
  assert(lineage || role_ != LogRole::kFollower);
  if (Status made = log_.prepare_segment(); !made.ok()) return made;
  // After a full segment, the next one is likely to fill as well. Writers needn't wait while its table
  // grows, nor for the sync that makes the file behind it.
  const bool is_full = is_write_back_due();
  auto next = std::make_shared<DirtyTable>(is_full ? dirty_.tables().front()->entries() : 0);
  {
    const std::lock_guard lock(write_mutex_);
    if (Status healthy = log_.health(); !healthy.ok()) return healthy;
    pacer_.set_write_back_buffers(checkpointer_.buffers_of(*active_.table()));
    (void)degrade(writer_.begin_segment(std::move(next), lineage));
  }
  wake();
  return is_full ? log_.prepare_segment() : Status();
}

Status LoggedEngine::step_write_back() {
  const auto began = write_back_began_.value_or(std::chrono::steady_clock::now());
  write_back_began_ = began;
  // The next write-back begins with a sync of the active segment.
  if (checkpointer_.syncs_next() && writer_.fill() >= WritePacer::kPacedFill) log_.prepare_sync();
  Result<std::shared_ptr<DirtyTable>> written = checkpointer_.step();
  if (!written.ok() || *written == nullptr) return written.status();
  write_back_began_.reset();
  if (std::exchange(*written, nullptr)->whole_bytes() >= writer_.buffer_bytes() / 2) {
    const std::lock_guard lock(write_mutex_);
    pacer_.set_write_back_time(std::chrono::steady_clock::now() - began);
  }
  if (options_.compaction_backlog) backlog_ = options_.compaction_backlog();
  wake();  // to free the table, and maybe to freeze the next one
  return {};
}

// As far as they are committed.
Status LoggedEngine::write_back_frozen() {
  Status done;
  while (done.ok() && checkpointer_.has_work()) done = step_write_back();
  return done;
}

Status LoggedEngine::write_back_all() {
  if (is_read_only_) return check_open();
  Status done = health();
  if (done.ok()) done = write_back_frozen();
  if (done.ok()) {
    const std::lock_guard segment(segment_mutex_);
    if (writer_.segment_bytes() != 0 && !is_closed_) done = switch_segment();
  }
  if (done.ok()) done = write_back_frozen();
  if (done.ok() && unsynced_table_bytes_.exchange(0) != 0) done = tables_->sync();
  dirty_.free_retired();
  return degrade(done);
}

Status LoggedEngine::flush() {
  const std::lock_guard work(work_mutex_);
  return write_back_all();
}

void LoggedEngine::tend(uint64_t now_ms) {
  tables_->tend(now_ms);
  writer_.set_has_damage(!tables_->damaged_files().empty());
  if (options_.compaction_backlog) backlog_ = options_.compaction_backlog();
  const std::lock_guard lock(wake_mutex_);
  const uint64_t logged_bytes = logged_bytes_;
  if (logged_bytes - logged_bytes_then_ >= kQuietLogBytes || quiet_since_ms_ == 0) {
    logged_bytes_then_ = logged_bytes;
    quiet_since_ms_ = now_ms;
  }
  is_quiet_ = now_ms - quiet_since_ms_ >= kQuietMs &&
              writer_.fill() * static_cast<double>(kQuietBufferShare) >= 1;
  has_work_ = true;  // snapshots may have released a table
  work_wanted_.notify_one();
}

// --- the tables' files ---------------------------------------------------------------------------

// Write-backs go on meanwhile, so the copy of the tables may hold a part of one. It gets the segments
// that complete it.
Status LoggedEngine::checkpoint(const std::string& dir) {
  std::unique_lock work(work_mutex_);
  if (const Status written = write_back_all(); !written.ok()) return written;
  const uint64_t first_file = checkpointer_.checkpoint().first_file;
  const uint64_t truncations = truncations_;
  const std::unique_ptr<LogHold> held = hold(checkpointer_.written_back(), UINT64_MAX);
  work.unlock();
  Status done = tables_->checkpoint(dir);
  if (done.ok()) done = own_.copy_to(dir);
  if (!done.ok()) return done;
  const Result<std::vector<uint64_t>> files = files_->list();
  if (!files.ok()) return files.status();
  // The copy ends where the log ends now. A read beyond that could miss one append, and see the next one.
  const std::vector<SegmentSpan> segments = log_.index().segments_after(0);
  for (const uint64_t file : *files) {
    const auto segment = std::ranges::find(segments, file, &SegmentSpan::file);
    const uint64_t bytes = segment != segments.end() ? segment->end - segment->begin : 0;
    if (done.ok() && file >= first_file) done = files_->copy(file, bytes, dir);
  }
  if (truncations_ != truncations || is_installing_)
    return Status::unavailable("the replica has cut its log during the snapshot; try again");
  return done;
}

Status LoggedEngine::compact(std::string_view lower, std::string_view upper,
                             std::atomic<bool>* cancelled) {
  const Status written = flush();
  return written.ok() ? tables_->compact(lower, upper, cancelled) : written;
}

Status LoggedEngine::replace_damaged(const DamagedFile& file, std::atomic<bool>* cancelled) {
  const Status written = flush();
  return written.ok() ? tables_->replace_damaged(file, cancelled) : written;
}

// --- every role ----------------------------------------------------------------------------------

// The offsets are read one after the other, the lowest first, and a truncation may come between.
LogState LoggedEngine::state() const {
  LogState state{.role = role_,
                 .begin = log_.index().begin(),
                 .written_back = checkpointer_.written_back(),
                 .min_truncation = checkpointer_.min_truncation(),
                 .applied = active_.applied(),
                 .committed = log_.committed(),
                 .synced = log_.synced(),
                 .end = log_.end(),
                 .is_installing = is_installing_};
  for (uint64_t* const offset : {&state.begin, &state.written_back, &state.min_truncation,
                                 &state.applied, &state.committed, &state.synced}) {
    *offset = state.is_installing ? state.end : std::min(*offset, state.end);
  }
  if (state.role == LogRole::kAlone) state.committed = state.end;
  return state;
}

std::optional<uint64_t> LoggedEngine::segment_of(uint64_t offset) const {
  if (const std::optional<SegmentSpan> segment = log_.index().last_from(offset))
    return segment->begin;
  return offset == log_.index().begin() ? std::optional(offset) : std::nullopt;
}

Status LoggedEngine::add_listener(LogListener* listener, bool replays) {
  const std::scoped_lock lock(work_mutex_, write_mutex_);
  if (replays && !is_installing_) {
    const Status told =
        replayer_.repeat(checkpointer_.written_back(), active_.applied(), {&listener, 1});
    if (!told.ok()) return told;
  }
  listeners_.push_back(listener);
  awaits_listener_ = false;
  wake();
  return {};
}

void LoggedEngine::remove_listener(LogListener* listener) {
  const std::scoped_lock lock(work_mutex_, write_mutex_);
  std::erase(listeners_, listener);
}

Status LoggedEngine::write_to_tables(std::span<const TableRecord> records) {
  const std::unique_ptr<EngineBatch> batch = tables_->new_batch();
  {
    // No chain may begin between the test and the write.
    const std::lock_guard lock(write_mutex_);
    if (Status may = check_open(); !may.ok()) return may;
    if (Status healthy = health(); !healthy.ok()) return healthy;
    const bool has_dirty_keys = has_frozen() || active_.table()->entries() != 0;
    for (const auto& [key, value] : records) {
      if (is_engine_record(key))
        return Status::invalid_argument("a record of the engine cannot be replaced");
      const DirtyValue dirty = has_dirty_keys ? dirty_.find(key) : DirtyValue();
      if (!dirty.chains.empty()) return Status::unavailable("the record has a patch chain");
      // A write-back may have stored the dirty value already, and would not do so again. But it skips the
      // erasure of a key that it takes for absent.
      if (dirty.row && (*dirty.row || value)) continue;
      value ? batch->put(key, *value) : batch->erase(key);
    }
    if (Status written = tables_->write(*batch); !written.ok()) return degrade(written);
  }
  // The tables keep their writes in memory until they are synced.
  unsynced_table_bytes_ += batch->bytes() + 1;
  if (unsynced_table_bytes_ < options_.buffer_bytes) return health();
  unsynced_table_bytes_ = 0;
  return degrade(tables_->sync());
}

// --- a writer ------------------------------------------------------------------------------------

Result<LogPoint> LoggedEngine::begin_segment() {
  const std::lock_guard segment(segment_mutex_);
  Status done = check_writer();
  if (done.ok()) done = health();
  if (done.ok() && writer_.segment_bytes() != 0) done = degrade(switch_segment());
  if (!done.ok()) return done;
  const LogPosition now = position();
  return LogPoint{now.history.back().id, segment_of(now.offset).value_or(now.offset)};
}

void LoggedEngine::limit_segments(uint64_t buffer_bytes) {
  writer_.set_buffer_bytes(
      std::min(options_.buffer_bytes, buffer_bytes != 0 ? buffer_bytes : UINT64_MAX));
}

// --- roles ---------------------------------------------------------------------------------------

Status LoggedEngine::lead(const LineageId& id) {
  assert(id);
  const std::lock_guard work(work_mutex_);
  Status done = check_open();
  if (done.ok()) done = sync();
  if (done.ok())
    done = is_installing_ ? end_install({}, log_.end(), log_.end()) : replay_up_to(log_.end());
  if (!done.ok()) return done;
  const std::lock_guard segment(segment_mutex_);
  // The file comes first, so that a failure leaves the role as it is.
  done = degrade(log_.prepare_segment());
  if (done.ok() && role_ == LogRole::kAlone) {
    const std::lock_guard lock(write_mutex_);
    done = sync();
    if (done.ok()) log_.share();
    if (done.ok()) role_ = LogRole::kLeader;
  }
  if (done.ok()) done = degrade(switch_segment(id));
  const std::lock_guard lock(write_mutex_);
  if (position().history.empty() || position().history.back().id != id) {
    if (role_ != LogRole::kAlone) become_follower();
    return done;
  }
  replayer_.release();
  append_check_.reset(std::nullopt);
  role_ = LogRole::kLeader;
  return {};
}

Status LoggedEngine::follow() {
  const std::scoped_lock lock(segment_mutex_, write_mutex_);
  Status done = check_open();
  // What a store has written alone counts as committed, so it must last.
  if (done.ok() && role_ == LogRole::kAlone) done = sync();
  if (done.ok()) become_follower();
  return done;
}

// Also under segment_mutex_.
void LoggedEngine::become_follower() {
  log_.share();
  log_.drop_prepared_segment();
  if (role_.exchange(LogRole::kFollower) == LogRole::kFollower) return;
  append_check_.reset(active_.table()->segment());
  writer_.leave_segment();
  wake();
}

void LoggedEngine::set_committed(uint64_t offset) {
  if (!log_.is_shared()) return;
  log_.set_committed(offset);
  if (checkpointer_.has_work()) wake();
}

Status LoggedEngine::sync_committed() {
  const Status synced = sync();
  if (synced.ok() && !is_read_only_) log_.save_mark();
  return synced;
}

// --- a follower ----------------------------------------------------------------------------------

Status LoggedEngine::check_follower() const {
  if (role_ != LogRole::kFollower) return Status::unavailable("the store follows no other one");
  if (is_installing_) return Status::unavailable("the store is installing a snapshot");
  return check_open();
}

Status LoggedEngine::append(std::string_view commits) {
  const std::lock_guard lock(write_mutex_);
  Status may = check_follower();
  if (may.ok()) may = health();
  if (may.ok()) may = append_check_.admit(commits);
  if (!may.ok()) return may;
  logged_bytes_ += commits.size();
  (void)degrade(log_.append_copies(commits));
  return {};
}

Status LoggedEngine::replay_up_to(uint64_t limit) {
  while (true) {
    // What is not committed stays in memory, however much it is. Its leader has held it in memory too.
    const LogReplayer::Room room =
        checkpointer_.waits_for_commit() ? LogReplayer::Room() : room_for_long_replay();
    std::unique_lock lock(write_mutex_);
    const Result<Applied> applied = replayer_.replay(limit, UINT64_MAX, room);
    lock.unlock();
    if (!applied.ok() || *applied == Applied::kAll) return applied.status();
    if (Status written = degrade(write_back_frozen()); !written.ok()) return written;
    dirty_.free_retired();
  }
}

Result<CommitLog::Applied> LoggedEngine::apply(uint64_t max_bytes) {
  constexpr size_t kMaxWaitingSegments = 8;
  std::unique_lock lock(write_mutex_);
  if (Status may = check_follower(); !may.ok()) return may;
  const Result<Applied> applied =
      replayer_.replay(std::min(log_.committed(), log_.synced()), max_bytes,
                       {writer_.buffer_bytes() / 2, kMaxWaitingSegments});
  lock.unlock();
  if (!applied.ok()) return degrade(applied.status());
  const bool needs_room = *applied == Applied::kNoRoom;
  if (needs_room) awaits_listener_ = false;
  if (options_.background) {
    if (may_step()) wake();
    return applied;
  }
  const std::lock_guard work(work_mutex_);
  (void)(needs_room && health().ok() ? degrade(write_back_frozen()) : step_if_due());
  dirty_.free_retired();
  return applied;
}

Status LoggedEngine::apply_uncommitted() {
  const std::lock_guard work(work_mutex_);
  Status may = check_follower();
  if (may.ok()) may = sync();
  return may.ok() ? replay_up_to(log_.end()) : may;
}

Status LoggedEngine::truncate(uint64_t offset) {
  const std::scoped_lock lock(work_mutex_, segment_mutex_, write_mutex_);
  if (Status may = check_follower(); !may.ok()) return may;
  if (offset < checkpointer_.min_truncation() || offset > log_.end()) {
    return Status::invalid_argument("the write-ahead log cannot be cut at offset " +
                                    std::to_string(offset));
  }
  if (offset == log_.end()) return health();
  // The segment that ends at the cut. Another leader's log may go on with it, unless the tables have it.
  std::optional<uint64_t> open_segment;
  if (const auto last = offset != 0 ? log_.index().last_from(offset - 1) : std::nullopt;
      last && !checkpointer_.has_taken(last->begin)) {
    open_segment = last->begin;
  }
  const uint64_t applied = active_.applied();
  const Status rewound = replayer_.rewind(open_segment.value_or(offset), offset);
  // If readers have lost the commits, the log must lose them too, even if a listener could not be told all.
  if (!rewound.ok() && active_.applied() == applied) return rewound;
  ++truncations_;
  append_check_.reset(open_segment);
  const Status cut = degrade(log_.truncate(offset));
  assert(active_.applied() <= offset && log_.end() == offset);
  return cut.ok() ? rewound : cut;
}

Status LoggedEngine::begin_install() {
  const std::lock_guard work(work_mutex_);
  Status done = sync();
  if (done.ok()) done = degrade(write_back_frozen());
  if (done.ok() && !is_installing_) {
    const std::scoped_lock lock(segment_mutex_, write_mutex_);
    if (Status may = check_follower(); !may.ok()) return may;
    is_installing_ = true;
    ++truncations_;
    replayer_.release();
    append_check_.reset(std::nullopt);
    // The store may have acknowledged all of its log, so it keeps that position for its votes.
    log_.start_over(position().history, log_.end(), log_.end());
    LogCheckpoint installing = checkpoint_without_log();
    installing.is_installing = true;
    // The checkpoint says so first, because the tables are about to get what may not be committed.
    done = degrade(checkpointer_.store(std::move(installing)));
    active_.freeze(std::make_shared<DirtyTable>(), log_.next_file());
  }
  if (done.ok()) done = degrade(write_back_frozen());
  dirty_.free_retired();
  return done;
}

Status LoggedEngine::finish_install(const History& history, uint64_t offset, uint64_t committed) {
  const std::lock_guard work(work_mutex_);
  if (!is_installing_) return Status::unavailable("the store is installing no snapshot");
  const Status may = check_open();
  return may.ok() ? end_install(history, offset, committed) : may;
}

Status LoggedEngine::end_install(const History& history, uint64_t offset, uint64_t committed) {
  Status done = health();
  if (done.ok()) done = degrade(write_back_frozen());
  if (done.ok()) done = degrade(tables_->sync());
  if (!done.ok()) return done;
  const std::scoped_lock lock(segment_mutex_, write_mutex_);
  // The mark may name an offset that the new log has yet to reach.
  log_.save_mark(0);
  log_.start_over(history, offset, std::min(committed, offset));
  LogCheckpoint installed = checkpoint_without_log();
  installed.uncommitted_bytes = offset - log_.committed();
  done = degrade(checkpointer_.store(std::move(installed)));
  active_.set_applied(offset);
  is_installing_ = false;
  return done;
}

// For tables that have all of the log.
LogCheckpoint LoggedEngine::checkpoint_without_log() const {
  return {.first_file = log_.next_file(),
          .last_file = log_.next_file() - 1,
          .offset = log_.end(),
          .begun_offset = log_.end(),
          .history = position().history};
}

}  // namespace syntropy

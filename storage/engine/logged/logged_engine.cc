#include "storage/engine/logged/logged_engine.h"

#include <xxhash.h>

#include <algorithm>
#include <cassert>
#include <utility>

#include "storage/base/thread_role.h"
#include "storage/engine/logged/dirty_iterator.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

// The thread sorts new keys whenever there are so many, so that no reader has to sort more.
constexpr size_t kSortInterval = size_t{1} << 15;
constexpr size_t kMaxStepBytes = size_t{256} << 10;
// A start writes back at once what takes no more memory than this. More would delay it.
constexpr size_t kMaxBytesWrittenAtStart = size_t{16} << 20;

// A node is quiet if it logs less than so many bytes in so long. Its log is then written back, unless
// it is below a share of the buffer: a slow trickle of writes would make many tiny table files.
constexpr uint64_t kQuietLogBytes = uint64_t{64} << 10;
constexpr uint64_t kQuietMs = 20'000;
constexpr uint64_t kQuietBufferShare = 16;

class LoggedBatch final : public EngineBatch {
 public:
  void put(std::string_view key, std::string_view value) override { add(key, value, false); }
  void erase(std::string_view key) override { add(key, {}, true); }
  void put_block(const RowRef& block, PriorValue prior) override { add({block, false, prior}); }
  void erase_block(const RowRef& block, PriorValue prior) override { add({block, true, prior}); }
  void replace_block(BlockChange* change, PriorValue prior) override {
    bytes_ += change->current->key().size() + change->current->value_bytes();
    changes_.push_back({.block = {}, .prior = prior, .replacement = change});
  }
  void clear() override {
    constexpr size_t kMaxKeptChanges = size_t{1} << 15;
    changes_.clear();
    if (changes_.capacity() > kMaxKeptChanges) changes_.shrink_to_fit();
    bytes_ = 0;
    is_too_large_ = false;
  }
  bool empty() const override { return changes_.empty() && !is_too_large_; }
  size_t bytes() const override { return bytes_; }

  std::span<DirtyChange> changes() { return changes_; }
  bool is_too_large() const { return is_too_large_; }

 private:
  void add(std::string_view key, std::string_view value, bool erases) {
    is_too_large_ = is_too_large_ || key.size() > UINT32_MAX || value.size() > UINT32_MAX;
    if (is_too_large_) return;
    add({RowBlock::make(XXH3_64bits(key.data(), key.size()), key, value), erases});
  }
  void add(DirtyChange change) {
    bytes_ += change.block->key().size() + change.block->value().size();
    changes_.push_back(std::move(change));
  }

  std::vector<DirtyChange> changes_;
  size_t bytes_ = 0;
  bool is_too_large_ = false;
};

struct LoggedSnapshot final : EngineSnapshot {
  bool has(const RowBlock& current) const override { return view->has(current); }

  std::unique_ptr<EngineSnapshot> stored;
  std::shared_ptr<const DirtySet::View> view;
};

// `read_stored` puts the tables' value into `*value`.
template <class ReadStored>
Status read_value(const DirtyValue& dirty, std::string* value, const ReadStored& read_stored) {
  // Absent keys are common, and making a Status allocates.
  thread_local const Status kErased = Status::not_found("no such key");
  if (!dirty.row) {
    if (Status read = read_stored(); !read.ok()) return read;
  } else if (*dirty.row) {
    value->assign((*dirty.row)->value());
  } else {
    return kErased;
  }
  dirty.apply_chains(value);
  return {};
}

// nullopt: the tables need no log. They are new, were closed cleanly, or are of an older version.
Result<std::optional<LogCheckpoint>> read_checkpoint(Engine& tables) {
  std::string bytes;
  const Status read = tables.get(checkpoint_record_key(), ReadTier::kDisk, &bytes);
  if (read.is(StatusCode::kNotFound)) return std::optional<LogCheckpoint>();
  if (!read.ok()) return read;
  const std::optional<LogCheckpoint> checkpoint = decode_checkpoint(bytes);
  if (!checkpoint) return Status::corruption("the store's record 'checkpoint' is ill-formed");
  return checkpoint;
}

// Segments beside tables that need no log are left over from a clean stop.
Result<ReplayedLog> replay_if_needed(SegmentFiles& files, std::optional<LogCheckpoint> checkpoint,
                                     ReplayScope scope) {
  if (!checkpoint && scope == ReplayScope::kPrefix) {
    return ReplayedLog{.table = std::make_shared<DirtyTable>()};
  }
  return replay_log(files, checkpoint.value_or(LogCheckpoint{1, 0, 0, 0}), scope);
}

// Makes the file of the log's next segment, unless `spare` has it.
Status make_spare(SegmentFiles& files, const WriteAheadLog& log,
                  std::unique_ptr<SegmentFile>* spare) {
  if (*spare != nullptr) return {};
  Result<std::unique_ptr<SegmentFile>> file = files.create(log.segment() + 1);
  if (!file.ok()) return file.status();
  *spare = *std::move(file);
  return {};
}

bool has_damage(const LogSurvey& survey) { return survey.damaged_tail || !survey.damage.ok(); }

// The record goes straight to the tables, so no commit of the damaged log can take it back.
Status count_damaged_log(Engine& tables) {
  std::string bytes;
  Status done = tables.get(damaged_logs_record_key(), ReadTier::kDisk, &bytes);
  if (!done.ok() && !done.is(StatusCode::kNotFound)) return done;
  const Result<uint64_t> count = done.ok() ? decode_u64(bytes) : uint64_t{0};
  if (!count.ok()) return Status::corruption("the store's record 'damaged-logs' is ill-formed");
  const std::unique_ptr<EngineBatch> batch = tables.new_batch();
  batch->put(damaged_logs_record_key(), encode_u64(*count + 1));
  done = tables.write(*batch);
  return done.ok() ? tables.sync() : done;
}

Status refuse_damage(const LogSurvey& survey, LogDamagePolicy policy) {
  if (survey.damage.ok() || policy == LogDamagePolicy::kKeepAll) return {};
  const std::string what(survey.damage.message());
  if (survey.breaks_tables) {
    return Status::corruption(what +
                              ", and the table files hold a part of its writes. Run 'syntropy "
                              "salvage' on the directory, which keeps what is left, or restore it "
                              "from a snapshot");
  }
  if (policy == LogDamagePolicy::kKeepPrefix) return {};
  return Status::corruption(what +
                            ". Restore the directory from a snapshot, or start with --wal-recovery "
                            "salvage to keep what was written before the damage and drop all that "
                            "came after it; a node that has replicas recovers the rest from them");
}

}  // namespace

// --- start and end -------------------------------------------------------------------------------

LoggedEngine::LoggedEngine(std::shared_ptr<Engine> tables, std::shared_ptr<SegmentFiles> files,
                           const LoggedEngineOptions& options, const LogCheckpoint& checkpoint,
                           ReplayedLog replayed)
    : tables_(std::move(tables)),
      files_(std::move(files)),
      options_(options),
      survey_(replayed.survey),
      dirty_(replayed.table, replayed.sequence),
      checkpoint_(checkpoint),
      frozen_{{std::move(replayed.table), replayed.sequence}} {
  if (options_.purge != nullptr) options_.purge->watch(&dirty_);
}

Result<std::unique_ptr<LoggedEngine>> LoggedEngine::open(std::shared_ptr<Engine> tables,
                                                         std::shared_ptr<SegmentFiles> files,
                                                         const LoggedEngineOptions& options) {
  const Result<std::optional<LogCheckpoint>> stored = read_checkpoint(*tables);
  if (!stored.ok()) return stored.status();
  const std::optional<LogCheckpoint> checkpoint = *stored;
  const bool keeps_all = options.on_damage == LogDamagePolicy::kKeepAll;
  Result<ReplayedLog> replayed = replay_if_needed(
      *files, checkpoint, keeps_all ? ReplayScope::kAllSegments : ReplayScope::kPrefix);
  if (!replayed.ok()) return replayed.status();
  if (const Status refused = refuse_damage(replayed->survey, options.on_damage); !refused.ok()) {
    return refused;
  }
  const bool is_damaged = has_damage(replayed->survey);
  if (is_damaged && !keeps_all) {
    if (const Status counted = count_damaged_log(*tables); !counted.ok()) return counted;
  }
  // No write may be acknowledged while the next start would ignore the log, or find the damage again.
  const bool must_write_back = !checkpoint || is_damaged || keeps_all;
  std::unique_ptr<LoggedEngine> engine(
      new LoggedEngine(std::move(tables), std::move(files), options,
                       checkpoint.value_or(LogCheckpoint()), *std::move(replayed)));
  if (const Status started = engine->start(must_write_back); !started.ok()) return started;
  return engine;
}

Status LoggedEngine::start(bool must_write_back) {
  const Result<std::vector<uint64_t>> segments = files_->list();
  if (!segments.ok()) return segments.status();
  // What was replayed may have been in the page cache alone.
  for (const uint64_t segment : *segments) {
    if (segment < checkpoint_.first_segment) continue;
    if (const Status synced = files_->sync(segment); !synced.ok()) return synced;
  }
  const uint64_t segment =
      std::max(checkpoint_.last_segment, segments->empty() ? 0 : segments->back()) + 1;
  Result<std::unique_ptr<SegmentFile>> file = files_->create(segment);
  if (!file.ok()) return file.status();

  Frozen& replayed = frozen_.front();
  if (checkpoint_.first_segment == 0) {
    checkpoint_.first_segment = replayed.sequence == 0 ? segment : segments->front();
  }
  replayed.next_segment = segment;
  pacer_.set_write_back_buffers(buffers_of(*replayed.table));
  // The numbers of commits may have gone back, and a power loss must not bring the higher mark back.
  files_->write_mark(encode_synced_mark(replayed.sequence), /*is_durable=*/must_write_back);
  log_ = std::make_unique<WriteAheadLog>(*files_, replayed.sequence, segment, *std::move(file));
  active_ = std::make_shared<DirtyTable>();
  dirty_.push(active_, replayed.sequence);
  has_frozen_ = true;
  const bool is_quick =
      options_.background && replayed.table->whole_bytes() <= kMaxBytesWrittenAtStart;
  if (must_write_back || is_quick) {
    // On a full disk the node may still start, and serve reads.
    const Status written = degrade(write_back_frozen());
    if (!written.ok() && must_write_back) return written;
    dirty_.free_retired();
  }
  if (!options_.background) return {};
  has_work_ = true;
  thread_ = std::thread([this] {
    name_this_thread("write-back");
    give_way_on_wakeups();
    run();
  });
  return {};
}

Result<std::unique_ptr<LoggedEngine>> LoggedEngine::open_read_only(
    std::shared_ptr<Engine> tables, std::shared_ptr<SegmentFiles> files) {
  const Result<std::optional<LogCheckpoint>> checkpoint = read_checkpoint(*tables);
  if (!checkpoint.ok()) return checkpoint.status();
  Result<ReplayedLog> replayed = replay_if_needed(*files, *checkpoint, ReplayScope::kPrefix);
  if (!replayed.ok()) return replayed.status();
  std::unique_ptr<LoggedEngine> engine(new LoggedEngine(
      std::move(tables), std::move(files), {.background = false}, {}, *std::move(replayed)));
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
  {
    const std::lock_guard lock(write_mutex_);
    if (log_ == nullptr || std::exchange(is_closed_, true)) return {};
  }
  Status done = write_back_all();
  if (!done.ok()) return done;
  const std::unique_ptr<EngineBatch> batch = tables_->new_batch();
  batch->erase(checkpoint_record_key());
  done = tables_->write(*batch);
  if (done.ok()) done = tables_->close();
  if (!done.ok()) return done;
  checkpoint_.first_segment = UINT64_MAX;
  files_->remove_mark();
  remove_obsolete_segments();
  return {};
}

// --- reading -------------------------------------------------------------------------------------

Status LoggedEngine::get(std::string_view key, ReadTier tier, std::string* value) {
  return read_value(dirty_.find(key), value, [&] { return tables_->get(key, tier, value); });
}

Status LoggedEngine::get_at(const EngineSnapshot& snapshot, std::string_view key,
                            std::string* value) {
  const auto& taken = static_cast<const LoggedSnapshot&>(snapshot);
  return read_value(taken.view->find(key), value,
                    [&] { return tables_->get_at(*taken.stored, key, value); });
}

std::unique_ptr<EngineSnapshot> LoggedEngine::snapshot() {
  auto snapshot = std::make_unique<LoggedSnapshot>();
  snapshot->view = dirty_.view([&] { snapshot->stored = tables_->snapshot(); });
  return snapshot;
}

std::unique_ptr<EngineIterator> LoggedEngine::iterate(std::string lower, std::string upper,
                                                      const EngineSnapshot* snapshot) {
  std::shared_ptr<const DirtySet::View> view;
  std::unique_ptr<EngineIterator> stored;
  if (const auto* const taken = static_cast<const LoggedSnapshot*>(snapshot)) {
    view = taken->view;
    stored = tables_->iterate(lower, upper, taken->stored.get());
  } else {
    view = dirty_.view([&] { stored = tables_->iterate(lower, upper, nullptr); });
  }
  return std::make_unique<DirtyIterator>(std::move(view), std::move(stored), std::move(lower),
                                         std::move(upper));
}

// A dirty key counts with the average memory of one in its table.
std::vector<uint64_t> LoggedEngine::sizes(const std::vector<std::string>& bounds) const {
  std::vector<uint64_t> sizes = tables_->sizes(bounds);
  if (sizes.empty()) return sizes;
  for (const std::shared_ptr<DirtyTable>& table : dirty_.tables()) {
    const uint64_t entry_bytes = table->bytes() / std::max<size_t>(table->entries(), 1);
    for (const std::shared_ptr<const DirtyRun>& run : table->runs(bounds.front(), bounds.back())) {
      size_t rank = rank_in_run(*run, bounds.front());
      for (size_t i = 0; i < sizes.size(); ++i) {
        const size_t before = std::exchange(rank, rank_in_run(*run, bounds[i + 1]));
        sizes[i] += (rank - before) * entry_bytes;
      }
    }
  }
  return sizes;
}

EngineStats LoggedEngine::stats() const {
  EngineStats stats = tables_->stats();
  const uint64_t dirty_bytes = dirty_.bytes();
  stats.memtable_bytes += dirty_bytes;
  stats.write_stalled =
      stats.write_stalled || backlog_ > 0 || (has_frozen_ && fill_ >= WritePacer::kPacedFill);
  stats.recoveries = recoveries_;
  stats.dropped_tail = stats.dropped_tail || survey_.lost_tail || survey_.damaged_tail;
  stats.has_damaged_log = has_damage(survey_);
  const auto add = [&stats](const char* name, uint64_t value) {
    stats.more.emplace_back(name, std::to_string(value));
  };
  add("dirty_bytes", dirty_bytes);
  add("dirty_chained_bytes", chained_bytes_);
  add("log_segment_bytes", segment_bytes_);
  add("log_written_bytes", logged_bytes_);
  add("unapplied_chains", unapplied_chains_);
  add("write_back_in_progress", has_frozen_ ? 1 : 0);
  add("write_backs", write_backs_);
  add("write_delay_us", delayed_us_);
  return stats;
}

// --- writing -------------------------------------------------------------------------------------

std::unique_ptr<EngineBatch> LoggedEngine::new_batch() { return std::make_unique<LoggedBatch>(); }

Status LoggedEngine::write(EngineBatch& given) {
  auto& batch = static_cast<LoggedBatch&>(given);
  if (batch.is_too_large()) return Status::invalid_argument("a key or value has 4 GiB or more");
  WritePacer::Duration delay{};
  bool has_work = false;
  {
    const std::lock_guard lock(write_mutex_);
    if (log_ == nullptr || is_closed_)
      return Status::unavailable("the store is not open for writes");
    if (Status healthy = health(); !healthy.ok() || batch.empty()) return healthy;
    const size_t entries_before = active_->entries();
    const double fill_before = fill_;
    if (const uint64_t room = room_for_whole_rows(); batch.bytes() > room || chained_bytes_ != 0)
      chain_writer_.chain(batch.changes(), dirty_, *active_, room);
    dirty_.stage(batch.changes());
    const WriteAheadLog::Appended appended = log_->append(encoder_.encode(batch.changes()));
    if (!appended.status.ok()) (void)degrade(appended.status);
    dirty_.apply(batch.changes(), log_->sequence());
    note_appended(appended.bytes);
    delay = pacer_.delay({fill_, fill_ - fill_before, has_frozen_, backlog_});
    has_work = (is_write_back_due() && !has_frozen_) ||
               entries_before / kSortInterval != active_->entries() / kSortInterval;
  }
  if (has_work) wake();
  after_write(delay);
  return {};
}

// No chain begins while a file is damaged: the row cache may have rows that the tables have lost.
uint64_t LoggedEngine::room_for_whole_rows() const {
  if (has_damage_ || ReadAroundDamage::active()) return UINT64_MAX;
  const uint64_t share = share_for_whole_rows();
  return share - std::min<uint64_t>(share, active_->bytes());
}

void LoggedEngine::note_appended(size_t bytes) {
  encoder_.shrink();
  segment_bytes_ += bytes;
  logged_bytes_ += bytes;
  chained_bytes_.store(active_->chained_bytes(), std::memory_order_relaxed);
  const auto share = [](uint64_t part, uint64_t whole) {
    return static_cast<double>(part) / static_cast<double>(whole);
  };
  fill_ = std::max({share(active_->bytes(), options_.buffer_bytes),
                    share(active_->chained_bytes(), kChainedBuffers * options_.buffer_bytes),
                    share(segment_bytes_ + encoder_.saved_bytes(), 2 * options_.buffer_bytes),
                    encoder_.replay_share()});
}

// While memory ends the segments, each long row in them makes all other dirty keys be written more often.
// And the more rows have chains, the fewer changes share each write of a row.
bool LoggedEngine::is_costly_to_change(const RowBlock& stored) const {
  constexpr uint64_t kCostlyChainedBuffers = 8;
  const bool has_many = encoder_.rewritten_bytes() > share_for_whole_rows() ||
                        chained_bytes_ > kCostlyChainedBuffers * options_.buffer_bytes;
  return has_many && !dirty_.is_active(stored);
}

// The writer has had its turn. It pays for the room that it took, so that the next one finds some.
void LoggedEngine::after_write(WritePacer::Duration delay) {
  if (!options_.background) {
    const std::lock_guard work(work_mutex_);
    while (step_if_due().ok() && fill_ >= 1) {
    }
    dirty_.free_retired();
    return;
  }
  if (delay == WritePacer::Duration::zero() && fill_ < 1) return;
  const auto began = std::chrono::steady_clock::now();
  std::unique_lock lock(wake_mutex_);
  room_made_.wait_for(lock, delay, [this] { return is_degraded_.load(); });
  room_made_.wait(lock, [this] { return fill_ < 1 || is_degraded_; });
  const auto waited = std::chrono::steady_clock::now() - began;
  delayed_us_ += static_cast<uint64_t>(waited / std::chrono::microseconds(1));
}

Status LoggedEngine::sync() {
  if (Status healthy = health(); !healthy.ok() || log_ == nullptr) return healthy;
  return degrade(log_->sync());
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
  if (degrade(health()).ok() || log_ == nullptr) return {};
  // No commit is under way after this, and no further one begins.
  std::unique_lock(write_mutex_).unlock();
  Status done = tables_->recover();
  if (done.ok()) done = log_->health().ok() ? log_->sync() : restart_log();
  // Otherwise frozen tables would pile up on a disk that takes the log and refuses the tables.
  if (done.ok()) done = write_back_frozen();
  if (done.ok()) done = make_spare(*files_, *log_, &spare_);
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

Status LoggedEngine::restart_log() {
  spare_.reset();
  Result<std::unique_ptr<SegmentFile>> file = files_->create(log_->segment() + 1);
  if (!file.ok()) return file.status();
  const std::lock_guard lock(write_mutex_);
  const uint64_t sequence = log_->sequence();
  const uint64_t durable = log_->durable();
  auto next = std::make_shared<DirtyTable>();
  std::vector<const DirtyEntry*> repeated;
  for (const std::shared_ptr<DirtyTable>& table : dirty_.tables()) {
    table->for_each([&](const DirtyEntry& entry) {
      if (entry.changed_at() <= durable) return;
      const std::string_view key = entry.key();
      DirtyEntry& copy = next->find_or_add(XXH3_64bits(key.data(), key.size()), key);
      if (copy.newest.sequence != 0) return;  // from a newer table
      // A replay may find any part of the commits before, so a chain is repeated with all below it.
      DirtyVersion version =
          entry.newest.is_chain != 0 ? dirty_.find(key).joined() : DirtyVersion{entry.newest.row};
      version.sequence = sequence + 1;
      next->set(copy, std::move(version), {});
      repeated.push_back(&copy);
    });
  }
  const WriteAheadLog::Appended appended =
      log_->restart(*std::move(file), encoder_.encode_whole(repeated));
  if (!appended.status.ok()) {
    files_->remove(log_->segment() + 1);
    return appended.status;
  }
  freeze(std::move(next), sequence);
  note_appended(appended.bytes);
  return {};
}

// --- write-back ----------------------------------------------------------------------------------

void LoggedEngine::wake() {
  const std::lock_guard lock(wake_mutex_);
  has_work_ = true;
  work_wanted_.notify_one();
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
    if (active->entries() >= kSortInterval && !has_frozen_) (void)active->runs({}, {});
    const std::lock_guard work(work_mutex_);
    if (step_if_due().ok() && has_frozen_) wake();
  }
}

Status LoggedEngine::step_if_due() {
  if (Status healthy = health(); !healthy.ok()) return degrade(healthy);
  if (has_frozen_) return degrade(step_write_back());
  bool is_quiet = false;
  {
    const std::lock_guard lock(wake_mutex_);
    is_quiet = std::exchange(is_quiet_, false);
  }
  const bool is_due = is_write_back_due() || (is_quiet && segment_bytes_ != 0);
  return is_due ? degrade(begin_segment()) : Status();
}

Status LoggedEngine::begin_segment() {
  if (Status made = make_spare(*files_, *log_, &spare_); !made.ok()) return made;
  // After a full segment, the next one is likely to fill as well. Writers needn't wait while its table
  // grows, nor for the sync that makes the file behind it.
  const bool is_full = fill_ >= WritePacer::kFreezeFill;
  auto next = std::make_shared<DirtyTable>(is_full ? dirty_.tables().front()->entries() : 0);
  {
    const std::lock_guard lock(write_mutex_);
    if (Status healthy = log_->health(); !healthy.ok()) return healthy;
    log_->switch_segment(std::move(spare_));
    freeze(std::move(next), log_->sequence());
  }
  return is_full ? make_spare(*files_, *log_, &spare_) : Status();
}

// The log is in its new segment already. `sequence` is the last commit of the one before.
void LoggedEngine::freeze(std::shared_ptr<DirtyTable> next, uint64_t sequence) {
  was_crowded_ = static_cast<double>(active_->whole_bytes()) >=
                 WritePacer::kFreezeFill * static_cast<double>(options_.buffer_bytes);
  pacer_.set_write_back_buffers(buffers_of(*active_));
  frozen_.push_back(
      {std::exchange(active_, std::move(next)), sequence, log_->segment(), options_.purge.get()});
  dirty_.push(active_, log_->sequence());
  encoder_.begin_segment();
  segment_bytes_ = 0;
  chained_bytes_ = 0;
  const std::lock_guard lock(wake_mutex_);
  fill_ = 0;
  has_frozen_ = true;
  room_made_.notify_all();
}

// The tables hold a piece in memory, and the rows of chains may fill many buffers.
uint64_t LoggedEngine::piece_bytes_of(const Frozen& frozen) const {
  const uint64_t buffers = buffers_of(*frozen.table);
  return buffers > 1 ? frozen.table->whole_bytes() / buffers : UINT64_MAX;
}

// How many buffers its write-back fills.
uint64_t LoggedEngine::buffers_of(const DirtyTable& table) const {
  return table.chained_bytes() != 0 ? table.whole_bytes() / options_.buffer_bytes + 1 : 1;
}

Status LoggedEngine::step_write_back() {
  if (!write_back_) {
    const Frozen& oldest = frozen_.front();
    write_back_began_ = std::chrono::steady_clock::now();
    if (const Status synced = log_->sync_older_segments(); !synced.ok()) return synced;
    assert(oldest.sequence <= log_->durable());
    write_back_.emplace(*tables_, oldest.purge, oldest.table, checkpoint_,
                        LogCheckpoint{.first_segment = oldest.next_segment,
                                      .last_segment = log_->segment(),
                                      .sequence = oldest.sequence,
                                      .begun_sequence = oldest.sequence},
                        piece_bytes_of(oldest));
  }
  // The next write-back begins with a sync of the active segment.
  if (write_back_->syncs_next() && fill_ >= WritePacer::kPacedFill) log_->prepare_sync();
  const Status stepped = write_back_->step(std::min(kMaxStepBytes, options_.buffer_bytes / 16));
  if (stepped.ok() && write_back_->is_done()) finish_write_back();
  return stepped;
}

void LoggedEngine::finish_write_back() {
  checkpoint_ = write_back_->checkpoint();
  unapplied_chains_ += write_back_->unapplied_chains();
  write_back_.reset();
  if (frozen_.front().table->whole_bytes() >= options_.buffer_bytes / 2) {
    const std::lock_guard lock(write_mutex_);
    pacer_.set_write_back_time(std::chrono::steady_clock::now() - write_back_began_);
  }
  frozen_.pop_front();
  dirty_.retire_oldest();
  ++write_backs_;
  if (options_.compaction_backlog) backlog_ = options_.compaction_backlog();
  {
    const std::lock_guard lock(wake_mutex_);
    has_frozen_ = !frozen_.empty();
    room_made_.notify_all();
  }
  remove_obsolete_segments();
  wake();  // to free the table, and maybe to freeze the next one
}

void LoggedEngine::remove_obsolete_segments() {
  if (segment_copiers_ != 0) return;
  const Result<std::vector<uint64_t>> segments = files_->list();
  if (!segments.ok()) return;  // the next write-back removes them
  for (const uint64_t segment : *segments) {
    if (segment < checkpoint_.first_segment) files_->remove(segment);
  }
}

Status LoggedEngine::write_back_frozen() {
  Status done;
  while (done.ok() && has_frozen_) done = step_write_back();
  return done;
}

Status LoggedEngine::write_back_all() {
  if (log_ == nullptr) return Status::unavailable("the store is not open for writes");
  Status done = health();
  if (done.ok()) done = write_back_frozen();
  if (done.ok() && segment_bytes_ != 0) done = begin_segment();
  if (done.ok()) done = write_back_frozen();
  dirty_.free_retired();
  return degrade(done);
}

Status LoggedEngine::flush() {
  const std::lock_guard work(work_mutex_);
  return write_back_all();
}

void LoggedEngine::tend(uint64_t now_ms) {
  tables_->tend(now_ms);
  has_damage_ = !tables_->damaged_files().empty();
  if (options_.compaction_backlog) backlog_ = options_.compaction_backlog();
  const std::lock_guard lock(wake_mutex_);
  const uint64_t logged_bytes = logged_bytes_;
  if (logged_bytes - logged_bytes_then_ >= kQuietLogBytes || quiet_since_ms_ == 0) {
    logged_bytes_then_ = logged_bytes;
    quiet_since_ms_ = now_ms;
  }
  is_quiet_ =
      now_ms - quiet_since_ms_ >= kQuietMs && fill_ * static_cast<double>(kQuietBufferShare) >= 1;
  has_work_ = true;  // snapshots may have released a table
  work_wanted_.notify_one();
}

// --- the tables' files ---------------------------------------------------------------------------

// Write-backs go on meanwhile, so the copy of the tables may hold a part of one. It gets the segments
// that complete it.
Status LoggedEngine::checkpoint(const std::string& dir) {
  uint64_t segment = 0;
  {
    const std::lock_guard work(work_mutex_);
    if (const Status written = write_back_all(); !written.ok()) return written;
    segment = checkpoint_.first_segment;
    ++segment_copiers_;
  }
  Status done = tables_->checkpoint(dir);
  for (const uint64_t last = log_->segment(); done.ok() && segment <= last; ++segment) {
    done = files_->copy(segment, dir);
  }
  const std::lock_guard work(work_mutex_);
  --segment_copiers_;
  remove_obsolete_segments();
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

}  // namespace syntropy

#include "tests/support/logged_memory_engine.h"

#include <cassert>
#include <utility>

#include "tests/support/memory_disk.h"

namespace syntropy {
namespace {

constexpr uint64_t kFirstDiskSeed = uint64_t{1} << 48;  // above those that tests choose
std::atomic<uint64_t> next_disk_seed{kFirstDiskSeed};

// Fails when it comes to the damaged key.
class DamagedIterator final : public EngineIterator {
 public:
  DamagedIterator(std::unique_ptr<EngineIterator> inner, const std::optional<std::string>& damaged)
      : inner_(std::move(inner)), damaged_(damaged) {}

  void seek(std::string_view key) override {
    inner_->seek(key);
    look();
  }
  void next() override {
    inner_->next();
    look();
  }
  bool valid() const override { return !is_at_damage_ && inner_->valid(); }
  std::string_view key() const override { return inner_->key(); }
  std::string_view value() const override { return inner_->value(); }
  Status status() const override { return status_.ok() ? inner_->status() : status_; }

 private:
  void look() {
    is_at_damage_ = inner_->valid() && inner_->key() == damaged_;
    if (is_at_damage_) status_ = Status::corruption("injected");
  }

  const std::unique_ptr<EngineIterator> inner_;
  const std::optional<std::string>& damaged_;
  bool is_at_damage_ = false;
  Status status_;
};

}  // namespace

LoggedMemoryEngine::LoggedMemoryEngine(const PurgeFilter* purge)
    : disk_(std::make_unique<testing::MemoryDisk>(next_disk_seed++, purge, LoggedEngineOptions())) {
}

LoggedMemoryEngine::~LoggedMemoryEngine() = default;

Status LoggedMemoryEngine::get(std::string_view key, ReadTier tier, std::string* value) {
  {
    const std::lock_guard lock(mutex_);
    if (!next_read_.ok()) return std::exchange(next_read_, Status());
  }
  if (tier == ReadTier::kMemory && is_cold_) return Status::incomplete("the row is not in memory");
  return disk_->engine().get(key, tier, value);
}

// With an iterator, as in a MemoryEngine, so that damage() and before_next_walk() cover it.
Status LoggedMemoryEngine::get_at(const EngineSnapshot& snapshot, std::string_view key,
                                  std::string* value) {
  if (damaged_ || before_walk_) return Engine::get_at(snapshot, key, value);
  return disk_->engine().get_at(snapshot, key, value);
}

std::unique_ptr<EngineBatch> LoggedMemoryEngine::new_batch() { return disk_->engine().new_batch(); }

Status LoggedMemoryEngine::take_failure(Status* next) {
  const std::lock_guard lock(mutex_);
  if (degraded_.ok()) degraded_ = std::exchange(*next, Status());
  return degraded_;
}

Status LoggedMemoryEngine::write(EngineBatch& batch) {
  if (Status failure = take_failure(&next_write_); !failure.ok()) return failure;
  const size_t changes = batch.changes();
  if (Status written = disk_->engine().write(batch); !written.ok()) return written;
  ++writes_;
  changes_ += changes;
  (void)take_failure(&next_store_);
  return {};
}

Status LoggedMemoryEngine::sync() {
  if (Status failure = take_failure(&next_sync_); !failure.ok()) return failure;
  if (Status synced = disk_->engine().sync(); !synced.ok()) return synced;
  ++syncs_;
  return {};
}

Result<std::optional<std::string>> LoggedMemoryEngine::get_own(std::string_view name) {
  return disk_->engine().get_own(name);
}

Status LoggedMemoryEngine::write_own(std::span<const OwnChange> changes) {
  Status done = take_failure(&next_write_);
  if (done.ok()) done = take_failure(&next_sync_);
  return done.ok() ? disk_->engine().write_own(changes) : done;
}

CommitLog* LoggedMemoryEngine::log() { return disk_->engine().log(); }

Status LoggedMemoryEngine::health() const {
  const std::lock_guard lock(mutex_);
  return degraded_.ok() ? disk_->engine().health() : degraded_;
}

bool LoggedMemoryEngine::is_behind() const {
  ++behind_checks_;
  return is_behind_;
}

Status LoggedMemoryEngine::recover() {
  if (health().ok()) return {};
  {
    const std::lock_guard lock(mutex_);
    if (!next_recover_.ok()) return std::exchange(next_recover_, Status());
  }
  Status done = disk_->engine().recover();
  if (done.ok()) done = disk_->engine().sync();
  if (!done.ok()) return done;
  const std::lock_guard lock(mutex_);
  degraded_ = Status();
  return {};
}

std::unique_ptr<EngineSnapshot> LoggedMemoryEngine::snapshot() {
  return disk_->engine().snapshot();
}

std::unique_ptr<EngineIterator> LoggedMemoryEngine::iterate(std::string lower, std::string upper,
                                                            const EngineSnapshot* snapshot) {
  if (snapshot != nullptr && before_walk_) std::exchange(before_walk_, {})();
  return std::make_unique<DamagedIterator>(
      disk_->engine().iterate(std::move(lower), std::move(upper), snapshot), damaged_);
}

Status LoggedMemoryEngine::checkpoint(const std::string& dir) {
  MemoryEngine copy;
  const std::unique_ptr<EngineBatch> batch = copy.new_batch();
  const std::unique_ptr<EngineIterator> at = disk_->engine().iterate({}, {}, nullptr);
  for (at->seek({}); at->valid(); at->next()) {
    if (!is_engine_record(at->key())) batch->put(at->key(), at->value());
  }
  const Status written = copy.write(*batch);
  return written.ok() ? copy.checkpoint(dir) : written;
}

Status LoggedMemoryEngine::flush() {
  const Status healthy = health();
  return healthy.ok() ? disk_->engine().flush() : healthy;
}

Status LoggedMemoryEngine::compact(std::string_view lower, std::string_view upper,
                                   std::atomic<bool>* cancelled) {
  const Status healthy = health();
  return healthy.ok() ? disk_->engine().compact(lower, upper, cancelled) : healthy;
}

EngineStats LoggedMemoryEngine::stats() const { return disk_->engine().stats(); }

std::vector<uint64_t> LoggedMemoryEngine::sizes(const std::vector<std::string>& bounds) const {
  return disk_->engine().sizes(bounds);
}

void LoggedMemoryEngine::lose_unsynced() {
  disk_->lose_all_unsynced();
  const Status opened = disk_->open();
  assert(opened.ok());
  const std::lock_guard lock(mutex_);
  degraded_ = Status();
}

void LoggedMemoryEngine::fail_next_write(Status status) {
  const std::lock_guard lock(mutex_);
  next_write_ = std::move(status);
}

void LoggedMemoryEngine::fail_next_store(Status status) {
  const std::lock_guard lock(mutex_);
  next_store_ = std::move(status);
}

void LoggedMemoryEngine::fail_next_sync(Status status) {
  const std::lock_guard lock(mutex_);
  next_sync_ = std::move(status);
}

void LoggedMemoryEngine::fail_next_read(Status status) {
  const std::lock_guard lock(mutex_);
  next_read_ = std::move(status);
}

void LoggedMemoryEngine::fail_next_recover(Status status) {
  const std::lock_guard lock(mutex_);
  next_recover_ = std::move(status);
}

void LoggedMemoryEngine::mend() {
  disk_->mend();
  const std::lock_guard lock(mutex_);
  degraded_ = next_write_ = next_store_ = next_sync_ = next_read_ = next_recover_ = Status();
}

Status LoggedMemoryEngine::get_durable(std::string_view key, std::string* value) const {
  const std::lock_guard lock(mutex_);
  return disk_->get_durable(key, value);
}

}  // namespace syntropy

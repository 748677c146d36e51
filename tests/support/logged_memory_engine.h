// LoggedMemoryEngine: an Engine in memory that has a real write-ahead log, for tests of what needs
// Engine::log(). It is a LoggedEngine on a MemoryDisk, with the faults and counters of a MemoryEngine.
//
// Its write buffer is large, so nothing reaches the tables before flush() or compact(). The faults are
// injected above the log, which never restarts because of them. disk() has the faults of the files.
//
// Thread safety: all functions may be called from any thread at any time, except where they say otherwise.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/engine/engine.h"
#include "tests/support/memory_engine.h"

namespace syntropy {

namespace testing {
class MemoryDisk;
}

class LoggedMemoryEngine : public Engine {
 public:
  /// An empty store that is alone, in a lineage that no other engine of the process has. `purge` may be
  /// null (nothing is dropped); it must outlive the engine.
  explicit LoggedMemoryEngine(const PurgeFilter* purge = nullptr);
  ~LoggedMemoryEngine() override;

  Status get(std::string_view key, ReadTier tier, std::string* value) override;
  Status get_at(const EngineSnapshot& snapshot, std::string_view key, std::string* value) override;
  std::unique_ptr<EngineBatch> new_batch() override;
  Status write(EngineBatch& batch) override;
  Status sync() override;
  Result<std::optional<std::string>> get_own(std::string_view name) override;
  Status write_own(std::span<const OwnChange> changes) override;
  CommitLog* log() override;
  Status health() const override;
  bool is_behind() const override;
  Status recover() override;
  std::unique_ptr<EngineSnapshot> snapshot() override;
  std::unique_ptr<EngineIterator> iterate(std::string lower, std::string upper,
                                          const EngineSnapshot* snapshot) override;
  /// For MemoryEngine::open_checkpoint().
  Status checkpoint(const std::string& dir) override;
  Status flush() override;
  Status compact(std::string_view lower, std::string_view upper,
                 std::atomic<bool>* cancelled = nullptr) override;
  EngineStats stats() const override;
  std::vector<uint64_t> sizes(const std::vector<std::string>& bounds) const override;
  std::vector<DamagedFile> damaged_files() const override { return damaged_files_; }

  // --- for tests; memory_engine.h explains each of them --------------------------------------------

  /// Starts the engine again, in a new lineage. The former log() is gone then, so nothing may use the
  /// engine meanwhile, and no iterator, snapshot, batch, listener or hold may be left.
  void lose_unsynced();

  void fail_next_write(Status status);
  void fail_next_store(Status status);
  void fail_next_sync(Status status);
  void fail_next_read(Status status);
  void fail_next_recover(Status status);
  void damage(std::string key) { damaged_ = std::move(key); }
  void report_damage(std::vector<DamagedFile> files) { damaged_files_ = std::move(files); }
  void before_next_walk(std::function<void()> act) { before_walk_ = std::move(act); }
  void mend();

  void set_cold(bool is_cold) { is_cold_ = is_cold; }
  void set_behind(bool is_behind) { is_behind_ = is_behind; }
  uint64_t behind_checks() const { return behind_checks_; }

  Status get_durable(std::string_view key, std::string* value) const;

  uint64_t syncs() const { return syncs_; }
  uint64_t writes() const { return writes_; }
  uint64_t changes() const { return changes_; }

  /// Its tables, its segments, and the options of its next start. See memory_disk.h for thread safety.
  testing::MemoryDisk& disk() { return *disk_; }

 private:
  /// The failure that degrades the engine, or else the one in `*next`, which does so from now on.
  Status take_failure(Status* next);

  const std::unique_ptr<testing::MemoryDisk> disk_;
  std::function<void()> before_walk_;
  std::optional<std::string> damaged_;
  std::vector<DamagedFile> damaged_files_;
  std::atomic<bool> is_cold_{false};
  std::atomic<bool> is_behind_{false};
  mutable std::atomic<uint64_t> behind_checks_{0};
  std::atomic<uint64_t> syncs_{0};
  std::atomic<uint64_t> writes_{0};
  std::atomic<uint64_t> changes_{0};
  mutable std::mutex mutex_;  // guards all below, and MemoryDisk::get_durable()
  Status degraded_;
  Status next_write_;
  Status next_store_;
  Status next_sync_;
  Status next_read_;
  Status next_recover_;
};

}  // namespace syntropy

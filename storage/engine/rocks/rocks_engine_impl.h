// RocksEngine: the tables below the engine of open_rocks_engine(). See storage/engine/rocks/rocks_engine.h.
//
// For files of storage/ only: RocksDB stays out of other headers.
//
// Locks, in the order in which they are taken:
//   recovery_mutex_  one recovery at a time
//   gate_            writes hold it shared; a recovery takes it exclusively once, to wait
//                    for those that began before the engine was degraded
//   health_mutex_    guards health_ and failures_; RocksDB's listener takes it under RocksDB's own
//                    mutex
#pragma once

#include <rocksdb/compaction_filter.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/listener.h>

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>

#include "storage/engine/engine.h"
#include "storage/engine/rocks/rocks_block_cache.h"
#include "storage/engine/rocks/rocks_damage.h"
#include "storage/engine/rocks/rocks_file_system.h"
#include "storage/engine/rocks/rocks_setup.h"
#include "storage/engine/rocks/migrate/wal_audit.h"

namespace syntropy {

/// Lets RocksDB ask a PurgeFilter. A dropped row becomes a deletion at its own sequence number, so
/// that older versions in deeper levels stay hidden; the deletion itself goes at the last level.
/// RocksDB asks about rows that open snapshots can see, too; see storage/keyspace/purge.h.
class PurgeAdapter final : public rocksdb::CompactionFilter {
 public:
  explicit PurgeAdapter(std::shared_ptr<const PurgeFilter> purge) : purge_(std::move(purge)) {}
  const char* Name() const override { return "SyntropyPurge"; }
  Decision FilterV2(int level, const rocksdb::Slice& key, ValueType type,
                    const rocksdb::Slice& value, std::string* new_value,
                    std::string* skip_until) const override;

 private:
  const std::shared_ptr<const PurgeFilter> purge_;
};

class RocksEngine final : public Engine {
 public:
  /// What a database needs and must not outlive. Made first, filled while opening.
  struct Parts {
    std::unique_ptr<RocksBlockCache> block_cache;
    std::shared_ptr<RecoverableFileSystem> files;
    std::unique_ptr<rocksdb::Env> env;    // over `files`
    std::unique_ptr<PurgeAdapter> purge;  // null: nothing is dropped
    std::shared_ptr<DamagedBlocks> damage = std::make_shared<DamagedBlocks>();
    // RocksDB asks it when it opens the store, and looks at it whenever it writes down its options.
    std::unique_ptr<PrefixFilter> log_filter = std::make_unique<PrefixFilter>();
    std::shared_ptr<class RocksWatch> watch;
    bool dropped_tail = false;  // an older version's log had lost an unsynced tail
  };

  RocksEngine(Parts parts, std::unique_ptr<rocksdb::DB> db);
  ~RocksEngine() override;

  Status get(std::string_view key, ReadTier tier, std::string* value) override;
  Status get_at(const EngineSnapshot& snapshot, std::string_view key, std::string* value) override;
  std::unique_ptr<EngineBatch> new_batch() override;
  Status write(EngineBatch& batch) override;
  Status sync() override { return flush(); }
  Status health() const override;
  Status recover() override;
  std::unique_ptr<EngineSnapshot> snapshot() override;
  std::unique_ptr<EngineIterator> iterate(std::string lower, std::string upper,
                                          const EngineSnapshot* snapshot) override;
  Status checkpoint(const std::string& dir) override;
  Status flush() override;
  Status compact(std::string_view lower, std::string_view upper,
                 std::atomic<bool>* cancelled) override;
  EngineStats stats() const override;
  std::vector<uint64_t> sizes(const std::vector<std::string>& bounds) const override;
  std::vector<DamagedFile> damaged_files() const override;
  Status replace_damaged(const DamagedFile& file, std::atomic<bool>* cancelled) override;
  void tend(uint64_t now_ms) override;
  CacheUse block_cache_use() const override { return parts_.block_cache->use(); }
  void set_block_cache_bytes(uint64_t bytes) override { parts_.block_cache->set_capacity(bytes); }

  /// For a database that was opened with its compactions off.
  void begin_compactions() {
    const std::lock_guard lock(tend_mutex_);
    set_compaction(Compaction::kUsual);
  }
  /// As storage/engine/logged/write_pacer.h means it. 0 while damage keeps compactions from their work.
  double compaction_backlog() const;
  /// Makes the engine degraded, unless it is already.
  void degrade(const rocksdb::Status& cause);

 private:
  Status read(const rocksdb::ReadOptions& options, std::string_view key, ReadTier tier,
              std::string* value);
  Status get_around_damage(std::string_view key, std::string* value);

  /// What RocksDB does by itself.
  enum class Compaction {
    kUsual,      // it compacts, and holds up writes that it can't keep up with
    kPaused,     // neither
    kCatchesUp,  // it compacts, and holds up nobody
  };
  void set_compaction(Compaction compaction);
  void wake_checkpoint(uint64_t now_ms);
  void delete_replaced_files();
  bool degraded() const { return degraded_.load(std::memory_order_acquire); }
  /// Lets RocksDB go on after an error that stopped it.
  rocksdb::Status resume();
  /// One attempt to recover.
  rocksdb::Status move_to_new_files();
  rocksdb::Status count_recovery();
  rocksdb::Status flush_memtables();
  uint64_t failures_so_far() const;
  uint64_t property(const std::string& name) const;
  uint64_t files_at_level(int level) const;

  Parts parts_;
  const rocksdb::ReadOptions read_options_;
  const rocksdb::WriteOptions write_options_ = unlogged_write_options();

  std::mutex recovery_mutex_;
  std::shared_mutex gate_;
  std::atomic<bool> degraded_{false};
  mutable std::mutex health_mutex_;
  Status health_;
  uint64_t failures_ = 0;  // calls of degrade(); guarded by health_mutex_

  std::atomic<int> checkpoints_{0};  // being made

  // Of tend().
  std::mutex tend_mutex_;
  uint64_t checkpoint_woken_ms_ = 0;  // monotonic; 0: none is being made
  uint64_t damaged_compactions_ = 0;  // seen
  std::vector<std::string> replaced_paths_;  // of damaged files that may still be on the disk
  const rocksdb::ColumnFamilyOptions usual_;  // as opened
  std::atomic<Compaction> compaction_ = Compaction::kUsual;
  uint64_t next_compaction_ms_ = 0;  // monotonic; while they are paused
  uint64_t pause_ms_ = 0;            // the last one

  std::unique_ptr<rocksdb::DB> db_;  // goes first
};

/// Hears of RocksDB's background errors and degrades the engine.
///
/// Lost flushes. RocksDB 7.8 forgets a flush that was scheduled and had not begun when an error of
/// another thread stopped background work; DB::Resume() then waits for it forever. So no other
/// thread's error reaches RocksDB: there is one flushing thread (rocks_setup.cc), and errors of
/// compactions are kept from it here. Ours stop the writes all the same, but for a compaction that couldn't read its files.
class RocksWatch final : public rocksdb::EventListener {
 public:
  explicit RocksWatch(std::shared_ptr<DamagedBlocks> damage) : damage_(std::move(damage)) {}
  const char* Name() const override { return "SyntropyWatch"; }
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override;
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason reason, rocksdb::Status error,
                            bool* auto_recovery) override;
  void OnCompactionBegin(rocksdb::DB* db, const rocksdb::CompactionJobInfo& job) override;
  void OnFlushBegin(rocksdb::DB* db, const rocksdb::FlushJobInfo& job) override;
  void OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& file) override;
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& job) override;

  /// Null: nobody is told. An error heard before an engine is attached is told then.
  void attach(RocksEngine* engine);
  /// Everything up to this sequence number is in table files.
  void note_flushed(uint64_t sequence);
  /// Waits for that, until an error after which `gives_up` is true, or for some time.
  bool wait_flushed(uint64_t sequence, const std::function<bool()>& gives_up);
  /// Compactions that failed because they couldn't read what is damaged.
  uint64_t damaged_compactions() const {
    return damaged_compactions_.load(std::memory_order_relaxed);
  }
  uint64_t background_errors() const { return errors_.load(std::memory_order_relaxed); }
  /// An error has stopped RocksDB's background work, or is about to.
  bool stopped() const { return stopped_.load(std::memory_order_acquire); }
  void note_resumption() { stopped_.store(false, std::memory_order_release); }

 private:
  std::mutex mutex_;  // guards all below but the atomic ones
  std::condition_variable changed_;
  uint64_t flushed_through_ = 0;  // sequence number
  RocksEngine* engine_ = nullptr;
  rocksdb::Status early_;
  const std::shared_ptr<DamagedBlocks> damage_;
  std::atomic<uint64_t> damaged_compactions_{0};
  std::atomic<uint64_t> errors_{0};
  std::atomic<bool> stopped_{false};
};

}  // namespace syntropy

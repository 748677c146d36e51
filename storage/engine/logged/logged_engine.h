// LoggedEngine: the Engine of a node. The log is the truth, and the tables are its checkpoint.
//
//   write() ──> write-ahead log: one append, of what differs        (commit_encoder.h)
//          └──> dirty set: the newest value of each key, in memory  (dirty_set.h)
//                   └─ when the segment is full, or the node is quiet ──> tables  (write_back.h)
//
// The *tables* are another Engine, whose writes need only last once it is synced: RocksDB without its
// own log. Reads look into the dirty set first. A start replays the log from the checkpoint on, and a
// follower never stops doing that (log_replayer.h). A clean stop of a store that is alone writes everything back.
// This class has the locks, the roles (commit_log.h) and the thread that drives the write-back (checkpointer.h).
//
// Bounds. One segment is written back while the next one fills (commit_writer.h). Writers are slowed down
// meanwhile (write_pacer.h), and wait if that one is full too.
//
// Failure, as in engine.h. recover() stores again what was not synced (write_ahead_log.h), and completes the
// write-back.
//
// Invariant, beside those of commit_log.h: the tables drop no value that is the base of a chain (purge_guard.h).
//
// Locks, in the order in which they are taken: work_mutex_, segment_mutex_, write_mutex_, wake_mutex_.
//
// Thread safety: as Engine.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "storage/engine/commit_log.h"
#include "storage/engine/engine.h"
#include "storage/engine/logged/active_segment.h"
#include "storage/engine/logged/checkpointer.h"
#include "storage/engine/logged/commit_writer.h"
#include "storage/engine/logged/dirty_set.h"
#include "storage/engine/logged/layered_reader.h"
#include "storage/engine/logged/log_recovery.h"
#include "storage/engine/logged/log_replayer.h"
#include "storage/engine/logged/purge_guard.h"
#include "storage/engine/logged/write_pacer.h"
#include "storage/engine/own/own_records.h"
#include "storage/engine/wal/append_check.h"
#include "storage/engine/wal/write_ahead_log.h"

namespace syntropy {

struct LoggedEngineOptions {
  uint64_t buffer_bytes = uint64_t{32} << 20;
  /// Whether commits that change large values are compressed. A replay reads both kinds.
  bool compresses = true;
  LogDamagePolicy on_damage = LogDamagePolicy::kRefuse;
  /// False: there is no thread. Each write() then does a step of the write-back, if one is due.
  bool background = true;
  /// Null: dead rows are written back like others. If the tables drop rows, this must be their filter.
  std::shared_ptr<PurgeGuard> purge = {};
  /// How far the tables' compactions are behind, as in write_pacer.h. Asked from any thread. Empty: never.
  std::function<double()> compaction_backlog = {};
  /// True: the store starts as a follower (commit_log.h). False: it is alone.
  bool is_member = false;
  /// The lineage that a store begins that is alone. None: it is derived from the log, which suits only a store
  /// whose log nobody reads.
  LineageId lineage = {};
  /// Until CommitLog::set_backlog_bytes().
  uint64_t backlog_bytes = 0;
  /// True: the start writes nothing back of its own accord until CommitLog::add_listener(), so that a listener
  /// can go on from the checkpoint. A first start, a salvage and a long log are written back all the same.
  bool awaits_listener = false;
  /// While a closed segment waits to be committed, a leader refuses writes once the next one takes so much memory,
  /// or two buffers if that is more.
  uint64_t max_waiting_bytes = uint64_t{64} << 20;
};

class LoggedEngine final : public Engine, private CommitLog {
 public:
  /// Replays the log; a member only what is committed. Errors are those of the tables and the files, and
  /// kCorruption, which names the damaged or missing segment. A refused log is left as it is.
  static Result<std::unique_ptr<LoggedEngine>> open(std::shared_ptr<Engine> tables,
                                                    std::shared_ptr<SegmentFiles> files,
                                                    const LoggedEngineOptions& options);
  /// The same without changing anything: the engine shows the prefix before any damage, committed
  /// or not, and refuses writes.
  static Result<std::unique_ptr<LoggedEngine>> open_read_only(std::shared_ptr<Engine> tables,
                                                              std::shared_ptr<SegmentFiles> files);
  /// Without close(), the files are left as the end of the process would leave them.
  ~LoggedEngine() override;

  /// What the start found in the log.
  const LogSurvey& survey() const { return survey_; }

  Status get(std::string_view key, ReadTier tier, std::string* value) override {
    return reader_.get(key, tier, value);
  }
  Status get_at(const EngineSnapshot& snapshot, std::string_view key, std::string* value) override {
    return reader_.get_at(snapshot, key, value);
  }
  std::unique_ptr<EngineBatch> new_batch() override;
  Status write(EngineBatch& batch) override;
  Status sync() override;
  Status health() const override;
  CommitLog* log() override { return this; }
  Result<std::optional<std::string>> get_own(std::string_view name) override {
    return own_.get(name);
  }
  Status write_own(std::span<const OwnChange> changes) override;
  DiskActivity disk_activity() const override { return own_.add_activity(log_.activity()); }
  Status recover() override;
  Status close() override;
  std::unique_ptr<EngineSnapshot> snapshot() override { return reader_.snapshot(); }
  std::unique_ptr<EngineIterator> iterate(std::string lower, std::string upper,
                                          const EngineSnapshot* snapshot) override {
    return reader_.iterate(std::move(lower), std::move(upper), snapshot);
  }
  Status checkpoint(const std::string& dir) override;
  Status flush() override;
  Status compact(std::string_view lower, std::string_view upper,
                 std::atomic<bool>* cancelled = nullptr) override;
  std::vector<DamagedFile> damaged_files() const override { return tables_->damaged_files(); }
  Status replace_damaged(const DamagedFile& file, std::atomic<bool>* cancelled = nullptr) override;
  bool is_behind() const override {
    return backlog_ > 0 || writer_.fill() >= (has_frozen() ? WritePacer::kPacedFill * 0.9 : 0.9);
  }
  bool is_costly_to_change(const RowBlock& stored) const override {
    return writer_.is_costly_to_change(stored);
  }
  void tend(uint64_t now_ms) override;
  CacheUse block_cache_use() const override { return tables_->block_cache_use(); }
  void set_block_cache_bytes(uint64_t bytes) override { tables_->set_block_cache_bytes(bytes); }
  EngineStats stats() const override;
  std::vector<uint64_t> sizes(const std::vector<std::string>& bounds) const override;

 private:
  LoggedEngine(std::shared_ptr<Engine> tables, std::shared_ptr<SegmentFiles> files,
               const LoggedEngineOptions& options, const LogCheckpoint& checkpoint);
  Status start();
  Status start_alone();
  Status start_as_follower();
  Status degrade(const Status& cause);

  // CommitLog.
  LogState state() const override;
  LogPosition position() const override { return log_.index().position(); }
  Result<Piece> read(uint64_t offset, size_t max_bytes, ReadTier tier) override {
    return log_.read(offset, max_bytes, tier);
  }
  std::optional<uint64_t> segment_of(uint64_t offset) const override;
  void set_backlog_bytes(uint64_t bytes) override { log_.index().set_backlog_bytes(bytes); }
  std::unique_ptr<LogHold> hold(uint64_t offset, uint64_t max_bytes) override {
    return log_.index().hold(offset, max_bytes);
  }
  Status add_listener(LogListener* listener, bool replays) override;
  void remove_listener(LogListener* listener) override;
  Status read_dirty(uint64_t segment, uint32_t number, std::string* key,
                    std::optional<std::string>* value) override {
    return reader_.read_dirty(segment, number, key, value);
  }
  Status write_to_tables(std::span<const TableRecord> records) override;
  Result<LogPoint> begin_segment() override;
  void limit_segments(uint64_t buffer_bytes) override;
  Status lead(const LineageId& id) override;
  Status follow() override;
  void set_committed(uint64_t offset) override;
  Status sync_committed() override;
  Status append(std::string_view commits) override;
  Result<Applied> apply(uint64_t max_bytes) override;
  Status apply_uncommitted() override;
  Status truncate(uint64_t offset) override;
  Status begin_install() override;
  Status finish_install(const History& history, uint64_t offset, uint64_t committed) override;

  bool has_frozen() const { return checkpointer_.segments() != 0; }
  bool is_write_back_due() const { return writer_.fill() >= WritePacer::kFreezeFill; }
  LogReplayer::Room room_for_long_replay() const;
  void after_write(WritePacer::Duration delay);
  void wake();
  void run();

  // Under write_mutex_.
  Status check_open() const;
  Status check_writer() const;
  Status check_follower() const;
  Status check_room() const;
  void become_follower();
  LogCheckpoint checkpoint_without_log() const;

  // Under segment_mutex_.
  Status switch_segment(const LineageId& lineage = {});

  // Under work_mutex_.
  Status replay_up_to(uint64_t limit);
  Status end_install(const History& history, uint64_t offset, uint64_t committed);
  bool may_step() const { return checkpointer_.has_work() && !awaits_listener_; }
  Status step_if_due();
  Status step_write_back();
  Status write_back_frozen();
  Status write_back_all();

  const std::shared_ptr<Engine> tables_;
  const std::shared_ptr<SegmentFiles> files_;
  const LoggedEngineOptions options_;
  OwnRecords own_{files_->own_file(), *tables_};
  LogSurvey survey_;
  bool is_read_only_ = true;  // changes only during the start
  WriteAheadLog log_{*files_};
  DirtySet dirty_{std::make_shared<DirtyTable>(), 0};
  LayeredReader reader_{dirty_, *tables_};
  std::vector<LogListener*> listeners_;  // changed under both work_mutex_ and write_mutex_

  // One write-back step, flush, recovery or promotion at a time; guards the next block.
  std::mutex work_mutex_;
  Checkpointer checkpointer_;
  std::optional<std::chrono::steady_clock::time_point> write_back_began_;

  std::mutex segment_mutex_;  // one writer at a time makes the file of the next segment

  std::mutex write_mutex_;  // one commit at a time, written or replayed; guards the next block
  ActiveSegment active_{dirty_, checkpointer_};
  CommitWriter writer_{
      log_, dirty_, active_, listeners_, options_.buffer_bytes, options_.compresses};
  WritePacer pacer_{options_.buffer_bytes};
  LogReplayer replayer_{*this, log_.index(), dirty_, active_, checkpointer_, listeners_};
  AppendCheck append_check_{*this};

  // Written under segment_mutex_ and write_mutex_.
  std::atomic<LogRole> role_{LogRole::kAlone};
  std::atomic<bool> is_installing_;
  std::atomic<bool> is_closed_{false};
  std::atomic<uint64_t> truncations_{0};  // and snapshots that were begun

  std::atomic<bool> awaits_listener_{options_.awaits_listener};
  std::atomic<uint64_t> unsynced_table_bytes_{0};  // of write_to_tables()
  std::atomic<double> backlog_{0};         // of compactions, as of the last write-back or tend()
  std::atomic<uint64_t> logged_bytes_{0};  // since the start, as the two below
  std::atomic<uint64_t> delayed_us_{0};
  std::atomic<uint64_t> recoveries_{0};
  std::atomic<bool> is_degraded_{false};

  mutable std::mutex wake_mutex_;  // guards all below
  std::condition_variable work_wanted_;
  std::condition_variable room_made_;
  Status failure_;  // why the engine is degraded
  bool has_work_ = false;
  bool is_stopping_ = false;
  // Of tend().
  bool is_quiet_ = false;  // the active segment is to be written back, however small
  uint64_t quiet_since_ms_ = 0;
  uint64_t logged_bytes_then_ = 0;

  std::thread thread_;
};

}  // namespace syntropy

// LoggedEngine: the Engine of a node. The log is the truth, and the tables are its checkpoint.
//
//   write() ──> write-ahead log: one append, of what differs        (commit_encoder.h)
//          └──> dirty set: the newest value of each key, in memory  (dirty_set.h)
//                   └─ when the segment is full, or the node is quiet ──> tables  (write_back.h)
//
// The *tables* are another Engine, whose writes need only last once it is synced: RocksDB without its
// own log. Reads look into the dirty set first. A start replays the log from the checkpoint on
// (log_replay.h). A clean stop writes everything back, and leaves no log.
//
// Bounds. A segment is full when its dirty keys take `buffer_bytes` of memory, when it has twice as
// many bytes before compression, or when its replay would take about a second. One segment is written
// back while the next one fills. Writers are slowed down meanwhile (write_pacer.h), and wait if that
// one is full too.
// When memory would end the segments, small changes of long rows become patch chains (chain_writer.h).
// A segment is also full when the rows of its chains have kChainedBuffers times `buffer_bytes`.
//
// Failure, as in engine.h. recover() begins a new segment with the outcome of all commits that were
// not synced, and completes the write-back.
//
// Invariants
//   1. The tables get no part of a segment before the whole segment is durable.
//   2. A segment is removed only after the tables have durably moved their checkpoint behind it.
//   3. The tables drop no value that is the base of a chain (purge_guard.h).
//   4. A start that drops synced commits counts that in the tables, before it removes a sign of the damage.
//
// Locks, in the order in which they are taken: work_mutex_, write_mutex_, wake_mutex_.
//
// Thread safety: as Engine.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "storage/engine/engine.h"
#include "storage/engine/logged/chain_writer.h"
#include "storage/engine/logged/commit_encoder.h"
#include "storage/engine/logged/dirty_set.h"
#include "storage/engine/logged/log_replay.h"
#include "storage/engine/logged/purge_guard.h"
#include "storage/engine/logged/write_back.h"
#include "storage/engine/logged/write_pacer.h"
#include "storage/engine/wal/write_ahead_log.h"

namespace syntropy {

/// What a start does when the log has lost commits that were synced, and later commits show it. A torn or
/// damaged tail is dropped in every mode.
enum class LogDamagePolicy {
  kRefuse,
  kKeepPrefix,  // drops all that follows the damage; refuses if the rest is no prefix of the writes
  kKeepAll,     // keeps every commit that can be read; the caller makes the store consistent
};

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
};

class LoggedEngine final : public Engine {
 public:
  /// The rows of a segment's chains fill at most so many buffers. That bounds the time of its write-back.
  static constexpr uint64_t kChainedBuffers = 32;

  /// Replays the log, and begins a new segment. Errors are those of the tables and the files, and
  /// kCorruption, which names the damaged or missing segment. A refused log is left as it is.
  static Result<std::unique_ptr<LoggedEngine>> open(std::shared_ptr<Engine> tables,
                                                    std::shared_ptr<SegmentFiles> files,
                                                    const LoggedEngineOptions& options);
  /// The same without changing anything: the engine shows the prefix before any damage, and refuses
  /// writes.
  static Result<std::unique_ptr<LoggedEngine>> open_read_only(std::shared_ptr<Engine> tables,
                                                              std::shared_ptr<SegmentFiles> files);
  /// Without close(), the files are left as the end of the process would leave them.
  ~LoggedEngine() override;

  /// What the start found in the log.
  const LogSurvey& survey() const { return survey_; }

  Status get(std::string_view key, ReadTier tier, std::string* value) override;
  Status get_at(const EngineSnapshot& snapshot, std::string_view key, std::string* value) override;
  std::unique_ptr<EngineBatch> new_batch() override;
  Status write(EngineBatch& batch) override;
  Status sync() override;
  Status health() const override;
  DiskActivity disk_activity() const override { return log_ ? log_->activity() : DiskActivity(); }
  Status recover() override;
  Status close() override;
  std::unique_ptr<EngineSnapshot> snapshot() override;
  std::unique_ptr<EngineIterator> iterate(std::string lower, std::string upper,
                                          const EngineSnapshot* snapshot) override;
  Status checkpoint(const std::string& dir) override;
  Status flush() override;
  Status compact(std::string_view lower, std::string_view upper,
                 std::atomic<bool>* cancelled = nullptr) override;
  std::vector<DamagedFile> damaged_files() const override { return tables_->damaged_files(); }
  Status replace_damaged(const DamagedFile& file, std::atomic<bool>* cancelled = nullptr) override;
  bool is_behind() const override {
    return backlog_ > 0 || fill_ >= (has_frozen_ ? WritePacer::kPacedFill * 0.9 : 0.9);
  }
  bool is_costly_to_change(const RowBlock& stored) const override;
  void tend(uint64_t now_ms) override;
  CacheUse block_cache_use() const override { return tables_->block_cache_use(); }
  void set_block_cache_bytes(uint64_t bytes) override { tables_->set_block_cache_bytes(bytes); }
  EngineStats stats() const override;
  std::vector<uint64_t> sizes(const std::vector<std::string>& bounds) const override;

 private:
  // A frozen table, and where the log goes on behind it.
  struct Frozen {
    std::shared_ptr<DirtyTable> table;
    uint64_t sequence = 0;
    uint64_t next_segment = 0;
    const PurgeGuard* purge = nullptr;  // null after a replay: the owner has yet to set it up
  };

  LoggedEngine(std::shared_ptr<Engine> tables, std::shared_ptr<SegmentFiles> files,
               const LoggedEngineOptions& options, const LogCheckpoint& checkpoint,
               ReplayedLog replayed);
  Status start(bool must_write_back);
  Status degrade(const Status& cause);

  uint64_t share_for_whole_rows() const { return options_.buffer_bytes / (was_crowded_ ? 16 : 2); }

  // Under write_mutex_.
  uint64_t room_for_whole_rows() const;
  void note_appended(size_t bytes);
  void freeze(std::shared_ptr<DirtyTable> next, uint64_t sequence);

  bool is_write_back_due() const { return fill_ >= WritePacer::kFreezeFill; }
  void after_write(WritePacer::Duration delay);
  void wake();
  void run();

  // Under work_mutex_.
  Status step_if_due();
  Status begin_segment();
  Status restart_log();
  uint64_t buffers_of(const DirtyTable& table) const;
  uint64_t piece_bytes_of(const Frozen& frozen) const;
  Status step_write_back();
  void finish_write_back();
  Status write_back_frozen();
  Status write_back_all();
  void remove_obsolete_segments();

  const std::shared_ptr<Engine> tables_;
  const std::shared_ptr<SegmentFiles> files_;
  const LoggedEngineOptions options_;
  const LogSurvey survey_;
  DirtySet dirty_;
  std::unique_ptr<WriteAheadLog> log_;  // null: the engine is read-only

  std::mutex
      work_mutex_;  // one write-back step, flush or recovery at a time; guards the next block
  LogCheckpoint checkpoint_;             // the last one that is durable
  std::deque<Frozen> frozen_;            // oldest first
  std::optional<WriteBack> write_back_;  // of frozen_.front()
  std::chrono::steady_clock::time_point write_back_began_;
  std::unique_ptr<SegmentFile> spare_;  // the next segment, if it was made in advance
  int segment_copiers_ = 0;             // checkpoint() calls, for which obsolete segments stay

  std::mutex write_mutex_;  // one commit at a time; guards the next block
  std::shared_ptr<DirtyTable> active_;
  ChainWriter chain_writer_;
  CommitEncoder encoder_{options_.compresses};
  WritePacer pacer_{options_.buffer_bytes};
  bool is_closed_ = false;

  std::atomic<double> fill_{0};     // of the active segment: see WritePacer
  std::atomic<double> backlog_{0};  // of compactions, as of the last write-back or tend()
  std::atomic<bool> has_frozen_{false};
  std::atomic<bool> was_crowded_{false};    // the last segment's whole rows fill a buffer
  std::atomic<bool> has_damage_{false};     // the tables have, as of the last tend()
  std::atomic<uint64_t> segment_bytes_{0};  // of the active one
  std::atomic<uint64_t> chained_bytes_{0};  // of its table
  std::atomic<uint64_t> logged_bytes_{0};   // since the start, as the four below
  std::atomic<uint64_t> write_backs_{0};
  std::atomic<uint64_t> unapplied_chains_{0};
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

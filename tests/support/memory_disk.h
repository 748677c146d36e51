// MemoryDisk: a node's own engine, with its log and its write-back, on tables and segments in memory.
// Nothing runs in the background, so a seed replays it exactly. Its buffer is tiny, so that crashes
// meet write-backs.
//
// Thread safety: none.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/random.h"
#include "storage/engine/logged/logged_engine.h"
#include "tests/support/memory_engine.h"
#include "tests/support/memory_segments.h"

namespace syntropy::testing {

enum class LogDamage : uint8_t {
  kFlippedBit,      // anywhere
  kFlippedLastBit,  // among the last bytes
  kCut,             // the last segment loses its end
};

class MemoryDisk {
 public:
  /// An empty disk, which is open. `purge` may be null; it must outlive the disk. Each start draws a lineage
  /// from `seed`, so two disks of one test need different seeds.
  MemoryDisk(uint64_t seed, const PurgeFilter* purge);
  /// The same with `is_member`, `buffer_bytes` or other options of the test's choice, from the first start on.
  /// The disk sets `background`, `purge` and `lineage` itself.
  MemoryDisk(uint64_t seed, const PurgeFilter* purge, LoggedEngineOptions options);

  /// Between a crash and open() it is read-only, and shows all of the log that a start would find.
  /// Each of those calls replaces it. There is none while the log has an ill-formed commit.
  LoggedEngine& engine() { return *engine_; }
  MemoryEngine& tables() { return *tables_; }
  MemorySegments& log() { return *log_; }
  /// Of the next start.
  LoggedEngineOptions& options() { return options_; }
  /// The memory of the engine's dirty set.
  uint64_t dirty_bytes() const {
    return engine_->stats().memtable_bytes - tables_->stats().memtable_bytes;
  }
  /// Of the rows for which the active segment has patch chains.
  uint64_t chained_bytes() const { return figure("dirty_chained_bytes"); }
  /// One of EngineStats::more.
  uint64_t figure(std::string_view wanted) const;

  /// Starts the engine on a disk that works; nothing if it is running. After an error it stays read-only.
  Status open();
  /// The end of the process: the log stays, and the tables may lose what they had in memory.
  void kill();
  void lose_power();
  /// The worst loss of power: nothing stays that was not synced.
  void lose_all_unsynced();
  /// Lets the process end in the middle of a call: the next kill() or lose_power() goes back to the disk as it
  /// was after so many more changes of its files and tables. Until then the engine seems to go on. nullopt:
  /// no such end is planned any more.
  void plan_end_after(std::optional<uint64_t> changes);
  /// Whether the engine has tried to make a change beyond those.
  bool has_passed_end() const { return image_ != nullptr; }
  /// While it is not running. False: the log is empty, and nothing has happened.
  bool damage_log(LogDamage damage);

  /// No fault is pending any more, and a running engine has recovered.
  void mend();
  /// From now on the log is durable only as far as it had come when the tables last changed, though each sync
  /// succeeds. So a start after the loss of power sees no damage.
  void let_syncs_lie();
  /// Lets one of the tables' next calls fail, or none.
  void maybe_fail_tables(const Status& error);

  /// What engine().get() says after the worst loss of power. For a member, that is once all of its synced log
  /// is committed and applied.
  Status get_durable(std::string_view key, std::string* value);
  /// Where the log ends after the worst loss of power. Errors are those of a start.
  Result<LogPosition> durable_position();
  /// Another disk with the files, the tables and the options that this one has now, all of it durable. It is not
  /// running. `purge` as in the constructor.
  std::unique_ptr<MemoryDisk> copy(const PurgeFilter* purge);

 private:
  struct Image {
    MemorySegments log;
    MemoryEngine::Records tables;
  };

  void count_change();
  void open_read_only();
  Status replay_synced_log();

  SeededRandom random_;
  SeededRandom lineages_;
  const std::shared_ptr<PurgeGuard> guard_;
  LoggedEngineOptions options_;
  const std::shared_ptr<MemoryEngine> tables_;
  const std::shared_ptr<MemorySegments> log_ = std::make_shared<MemorySegments>();
  std::unique_ptr<LoggedEngine> engine_;
  bool is_running_ = false;
  bool syncs_lie_ = false;
  uint64_t changes_left_ = 0;     // until the planned end
  std::unique_ptr<Image> image_;  // of the disk at that end, once it is passed
  // For get_durable(): the replay of the synced log, as of so many syncs.
  std::unique_ptr<Engine> durable_;
  uint64_t durable_syncs_ = 0;
};

}  // namespace syntropy::testing

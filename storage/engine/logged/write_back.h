// WriteBack: moves one frozen DirtyTable into the tables, in the order of its keys and in small steps.
//
//   1. The checkpoint record says that the write-back has begun.
//   2. The values follow. A key that came and went within the segment is never written. A patch
//      chain is applied to the value that the tables have.
//   3. The checkpoint record moves behind the segment.
//   4. The tables are synced.
//
// The tables keep a prefix of these writes over a crash. Until the third is among them, a start
// replays the whole segment again, which overwrites whatever part was written, or finds that a
// chain is applied already. So the segment must be durable before the first step.
//
// Thread safety: one thread at a time.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/engine/engine.h"
#include "storage/engine/logged/dirty_table.h"
#include "storage/engine/logged/purge_guard.h"
#include "storage/engine/wal/log_format.h"

namespace syntropy {

class WriteBack {
 public:
  struct Plan {
    std::shared_ptr<DirtyTable> table;
    const PurgeGuard* purge = nullptr;  // null: dead rows are written like others
    // The checkpoint record of steps 1 and 3. Empty: that step is left out.
    std::string begun = {};
    std::string done = {};
    /// False: a write-back that was cut short may have stored other values of this segment.
    bool trusts_absence = true;
    /// The tables are also synced after so many bytes, which bounds their memory.
    uint64_t sync_bytes = UINT64_MAX;
    /// As LogListener::writing_back(), and called once before step 3. Both may be empty.
    std::function<void(const DirtyEntry&, std::optional<std::string_view>)> on_value = {};
    std::function<void()> on_written = {};
  };

  /// `tables` and the plan's guard must outlive this.
  WriteBack(Engine& tables, Plan plan);

  /// Writes about `bytes`, or syncs. After an error of the tables, the same step may be tried again.
  Status step(size_t bytes);
  /// Whether the next step waits for the tables' sync.
  bool syncs_next() const { return stage_ == Stage::kSyncing; }
  bool is_done() const { return stage_ == Stage::kDone; }
  /// Chains for which the tables had no base. Only a write-back that was cut short, or damage, leaves such.
  uint64_t unapplied_chains() const { return unapplied_chains_; }

 private:
  // A step moves on to the next stage when it has nothing left to do in this one.
  enum class Stage { kWriting, kSyncing, kDone };

  bool has_entries() const { return cursor_.valid() || !group_.empty(); }
  Status fill_batch(size_t bytes);
  void take_group();
  Status add_entry(const DirtyEntry& entry);
  Status add_chain(const DirtyEntry& entry);
  void add_value(const DirtyEntry& entry, std::optional<std::string_view> value);

  Engine& tables_;
  Plan plan_;
  uint64_t unsynced_bytes_ = 0;
  uint64_t unapplied_chains_ = 0;
  std::vector<const DirtyEntry*> group_;      // the next entries for a batch, the first one last
  DirtyCursor cursor_;                        // behind these
  std::string chained_;                       // room for the value of a chain
  const std::unique_ptr<EngineBatch> batch_;  // what the tables have yet to take
  Stage stage_ = Stage::kWriting;
};

}  // namespace syntropy

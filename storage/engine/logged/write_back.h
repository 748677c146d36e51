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

#include <memory>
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
  /// `from` is the tables' checkpoint now, and `to` the one behind `table`. `purge` may be null: then
  /// dead rows are written like others. `tables` and `purge` must outlive this. The tables are also
  /// synced after each `sync_bytes`, which bounds their memory.
  WriteBack(Engine& tables, const PurgeGuard* purge, std::shared_ptr<DirtyTable> table,
            const LogCheckpoint& from, const LogCheckpoint& to, uint64_t sync_bytes);

  /// Writes about `bytes`, or syncs. After an error of the tables, the same step may be tried again.
  Status step(size_t bytes);
  /// Whether the next step waits for the tables' sync.
  bool syncs_next() const { return stage_ == Stage::kSyncing; }
  bool is_done() const { return stage_ == Stage::kDone; }
  const LogCheckpoint& checkpoint() const { return to_; }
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
  void add_value(const DirtyEntry& entry, std::string_view value);

  Engine& tables_;
  const PurgeGuard* const purge_;
  const std::shared_ptr<DirtyTable> table_;
  const LogCheckpoint to_;
  const uint64_t sync_bytes_;
  uint64_t unsynced_bytes_ = 0;
  uint64_t unapplied_chains_ = 0;
  std::vector<const DirtyEntry*> group_;      // the next entries for a batch, the first one last
  DirtyCursor cursor_;                        // behind these
  std::string chained_;                       // room for the value of a chain
  const std::unique_ptr<EngineBatch> batch_;  // what the tables have yet to take
  Stage stage_ = Stage::kWriting;
};

}  // namespace syntropy

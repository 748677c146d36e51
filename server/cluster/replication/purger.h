// Purger: has a primary remove dead rows for good, on all replicas of its shard, once all of them
// are proved to hold them (storage/merge/row_purger.h has the rules).
//
//   proofs of the replicas ──> a watermark ──> a pass over rows, some at a time
//                                              └─> what is dead goes, through the log
//
// A pass begins when a watermark is proved that is above the last one's, not sooner than
// Options::interval_ms after it, and only if the trees count rows that aren't keys. It reads only the
// slots that have such rows.
//
// Thread safety: the loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "membership/base/entry.h"
#include "server/cluster/replication/store_work.h"
#include "server/cluster/trees/row_trees.h"
#include "storage/base/slot_ranges.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/log_applier.h"

namespace syntropy {

class Purger {
 public:
  struct Options {
    TimeMs interval_ms = 60'000;
    uint64_t rows_per_step = 1000;  // looked at. Writers wait while the dead ones are removed
    TimeMs pause_ms = 10;           // from the beginning of one step to that of the next
  };
  struct Events {
    /// Runs it on the loop, whatever thread asks.
    std::function<void(std::function<void()>)> post;
    /// Any thread. Slots of other shards. Their rows stay, dead ones too: a move may be bringing them here.
    std::function<SlotRanges()> foreign;
    /// Any thread. Slots that are being moved away. A purge may rewrite a head, which the target would miss.
    std::function<SlotRanges()> leaving;
    /// Something was done: next_deadline() may be another.
    std::function<void()> done;
  };

  /// All outlive this; no job of `work` may be left when it goes.
  Purger(Keyspace& keyspace, RowTrees& trees, LogApplier& applier, StoreWork& work, Events events);

  void set_options(const Options& options) { options_ = options; }
  /// Another role: no pass goes on. The next one begins Options::interval_ms later at the soonest.
  void stop(TimeMs now);

  /// Whether a proof is wanted now.
  bool wants_proof(TimeMs now) const { return !passing_ && now >= pass_at_; }
  /// All other nodes of the shard hold what died up to `stamp`; nullopt: there is no other.
  void prove(std::optional<HlcStamp> stamp, TimeMs now);
  /// There is no such proof now: no pass begins, and the one under way stops.
  void put_off(TimeMs now);
  /// Whether a pass that is under way has a step to do. Only while all are proved to hold what it
  /// purges: who is about to compare its rows with this node's should find them standing still.
  bool wants_step(TimeMs now) const { return passing_ && now >= step_at_; }

  void tick(TimeMs now);
  TimeMs next_deadline() const { return passing_ ? step_at_ : pass_at_; }

  uint64_t purged_rows() const { return purged_rows_; }
  /// PurgeScan::held_bytes of the last whole pass.
  uint64_t held_bytes() const { return held_bytes_; }

 private:
  // What one look at the store says.
  struct Step {
    Status status;
    HlcStamp watermark = 0;
    std::vector<PurgedRow> rows;
    std::string next;  // empty: the pass is over
    uint64_t held_bytes = 0;
    std::shared_ptr<const SkippedRows> skipped;  // by the whole pass
  };

  Step look(std::optional<HlcStamp> watermark, const std::string& from,
            std::shared_ptr<const SkippedRows> skipped, uint64_t rows);
  std::shared_ptr<const SkippedRows> locate_dead_rows() const;
  void begin_step();
  bool is_ahead_of_replicas() const;
  void looked(uint64_t serial, Step step);
  void purged(uint64_t serial, const Step& step, const Status& status);
  void go_on(const Step& step, const Status& status);

  Keyspace& keyspace_;
  RowTrees& trees_;
  LogApplier& applier_;
  StoreWork& work_;
  const Events events_;
  Options options_;
  uint64_t serial_ = 0;  // of the role: a result of an earlier one says nothing
  TimeMs now_ = 0;       // of the last call that told it
  TimeMs pass_at_ = 0;
  bool passing_ = false;
  TimeMs step_at_ = 0;  // UINT64_MAX: one is under way
  std::optional<HlcStamp> watermark_;
  HlcStamp last_ = 0;  // of the last pass
  std::string from_;
  std::shared_ptr<const SkippedRows> skipped_;  // counts only with `from_`
  uint64_t purged_rows_ = 0;
  uint64_t last_step_end_ = 0;     // the log's offset after the last step that removed rows
  uint64_t earlier_step_end_ = 0;  // and after the one before it
  uint64_t held_bytes_ = 0;
  uint64_t held_in_pass_ = 0;
};

}  // namespace syntropy

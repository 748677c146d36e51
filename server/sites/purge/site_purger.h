// SitePurger: has a site's primary remove dead rows for good, once all sites hold them. The marks say how far
// that is for each slot (../mark_book.h), and storage/merge/row_purger.h has the rules. Replicas replay the
// removals, so nothing is asked of them.
//
// A pass looks at the rows, some at a time. It begins Options::interval_ms after the last one has begun, and
// only if the trees count rows that aren't keys. It reads only the slots that have such rows.
//
// Each step judges its rows again in its commit, which only a leader can make. So a step is harmless
// whatever has become of the node's role meanwhile.
//
// Thread safety: the loop of the bus between sites.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "membership/base/entry.h"
#include "server/cluster/replication/store_work.h"
#include "server/cluster/trees/row_trees.h"
#include "storage/base/slot_ranges.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/purge_scan.h"

namespace syntropy {

class SitePurger {
 public:
  struct Options {
    TimeMs interval_ms = 60'000;
    uint64_t rows_per_step = 1000;  // looked at. Writers wait while the dead ones are removed
    TimeMs pause_ms = 10;           // from the beginning of one step to that of the next
  };
  struct Events {
    /// Runs the job on the loop, whatever thread asks.
    std::function<void(std::function<void()>)> post;
    /// Any thread. The rows of all other slots stay, dead ones too: a move may be bringing them here.
    std::function<SlotRanges()> led_slots;
  };

  /// All outlive this; no job of `work` may be left when it goes.
  SitePurger(Keyspace& keyspace, RowTrees& trees, StoreWork& work, Events events);

  void set_options(const Options& options) { options_ = options; }

  /// To be called often, while this node leads.
  void tick(TimeMs now);
  TimeMs next_deadline() const { return is_passing_ ? step_at_ : pass_at_; }

  /// Since the start.
  uint64_t purged_rows() const { return purged_rows_; }
  /// PurgeScan::held_bytes of the last whole pass.
  uint64_t held_bytes() const { return held_bytes_; }

 private:
  /// How far a pass has come.
  struct Pass {
    HlcStamp watermark = 0;  // no later death is purged, whatever the marks say
    std::string from;        // empty: it has yet to begin, or is over
    std::shared_ptr<const SkippedRows> skipped;
    uint64_t held_bytes = 0;
  };
  /// What one look at the store has found.
  struct Step {
    Status status;
    std::vector<PurgedRow> rows;
    Pass next;
  };

  Step look(Pass pass, uint64_t max_rows);
  std::shared_ptr<const SkippedRows> locate_dead_rows() const;
  void purge(Step step);
  void go_on(const Step& step, const Status& status);

  Keyspace& keyspace_;
  RowTrees& trees_;
  StoreWork& work_;
  const Events events_;
  Options options_;
  TimeMs now_ = 0;  // of the last tick()
  TimeMs pass_at_ = 0;
  bool is_passing_ = false;
  TimeMs step_at_ = 0;  // UINT64_MAX: one is under way
  Pass pass_;
  uint64_t purged_rows_ = 0;
  uint64_t held_bytes_ = 0;
};

}  // namespace syntropy

// UnsettledPurge: the flush stamps and the expiry watermark that the purge policy doesn't know yet.
//
// A compaction removes rows for good, and from snapshots too. So the policy learns a mark only when
// the mark is durable, its shard has committed it, and every snapshot that is older has ended.
//
// Invariant: the policy knows no mark of a commit behind settled_offset().
//
// Thread safety: any thread; settle() from one at a time.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/purge.h"

namespace syntropy {

/// How many keys flushes have killed, by physical database.
using FlushedKeys = std::map<uint16_t, uint64_t>;

class UnsettledPurge {
 public:
  /// `policy` must outlive this.
  explicit UnsettledPurge(PurgePolicy& policy) : policy_(policy) {}

  /// Marks that come from now on wait for the end of this snapshot.
  void wait_for(EngineSnapshot& snapshot);
  /// The expiry index is drained up to that time. It may go back with the clock.
  void note_watermark(uint64_t expires_at_ms);
  /// Before rows are written with a clock that was set back to that time.
  void limit_watermark(uint64_t expires_at_ms);
  void note_flush(uint16_t db, HlcStamp stamp, uint64_t killed_keys);
  /// Sets the policy to kNever, at once.
  void keep_dead_rows();
  /// The policy is to become kImmediate. That is a mark like the others.
  void note_dead_rows_may_go();
  /// The store has forgotten its rows. All flush stamps are void, also the settled ones.
  void forget_flushes();
  /// The store's records are about to be replaced. All marks are void, also the settled ones.
  void forget_all();

  /// An offset of the engine's log.
  uint64_t settled_offset() const;
  /// For a start: the policy of an earlier process may have known the marks up to that offset.
  void note_settled(uint64_t offset);
  /// Before a truncation: forgets the marks that the policy doesn't know. The caller notes those again that
  /// stay. False, and no change: `offset` is below settled_offset().
  bool take_back_beyond(uint64_t offset);

  enum class Settled : uint8_t {
    kNotYet,  // an older snapshot is open, or the shard has yet to commit the marks
    kNoFlush,
    kFlush,
  };
  /// Syncs the engine, and tells the policy the marks that are due. Errors are those of the sync.
  Result<Settled> settle(Engine& engine);

  /// Since the last call of forget_flushed_keys().
  FlushedKeys flushed_keys() const;
  void forget_flushed_keys();

 private:
  using FlushStamps = std::vector<std::pair<uint16_t, HlcStamp>>;
  /// The marks as of one moment.
  struct Marks {
    uint64_t watermark_ms = 0;
    FlushStamps flush_stamps;
    uint64_t discards = 0;
    uint64_t offset = 0;  // the commits that have set them end here, or earlier
    std::weak_ptr<const void> older_snapshots;  // expires when all have ended
    bool dead_rows_may_go = false;
  };

  // With mutex_ held.
  void choose_next(const CommitLog* log);
  void forget_unsettled();
  Settled tell_policy(const Marks& marks);

  PurgePolicy& policy_;
  mutable std::mutex mutex_;  // guards all below, and the changes of the policy
  std::optional<Marks> next_;
  /// Each snapshot holds it that was taken since the moment of the last `next_`.
  std::shared_ptr<const void> snapshots_ = std::make_shared<char>();
  std::vector<std::weak_ptr<const void>> abandoned_;  // the older_snapshots of forgotten marks
  uint64_t watermark_ms_ = 0;                         // 0: nothing new
  FlushStamps flush_stamps_;
  FlushedKeys flushed_keys_;
  bool dead_rows_may_go_ = false;
  uint64_t discards_ = 0;  // calls of forget_flushes()
  uint64_t settled_offset_ = 0;
};

}  // namespace syntropy

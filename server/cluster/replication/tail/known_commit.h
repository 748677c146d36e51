// KnownCommit: a point up to which this node knows its log to be committed.
//
// A replica discards the end of its log if its primary lacks it, because a leader has all committed writes.
// That is false if a voter was started from an old copy of its disk. With this point the replica notices, and
// keeps the rows (tail_verdict.h).
//
//   meta record `replication/committed` := point stamp:varint        (storage/base/log_point.h)
//   meta record `replication/entries`   := point
//   meta record `replication/salvaged`  := "1"
//
// The writes beyond the first point have greater stamps than `stamp`. The second point is
// TailFacts::entries_end. A salvage can bring an older commit point back, beside newer rows. So the third record
// says that rows above the stamp may be committed too, until the next commit point is stored.
//
// No reply waits for the first record. It follows the commit point by at most kStoreIntervalMs and one job of the
// store, and it is synced with the next write or after kSyncDelayMs.
//
// Thread safety: the class belongs to the cluster's loop, and the functions to the lane of changes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "membership/base/entry.h"
#include "server/cluster/replication/store_work.h"
#include "server/cluster/replication/tail/tail_verdict.h"
#include "storage/base/log_point.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

/// A stored point that the log no longer holds counts as offset 0. Errors are the engine's, or kCorruption.
Result<TailFacts> read_tail_facts(Keyspace& keyspace);

/// The meta record that a salvage writes, in a store that keeps its position in the log.
std::string salvaged_record_key();

/// Makes the present end of this primary's log TailFacts::entries_end. Doesn't sync. Errors are the engine's.
Status store_entries_end(Keyspace& keyspace);

class KnownCommit {
 public:
  static constexpr TimeMs kStoreIntervalMs = 50;
  static constexpr TimeMs kSyncDelayMs = 1000;

  /// Both outlive this, and no job of `work` may be left when it goes. The keyspace is replicated.
  KnownCommit(Keyspace& keyspace, StoreWork& work) : keyspace_(keyspace), work_(work) {}

  /// The leader of `term` has committed its log up to `offset`. This log may have less of it, or none.
  void raise(uint64_t term, uint64_t offset, TimeMs now);
  /// Stores what is known ahead of any later job of the lane of changes.
  void flush(TimeMs now);

  void tick(TimeMs now);
  /// UINT64_MAX: nothing is due.
  TimeMs next_deadline() const { return is_stored_ ? sync_at_ : store_at_; }

 private:
  /// The writes beyond `point` have greater stamps than `stamp`.
  struct ClockSample {
    LogPoint point;
    HlcStamp stamp = 0;
  };

  Status store(const LogPoint& point);
  HlcStamp stamp_before(const LogPoint& point);

  Keyspace& keyspace_;
  StoreWork& work_;
  std::optional<ClockSample> sample_;  // the lane's: it waits for the commit point to reach it
  uint64_t term_ = 0;
  uint64_t offset_ = 0;
  bool is_stored_ = true;  // or a job will store it
  TimeMs store_at_ = 0;    // not before
  TimeMs sync_at_ = UINT64_MAX;
};

}  // namespace syntropy

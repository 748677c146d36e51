// KnownCommit: a point up to which this node knows its log to be committed in a strict shard.
//
// A strict replica discards the end of its log if its primary lacks it, because a leader has all committed
// writes. That is false if a voter was started from an old copy of its disk. With this point the replica
// notices, and keeps the rows (rollback_exchange.h).
//
//   meta record `replication/committed` := point stamp:varint        (storage/base/log_point.h)
//   meta record `replication/salvaged`  := "1"
//
// `stamp` is the node's latest one at that time. A salvage can bring an older record back, beside newer rows.
// So the second record says that rows above the stamp may be committed too, until the next point is stored.
//
// No reply waits for the record. It follows the commit point by at most kStoreIntervalMs and one job of the
// store, and it is synced with the next write or after kSyncDelayMs.
//
// Thread safety: the class belongs to the cluster's loop, and the functions to the lane of changes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "membership/base/entry.h"
#include "server/cluster/replication/store_work.h"
#include "storage/base/log_point.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

/// The stored point's offset. 0: there is none, or the log no longer holds that point. Errors are the
/// engine's, or kCorruption.
Result<uint64_t> read_known_commit(Keyspace& keyspace);

/// The meta record that a salvage writes, in a store that keeps its position in a strict shard's log.
std::string salvaged_record_key();
/// After a salvage: the stamp above which the node can't tell whether a row was committed. Otherwise
/// nullopt. Errors as above.
Result<std::optional<HlcStamp>> read_doubt_stamp(Keyspace& keyspace);

/// Stores the point, unless the log lacks it or a later one is stored. Doesn't sync. Errors as above.
Status store_known_commit(Keyspace& keyspace, const LogPoint& point);

class KnownCommit {
 public:
  static constexpr TimeMs kStoreIntervalMs = 50;
  static constexpr TimeMs kSyncDelayMs = 1000;

  /// Both outlive this and its jobs. The keyspace is replicated.
  KnownCommit(Keyspace& keyspace, StoreWork& work) : keyspace_(keyspace), work_(work) {}

  /// The leader of `term` has committed its log up to `offset`. This log may have less of it, or none.
  void raise(uint64_t term, uint64_t offset, TimeMs now);
  /// Stores what is known ahead of any later job of the lane of changes.
  void flush(TimeMs now);

  void tick(TimeMs now);
  /// UINT64_MAX: nothing is due.
  TimeMs next_deadline() const { return is_stored_ ? sync_at_ : store_at_; }

 private:
  Keyspace& keyspace_;
  StoreWork& work_;
  uint64_t term_ = 0;
  uint64_t offset_ = 0;
  bool is_stored_ = true;  // or a job will store it
  TimeMs store_at_ = 0;    // not before
  TimeMs sync_at_ = UINT64_MAX;
};

}  // namespace syntropy

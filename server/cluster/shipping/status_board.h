// StatusBoard: where the loop leaves the state of replication for other threads: INFO, ROLE and
// min-replicas-to-write.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <vector>

#include "server/cluster/replication/replication_status.h"
#include "server/cluster/shipping/primary.h"
#include "server/cluster/shipping/replica.h"

namespace syntropy::shipping {

class StatusBoard {
 public:
  /// Since the start of the node, as the fields of ReplicationStatus.
  struct Totals {
    uint64_t full_syncs = 0;
    uint64_t partial_syncs = 0;
    uint64_t failed_checks = 0;
    uint64_t input_bytes = 0;
    uint64_t output_bytes = 0;
  };

  /// Each core is null unless the node has that role. `promised` is the term that the node has promised.
  void publish(const Primary* primary, const Replica* replica, Term promised, const Totals& totals,
               TimeMs now);

  /// A set's witness has no stream. It counts as connected while its primary's marks come.
  void note_witness_mark(TimeMs now);

  /// Addresses and failing_over are the caller's to fill in.
  ReplicationStatus status(TimeMs now) const;
  /// The replicas that follow the log, don't lag, and were heard within `max_lag_ms`.
  uint64_t good_replicas(TimeMs now, uint64_t max_lag_ms) const;

 private:
  mutable std::mutex mutex_;  // guards all below
  ReplicationStatus status_;
  TimeMs published_at_ = 0;
  std::optional<TimeMs> marked_at_;
  std::vector<uint64_t> good_lags_ms_;  // of the replicas that follow and don't lag
};

}  // namespace syntropy::shipping

// A *witness* is a member that stores how far the log has come, and no rows. To its shard it is a replica
// like any other, which is never promoted. It votes only for a node whose log has reached its mark. This file
// has the messages and the primary's side, and witness_marks.h the witness's side.
//
//   1. While a replica with data is in sync, the primary marks no more than that replica has acknowledged.
//      So a write commits when both data nodes have it, and either can be elected.
//   2. Without such a replica, the primary marks all that it has synced. Writes then commit with one
//      copy, and the replica can't be elected until it has caught up.
//
// A replica is in sync by its progress, not by its answers. It *lags* if it hasn't acknowledged what the
// primary synced two leases ago, as when its disk hangs or its link is cut. It is in sync again when it holds
// all that the primary has synced, or is less than one lease behind.
//
//   mark := serial:u64 offset:u64 history                          (little-endian; storage/engine/lineage.h)
//   ack  := serial:u64 offset:u64 lineage:20 life:u64 term:u64 recovering:u8
//
// Both may be lost, and the primary repeats its mark.
//
// Invariant: a witness acknowledges only a mark that it has synced.
//
// Thread safety: the cluster's loop.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "membership/shard/leadership.h"
#include "rpc/transport.h"
#include "storage/engine/lineage.h"

namespace syntropy {

struct WitnessMark {
  uint64_t serial = 0;
  LogPosition position;  // its history is not empty
};

/// kCorruption: the mark is ill-formed.
Result<WitnessMark> decode_witness_mark(std::string_view payload);
/// `life` is random for each start of the witness, so that the primary notices a restart.
std::string encode_witness_ack(const WitnessMark& mark, uint64_t life, const Promise& promise);

/// The primary's side. No I/O.
class WitnessFeed {
 public:
  /// A witness that hasn't acknowledged for so long doesn't follow.
  static constexpr TimeMs kSilenceMs = 2000;
  /// Rule 2 waits for a replica that may just be connecting again: as long as that replica was in sync,
  /// and at most so long. A former primary that stops after its hand-over was in sync only for a moment.
  static constexpr TimeMs kGraceMs = 500;

  void set_witnesses(const std::vector<NodeId>& nodes);
  bool empty() const { return witnesses_.empty(); }
  /// The node begins another lineage, or stops leading.
  void forget_acks();

  /// The marks to send now, by the two rules. `position` is the primary's, and `synced` how much of its
  /// log is on its disk.
  std::vector<std::pair<NodeId, std::string>> take_marks(const LogPosition& position,
                                                         uint64_t synced,
                                                         const LogProgress& progress,
                                                         const Leadership& leadership, TimeMs now);
  TimeMs next_deadline() const { return next_deadline_; }
  /// As of the last take_marks(). False in a shard that has no witness.
  bool is_lagging(const NodeId& replica) const;
  /// kCorruption: it is ill-formed.
  Status on_ack(const NodeId& from, std::string_view payload, TimeMs now);
  void add_followers(std::vector<FollowerProgress>* followers) const;

 private:
  struct Witness {
    std::optional<FollowerProgress> progress;
    uint64_t sent_offset = 0;
    uint64_t sent_serial = 0;
    uint64_t acked_serial = 0;
    TimeMs sent_at = 0;
    TimeMs heard_at = 0;
  };

  /// The oldest offset that a replica is known to lack.
  struct Lag {
    uint64_t offset = 0;
    TimeMs since = 0;  // the primary had synced it
    bool is_lagging = false;
  };

  void watch_lags(uint64_t synced, const LogProgress& progress, TimeMs lease_ms, TimeMs now);
  std::optional<uint64_t> offset_of_replicas(const LogProgress& progress,
                                             const Leadership& leadership) const;

  std::map<NodeId, Witness> witnesses_;
  std::map<NodeId, Lag> lags_;  // of the replicas that are behind
  LineageId lineage_;           // of the marks; none: there are none
  uint64_t serial_ = 0;
  std::optional<TimeMs> in_sync_since_;  // unset: no replica is in sync
  TimeMs grace_until_ = 0;
  TimeMs next_deadline_ = UINT64_MAX;
};

}  // namespace syntropy

// What an election is told and what it tells: options, the view of the cluster, what to do.
//
// Thread safety: values; an ElectionView is asked by the thread of its election.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "membership/base/entry.h"
#include "membership/base/facts.h"
#include "membership/base/node_id.h"
#include "membership/election/election_message.h"

namespace syntropy {

struct ElectionOptions {
  uint32_t node_timeout_ms = 15000;       // cluster-node-timeout
  bool replica_no_failover = false;       // cluster-replica-no-failover
  uint32_t manual_timeout_ms = 5000;      // of a manual failover, and of the primary's pause
  uint32_t standing_wait_ms = 40;         // for siblings that don't answer
  uint32_t rank_delay_ms = 50;            // before asking, per better sibling
  uint32_t stagger_ms = 20;               // before asking, per other failed primary of smaller id
  uint32_t resend_ms = 20;                // of what got no answer
};

/// A replica as its gossiped entries describe it.
struct ReplicaView {
  NodeId id;
  LineageId lineage;
  uint64_t offset = 0;
  bool complete = false;
  bool no_failover = false;
  bool failed = false;  // FAIL in this view
};

/// This node's own copy of its primary's data.
struct OwnReplication {
  LineageId lineage;  // of the last byte
  uint64_t offset = 0;
  bool complete = false;     // has finished a first sync
  LineageId next_lineage{};  // of the next byte: a primary that hasn't written yet has begun it
  HlcStamp clock = 0;        // of its store
  uint64_t term = 0;         // LogMark::term
  bool owes = false;         // its rows aren't those of its log, as during a snapshot
  uint64_t sync_ms = 0;      // that the last sync of its disk took
};

/// Of two replicas, the one with the lower numbers stands first.
struct Preference {
  int64_t priority = 0;  // PlaceFact::priority
  int64_t primaries_in_zone = 0;
};

/// What an election asks of the rest of the node. Answers may change at any time; the owner calls
/// tick() afterwards.
class ElectionView {
 public:
  virtual ~ElectionView() = default;
  /// Whom `node` (this one included) replicates; no node for a primary or an unknown one.
  virtual NodeId primary_of(const NodeId& node) const = 0;
  /// FAIL, or no member any more.
  virtual bool failed(const NodeId& node) const = 0;
  virtual bool is_member(const NodeId&) const { return true; }
  /// Others have withheld their leases from this node for a node timeout, though it is with the
  /// majority: they may have replaced it.
  virtual bool doubted() const = 0;
  /// The primaries can't replace this node's silent primary, and the members of its shard can.
  virtual bool shard_elects() const { return false; }
  /// A replica that the primaries have elected needs its members' votes too. False only where nodes
  /// have no log, as in `syntropy simulate`.
  virtual bool shard_confirms() const { return false; }
  /// False if the members of the shard would refuse this replica for the state of its rows.
  virtual bool may_be_confirmed() const { return true; }
  /// The replicas of `primary`, without this node, ascending by id.
  virtual std::vector<ReplicaView> replicas_of(const NodeId& primary) const = 0;
  virtual OwnReplication own_replication() const = 0;
  /// Of this node too.
  virtual Preference preference_of(const NodeId& /*replica*/) const { return {}; }
  /// The lineage that `primary` tells; no id when it hasn't.
  virtual LineageId lineage_of(const NodeId& primary) const = 0;
};

enum class FailoverMode { kDefault, kForce, kTakeover };

struct ElectionEvent {
  enum Kind {
    kStarted,  // asks for votes in `epoch`
    kWon,      // the slots of `primary` are claimed with `epoch`: become a primary, new lineage
    kKept,     // the slots of `primary`, this node, are claimed with `epoch`: nobody replaced it
    kLost,     // gave up this attempt; stands again if the primary stays FAIL
    kManualFailed,  // the manual failover timed out or was overtaken
  } kind;
  uint64_t epoch = 0;
  NodeId primary;
  bool operator==(const ElectionEvent&) const = default;
};

struct ElectionReady {
  /// First, after Ownership::take_ready() was taken and its `persist` obeyed: in this order.
  std::vector<std::pair<NodeId, ElectionMessage>> send;
  std::vector<ElectionEvent> events;
  /// The primary's side of a manual failover: stop writes until then, at most, and call
  /// writes_paused() once no write is under way. 0: as it is.
  TimeMs pause_writes_until = 0;
  /// End of that pause (cancelled, timed out or replaced).
  bool resume_writes = false;
};

}  // namespace syntropy

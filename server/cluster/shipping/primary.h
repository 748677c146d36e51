// Primary: the member that leads a term. It promotes its store, ships the log to each replica (replica_link.h), marks
// the witnesses, and finds the commit point.
//
// The log is committed up to where a majority of the members has synced it, by these rules:
//
//   1. A replica counts only while it has promised this term (server/cluster/replication/commit_point.h).
//   2. The primary's own copy counts only once it is synced, and nothing commits without it.
//   3. No copy counts before it has the first commit of this lineage. Until then its log names an earlier term, so its
//      member could still elect a node that lacks those bytes (Ongaro and Ousterhout, USENIX ATC 2014, figure 8).
//
// It sends the log in rounds (rounds.h), each before it has synced it, so the disks of all members work at the same
// time. It hands out its work on the store as jobs. It calls only those functions of the log itself that never wait.
//
// Invariants
//   1. The commit point of a majority never falls, and is at most what this node has synced.
//   2. A node has one link at most, so it counts once.
//
// Thread safety: one thread. No socket, thread, disk or clock inside.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/cluster/replication/ack_tracker.h"
#include "server/cluster/replication/commit_point.h"
#include "server/cluster/replication/witness.h"
#include "server/cluster/shipping/replica_link.h"
#include "server/cluster/shipping/rounds.h"
#include "storage/base/random.h"

namespace syntropy::shipping {

/// The owner's name of a replica's stream. It is never used again.
using LinkId = uint64_t;

/// What the members have elected a node for.
struct Mandate {
  NodeId self = {};
  Term term = 0;          // not 0
  bool is_reset = false;  // ShardGroup::is_reset()
};

class Primary {
 public:
  struct LinkReady {
    LinkId link = 0;
    NodeId node = {};
    ReplicaLink::Ready work = {};
    bool uses_snapshot = false;  // ReplicaLink::uses_snapshot()
  };
  struct Ready {
    /// MemberStore::lead() is to begin this lineage; promoted() follows.
    std::optional<LineageId> promote = {};
    bool is_promoted = false;           // the store has just begun to lead
    std::vector<LinkReady> links = {};  // that have something to do
    std::vector<LinkId> close =
        {};             // these links are forgotten, and their streams are to be closed
    bool sync = false;  // the log is to be synced; synced() follows
    std::vector<std::pair<NodeId, std::string>> witness_marks = {};
    std::optional<CommitPoint> commit_point = {};    // it has moved
    std::vector<AckTracker::Outcome> outcomes = {};  // of await() and wait()
    // Replicas that have begun to follow, with a snapshot and without one.
    uint64_t copied = 0;
    uint64_t continued = 0;
  };

  /// The references outlive this. `options` may change between calls.
  Primary(CommitLog& log, const Options& options, Random& random, const Mandate& mandate);

  // take_ready() must follow each of these. It must also follow each commit of the store, unless missing_replies()
  // is above 0 and the commit ends before full_round_at().

  void promoted(const Status& status, TimeMs now);
  void synced(const Status& status, TimeMs now);

  /// A replica has opened a stream, which replaces its earlier one. `refusal`: why it isn't served; empty: it is.
  void connected(LinkId link, const NodeId& node, std::string refusal, TimeMs now);
  // These four ignore a link that they don't know.
  void disconnected(LinkId link);
  void step(LinkId link, const Message& message, TimeMs now);
  void finished(LinkId link, LinkJobOutcome outcome, TimeMs now);
  /// The replica gets no sum while another one installs a snapshot, or may be about to.
  void fingerprinted(LinkId link, Fingerprint fingerprint, TimeMs now);
  /// Ends the link with that node, if there is one.
  void drop(const NodeId& node);

  /// What the shard's group has decided and stored. Nothing commits under another term than the mandate's.
  void set_leadership(const Leadership& leadership);
  /// The group has decided on this config, and it can't be stored now. If it has a new member, nothing commits until
  /// the next set_leadership().
  void expect_config(const ShardConfig& config);
  /// Of this shard: its witnesses, and the nodes with data in another zone than this one.
  void set_places(const std::vector<NodeId>& witnesses, std::vector<NodeId> in_other_zones);
  /// kCorruption: it is ill-formed.
  Status on_witness_ack(const NodeId& from, std::string_view payload, TimeMs now);

  /// Waits until the log is committed as `copies` says. The wait fails at `deadline`, but while a replica makes
  /// progress towards the offset, the time until then begins anew, unless `is_deadline_fixed`. nullopt: the log
  /// doesn't commit under that term now.
  std::optional<AckTracker::Token> await(const Copies& copies, TimeMs deadline,
                                         bool is_deadline_fixed, TimeMs now);
  /// Waits until so many replicas have synced the log up to `offset`: WAIT and WAITAOF.
  AckTracker::Token wait(uint64_t offset, size_t replicas, TimeMs deadline) {
    return acks_.wait(offset, replicas, deadline);
  }
  /// The node leads no longer. Returns the outcomes of all waits.
  std::vector<AckTracker::Outcome> resign();

  /// Also to be called at next_deadline().
  Ready take_ready(TimeMs now);
  TimeMs next_deadline() const;

  bool is_leading() const { return phase_ == Phase::kLeading; }
  /// Rounds::missing_replies(). next_deadline() includes the deadline of the round.
  size_t missing_replies() const { return rounds_.missing_replies(); }
  /// Rounds::full_at().
  uint64_t full_round_at() const { return rounds_.full_at(); }
  const Mandate& mandate() const { return mandate_; }
  const Leadership& leadership() const { return leadership_; }
  const CommitPoint& commit_point() const { return acks_.commit_point(); }
  /// AckTracker::most_awaited().
  WriteAcks most_awaited() const { return acks_.most_awaited(); }
  /// For the shard's group. It names the replicas and witnesses that rule 3 lets count.
  LogProgress progress() const;
  /// The other members that haven't acknowledged the log up to `offset` in this term.
  std::vector<NodeId> lacking(uint64_t offset) const;
  /// The nodes that are connected, and were admitted.
  std::vector<NodeId> followers() const;
  /// Whether the node is being sent the log.
  bool is_followed_by(const NodeId& node) const;
  /// Whether the node is so far behind that a witness stands in for it (WitnessFeed::is_lagging()).
  bool is_lagging(const NodeId& node) const { return witnesses_.is_lagging(node); }
  /// The time within which so many replicas sync what they are sent, by ReplicaLink::sync_ms(). kNever: fewer follow.
  TimeMs sync_ms_of(size_t replicas, TimeMs now) const;
  /// Appends the replicas that are served, without their addresses.
  void list_replicas(TimeMs now, std::vector<ReplicationStatus::Replica>* replicas) const;

 private:
  /// take_ready() leads to kPromoting, and promoted() on or back.
  enum class Phase : uint8_t { kElected, kPromoting, kLeading };

  void forget(LinkId link);
  void fit_segments_to(uint64_t buffer_bytes);
  /// Rule 3.
  bool has_first_commit(uint64_t offset) const { return offset > lineage_start_; }
  void advance_commit_point(uint64_t synced);
  void serve_links(const LogState& log, TimeMs now);

  CommitLog& log_;
  const Options& options_;
  Random& random_;
  const Mandate mandate_;
  Ready ready_;

  Phase phase_ = Phase::kElected;
  uint64_t lineage_start_ = 0;  // of kLeading
  Rounds rounds_{options_};
  bool is_syncing_ = false;
  TimeMs retry_at_ = 0;  // of the promotion or the sync; kNever: none has failed

  std::map<LinkId, ReplicaLink> links_;
  uint64_t min_buffer_bytes_ = UINT64_MAX;  // of the replicas that have followed in this term
  NodeId checked_;                          // the replica that has got the last sum of a check...
  TimeMs checked_until_ = 0;  // ...and may ask for a snapshot until then; 0: it has passed
  WitnessFeed witnesses_;
  std::vector<NodeId> in_other_zones_;
  Leadership leadership_;
  AckTracker acks_;
  /// The commit point is up to date with the members' offsets, and with this offset of the primary's own sync.
  std::optional<uint64_t> counted_sync_;
};

}  // namespace syntropy::shipping

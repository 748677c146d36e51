// ReplicationDriver: a node's role in replication, running. Drives the sessions of
// server/cluster/replication with streams of the bus (rpc/transport.h) and the store's log.
//
//   lead()    no session as a replica; the log begins a lineage; whoever opens a stream is served
//   follow()  no session as a primary; the log takes no writes; a session with the primary
//
// A change of roles is a job of the store's lane of changes, behind everything that was under way
// there, so that the store is never changed by two sessions at once. Until it is done the node
// isn't settled: it neither serves replicas nor follows. What fails is tried again.
//
// Guarantees: wait() counts the replicas whose acknowledgement has come so far, and await() waits for
// the commit point (ack_tracker.h, commit_point.h).
//
// The lineage names the leader's term (term_lineage.h). The primary and its replicas sync their logs
// whatever appendfsync says, and only what is synced counts.
//
// Invariants
//   1. A replica is counted once, by its latest stream.
//   2. What the loop holds for a stream that isn't read is bounded by the session's windows.
//   3. What is committed stays so until the role changes.
//
// Thread safety: the loop's, but for what says otherwise.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "membership/election/election_view.h"
#include "rpc/transport.h"
#include "server/cluster/replication/ack_tracker.h"
#include "server/cluster/replication/primary_session.h"
#include "server/cluster/replication/purger.h"
#include "server/cluster/replication/replica_session.h"
#include "server/cluster/replication/replication_codec.h"
#include "server/cluster/replication/replication_status.h"
#include "server/cluster/replication/store_work.h"
#include "server/cluster/replication/stream_pipe.h"
#include "server/cluster/replication/tail/known_commit.h"
#include "server/cluster/replication/tree_sessions.h"
#include "server/cluster/replication/witness.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/log_applier.h"

namespace syntropy {

/// Purpose of the streams of replication (rpc/transport.h).
inline constexpr uint8_t kReplicationStream = 1;

class ReplicationDriver final : private CommitListener {
 public:
  struct Options {
    ReplicationSessionOptions primary;  // this node's sessions as one
    ReplicationSessionOptions replica;
    Purger::Options purger;
    bool is_witness = false;  // only at the start
  };
  struct Events {
    /// Where that node is.
    std::function<Peer(const NodeId&)> locate;
    /// What the log calls that node.
    std::function<std::string(const NodeId&)> name = [](const NodeId& id) { return id.hex(); };
    /// The other nodes of this primary's shard, whether they can be reached or not; nullopt: that
    /// can't be told now.
    std::function<std::optional<std::vector<NodeId>>()> others_of_shard;
    /// Any thread. Slots that are being moved to another shard.
    std::function<SlotRanges()> leaving = [] { return SlotRanges(); };
    /// The log is what lead() or follow() asked for.
    std::function<void()> settled;
    /// Something was done: next_deadline() may be another.
    std::function<void()> pumped;
    /// The commit point has moved.
    std::function<void(const CommitPoint&)> committed = [](const CommitPoint&) {};
    /// Messages to a replica are about to leave. They may hold the log up to its present end.
    std::function<void()> shipping = [] {};
  };

  /// `keyspace` is replicated, `trees` are its. All references outlive this; no job of `work` may
  /// be left when it goes.
  ReplicationDriver(Keyspace& keyspace, RowTrees& trees, Transport& transport, StoreWork& work,
                    Random& random, const Options& options, Events events);
  ~ReplicationDriver() override;
  ReplicationDriver(const ReplicationDriver&) = delete;
  ReplicationDriver& operator=(const ReplicationDriver&) = delete;

  /// Slots of other shards (StoreMarks::foreign, Purger::Events::foreign).
  void set_foreign(const SlotRanges& slots) { rows_.set_foreign(slots); }
  /// Of this shard: its witnesses, and the nodes with data in another zone than this one.
  void set_places(const std::vector<NodeId>& witnesses, std::vector<NodeId> in_other_zones) {
    witnesses_.set_witnesses(witnesses);
    in_other_zones_ = std::move(in_other_zones);
  }
  /// For sessions from now on.
  void set_options(const Options& options) {
    options_ = options;
    purger_.set_options(options.purger);
  }

  /// `lost_clock`: LogApplier::begin_lineage(). `term`: ShardGroup::lineage_term(), not 0. `is_reset`:
  /// Leadership::is_reset. Only in a reset does a node lead whose log doesn't account for its rows.
  void lead(HlcStamp lost_clock, Term term, bool is_reset);
  /// Of the last lead(); 0 after follow(), stop() or empty_store().
  Term lineage_term() const { return lineage_term_; }
  /// `keep` kNothing: the rows that are there go first.
  void follow(const NodeId& primary, LogApplier::Keep keep);
  /// Ends all sessions; whoever waits is told so. Nothing follows.
  void stop();
  /// stop(), and the store loses its log and its rows before the next role begins (CLUSTER RESET).
  void empty_store();
  /// True between the end of lead() and the next change of roles.
  bool leading() const { return leads() && settled_; }
  bool settled() const { return settled_; }

  /// A manual failover: no write after the point that `stopped` is told. Ends with resume_writes()
  /// or a change of roles; `stopped` is not called after that. The next term would fail the writes
  /// that wait for their copies, so `stopped` waits for them, for two seconds at most.
  void pause_writes(std::function<void(const LogPoint&)> stopped);
  /// `resumed`: they are taken again.
  void resume_writes(std::function<void()> resumed);
  /// LogApplier::hold(); `held` is told once it is so, unless the role changes before. Ends with
  /// release() or a change of roles.
  void hold(uint64_t generation, std::function<void()> held);
  void release();
  /// The nodes that are connected as replicas, and weren't refused.
  std::vector<NodeId> followers() const;

  // --- streams -----------------------------------------------------------------------------------

  /// False: it isn't for replication, or not wanted.
  bool on_open(StreamId stream, const Remote& remote, uint8_t purpose);
  /// Tells a replica why it isn't served, and ends the stream. False: the stream is for something
  /// else, or this node is no primary.
  bool refuse(StreamId stream, const Remote& remote, uint8_t purpose, std::string why);
  Status on_frame(StreamId stream, uint8_t type, std::string_view payload);
  void on_writable(StreamId stream);
  void on_closed(StreamId stream);
  /// kCorruption: it is ill-formed.
  Status on_witness_ack(const NodeId& from, std::string_view payload);
  /// This node is a set's witness, and has acknowledged a mark. So its link to the primary counts as up.
  void note_witness_mark();
  /// Ends the streams with that node: it is forgotten.
  void drop(const NodeId& node);

  /// Does what is due; to be called at next_deadline().
  void tick(TimeMs now);
  TimeMs next_deadline() const;

  // --- guarantees --------------------------------------------------------------------------------

  /// Calls `done` with whether `needed` replicas have the log up to `offset`, and how many have.
  /// `deadline` UINT64_MAX: none.
  void wait(uint64_t offset, size_t needed, TimeMs deadline,
            std::function<void(bool met, uint64_t replicas)> done);
  /// The same for replicas that have synced the log. They are asked to.
  void wait_for_syncs(uint64_t offset, size_t needed, TimeMs deadline,
                      std::function<void(bool met, uint64_t replicas)> done);
  /// Cluster::await_shard_synced().
  void await_all_synced(TimeMs deadline, std::function<void(const Status&)> done);
  /// Calls `done` with whether the log is committed as `copies` says. False at `deadline`, and when the
  /// log doesn't commit under that term, or no longer. While a replica makes progress towards the offset,
  /// the time until `deadline` begins anew, unless `is_deadline_fixed`.
  void await(const Copies& copies, TimeMs deadline, std::function<void(bool met)> done,
             bool is_deadline_fixed = false);
  /// The members that haven't acknowledged the log up to `offset` in this term.
  std::vector<NodeId> lacking(uint64_t offset) const;
  /// What the shard's group has decided and stored. `self` is this node.
  void set_shard(const NodeId& self, const Promise& promise, const Leadership& leadership);
  /// ShardGroup::leader_commit().
  void note_leader_commit(const LogMark& commit, TimeMs now);
  /// The group has decided on this config, and it can't be stored now. If it has a new member, nothing commits
  /// until the next set_shard().
  void expect_config(const ShardConfig& config);
  const Leadership& leadership() const { return leadership_; }
  LogProgress progress() const;
  /// Whether each of these nodes follows this one by the log.
  bool followed_by(const std::vector<NodeId>& nodes) const;
  /// Any thread.
  uint64_t good_replicas(TimeMs now, uint64_t max_lag_ms) const;

  // --- questions ---------------------------------------------------------------------------------

  /// What this node's copy is worth.
  OwnReplication own() const;
  /// Any thread. Addresses and failing_over are the caller's to fill in; `primary_id` says whose
  /// link it is.
  ReplicationStatus status(TimeMs now) const;

 private:
  struct Downstream {
    explicit Downstream(StreamPipe stream) : pipe(std::move(stream)) {}

    StreamPipe pipe;
    NodeId node;
    uint64_t serial = 0;  // says which session a result of the store is for
    std::unique_ptr<PrimarySession> session;
    TimeMs close_at = Transport::kNoAlarm;  // refused: open until it has read why
    bool unserved = false;                  // refused at the door: it comes again and again
    bool counted = false;                   // in the figures of syncs
    uint64_t connected_at_offset = 0;       // where the log ended then
    uint64_t mended_rows = 0;               // of the session, as counted so far

    bool has_caught_up() const {
      return session->following() && session->acknowledged() >= connected_at_offset;
    }
  };
  struct Upstream {
    explicit Upstream(Transport& transport) : pipe(transport) {}

    StreamPipe pipe;
    NodeId primary;
    uint64_t serial = 0;
    std::unique_ptr<ReplicaSession> session;
    TimeMs followed_at = 0;      // kFollowing last; 0: never
    std::string logged_refusal;  // ReplicaSession::refusal()
  };
  struct OffsetWaits {
    AckTracker tracker;
    std::map<AckTracker::Token, std::function<void(bool, uint64_t)>> callbacks;
  };
  // What other threads may ask, as of the last pump.
  struct Shown {
    struct Replica {
      NodeId node;
      PrimarySession::State state;
      uint64_t offset;
      bool following;
      TimeMs heard;
      TimeMs equal;  // 0: never
      bool caught_up;
      uint64_t synced;
      bool is_lagging;  // WitnessFeed::is_lagging()
    };
    std::vector<Replica> replicas;
    ReplicaSession::State link = ReplicaSession::State::kIdle;
    TimeMs link_heard = 0;
    TimeMs link_followed = 0;
    uint64_t link_pulled = 0;
    std::string link_refusal;
    Term term = 0;
    std::optional<uint64_t> committed;
    uint64_t full_syncs = 0;
    uint64_t partial_syncs = 0;
    uint64_t mended_rows = 0;
    uint64_t missed_patches = 0;
    uint64_t purged_rows = 0;
    uint64_t held_bytes = 0;
    uint64_t input_bytes = 0;
    uint64_t output_bytes = 0;
  };

  ReplicationLog& log() const { return *keyspace_.replication_log(); }
  bool leads() const { return lineage_term_ != 0; }
  void log_moved() override;
  void leave_role();
  void change_role();
  Status begin_lineage(const LineageId& lineage, HlcStamp lost_clock);
  void role_changed(uint64_t serial, const Status& result, uint64_t offset);
  void begin_following();
  void close_of(const NodeId& node);

  void pump(TimeMs now);
  void pump(Downstream& replica, TimeMs now);
  void pump_upstream(TimeMs now);
  void answer(const Downstream& replica, ComparisonAnswerer::Work work, bool changes);
  void apply(StoreOp op);
  void stored(uint64_t serial, const StoreOpResult& result);
  void log_is_durable(uint64_t serial, ReplicationSessionId session, uint64_t offset);
  void sync_upstream(const ReplicaSession::Ready::Sync& sync);
  void sync_own_log(TimeMs now);
  void mark_witnesses(TimeMs now);
  bool counts(const Downstream& replica) const;
  void note_ack(StreamId stream, Downstream& replica);
  Downstream& serve(StreamId stream, const NodeId& node);
  void erase(StreamId stream);
  void erase_closed();
  void advance_commit_point();
  void set_commit_point(const CommitPoint& point);
  void tell_outcomes();
  std::optional<HlcStamp> oldest_proof() const;
  void prove_deaths(TimeMs now);
  void show();

  Keyspace& keyspace_;
  Transport& transport_;
  StoreWork& work_;
  Random& random_;
  Options options_;
  const Events events_;
  LogApplier applier_;
  TreeSessions rows_;
  Purger purger_;
  KnownCommit known_commit_{keyspace_, work_};
  std::atomic<bool> watches_log_{false};  // leads()
  std::atomic<bool> is_pump_due_{false};  // a commit has posted one

  bool settled_ = false;
  NodeId primary_;  // none: this node leads, or has no role
  LogApplier::Keep keep_ = LogApplier::Keep::kLog;
  bool empty_first_ = false;  // until a change of roles has done it
  HlcStamp lost_clock_ = 0;
  bool is_reset_ = false;
  Term lineage_term_ = 0;
  uint64_t serial_ = 0;  // of roles and sessions
  uint64_t role_serial_ = 0;
  uint64_t pause_serial_ = 0;
  TimeMs role_retry_at_ = Transport::kNoAlarm;

  std::map<StreamId, Downstream> replicas_;
  Upstream upstream_{transport_};
  bool pumping_ = false;
  std::vector<StreamId> closed_;  // while pumping
  TimeMs log_unserved_at_ = 0;    // not before

  NodeId self_;
  Promise promise_;
  Leadership leadership_;
  Term awaited_term_ = 0;  // the last in which the log has committed
  WitnessFeed witnesses_;
  const bool is_witness_ = options_.is_witness;
  TimeMs marked_at_ = 0;  // of the last note_witness_mark()
  std::vector<NodeId> in_other_zones_;
  uint64_t inherited_ = 0;  // where the log ended when the role began
  uint64_t synced_ = 0;
  bool is_syncing_ = false;
  TimeMs sync_retry_at_ = Transport::kNoAlarm;  // after a sync has failed
  OffsetWaits acks_;
  OffsetWaits syncs_;
  uint64_t sync_to_ = 0;  // the highest offset of wait_for_syncs() in this role

  mutable std::mutex shown_mutex_;  // guards shown_
  Shown shown_;
  uint64_t full_syncs_ = 0;
  uint64_t partial_syncs_ = 0;
  uint64_t mended_rows_ = 0;
  uint64_t missed_patches_ = 0;
  uint64_t input_bytes_ = 0;
  uint64_t output_bytes_ = 0;
};

}  // namespace syntropy

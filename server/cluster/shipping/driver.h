// Driver: runs a member's Primary or Replica with the streams of the bus and the lanes of its store. It decides
// nothing itself.
//
// The way of one write, with the threads that it passes:
//
//   primary   client's thread: commit ──> loop: send the round, and ask for its sync
//   replica   loop: receive ──> lane of changes: append and sync ──> loop: acknowledge
//   primary   loop: Events::committed
//
// A change of roles is a job of the lane of changes, behind all that the former role has begun there. Until it is
// done, the node is not *settled*: it neither serves replicas nor follows.
//
// Invariants
//   1. The node has one role at most, and the outcome of a former role's job reaches no core.
//   2. Each callback of a wait is called once, unless the driver is destroyed first.
//
// Thread safety: the loop's, but for what says otherwise. Events and callbacks come on the loop, and may call the
// driver.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "membership/election/election_view.h"
#include "rpc/transport.h"
#include "server/cluster/replication/store_work.h"
#include "server/cluster/replication/stream_pipe.h"
#include "server/cluster/shipping/commit_recorder.h"
#include "server/cluster/shipping/follower_jobs.h"
#include "server/cluster/shipping/primary.h"
#include "server/cluster/shipping/replica.h"
#include "server/cluster/shipping/status_board.h"

namespace syntropy::shipping {

/// The purpose of a stream between a replica and its primary (rpc/transport.h).
inline constexpr uint8_t kLogStream = 1;

class Driver final : private LogListener {
 public:
  /// All outlive the driver. No job of `work` or `transport` may be left when it goes.
  struct Parts {
    MemberStore& store;
    SnapshotStore& snapshots;
    Transport& transport;
    StoreWork& work;
    Random& random;
  };
  struct Events {
    /// Where that node is.
    std::function<Peer(const NodeId&)> locate;
    /// What the log of the node calls that node.
    std::function<std::string(const NodeId&)> name = [](const NodeId& id) { return id.hex(); };
    /// A line for the log of the node.
    std::function<void(NoteLevel, const std::string&)> note = [](NoteLevel, const std::string&) {};
    /// The store is what lead() or follow() has asked for.
    std::function<void()> settled = [] {};
    /// A job has ended, or the log has grown: progress() and next_deadline() may be others.
    std::function<void()> pumped = [] {};
    /// The commit point has moved. It is empty when the node stops leading.
    std::function<void(const CommitPoint&)> committed = [](const CommitPoint&) {};
    /// Messages to a replica are about to leave. They may hold the log up to its present end.
    std::function<void()> shipping = [] {};
  };

  Driver(const Parts& parts, const Options& options, Events events);
  ~Driver() override;
  Driver(const Driver&) = delete;
  Driver& operator=(const Driver&) = delete;

  void set_options(const Options& options) { options_ = options; }
  /// Primary::set_places(), for this role and later ones.
  void set_places(std::vector<NodeId> witnesses, std::vector<NodeId> in_other_zones);
  /// What the shard's group has decided and stored. A leadership counts only while leading().
  void set_shard(const Promise& promise, const Leadership& leadership);
  /// Primary::expect_config().
  void expect_config(const ShardConfig& config);

  // --- roles; each ends the former one, and fails its waits ----------------------------------------

  /// `known_clock`: MemberStore::lead(). A store with a part of a snapshot leads only in a reset.
  void lead(const Mandate& mandate, HlcStamp known_clock);
  /// With no node, the store only becomes a follower: a witness ships no log and gets none.
  void follow(const NodeId& primary);
  /// The node ships nothing and follows nobody. Its store keeps its role.
  void stop();
  bool settled() const;
  bool leading() const { return primary_ && primary_->is_leading(); }
  /// Null unless lead() has begun the present role. For questions.
  const Primary* primary() const { return primary_ ? &*primary_ : nullptr; }
  /// Null unless follow() has begun the present role. For questions.
  const Replica* replica() const { return replica_ ? &*replica_ : nullptr; }

  // --- the bus -------------------------------------------------------------------------------------

  /// False: the stream is for something else, or this node has no use for it now. `refusal`: why the node that has
  /// opened it may not follow; empty: it may.
  bool on_open(StreamId stream, const Remote& remote, uint8_t purpose, std::string refusal = {});
  /// kCorruption: the frame is ill-formed.
  Status on_frame(StreamId stream, uint8_t type, std::string_view payload);
  void on_writable(StreamId stream);
  void on_closed(StreamId stream);
  /// A message of kWitnessAckType. kCorruption: it is ill-formed.
  Status on_witness_ack(const NodeId& from, std::string_view payload);
  /// This node is its set's witness, and has acknowledged a mark. That stands for its link in the status.
  void note_witness_mark() { board_.note_witness_mark(transport_.now()); }
  /// Ends the stream with that node.
  void drop(const NodeId& node);

  /// Replica::distrust_store(). Nothing happens in another role.
  void distrust_store();

  /// Does what is due. To be called at next_deadline().
  void tick() { pump(); }
  TimeMs next_deadline() const;

  // --- waits ---------------------------------------------------------------------------------------

  /// Runs a job on the loop that lets so many replies await() the log. The loop wakes up for the job only if that can
  /// begin a round, and otherwise runs it within a few milliseconds, before the next round (rounds.h). Any thread.
  void post_wait(size_t replies, std::function<void()> job);
  /// Primary::await(). `met` is false at once if the log doesn't commit under that term.
  void await(const Copies& copies, TimeMs deadline, std::function<void(bool met)> done,
             bool is_deadline_fixed = false);
  /// Primary::wait(). `replicas`: how many have the offset.
  void wait(uint64_t offset, size_t needed, TimeMs deadline,
            std::function<void(bool met, uint64_t replicas)> done);
  /// For a manual failover, once the store takes no more writes. The next term would fail the writes that wait for
  /// their copies, so this waits for them, until `deadline` at most. `stopped` is told where the log ends, unless the
  /// role changes first.
  void await_last_writes(TimeMs deadline, std::function<void(const LogPoint&)> stopped);
  /// Of a replica: what a read would see now. Unless that is kCurrent, the read goes through await_read(). Any thread.
  Readability readability() const;
  /// Replica::await_read(). In another role, `done` is told readability() at once.
  void await_read(std::function<void(Readability)> done);

  // --- questions -----------------------------------------------------------------------------------

  LogProgress progress() const;
  /// What this node's log is worth in an election. The clock and the time of a sync are the caller's to fill in.
  OwnReplication own() const;
  /// Any thread.
  const StatusBoard& board() const { return board_; }

 private:
  /// The stream of a replica.
  struct Downstream {
    StreamPipe pipe;
    /// The frozen records. Only jobs touch what it points to, one at a time.
    std::shared_ptr<std::unique_ptr<SnapshotSource>> snapshot = {};
  };

  void applied(const AppliedCommit& commit) override;
  void leave_role();
  /// A function for any thread, which passes its argument to `take` on the loop, unless the role has changed by then.
  template <class Outcome, class Take>
  std::function<void(Outcome)> to_loop(const Take& take);

  void wake(size_t replies);
  void post_pump();
  void pump();
  std::vector<std::function<void()>> take_posted_waits();
  void carry_out(Primary::Ready ready, TimeMs now);
  void carry_out(Replica::Ready ready, TimeMs now);
  void flush(TimeMs now);
  void record_commit_point();
  void promote(const LineageId& lineage);
  void run(StreamId stream, Downstream& replica, LinkJob job);
  void run(ReplicaJob job);
  void recover_if_degraded();
  void take_fingerprint(StreamId stream);
  void release_snapshot(Downstream& replica);
  void close(StreamId stream);
  void tell(const std::vector<AckTracker::Outcome>& outcomes);
  void show(TimeMs now);

  MemberStore& store_;
  SnapshotStore& snapshots_;
  Transport& transport_;
  StoreWork& work_;
  Random& random_;
  Options options_;
  const Events events_;
  FollowerJobs follower_jobs_;  // of the lane of changes
  StatusBoard board_;

  Promise promise_;
  std::vector<NodeId> witnesses_;
  std::vector<NodeId> in_other_zones_;
  uint64_t role_ = 0;  // counts the roles
  bool is_pumping_ = false;
  bool is_pump_wanted_ = false;  // again, by a callback of the pump
  CommitRecorder recorder_;
  StatusBoard::Totals totals_;

  std::optional<Primary> primary_;
  HlcStamp known_clock_ = 0;
  std::map<StreamId, Downstream> downstreams_;
  std::map<AckTracker::Token, std::function<void(bool, uint64_t)>> waits_;
  std::map<NodeId, std::string> last_notes_;  // a refused replica comes again and again
  std::atomic<bool> is_watching_log_{false};
  std::atomic<bool> is_pump_posted_{false};  // by post_pump()
  /// Primary::missing_replies(), less the replies that were posted since. While it is above 0, a pump is going to come
  /// by itself, and other threads needn't wake the loop.
  std::atomic<int64_t> missing_replies_{0};
  std::atomic<uint64_t> full_round_at_{0};  // Primary::full_round_at(), as of the last pump
  std::mutex posted_waits_mutex_;
  std::vector<std::function<void()>> posted_waits_;

  std::optional<Replica> replica_;
  NodeId upstream_node_;
  StreamPipe upstream_{transport_};
  std::deque<std::function<void(Readability)>> reads_;  // oldest first
};

}  // namespace syntropy::shipping

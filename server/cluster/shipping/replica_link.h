// ReplicaLink: a primary's side of the conversation with one replica (message.h).
//
//   kWaiting ─> kOffered ─┬──────────────────────────────────────┬─> kStreaming
//                         └─> kFreezing ─> kFrozen ─> kCopying ──┘               any state ─> kRefused
//
// It reads the newest bytes of the log from memory, and asks for a job to read older ones from the disk. It keeps
// the log on the disk from where the replica needs it.
//
// Invariants
//   1. synced <= taken <= sent <= taken + window, and none of them falls.
//   2. It offers a snapshot only after the primary has synced its log beyond that offset.
//   3. At most one of its jobs is under way, and one fingerprint.
//
// Thread safety: one thread. No socket, thread, disk or clock inside.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "server/cluster/replication/replication_status.h"
#include "server/cluster/shipping/message.h"
#include "server/cluster/shipping/options.h"
#include "server/cluster/shipping/pieces.h"
#include "storage/engine/commit_log.h"

namespace syntropy::shipping {

/// CommitLog::read() from the disk.
struct ReadLogJob {
  uint64_t offset = 0;
  size_t max_bytes = 0;
};
/// SnapshotStore::freeze().
struct FreezeJob {};
/// SnapshotSource::answer(), or MemberStore::set_aside().
struct AnswerJob {
  Parcel request = {};
};
using LinkJob = std::variant<ReadLogJob, FreezeJob, AnswerJob>;
/// What the job of the same index has given, or why it has failed.
using LinkJobOutcome = std::variant<CommitLog::Piece, LogPosition, Parcel, Status>;

class ReplicaLink {
 public:
  enum class State : uint8_t {
    kWaiting,    // for the end of the promotion
    kOffered,    // the replica makes its plan, and may have rows set aside
    kFreezing,   // the records for a snapshot
    kFrozen,     // the snapshot waits to be synced and committed
    kCopying,    // the replica asks for the snapshot's records
    kStreaming,  // the log
    kRefused,    // the stream stays open for a moment, so that the replica can read why
  };

  struct Ready {
    std::vector<Message> send = {};
    std::optional<LinkJob> job = {};  // finished() follows
    bool fingerprint = false;  // MemberStore::fingerprint() is wanted; fingerprinted() follows
    std::vector<std::string> notes = {};  // for the log of the node
  };

  /// The references outlive this.
  ReplicaLink(CommitLog& log, const Options& options, const NodeId& node, TimeMs now)
      : log_(log), options_(options), node_(node), heard_at_(now), sent_at_(now) {}

  /// Sends the LogOffer, unless the replica is refused. The log leads.
  void offer();
  void refuse(Refusal reason, std::string detail, TimeMs now);
  void step(const Message& message, TimeMs now);
  void finished(LinkJobOutcome outcome, TimeMs now);
  void fingerprinted(const Fingerprint& fingerprint);
  /// `log` is the present state of the primary's log, which is sent up to `round_end` (Rounds::end()).
  Ready take_ready(const LogState& log, uint64_t round_end, TimeMs now);
  TimeMs next_deadline() const;
  /// The stream is to be closed.
  bool has_ended(TimeMs now) const { return state_ == State::kRefused && now >= due_at_; }

  const NodeId& node() const { return node_; }
  State state() const { return state_; }
  /// Whether the frozen records are still needed.
  bool uses_snapshot() const { return state_ >= State::kFreezing && state_ <= State::kCopying; }
  bool has_copied() const { return has_copied_; }
  /// Set if the replica was refused.
  std::optional<Refusal> refusal() const { return refusal_; }

  // These say something only in kStreaming.

  uint64_t synced() const { return ack_.synced; }
  const Promise& promise() const { return ack_.promise; }
  /// The replica has synced all that the log had when it was offered.
  bool has_caught_up() const { return state_ == State::kStreaming && ack_.synced >= offered_end_; }
  /// Up to when the replica counts as making progress with the oldest bytes that it hasn't synced. That is in the
  /// future while it may still be storing a long commit. 0: it has made none.
  TimeMs progress_until() const;
  /// From the sending of bytes until the replica has acknowledged their sync: the last such time, or that of the
  /// present bytes if it is longer already. 0: nothing has been sent.
  TimeMs sync_ms(TimeMs now) const;

  /// Without the address.
  ReplicationStatus::Replica status(TimeMs now) const;

 private:
  void on(const SnapshotRequest& request, TimeMs now);
  void on(const Piece& piece, TimeMs now);
  void on(const FollowRequest& request, TimeMs now);
  void on(const AppendAck& ack, TimeMs now);
  void on(const CheckRequest& request, TimeMs now);
  void on(const CheckPassed& passed, TimeMs now);
  void refuse_out_of_place(TimeMs now);
  void job_failed(const Status& status, TimeMs now);
  void answered(const Parcel& reply, TimeMs now);

  void offer_snapshot(const LogState& log, TimeMs now);
  void answer_next_request(TimeMs now);
  void send_log(const LogState& log, uint64_t round_end, TimeMs now);
  void send_piece(CommitLog::Piece piece, const LogState& log, TimeMs now);
  void send_commit_point(const LogState& log, TimeMs now);
  void time_sync(TimeMs now);
  void begin_job(LinkJob job);

  CommitLog& log_;
  const Options& options_;
  const NodeId node_;
  Ready ready_;

  State state_ = State::kWaiting;
  std::optional<Refusal> refusal_;
  std::unique_ptr<LogHold> hold_;
  bool has_job_ = false;
  TimeMs heard_at_;
  TimeMs sent_at_;
  /// kFrozen: the wait for the commit ends. kOffered, kCopying: the pause behind a reply ends. kStreaming: the
  /// commit point goes alone. kRefused: the stream ends. kNever: none of that is due.
  TimeMs due_at_ = kNever;

  uint64_t offered_end_ = 0;
  LogPosition snapshot_;
  bool has_copied_ = false;
  ParcelQueue requests_;
  uint64_t unpaced_bytes_ = 0;  // of replies that were too short for a pause of their own

  uint64_t sent_ = 0;                       // the log up to here
  std::optional<uint64_t> sent_committed_;  // unset: no Append has been sent
  AppendAck ack_;                           // the latest
  TimeMs progress_until_ = 0;
  uint64_t timed_offset_ = 0;  // its sync is being timed, unless the replica has acknowledged that
  TimeMs timed_since_ = 0;
  TimeMs last_sync_ms_ = 0;
  bool is_fingerprinting_ = false;
  std::optional<TimeMs> equal_at_;  // when the replica has passed a check last
};

}  // namespace syntropy::shipping

// Replica: a member that follows its primary. message.h has the conversation.
//
//   kDemoting ─> kBackingOff ─> kConnecting ─> kAwaitingOffer ─┬────────────────────────────────┬─> kSyncing
//                     ^                                        ├─> kSettingAside ─> kTruncating ┤       │
//                     │                                        └─> kAwaitingSnapshot            │       v
//               any failure                                        └─> kSettingAside ─> kInstalling  kFollowing
//
// While it follows, it appends all whole commits that have come, syncs them, and acknowledges. The replay runs behind
// that (replay_schedule.h), also while the primary is away.
//
// It hands out its work on the store as jobs, one at a time; FollowerJobs (follower_jobs.h) runs them. It calls only
// those functions of the store itself that never wait, such as state() and set_committed().
//
// Invariants
//   1. It acknowledges an offset only while its log is a prefix of its primary's, and is synced up to there.
//   2. It tells its store a commit point only while its log is such a prefix.
//   3. It truncates or installs only by a plan (follow_plan.h), and only after its tail is set aside.
//   4. It holds at most the primary's window of the log in memory, and one commit.
//
// Thread safety: one thread. No socket, thread, disk or clock inside.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "server/cluster/replication/replication_status.h"
#include "server/cluster/shipping/commit_buffer.h"
#include "server/cluster/shipping/follow_plan.h"
#include "server/cluster/shipping/member_store.h"
#include "server/cluster/shipping/message.h"
#include "server/cluster/shipping/options.h"
#include "server/cluster/shipping/pieces.h"
#include "server/cluster/shipping/replay_schedule.h"
#include "server/cluster/shipping/root_check.h"
#include "storage/base/random.h"

namespace syntropy::shipping {

/// MemberStore::follow().
struct DemoteJob {};
/// Appends the commits, if there are any, and syncs the log.
struct AppendJob {
  std::string commits = {};
};
struct ReplayJob {
  uint64_t max_bytes = 0;
};
struct TruncateJob {
  uint64_t offset = 0;
};
/// Begins the exchange that has the primary set the tail aside. It is done at once if that needn't be.
struct SetAsideJob {
  History primary = {};
  std::optional<uint64_t> common = {};
  std::optional<LogPosition> snapshot = {};  // with which the store can be compared
};
/// Begins the exchange that installs the snapshot.
struct InstallJob {
  SnapshotOffer snapshot = {};
};
/// The next step of the exchange. Without a reply, it follows a step that was busy.
struct ResumeJob {
  std::optional<Parcel> reply = {};
};
/// Gives the exchange up.
struct AbandonJob {};
/// MemberStore::fingerprint().
struct FingerprintJob {};

using ReplicaJob = std::variant<DemoteJob, AppendJob, ReplayJob, TruncateJob, SetAsideJob,
                                InstallJob, ResumeJob, AbandonJob, FingerprintJob>;

struct JobOutcome {
  Status status = {};
  bool has_no_room = false;      // of a ReplayJob: CommitLog::Applied::kNoRoom
  Fingerprint fingerprint = {};  // of a FingerprintJob
  // Of the steps of an exchange, as SnapshotInstaller::Step.
  std::vector<Parcel> requests = {};
  bool is_busy = false;
  bool is_done = false;
  uint64_t records = 0;
};

/// Of a line for the log of the node.
enum class NoteLevel : uint8_t { kInfo, kWarning };

class Replica {
 public:
  /// The picture above says what moves it on.
  enum class State : uint8_t {
    kDemoting,
    kStandingBy,  // it has no primary, for good
    kBackingOff,
    kConnecting,
    kAwaitingOffer,
    kAwaitingSnapshot,
    kSettingAside,
    kTruncating,
    kInstalling,
    kSyncing,
    kFollowing,
  };

  /// To be carried out in this order.
  struct Ready {
    bool is_demoted = false;  // the store has just become a follower
    bool disconnect = false;  // close the stream, if there is one
    bool connect = false;     // open a stream; connected() or disconnected() follows
    std::vector<Message> send = {};
    std::optional<ReplicaJob> job = {};   // finished() follows
    std::vector<Readability> reads = {};  // one for each await_read(), in the order of those calls
    bool has_equal_rows = false;          // a check has found the primary's rows here
    bool has_other_rows = false;          // than the primary, as a check has found
    bool has_failed_check = false;        // ...and only a fault can explain that
    std::vector<std::pair<NoteLevel, std::string>> notes = {};  // for the log of the node
  };

  /// The references outlive this. `options` may change between calls. `promise` is stored. Without a primary it only
  /// demotes the store.
  Replica(MemberStore& store, const Options& options, Random& random, const Promise& promise,
          bool has_primary = true)
      : store_(store),
        options_(options),
        random_(random),
        has_primary_(has_primary),
        promise_(promise),
        replay_(options) {}

  // take_ready() must follow each of these.

  void connected(TimeMs now);
  /// The stream is gone, or could not be opened.
  void disconnected(TimeMs now);
  void step(const Message& message, TimeMs now);
  void finished(const JobOutcome& outcome, TimeMs now);
  /// What the acknowledgements say from here on. It is stored.
  void set_promise(const Promise& promise) { promise_ = promise; }
  /// The store's records can't be trusted, so the next conversation installs a snapshot. This one ends, unless it is at
  /// that already.
  void distrust_store(TimeMs now);
  /// A read waits for the replay of all that this replica has acknowledged, while there is hope of that.
  void await_read(TimeMs now) { replay_.add_read(store_.state(), now); }

  /// Also to be called at next_deadline().
  Ready take_ready(TimeMs now);
  TimeMs next_deadline() const;

  State state() const { return state_; }
  /// Without the address.
  ReplicationStatus::Link link_status(TimeMs now) const;

 private:
  /// Of the job that is under way.
  enum class JobKind : uint8_t {
    kNone,
    kDemote,
    kAppend,
    kReplay,
    kTruncate,
    kExchange,
    kAbandon,
    kFingerprint
  };

  /// The members of a shard that becomes a site hold different dead rows, and a site's fingerprint covers those. So
  /// a site's replica is checked once, whatever the interval is.
  enum class DeadRowCheck : uint8_t {
    kUnchecked,
    kDiffering,  // this replica has followed a store that was no site, so a difference is no fault
    kPassed,     // as a site
  };

  /// What belongs to one stream.
  struct Conversation {
    std::optional<LogOffer> offer = {};
    FollowPlan plan = {};
    std::optional<SnapshotOffer> snapshot = {};
    std::optional<ReplicaJob> next_job = {};  // that begins the present state
    ParcelQueue replies = {};
    size_t awaited_replies = 0;
    uint64_t records = 0;  // that the snapshot has brought
    CommitBuffer commits = CommitBuffer();
    uint64_t committed = 0;  // as the primary has said
    bool has_caught_up = false;
    AppendAck ack = {};  // without the promise: what there is to acknowledge
    AppendAck sent_ack = {};
    TimeMs sent_at = 0;
    RootCheck check = {};
    TimeMs check_at = 0;        // the first check comes as soon as the replica has caught up
    TimeMs check_retry_ms = 0;  // the pause behind the last check; 0: that check had a verdict
  };

  void on(const LogOffer& offer, TimeMs now);
  void on(const SnapshotOffer& offer, TimeMs now);
  void on(const Piece& piece, TimeMs now);
  void on(const Append& append, TimeMs now);
  void on(const Refused& refused, TimeMs now);
  void on(const Fingerprint& theirs, TimeMs now);

  void make_plan(TimeMs now);
  void set_tail_aside();
  void repair_log();
  void enter(State state, ReplicaJob first_job);
  void begin_following();
  void learn_commit_point();

  void job_failed(JobKind kind, const Status& status, TimeMs now);
  void appended();
  void exchanged(const JobOutcome& outcome);
  std::optional<ReplicaJob> next_job(TimeMs now);
  void acknowledge();
  TimeMs next_check_at() const;
  void ask_for_check(TimeMs now);
  void put_check_off(TimeMs now);
  void checked(const Fingerprint& own, TimeMs now);

  void fail(std::string reason, TimeMs now, NoteLevel level = NoteLevel::kWarning);
  void note(NoteLevel level, std::string text);
  bool is_connected() const { return state_ >= State::kAwaitingOffer; }
  bool may_replay() const;

  MemberStore& store_;
  const Options& options_;
  Random& random_;
  const bool has_primary_;
  Promise promise_;
  ReplaySchedule replay_;
  Ready ready_;

  State state_ = State::kDemoting;
  Conversation talk_;
  TimeMs retry_at_ = 0;    // of kDemoting and kBackingOff
  TimeMs backoff_ms_ = 0;  // the last one; 0: the last conversation has worked

  JobKind job_ = JobKind::kNone;
  bool is_job_orphaned_ = false;  // its conversation has ended
  bool has_exchange_ = false;     // the runner of the jobs holds one that is not done

  bool has_unusable_log_ = false;  // until a snapshot is installed
  LineageId tail_is_with_;         // the lineage of the primary that has set the tail aside
  DeadRowCheck dead_rows_ = DeadRowCheck::kUnchecked;

  TimeMs heard_at_ = 0;     // or when the stream was opened
  TimeMs followed_at_ = 0;  // when it was in kFollowing last; 0: never
  std::string refusal_;     // why the primary doesn't serve this node; empty: it does
  std::string last_note_;
};

}  // namespace syntropy::shipping

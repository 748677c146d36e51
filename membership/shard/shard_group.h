// ShardGroup: a node's part in the agreement of its shard on one leader and on its members.
//
// Slots decide which node serves (election/election.h). A term decides whose log commits.
//
//   1. A candidate asks the members for a term above all that it has seen. A member *promises* the
//      term to its own primary, or to a replica that stands for the primary's slots. From then on its
//      acknowledgements carry that term, and no other leader counts them.
//   2. A promise is a vote only if the member's log is not ahead of the candidate's (LogMark). With the
//      votes of a majority, the candidate is the leader. It has learnt the newest config from their
//      answers, and writes that config anew under its term. A primary that can't win steps aside.
//   3. The leader begins a lineage that names its term. Only members that have reached it count. The
//      leader admits requests only during its lease (read_lease.h).
//   4. The leader adds the replicas that have caught up and recover no more, and removes the members
//      that have left the shard. A replica that joins takes the place of an absent member with the same
//      Seat. The leader takes each step of a change only when a majority has stored the present config,
//      and holds the log as it was when that config took effect.
//
// The config is not in the log (Schultz, Zhou, Dardik, Tripakis, "Design and Analysis of a Logless
// Dynamic Reconfiguration Protocol", OPODIS 2021). tests/model has a model of these steps.
//
// A shard is born with one member, its primary. While it has two members with data, it also takes in the
// hosted witness that its leader has chosen (hosted_witnesses.h). shard_slots.h says how it keeps its slots.
//
// A *recovering* member (ShardState) commits nothing. It counts in step 2 only if all members take part.
// It names its mark too, because what is left of its log is a true prefix. So the most complete log then wins
// (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018). It may have forgotten
// a promise of a higher term. So it counts again only when a majority without it has since kept to the
// leader (Liskov and Cowling, "Viewstamped Replication Revisited", 2012, section 4.3).
//
// A *reset* is a term whose leader may lack committed writes: half of the members have left, an operator
// has called take_over() without a majority or recover(), or no member has a whole log.
//
// Invariants
//   1. The promised term and the stamp of the config never fall while the node stays in its shard.
//   2. A leader's config has the leader's term.
//   3. Only a leader has a lease.
//
// Thread safety: belongs to one thread. No clock, no I/O.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "membership/base/entry.h"
#include "membership/shard/known_shard.h"
#include "membership/shard/leadership.h"
#include "membership/shard/read_lease.h"
#include "membership/shard/shard_message.h"
#include "membership/shard/shard_state.h"

namespace syntropy {

struct ShardReady {
  /// How the members have answered seek().
  enum class Verdict : uint8_t { kNone, kElected, kRefused };

  /// First: state() must be durable before anything below happens.
  bool store = false;
  std::vector<std::pair<NodeId, ShardMessage>> send;
  bool changed = false;    // promise() or leadership()
  bool reset = false;      // the members were replaced without a majority of them
  bool is_behind = false;  // this primary can't be elected, because members have more of the log
  bool has_other_witness = false;  // ShardWishes::witness has changed; set by the group's owner
  Verdict verdict = Verdict::kNone;
  uint64_t seen_epoch = 0;  // with kRefused: the next epoch must be higher
};

/// What the rest of the node wants and has.
struct ShardWishes {
  /// What a primary does about its term.
  enum class Stance : uint8_t {
    kLeads,
    kHandsOver,  // for a manual failover: it gives up its lease, and votes for its replicas
    kStepsAside,  // it has lost data, or its disk is unfit: it asks for no term, and votes for its replicas
  };

  uint64_t lease_ms = 1;  // 1 to kMaxLeaseMs
  Stance stance = Stance::kLeads;
  /// What this node claims. A shard is born with these slots.
  ShardSlots claimed = {};
  /// False while this primary may have been replaced without knowing it. It then founds no shard.
  bool may_found = true;
  NodeId witness = {};  // the member id of the hosted witness to take in; no node: there is none

  bool operator==(const ShardWishes&) const = default;
};

class ShardGroup {
 public:
  /// `stored` is what state() was when it was stored last.
  ShardGroup(const NodeId& self, ShardState stored, TimeMs now)
      : self_(self), state_(std::move(stored)), grant_(now + state_.config.lease_ms) {}

  // tick() must follow each of these.

  /// In another shard than before, the node forgets its state.
  void set_known(KnownShard known);
  /// Returns false if tick() has nothing to do because of it.
  bool set_progress(LogProgress progress);
  /// Returns false if that is no change.
  bool set_wishes(ShardWishes wishes);
  /// Unset: the node has no log. Returns false if tick() has nothing to do because of it.
  bool set_mark(const std::optional<LogMark>& mark);
  /// This replica asks for its primary's place under `epoch`. 0: it doesn't. Returns false if that is
  /// no change.
  bool seek(uint64_t epoch);
  /// An operator has chosen this primary to go on with the nodes that are in reach, whichever log is
  /// ahead.
  void recover() {
    resign();
    took_over_ = recovers_ = true;
  }
  /// An operator has made this node the primary, whatever the members say.
  void take_over() { took_over_ = true; }
  /// The node's disk may be older than what the node has told.
  void lose_data();
  /// The node's clock has stood still.
  void lose_time(TimeMs now);
  /// Of the leader: the next config is to have these slots.
  void change_slots(ShardSlots slots);
  void step(const NodeId& from, const ShardMessage& message, TimeMs now);

  void tick(TimeMs now);
  /// UINT64_MAX: there is nothing to wait for.
  TimeMs next_deadline() const { return std::min({call_at_, beat_at_, wake_at_}); }
  ShardReady take_ready() { return std::exchange(ready_, {}); }

  const ShardState& state() const { return state_; }
  const KnownShard& known() const { return known_; }
  /// What set_mark() has said.
  const LogMark& mark() const { return mark_; }
  const Promise& promise() const { return promise_; }
  const Leadership& leadership() const { return leadership_; }
  /// Whether the config still counts a node that was forgotten, or has gone to another shard. The other
  /// members may not know that, and elect it.
  bool counts_departed() const;
  /// The term that the lineage of this primary's log must name (LogMark::term). Unset: it must not
  /// begin one yet.
  std::optional<Term> lineage_term() const;
  /// Whether that lineage begins a reset.
  bool is_reset() const { return is_reset_; }
  /// When this node's lease ends. 0: it has none.
  TimeMs lease_until() const { return lease_until_; }
  /// Of a leader: whether the member has answered a beat that was sent at `time` or later.
  bool has_echoed(const NodeId& member, TimeMs time) const {
    return lease_.has_echoed(member, time);
  }
  /// Of the config, with the changes that wait for the next one.
  const ShardSlots& slots() const { return next_slots_ ? *next_slots_ : state_.config.slots; }
  /// Those that a majority has stored last. Null unless this node leads with a lease, or alone.
  const ShardSlots* committed_slots() const;
  /// Whether the members could elect this replica, as far as its own log and their silence tell.
  bool may_be_elected() const;
  /// Of the stored config.
  bool has_majority_in_reach() const;
  /// Whether seek() is this replica's way to its primary's place, and enough members are in reach.
  bool can_elect_alone() const { return known_.must_elect_alone && has_majority_in_reach(); }

 private:
  /// campaign() leads to kCandidate, enough promises to kLeader, and resign() back.
  enum class Role : uint8_t { kFollower, kCandidate, kLeader };
  /// What a node has answered in this term.
  struct Answered {
    ConfigStamp stamp;
    bool recovering = true;
  };
  /// What a node has answered about its log.
  struct LogStanding {
    LogMark mark;
    bool recovering = true;
  };

  struct Session {
    uint64_t number = 0;  // FollowerProgress::session
    TimeMs since = 0;
    bool has_caught_up = false;
  };

  void on(const NodeId& from, const ShardCall& call, TimeMs now);
  void on(const NodeId& from, const ShardAnswer& answer, TimeMs now);
  bool may_promise(const NodeId& from, const ShardCall& call, TimeMs now) const;
  void answer(const NodeId& to, uint64_t beat);
  void adopt(const ShardConfig& config);

  void lead(TimeMs now);
  bool stands_back();
  void count_for_term(TimeMs now);
  void count_for_slots(TimeMs now);
  bool defers_to_members(TimeMs now);
  bool is_elected(const ShardConfig& voters, TimeMs now) const;
  bool is_behind(const ShardConfig& voters) const;
  void campaign();
  bool is_outdated() const;
  void resign();
  ShardConfig voters() const;
  void win(ShardConfig voters, bool is_reset);
  void find_caught_up(TimeMs now);
  bool is_vouched_for(const NodeId& node, TimeMs since) const;
  void change_config(TimeMs now);
  std::vector<NodeId> next_members() const;
  void add_hosted_witness(std::vector<NodeId>* members) const;
  bool may_join(const NodeId& node) const;
  void install(const ShardConfig& config);

  bool has_left(const NodeId& node) const { return known_.find(node) == nullptr; }
  bool is_in_reach(const NodeId& node) const;
  bool has_promised(const NodeId& node) const;
  bool may_answer(const NodeId& node) const;
  bool is_ahead(const NodeId& node) const;
  bool may_count(const NodeId& node) const;
  bool has_stored_config(const NodeId& node) const;
  bool is_level(const NodeId& node) const;
  bool writes_log() const { return progress_.leading && progress_.term == lineage_term(); }
  LogMark own_mark() const { return state_.recovering && !mark_.is_whole ? LogMark() : mark_; }
  LogMark counted_mark(const NodeId& node) const;
  bool is_witness(const NodeId& node) const;
  bool is_hosted(const NodeId& node) const;
  bool is_only_member() const;
  bool awaits_witness() const;
  bool follows(const NodeId& node) const;
  bool has_caught_up(const NodeId& node) const;
  bool is_recovering(const NodeId& node) const;
  bool meets_all_majorities(const ShardConfig& config,
                            const ShardConfig::NodeTest& takes_part) const;
  bool is_committed() const;
  ShardConfig known_nodes(bool only_in_reach) const;

  bool needs_call(const NodeId& node) const;
  void call(const NodeId& node, TimeMs now);
  void call_soon();
  void send_calls(TimeMs now);
  void renew_lease(TimeMs now);
  void remind_primary(TimeMs now);
  Leadership make_leadership() const;

  const NodeId self_;
  ShardState state_;
  KnownShard known_;
  ShardWishes wishes_;
  LogMark mark_;
  LogProgress progress_;
  Promise promise_;
  Leadership leadership_;
  ShardReady ready_;

  Role role_ = Role::kFollower;
  bool took_over_ = false;               // from take_over() or recover() until the node has won
  bool recovers_ = false;                // from recover() until the node has won
  bool is_reset_ = false;                // from a win without proof until a lineage says so
  Term term_ = 0;                        // that this node asks for or leads in; 0: it is a follower
  Term highest_ = 0;                     // that it has heard of
  uint64_t epoch_ = 0;                   // of seek()
  std::map<NodeId, Answered> promised_;  // the other nodes that have promised term_
  std::map<NodeId, LogStanding> marks_;  // of the nodes that have answered in this campaign
  std::map<NodeId, Session> sessions_;   // of the followers
  /// A leader's log has every write that was committed under earlier configs up to here. Unset: not
  /// known yet.
  std::optional<uint64_t> inherited_;
  bool awaits_offsets_ = false;  // the leader's next step waits for acknowledgements
  TimeMs call_at_ = UINT64_MAX;
  TimeMs call_interval_ms_ = 0;

  LeaseGrant grant_;
  ReadLease lease_;
  TimeMs lease_until_ = 0;
  /// A primary that has started waits until then for all answers. Unset: it hasn't asked yet.
  std::optional<TimeMs> defers_until_;
  bool has_yielded_ = false;  // in this term
  std::optional<ShardSlots> next_slots_;
  std::optional<ShardSlots> committed_slots_;
  TimeMs beat_at_ = UINT64_MAX;  // of a leader's next beat, or a replica's next reminder
  TimeMs wake_at_ = UINT64_MAX;  // a lease ends
};

}  // namespace syntropy

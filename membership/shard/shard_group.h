// ShardGroup: a node's part in the agreement of its shard on one leader and on its members.
//
// Slots decide which node serves (election/election.h). A term decides whose log commits.
//
//   1. A primary asks the members for a term above all that it has seen. A member *promises* the
//      term to its own primary. From then on its acknowledgements carry that term, and no other
//      leader counts them.
//   2. With the promises of half of the members, the primary is the leader. It has learnt the newest
//      config from their answers, and writes that config anew under its term.
//   3. A replica hands over what only it has before it follows. So once half of the members follow
//      in this term, the leader has every write that a majority has ever acknowledged.
//   4. The leader adds the replicas that have caught up, and removes the members that have left the
//      shard. It takes each step of a change only when a majority has stored the present config, and
//      holds the log as it was when that config took effect.
//
// The config is not in the log (Schultz, Zhou, Dardik, Tripakis, "Design and Analysis of a Logless
// Dynamic Reconfiguration Protocol", OPODIS 2021). tests/model has a model of these steps.
//
// A replica asks for a term too, when the primaries can't elect it (KnownShard::must_elect_alone).
// It needs a majority of the members, which must find their primary silent as well.
//
// A *recovering* member (ShardState) commits nothing. It counts in steps 2 and 3 only if all members
// take part.
//
// Three cases start from the nodes that gossip knows of, and may lose what only other nodes hold:
// a shard without a config, a config of which half has left, and CLUSTER FAILOVER TAKEOVER without
// a majority. While a node of the shard can't read terms, there is no term at all.
//
// Invariants
//   1. The promised term and the stamp of the config never fall while the node stays in its shard.
//   2. A leader's config has the leader's term.
//
// Thread safety: belongs to one thread. No clock, no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "membership/base/entry.h"
#include "membership/shard/known_shard.h"
#include "membership/shard/leadership.h"
#include "membership/shard/shard_message.h"
#include "membership/shard/shard_state.h"

namespace syntropy {

struct ShardReady {
  /// How the members have answered seek().
  enum class Verdict : uint8_t { kNone, kElected, kRefused };

  /// First: state() must be durable before anything below happens.
  bool store = false;
  std::vector<std::pair<NodeId, ShardMessage>> send;
  bool changed = false;  // promise() or leadership()
  bool reset = false;    // the members were replaced without a majority of them
  Verdict verdict = Verdict::kNone;
  uint64_t seen_epoch = 0;  // with kRefused: the next epoch must be higher
};

class ShardGroup {
 public:
  /// `stored` is what state() was when it was stored last.
  ShardGroup(const NodeId& self, ShardState stored) : self_(self), state_(std::move(stored)) {}

  // tick() must follow each of these.

  /// In another shard than before, the node forgets its state.
  void set_known(KnownShard known);
  /// Returns false if tick() has nothing to do because of it.
  bool set_progress(LogProgress progress);
  /// This replica asks for its primary's place under `epoch`. 0: it doesn't. Returns false if that is
  /// no change.
  bool seek(uint64_t epoch);
  /// An operator has made this node the primary, whatever the members say.
  void take_over() { took_over_ = true; }
  /// The node's disk is older than what the node has told.
  void lose_data();
  void step(const NodeId& from, const ShardMessage& message);

  void tick(TimeMs now);
  /// UINT64_MAX: there is nothing to wait for.
  TimeMs next_deadline() const { return call_at_; }
  ShardReady take_ready() { return std::exchange(ready_, {}); }

  const ShardState& state() const { return state_; }
  const KnownShard& known() const { return known_; }
  const Promise& promise() const { return promise_; }
  const Leadership& leadership() const { return leadership_; }
  /// Whether seek() is this replica's way to its primary's place, and enough members are in reach.
  bool can_elect_alone() const;

 private:
  /// campaign() leads to kCandidate, enough promises to kLeader, and resign() back.
  enum class Role : uint8_t { kFollower, kCandidate, kLeader };
  /// What a node has answered in this term.
  struct Answered {
    ConfigStamp stamp;
    bool recovering = true;
  };

  void on(const NodeId& from, const ShardCall& call);
  void on(const NodeId& from, const ShardAnswer& answer);
  bool may_promise(const NodeId& from, const ShardCall& call) const;
  void adopt(const ShardConfig& config);

  void lead();
  void count_for_slots();
  bool may_found() const;
  void campaign();
  bool is_outdated() const;
  void resign();
  ShardConfig voters() const;
  void win(ShardConfig voters);
  void find_caught_up();
  void change_members();
  void install(const ShardConfig& config);

  bool has_left(const NodeId& node) const { return known_.find(node) == nullptr; }
  bool is_in_reach(const NodeId& node) const;
  bool has_promised(const NodeId& node) const;
  bool follows(const NodeId& node) const;
  bool has_caught_up(const NodeId& node) const;
  bool is_recovering(const NodeId& node) const;
  bool meets_all_majorities(const ShardConfig& config,
                            const ShardConfig::NodeTest& takes_part) const;
  bool is_committed() const;
  ShardConfig known_nodes(bool only_in_reach) const;

  bool needs_call(const NodeId& node) const;
  void call_soon();
  void send_calls(TimeMs now);
  Leadership make_leadership() const;

  const NodeId self_;
  ShardState state_;
  KnownShard known_;
  LogProgress progress_;
  Promise promise_;
  Leadership leadership_;
  ShardReady ready_;

  Role role_ = Role::kFollower;
  Term term_ = 0;       // that this node asks for or leads in; 0: it is a follower
  Term highest_ = 0;    // that it has heard of
  uint64_t epoch_ = 0;  // of seek()
  bool took_over_ = false;
  std::map<NodeId, Answered> promised_;   // the other nodes that have promised term_
  std::map<NodeId, uint64_t> caught_up_;  // followers that were found so, with their sessions
  /// A leader's log has every write that was committed under earlier configs up to here. Unset: not
  /// known yet.
  std::optional<uint64_t> inherited_;
  bool awaits_offsets_ = false;  // the leader's next step waits for acknowledgements
  TimeMs call_at_ = UINT64_MAX;
  TimeMs call_interval_ms_ = 0;
};

}  // namespace syntropy

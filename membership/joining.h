// Joining: how long a node listens after its start, before it publishes its own entries.
//
// Its disk may be old or empty, and the others may remember more of it. They drop that memory once
// it publishes. So it listens first:
//
//   its disk                       it waits for
//   knows the others               three answers, or one answer and a second; it serves nothing
//                                  in that second
//   is empty, and it was met       an answer a second later, if no unknown node has written to it
//   doesn't know a node that       a full answer, and answers of most owners of slots (for four
//   writes to it as to a member    node timeouts at most): it has lost its disk
//
// The second is a node timeout if that is shorter. Leases wait too (detector/witnesses.h).
//
// The only owner of slots needs no lease from the others. If its shard has no config yet, nothing else
// keeps it from founding one beside a successor. So it waits longer, and for a full answer.
//
// Thread safety: belongs to one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "membership/detector/witnesses.h"
#include "membership/gossip/gossip.h"
#include "membership/slots/slot_map.h"

namespace syntropy {

class Joining {
 public:
  /// What the stored state knows.
  enum class Disk : uint8_t { kEmpty, kOnlyThisNode, kOtherMembers };

  /// A node that doesn't listen.
  Joining(const NodeId& self, TimeMs node_timeout_ms, TimeMs now)
      : self_(self), started_at_(now), node_timeout_ms_(node_timeout_ms) {}
  void set_node_timeout(TimeMs node_timeout_ms) { node_timeout_ms_ = node_timeout_ms; }

  /// Called at most once, at the start.
  void listen(Disk disk);
  /// Called after listen(). may_serve() waits for a full answer, or until each of them has refused a
  /// connection. It waits ten node timeouts, and 20 seconds at most.
  void await_replicas(std::set<NodeId> replicas) { silent_replicas_ = std::move(replicas); }
  /// The node's host is there, and its process isn't.
  void on_refusal(const NodeId& node) { silent_replicas_.erase(node); }
  void stop_listening() { listening_ = false; }
  bool listening() const { return listening_; }
  /// Whether nothing shows that the node has had a life before: no other node can know more of it.
  bool is_new() const { return disk_ == Disk::kEmpty && !unknown_sender_at_; }
  bool may_serve(TimeMs now) const;
  const Witnesses& witnesses() const { return witnesses_; }

  /// Whether to accept messages of unknown nodes. `members` counts this node too.
  bool accepts_unknown(size_t members) const;
  /// A message of an unknown node was accepted.
  void on_unknown_sender(TimeMs now);
  /// Whether only a lost disk explains such a message, and the wait for the others isn't over.
  bool awaits_past(TimeMs now) const;
  /// The node has stood still for `span_ms`, so awaits_past() holds that much longer.
  void postpone(TimeMs span_ms) {
    if (unknown_sender_at_) *unknown_sender_at_ += span_ms;
  }
  /// A node has introduced itself (CLUSTER MEET).
  void on_meet(TimeMs now);
  /// Returns whether `message` is an answer that holds all that its sender knows and we didn't.
  bool on_gossip(const NodeId& from, const GossipMessage& message);
  /// Called while listening, once `message` is applied. Whether the node may publish now.
  bool heard_enough(const NodeId& from, const GossipMessage& message, size_t members,
                    const SlotMap& slots, GossipMode mode, TimeMs now);

  void tick(TimeMs now);
  /// When a wait ends. UINT64_MAX: there is none.
  TimeMs next_deadline() const;

 private:
  TimeMs wait_ms() const;
  TimeMs first_wait_end() const { return started_at_ + wait_ms(); }
  TimeMs replica_wait_end() const;

  const NodeId self_;
  const TimeMs started_at_;
  TimeMs node_timeout_ms_;
  Disk disk_ = Disk::kOtherMembers;
  bool listening_ = false;
  bool first_wait_over_ = false;  // a tick has come at first_wait_end()
  bool has_full_answer_ = false;
  int pushes_ = 0;                           // received while listening
  std::optional<TimeMs> met_at_;             // first, and only with an empty disk
  std::optional<TimeMs> unknown_sender_at_;  // the first one
  std::set<NodeId> answered_;
  std::set<NodeId> silent_replicas_;
  Witnesses witnesses_;
};

}  // namespace syntropy

#include "server/cluster/sets/quorum_check.h"

#include <algorithm>
#include <utility>

namespace syntropy {
namespace {

// Whether the lease may be missing only because members still copy. They need this primary, and a new term
// ends their copies. A replica counts if it was heard within `silence_ms`.
bool waits_for_copiers(const Membership& membership, const ReplicationStatus& status,
                       TimeMs silence_ms) {
  using Replica = ReplicationStatus::Replica;
  const auto is_in = [&](const NodeId& node, Replica::State state) {
    const auto replica = std::ranges::find(status.replicas, node, &Replica::id);
    return replica != status.replicas.end() && replica->lag_ms < silence_ms &&
           replica->state == state;
  };
  const ShardConfig& config = membership.group().state().config;
  const bool others_need_no_copier = config.has_majority([&](const NodeId& node) {
    return node != membership.self() && !is_in(node, Replica::State::kSyncing);
  });
  const bool lease_needs_no_copier = config.has_majority([&](const NodeId& node) {
    return node == membership.self() || is_in(node, Replica::State::kOnline);
  });
  return !others_need_no_copier && !lease_needs_no_copier;
}

// Whether its observers give it no lease, though it hears of most primaries through third nodes. On the
// smaller side of a plain partition, a successor could serve no better.
bool is_out_of_direct_reach(const Membership& membership, TimeMs now) {
  if (membership.serve_until() > now || membership.yields_to_twin()) return false;
  const auto is_alive = [&](const NodeId& id) {
    return id == membership.self() || membership.liveness(id) == Liveness::kAlive;
  };
  const auto alive = std::ranges::count_if(membership.slots().owners(), is_alive);
  return 2 * static_cast<size_t>(alive) > membership.slots().owner_count();
}

// A failover in another shard may have brought a voter within reach, and no successor would serve sooner.
// But a primary that has voted for its own replica was asked to go, by CLUSTER FAILOVER FORCE.
bool should_stay_for_regained_lease(const Membership& membership, TimeMs now) {
  const OwnershipState& own = membership.epochs();
  const bool has_voted_for_successor = own.last_vote_epoch > own.config_epoch &&
                                       membership.group().known().find(own.voted_for) != nullptr;
  return membership.is_about_to_serve(now) && !has_voted_for_successor;
}

// Whether the other members are a majority without those that answer this primary and hold up its commits.
// A member that only third nodes have heard since `since` counts, because a successor may reach it.
// If all disks are slow, all members hold up the commits.
bool could_others_commit(const Membership& membership, const LogProgress& progress, TimeMs since) {
  const ShardGroup& group = membership.group();
  return group.state().config.has_majority([&](const NodeId& id) {
    const KnownShard::Node* const node = group.known().find(id);
    if (id == membership.self() || node == nullptr || node->silent) return false;
    const FollowerProgress* const follower = progress.find(id);
    return !group.has_echoed(id, since) ||
           (follower != nullptr && follower->offset > progress.committed);
  });
}

}  // namespace

bool QuorumCheck::tick(const Membership& membership, bool hands_over, TimeMs node_timeout_ms,
                       TimeMs now) {
  note_commits(now);
  const bool is_outvoted = lacks_majority(membership, hands_over, node_timeout_ms, now);
  ticked_at_ = now;
  return is_outvoted;
}

void QuorumCheck::note_step_aside(bool is_outvoted, TimeMs now) {
  stepped_aside_at_ = now;
  if (is_outvoted) outvoted_at_ = now;
}

void QuorumCheck::note_commits(TimeMs now) {
  const LogProgress progress = replication_.progress();
  const bool has_changed = std::exchange(committed_, progress.committed) != progress.committed;
  if (has_changed || !progress.leading || progress.committed >= progress.offset)
    progressed_at_ = now;
}

bool QuorumCheck::lacks_majority(const Membership& membership, bool hands_over,
                                 TimeMs node_timeout_ms, TimeMs now) {
  const ShardGroup& group = membership.group();
  // A hand-over gives up the lease. But it must not hide that the lease was gone before it began.
  const bool has_given_up_lease = hands_over && !leaseless_since_;
  const bool wants_lease = !membership.primary() && !membership.is_unfit() && !has_given_up_lease;
  // The successor may be out of reach as well, so the hold-down keeps the two from taking turns.
  const bool is_unobserved = wants_lease && is_out_of_direct_reach(membership, now) &&
                             !is_held_down(stepped_aside_at_, node_timeout_ms, now);
  const bool is_stalled =
      now >= progressed_at_ + node_timeout_ms &&
      could_others_commit(membership, replication_.progress(), now - node_timeout_ms);
  const bool lacks_shard = group.lease_until() <= now || is_stalled;
  const bool has_lease = !lacks_shard && !is_unobserved;
  const TimeMs limit_ms = 2 * node_timeout_ms;
  if (wants_lease && !has_lease) {
    // The count rests during a copy. If it began anew, a primary with slow links could stay twice as long.
    if (waits_for_copiers(membership, replication_.board().status(now), limit_ms)) {
      if (leaseless_since_) *leaseless_since_ += now - ticked_at_;
      return false;
    }
    leaseless_since_ = leaseless_since_.value_or(now);
    if (!lacks_shard && should_stay_for_regained_lease(membership, now)) return false;
    return now >= *leaseless_since_ + limit_ms;
  }
  if (wants_lease && !is_held_down(outvoted_at_, node_timeout_ms, now)) {
    pay_back_leaseless_time(limit_ms, now);
  } else {
    leaseless_since_.reset();
  }
  return false;
}

// The node has had its lease since the last tick. However long it had none, it owes at most `limit_ms`.
void QuorumCheck::pay_back_leaseless_time(TimeMs limit_ms, TimeMs now) {
  if (!leaseless_since_) return;
  const TimeMs owed_ms = std::min(ticked_at_ - *leaseless_since_, limit_ms);
  const TimeMs paid_ms = now - ticked_at_;
  leaseless_since_ = owed_ms > paid_ms ? std::optional(now - (owed_ms - paid_ms)) : std::nullopt;
}

}  // namespace syntropy

#include "server/cluster/sets/disk_watch.h"

#include <algorithm>
#include <utility>

#include "server/cluster/sets/succession.h"

namespace syntropy {
namespace {

constexpr TimeMs kDiskLookMs = 50;
// A lease is renewed twelve times per node timeout, and no alarm tells when it has returned.
constexpr TimeMs kLeaseLooksPerTimeout = 100;
// The engine tries to recover once a second. Replicas whose disks fail too drop out in this time.
constexpr TimeMs kFailingDiskWaitMs = 3000;

bool is_slow(const DiskActivity& disk) {
  return std::max(disk.waiting_ms, disk.last_sync_ms) >= DiskWatch::kSlowMs;
}

bool is_held_down(std::optional<TimeMs> since, TimeMs node_timeout_ms, TimeMs now) {
  return since && now < *since + DiskWatch::kHoldDownTimeouts * node_timeout_ms;
}

// The primaries of three or more shards elect a successor in a shard that merges.
bool needs_own_majority(const Membership& membership) {
  return membership.group().is_strict() || membership.slots().owner_count() <= 2;
}

bool can_be_replaced(const Membership& membership) {
  if (membership.primary() || membership.epochs().slots.empty()) return false;
  const KnownShard& shard = membership.group().known();
  const auto is_in_reach = [&](const NodeId& id) {
    const KnownShard::Node* const node = shard.find(id);
    return id != membership.self() && node != nullptr && !node->silent;
  };
  const auto may_lead = [&](const KnownShard::Node& node) {
    const std::optional<MemberView> view = membership.member(node.id);
    return is_in_reach(node.id) && view && view->replication.complete && !view->role.no_failover;
  };
  return std::ranges::any_of(shard.nodes, may_lead) &&
         (!needs_own_majority(membership) ||
          membership.group().state().config.has_majority(is_in_reach));
}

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

// How many replicas with rows the successor's commits would wait for, with the successor itself.
// A member that only third nodes have heard within `silence_ms` can't be probed, and is taken for quick.
size_t replicas_to_probe(const Membership& membership, const ReplicationStatus& status,
                         TimeMs silence_ms) {
  if (!membership.group().is_strict()) return 1;
  const ShardConfig& config = membership.group().state().config;
  const auto needs_no_probe = [&](const KnownShard::Node& node) {
    if (node.is_witness) return true;
    if (node.id == membership.self() || node.silent || !config.contains(node.id)) return false;
    const auto replica =
        std::ranges::find(status.replicas, node.id, &ReplicationStatus::Replica::id);
    return replica == status.replicas.end() || replica->lag_ms >= silence_ms;
  };
  const size_t majority = config.members.size() / 2 + 1;
  const auto unprobed =
      static_cast<size_t>(std::ranges::count_if(membership.group().known().nodes, needs_no_probe));
  return majority - std::min(unprobed, majority - 1);
}

}  // namespace

void DiskWatch::measure(const DiskActivity& disk, TimeMs now) {
  const bool has_synced = std::exchange(syncs_, disk.syncs) != disk.syncs;
  if (has_synced && disk.last_sync_ms < kSlowMs) behind_ms_ = 0;
  if (disk.waiting_ms < kSlowMs) return;
  behind_ms_ += std::min(disk.waiting_ms, now - counted_until_);
  counted_until_ = now;
}

bool DiskWatch::is_outpaced(const Membership& membership, const DiskActivity& disk,
                            TimeMs node_timeout_ms, TimeMs now) {
  if (probe_ && probe_->is_met) {
    const TimeMs took_ms = now - probe_->sent_at;
    // The answer is seen only at the next look.
    const TimeMs bound_ms =
        std::max(disk.waiting_ms, disk.last_sync_ms) / kQuickerFactor + kDiskLookMs;
    if (!*probe_->is_met || took_ms > bound_ms) behind_ms_ = 0;
    probe_.reset();
    if (behind_ms_ >= node_timeout_ms) return true;
  }
  // A probe that came late in a sync would time only the rest of the replicas' syncs.
  const bool is_due = is_slow(disk) && disk.waiting_ms != 0;
  if (probe_ || !is_due || !can_be_replaced(membership)) return false;
  probe_ = Probe{now};
  const size_t replicas = replicas_to_probe(membership, replication_.status(now), node_timeout_ms);
  replication_.wait_for_syncs(replication_.progress().offset, replicas, now + node_timeout_ms,
                              [this](bool is_met, uint64_t) { probe_->is_met = is_met; });
  return false;
}

bool DiskWatch::lacks_majority(const Membership& membership, bool hands_over,
                               TimeMs node_timeout_ms, TimeMs now) {
  const ShardGroup& group = membership.group();
  // A hand-over gives up the lease. But it must not hide that the lease was gone before it began.
  const bool has_given_up_lease = hands_over && !leaseless_since_;
  const bool wants_lease =
      group.is_strict() && !membership.primary() && !membership.is_unfit() && !has_given_up_lease;
  // The successor may be out of reach as well, so the hold-down keeps the two from taking turns.
  const bool is_unobserved = wants_lease && is_out_of_direct_reach(membership, now) &&
                             !is_held_down(unfit_at_, node_timeout_ms, now);
  const bool has_lease = group.lease_until() > now && !is_unobserved;
  const TimeMs limit_ms = 2 * node_timeout_ms;
  if (wants_lease && !has_lease &&
      !waits_for_copiers(membership, replication_.status(now), limit_ms)) {
    leaseless_since_ = leaseless_since_.value_or(now);
    return now >= *leaseless_since_ + limit_ms;
  }
  if (wants_lease && has_lease && !is_held_down(outvoted_at_, node_timeout_ms, now)) {
    pay_back_leaseless_time(limit_ms, now);
  } else {
    leaseless_since_.reset();
  }
  return false;
}

// The node has had its lease since the last tick. However long it had none, it owes at most `limit_ms`.
void DiskWatch::pay_back_leaseless_time(TimeMs limit_ms, TimeMs now) {
  if (!leaseless_since_) return;
  const TimeMs owed_ms = std::min(ticked_at_ - *leaseless_since_, limit_ms);
  const TimeMs paid_ms = now - ticked_at_;
  leaseless_since_ = owed_ms > paid_ms ? std::optional(now - (owed_ms - paid_ms)) : std::nullopt;
}

void DiskWatch::tick(Membership& membership, const DiskActivity& disk, const Status& health,
                     Duties duties, TimeMs node_timeout_ms, TimeMs now) {
  measure(disk, now);
  failing_since_ = health.ok() ? std::nullopt : std::optional(failing_since_.value_or(now));
  const bool is_hung = disk.waiting_ms >= node_timeout_ms;
  const bool is_slower = is_outpaced(membership, disk, node_timeout_ms, now);
  const bool is_outvoted = lacks_majority(membership, duties.hands_over, node_timeout_ms, now);
  const bool is_watching = probe_ || (is_slow(disk) && !membership.primary());
  ticked_at_ = now;
  look_at_ = is_watching ? now + kDiskLookMs : UINT64_MAX;
  if (leaseless_since_)
    look_at_ = std::min(look_at_, now + 1 + node_timeout_ms / kLeaseLooksPerTimeout);

  if (membership.is_unfit()) {
    // No replica has been elected. A primary that can still read is better than none.
    if (!is_hung && now >= *unfit_at_ + 2 * node_timeout_ms) membership.set_unfit(false, now);
    return;
  }
  const bool is_held = is_held_down(slow_at_, node_timeout_ms, now);
  const bool has_failed =
      failing_since_ && now >= *failing_since_ + std::min(kFailingDiskWaitMs, 2 * node_timeout_ms);
  const bool is_worse = has_failed || (is_slower && (is_hung || !is_held));
  const bool is_stuck = disk.waiting_ms >= 2 * node_timeout_ms;
  const bool is_unfit =
      is_outvoted || is_stuck || (is_worse && best_successor(membership, replication_.progress()));
  // Only the loop still runs for sure, so a member learns in no other way that its clients wait in vain.
  const bool holds_up_members = is_stuck && duties.has_relay_links && !membership.primary();
  if (!is_unfit || !(holds_up_members || can_be_replaced(membership))) return;
  unfit_at_ = now;
  if (is_slower && !is_hung) slow_at_ = now;
  if (is_outvoted) outvoted_at_ = now;
  behind_ms_ = 0;
  membership.set_unfit(true, now);
}

}  // namespace syntropy

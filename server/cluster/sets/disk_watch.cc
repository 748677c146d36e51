#include "server/cluster/sets/disk_watch.h"

#include <algorithm>
#include <utility>

#include "server/system/logger.h"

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
         membership.group().state().config.has_majority(is_in_reach);
}

// How many replicas with rows the successor's commits would wait for, with the successor itself.
// A member that only third nodes have heard within `silence_ms` can't be timed, and is taken for quick.
size_t replicas_to_time(const Membership& membership, const ReplicationStatus& status,
                        TimeMs silence_ms) {
  const ShardConfig& config = membership.group().state().config;
  const auto is_untimed = [&](const KnownShard::Node& node) {
    if (node.is_witness) return config.contains(node.id);
    if (node.id == membership.self() || node.silent || !config.contains(node.id)) return false;
    const auto replica =
        std::ranges::find(status.replicas, node.id, &ReplicationStatus::Replica::id);
    return replica == status.replicas.end() || replica->lag_ms >= silence_ms;
  };
  const size_t majority = config.members.size() / 2 + 1;
  const auto untimed =
      static_cast<size_t>(std::ranges::count_if(membership.group().known().nodes, is_untimed));
  return majority - std::min(untimed, majority - 1);
}

// Whether the members would take writes that add data under `successor`. A witness keeps no rows.
bool has_room_under(const Membership& membership, const NodeId& successor) {
  if (!successor || membership.is_disk_full(successor)) return false;
  const auto has_room = [&](const NodeId& node) {
    const KnownShard::Node* const known = membership.group().known().find(node);
    if (known != nullptr && known->host) return !known->silent;
    return membership.liveness(node) == Liveness::kAlive &&
           (!membership.is_disk_full(node) || membership.place_of(node).is_witness);
  };
  return membership.group().state().config.has_majority(has_room);
}

}  // namespace

void DiskWatch::hand_over_if_full(const Membership& membership, TimeMs node_timeout_ms,
                                  TimeMs now) {
  const bool is_full = !membership.primary() && membership.is_disk_full(membership.self());
  const bool is_counting = is_full && !succession_.is_under_way();
  full_since_ = is_counting ? std::optional(full_since_.value_or(now)) : std::nullopt;
  // Equal volumes fill together, and the replicas need a moment to tell that.
  if (!full_since_ || now < *full_since_ + node_timeout_ms) return;
  const LogProgress progress = replication_.progress();
  const NodeId successor = best_successor(membership, progress);
  if (!has_room_under(membership, successor)) return;
  logger().warn("cluster: the disk of this primary is nearly full, and a replica has room");
  (void)succession_.begin(membership, progress, {.to = successor, .timeout_ms = node_timeout_ms});
}

void DiskWatch::measure(const DiskActivity& disk, TimeMs now) {
  const bool has_synced = std::exchange(syncs_, disk.syncs) != disk.syncs;
  if (has_synced && disk.last_sync_ms < kSlowMs) behind_ms_ = 0;
  if (disk.waiting_ms < kSlowMs) return;
  behind_ms_ += std::min(disk.waiting_ms, now - counted_until_);
  counted_until_ = now;
}

bool DiskWatch::is_outpaced(const Membership& membership, const DiskActivity& disk,
                            TimeMs node_timeout_ms, TimeMs now) {
  if (!is_slow(disk) || !can_be_replaced(membership)) return false;
  const size_t replicas =
      replicas_to_time(membership, replication_.board().status(now), node_timeout_ms);
  const shipping::Primary* const primary = replication_.primary();
  const TimeMs theirs_ms = primary != nullptr ? primary->sync_ms_of(replicas, now) : UINT64_MAX;
  if (theirs_ms > std::max(disk.waiting_ms, disk.last_sync_ms) / kQuickerFactor) behind_ms_ = 0;
  return behind_ms_ >= node_timeout_ms;
}

void DiskWatch::tick(Membership& membership, const DiskActivity& disk, const Status& health,
                     Duties duties, TimeMs node_timeout_ms, TimeMs now) {
  measure(disk, now);
  failing_since_ = health.ok() ? std::nullopt : std::optional(failing_since_.value_or(now));
  const bool is_hung = disk.waiting_ms >= node_timeout_ms;
  const bool is_slower = is_outpaced(membership, disk, node_timeout_ms, now);
  const bool is_outvoted = quorum_check_.tick(membership, duties.hands_over, node_timeout_ms, now);
  const bool is_watching = is_slow(disk) && !membership.primary();
  look_at_ = is_watching ? now + kDiskLookMs : UINT64_MAX;
  if (quorum_check_.is_counting())
    look_at_ = std::min(look_at_, now + 1 + node_timeout_ms / kLeaseLooksPerTimeout);

  if (membership.is_unfit()) {
    // No replica has been elected. A primary that can still read is better than none.
    if (!is_hung && now >= *unfit_at_ + 2 * node_timeout_ms) membership.set_unfit(false, now);
    return;
  }
  hand_over_if_full(membership, node_timeout_ms, now);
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
  quorum_check_.note_step_aside(is_outvoted, now);
  behind_ms_ = 0;
  membership.set_unfit(true, now);
}

}  // namespace syntropy

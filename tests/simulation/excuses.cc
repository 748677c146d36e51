#include "tests/simulation/excuses.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "tests/simulation/world.h"

namespace syntropy::testing {
namespace {

// The nodes that were witnesses of the shard at that time or later, or hosted one for it.
NodeBits witnesses_since(const WatchedShard& shard, TimeMs since) {
  NodeBits witnesses = shard.members.witnesses;
  for (const WatchedShard::View& view : shard.views) {
    if (view.until >= since) witnesses |= view.members.witnesses;
  }
  return witnesses;
}

}  // namespace

std::string_view sentence_for(Excuse excuse) {
  switch (excuse) {
    case Excuse::kMostDisksLost:
      return "More than half of a shard's members lose their disks, or are removed, before any of "
             "them has caught up.";
    case Excuse::kOnlyCopyLost:
      return "A shard with a witness loses the disk of one data node while the other one is away "
             "or behind.";
    case Excuse::kOldCopy:
      return "You start a member from an old copy of its folder or volume.";
    case Excuse::kCutInPowerLoss:
      return "A member's log is cut short during a power loss, which can look like an old copy.";
    case Excuse::kHalfForgotten:
      return "You remove half of a shard's members or more at once.";
    case Excuse::kTakeover:
      return "You send `CLUSTER FAILOVER TAKEOVER` while half of the members or more are silent, "
             "or to a node that was removed.";
    case Excuse::kRecover:
      return "You run `syntropy cluster recover`.";
    case Excuse::kLateCommitPoint:
      return "After a loss of disks, it may discard the writes of the last 200 ms that it has "
             "received, or of the last 1.2 seconds if it has lost power since.";
    case Excuse::kEarlyWriteSetAside:
      return "A failover can take such a write back, and the former primary then sets it aside "
             "when it returns.";
    case Excuse::kEarlyWriteLostWithDisk:
      return "The write is lost if the primary loses its disk or is removed before a majority has "
             "the write.";
    case Excuse::kEarlyWriteLostWithPower:
      return "Unless `appendfsync` is `always`, a power cut of the primary can lose the write too, "
             "as on one node.";
    case Excuse::kNoMajority:
      return "A shard serves while a majority of its members is sound and connected.";
    case Excuse::kSlotMoves:
      return "A slot that is moving needs both shards.";
    case Excuse::kUnknownAddress:
      return "A member counts only when the others have found its address, which takes a few "
             "seconds after it has moved and may need DNS.";
    case Excuse::kCatchingUp:
      return "A member that has lost writes, or was removed and added again, counts only when it "
             "has caught up.";
    case Excuse::kTornLog:
      return "So does a member that lost power in the midst of a write, if the end of its log then "
             "looks damaged.";
    case Excuse::kBehindWitness:
      return "A witness makes a majority only with a data node that has all acknowledged writes.";
    case Excuse::kFaultAtPrimary:
      return "That time begins anew when a fault hits the primary or its successor.";
    case Excuse::kNoRoom:
      return "Writes that add data need a majority whose disks are above their reserve.";
    case Excuse::kMostShardsAway:
      return "In a cluster, the primary must also reach the primaries of at least half of the "
             "shards, its own included.";
    case Excuse::kMemberStandsStill:
      return "While a member stands still or its disk hangs, its own clients wait with it.";
    case Excuse::kWrongDate:
      return "A primary with a wrong date expires keys at the wrong time, and a [feed](feed.md) "
             "reports what that primary has done.";
    case Excuse::kExpiryInMove:
      return "A key that expires in the last moment of a slot move has no `expired` entry in a "
             "feed.";
    case Excuse::kCount:
      break;
  }
  return {};
}

// --- rollbacks -----------------------------------------------------------------------------------

void Excuses::begin_rollback(Excuse cause, const NodeId& shard, std::optional<OldDisk> old_disk) {
  const bool lasts = std::ranges::any_of(rollbacks_, [&](const Rollback& rollback) {
    return rollback.cause == cause && rollback.shard == shard && rollback.ended == UINT64_MAX;
  });
  if (lasts && !old_disk) return;
  world_.trace("a rollback may begin: " + std::string(sentence_for(cause)));
  const WatchedShard& watched = world_.shards().all().at(shard);
  rollbacks_.push_back({.cause = cause,
                        .shard = shard,
                        .slots = watched.tenures.back().slots,
                        .began = world_.now(),
                        .old_disk = old_disk});
}

void Excuses::note_unnoticed_loss(const SimNode& node, Excuse cause) {
  assert(cause == Excuse::kOldCopy || cause == Excuse::kCutInPowerLoss);
  for (const auto& [id, shard] : world_.shards().all()) {
    if (has_node(shard.lost, node.index()))
      begin_rollback(cause, id, OldDisk{node.index(), shard.term});
  }
}

void Excuses::note_takeover(SimNode& node, std::vector<NodeId> members) {
  takeovers_[node.index()] = std::move(members);
  look_at_takeovers();
}

void Excuses::note_recovery(const SimNode& node) {
  begin_rollback(Excuse::kRecover, world_.shards().shard_of(node));
}

void Excuses::note_wrong_date() { wrong_date_at_ = std::min(wrong_date_at_, world_.now()); }

void Excuses::look() {
  std::erase_if(rollbacks_, [this](const Rollback& rollback) { return is_harmless(rollback); });
  for (Rollback& rollback : rollbacks_) {
    if (rollback.ended != UINT64_MAX) continue;
    const WatchedShard& shard = world_.shards().all().at(rollback.shard);
    rollback.slots.add(shard.tenures.back().slots);
    // A node with an old disk may claim again what its shard has given away.
    rollback.slots.add(shard.claimed);
    if (rollback.old_disk && !has_node(shard.lost, rollback.old_disk->node))
      rollback.old_disk.reset();
    if (!shard.is_whole && shard.nodes != 0) continue;
    rollback.ended = last_rollback_end_ = world_.now();
    world_.trace("a rollback has ended");
  }
  for (const auto& [id, shard] : world_.shards().all()) {
    if (shard.nodes != 0) look_at_losses(id, shard);
  }
  look_at_takeovers();
}

// Only a primary that has led all the time is sure to have what the old disk lacks. That disk has also
// forgotten its term, so it may have elected a primary in a lower one.
bool Excuses::is_harmless(const Rollback& rollback) const {
  if (!rollback.old_disk) return false;
  const WatchedShard& shard = world_.shards().all().at(rollback.shard);
  const auto [node, term] = *rollback.old_disk;
  return !has_node(shard.lost, node) && shard.term == term && shard.leader != nullptr &&
         shard.leader->index() != node && shard.config.stamp.term == term;
}

void Excuses::look_at_losses(const NodeId& id, const WatchedShard& shard) {
  const WatchedMembers& members = shard.members;
  for (const Voters& voters : {members.present, members.former}) {
    if (voters.count == 0) continue;
    if (2 * count_nodes(voters.nodes & shard.forgotten) >= voters.count)
      begin_rollback(Excuse::kHalfForgotten, id);
    if (2 * count_nodes(voters.nodes & shard.intact()) < voters.count)
      begin_rollback(Excuse::kMostDisksLost, id);
  }
  const NodeBits keepers = members.data_nodes() & shard.intact();
  const bool has_lost_one = keepers != members.data_nodes() || !members.do_all_exist();
  if (members.witnesses != 0 && has_lost_one && (keepers & ~shard.behind_witness) == 0)
    begin_rollback(Excuse::kOnlyCopyLost, id);
}

void Excuses::look_at_takeovers() {
  std::erase_if(takeovers_, [this](const auto& takeover) {
    const auto& [index, members] = takeover;
    SimNode& node = world_.node(index);
    if (!node.up()) return false;
    const ShardGroup& group = node.membership().group();
    const auto silent = std::ranges::count_if(members, [&group](const NodeId& id) {
      const KnownShard::Node* const known = group.known().find(id);
      return known == nullptr || known->silent;
    });
    const NodeId& shard = world_.shards().shard_of(node);
    if (2 * silent >= std::ssize(members) ||
        has_node(world_.shards().all().at(shard).forgotten, index))
      begin_rollback(Excuse::kTakeover, shard);
    return node.membership().primary() || group.leadership().has_majority;
  });
}

// --- acknowledged writes -------------------------------------------------------------------------

bool Excuses::may_allow(const Loss& loss) const {
  return std::ranges::any_of(rollbacks_,
                             [&loss](const Rollback& rollback) { return rollback.covers(loss); });
}

bool Excuses::allow(const Loss& loss) {
  const auto first = std::ranges::find_if(
      rollbacks_, [&loss](const Rollback& rollback) { return rollback.covers(loss); });
  return first != rollbacks_.end() && use(first->cause);
}

bool Excuses::has_rolled_back(const NodeId& shard, const Loss& loss) const {
  return std::ranges::any_of(rollbacks_, [&](const Rollback& rollback) {
    return rollback.shard == shard && rollback.covers(loss);
  });
}

// An operator's reset has every tail set aside, whatever its node knows of the commit point.
bool Excuses::allow_discard(const Loss& loss, size_t node, TimeMs known_for_ms) {
  const bool has_lost_power = has_node(world_.past().lost_power.since(loss.written_at), node);
  if (known_for_ms >= (has_lost_power ? 1200U : 200U)) return false;
  const bool has_lost_disks = std::ranges::any_of(rollbacks_, [&loss](const Rollback& rollback) {
    const Excuse cause = rollback.cause;
    return rollback.covers(loss) &&
           (cause == Excuse::kMostDisksLost || cause == Excuse::kOnlyCopyLost ||
            cause == Excuse::kOldCopy || cause == Excuse::kCutInPowerLoss);
  });
  return has_lost_disks && use(Excuse::kLateCommitPoint);
}

bool Excuses::allow_early_loss(size_t node, TimeMs written_at, bool is_set_aside) {
  if (is_set_aside) return use(Excuse::kEarlyWriteSetAside);
  if (has_node(world_.past().given_up_since(written_at), node))
    return use(Excuse::kEarlyWriteLostWithDisk);
  return world_.settings().sync != SyncPolicy::kAlways &&
         has_node(world_.past().lost_power.since(written_at), node) &&
         use(Excuse::kEarlyWriteLostWithPower);
}

// --- progress ------------------------------------------------------------------------------------

bool Excuses::can_lead(const WatchedShard& shard, NodeBits group, TimeMs since) const {
  const NodeBits counting = group & ~shard.recovering_since(since);
  // The present config may have dropped a witness that the earlier majorities needed.
  if (shard.had_majority(counting & ~witnesses_since(shard, since), since)) return true;
  const NodeBits behind = shard.behind_witness_times.since(since);
  return shard.had_majority(counting, since) &&
         (counting & shard.members.data_nodes() & ~behind) != 0;
}

// A shard is sure to have a primary in the group only if it could elect one there.
bool Excuses::has_enough_shards(NodeBits group, TimeMs since) const {
  const NodeBits hit = world_.health().hit_primaries(since);
  int margin = 0;
  for (const auto& [id, shard] : world_.shards().all()) {
    if (!shard.had_slots_since(since)) continue;
    margin += (shard.nodes & hit) == 0 && can_lead(shard, group, since) ? 1 : -1;
  }
  return margin >= 0;
}

// Each excuse takes away the groups of nodes that it applies to. The one that leaves none is the answer.
std::expected<NodeBits, Excuse> Excuses::find_majority(uint16_t slot, TimeMs since,
                                                       Writes writes) const {
  const HealthWatch& health = world_.health();
  std::vector<const WatchedShard*> owners;  // more than one only if the slot has moved meanwhile
  NodeBits own_nodes = 0;
  for (const auto& [id, shard] : world_.shards().all()) {
    if (!shard.had_slot(slot, since)) continue;
    owners.push_back(&shard);
    own_nodes |= shard.nodes;
  }
  std::vector<NodeBits> groups = health.sound_groups(since);
  const auto keep = [&groups](const auto& counts) {
    std::erase_if(groups, [&counts](NodeBits group) { return !counts(group); });
    return !groups.empty();
  };
  const auto keep_if_all_owners = [&](const auto& holds) {
    return keep([&](NodeBits group) {
      return std::ranges::all_of(owners,
                                 [&](const WatchedShard* one) { return holds(*one, group); });
    });
  };
  const auto counting = [since](const WatchedShard& shard, NodeBits group) {
    return group & ~shard.recovering_since(since);
  };

  if (!keep_if_all_owners([since](const WatchedShard& shard, NodeBits group) {
        return shard.had_majority(group, since);
      }))
    return std::unexpected(owners.size() > 1 ? Excuse::kSlotMoves : Excuse::kNoMajority);
  // No protocol is live if each new primary fails at once.
  if ((health.hit_primaries(since) & own_nodes) != 0)
    return std::unexpected(Excuse::kFaultAtPrimary);
  const std::vector<NodeBits> unknown = health.unknown_addresses(since);
  if (!keep([&unknown](NodeBits group) {
        for (size_t i = 0; i < unknown.size(); ++i) {
          if (has_node(group, i) && (unknown[i] & group) != 0) return false;
        }
        return true;
      }))
    return std::unexpected(Excuse::kUnknownAddress);
  if (!keep_if_all_owners([&](const WatchedShard& shard, NodeBits group) {
        return shard.had_majority(group & ~shard.catching_up_times.since(since), since);
      }))
    return std::unexpected(Excuse::kCatchingUp);
  if (!keep_if_all_owners([&](const WatchedShard& shard, NodeBits group) {
        return shard.had_majority(counting(shard, group), since);
      }))
    return std::unexpected(Excuse::kTornLog);
  if (!keep_if_all_owners(
          [&](const WatchedShard& shard, NodeBits group) { return can_lead(shard, group, since); }))
    return std::unexpected(Excuse::kBehindWitness);
  const NodeBits full = writes == Writes::kAdding ? health.at_reserve(since) : 0;
  if ((health.filled_primaries(since) & full & own_nodes) != 0)
    return std::unexpected(Excuse::kFaultAtPrimary);
  if (!keep_if_all_owners([&](const WatchedShard& shard, NodeBits group) {
        return can_lead(shard, group & ~full, since);
      }))
    return std::unexpected(Excuse::kNoRoom);
  if (!keep([&](NodeBits group) { return has_enough_shards(group, since); }))
    return std::unexpected(Excuse::kMostShardsAway);

  NodeBits majority = groups.back();
  for (const WatchedShard* const shard : owners)
    majority = counting(*shard, majority) & ~(full & shard->members.nodes());
  return majority;
}

NodeBits Excuses::blame_stall(uint16_t slot, TimeMs since, Writes writes) {
  const std::expected<NodeBits, Excuse> majority = find_majority(slot, since, writes);
  if (!majority) use(majority.error());
  return majority.value_or(0);
}

// With `appendfsync always`, each reply of a node waits for the sync of its last commit.
// With `everysec`, a write waits for an overdue sync for as long as its node serves as the primary.
bool Excuses::may_hold_replies(SimNode& member) const {
  if (!member.running() || member.is_frozen()) return true;
  const bool serves = !member.membership().primary() && member.may_serve();
  return member.disk_hang() != DiskHang::kNone &&
         (world_.settings().sync == SyncPolicy::kAlways || serves);
}

// --- feeds ---------------------------------------------------------------------------------------

bool Excuses::allow_feed_gap(uint16_t slot, TimeMs since) {
  const auto found = std::ranges::find_if(rollbacks_, [&](const Rollback& rollback) {
    const WatchedShard& shard = world_.shards().all().at(rollback.shard);
    return since <= rollback.ended &&
           (rollback.slots.contains(slot) || shard.had_slot(slot, since, rollback.ended));
  });
  return found != rollbacks_.end() && use(found->cause);
}

bool Excuses::allow_feed_gap_in(const NodeId& shard) {
  const auto first = std::ranges::find(rollbacks_, shard, &Rollback::shard);
  return first != rollbacks_.end() && use(first->cause);
}

bool Excuses::allow_false_expiry(TimeMs expired_at) {
  return wrong_date_at_ <= expired_at && use(Excuse::kWrongDate);
}

// The source drains expired keys by a timer, which a fault may hold up until the slot has gone.
bool Excuses::allow_missing_expiry(uint16_t slot, TimeMs due_at) {
  constexpr TimeMs kMaxSkewMs = 400;  // ClockTrouble::skew_clocks()
  const auto owners = std::ranges::count_if(world_.shards().all(), [&](const auto& shard) {
    return shard.second.had_slot(slot, due_at - kMaxSkewMs);
  });
  return owners > 1 && use(Excuse::kExpiryInMove);
}

}  // namespace syntropy::testing

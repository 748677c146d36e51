#include "tests/simulation/impairments.h"

#include <algorithm>
#include <utility>

namespace syntropy::testing {
namespace {

bool is_in_step(SimNode& node) {
  if (!node.is_member()) return false;
  const ShardGroup& group = node.membership().group();
  if (!node.membership().primary())
    return group.leadership().has_majority || !group.known().reads_terms;
  return node.cluster().replication().primary.state == ReplicationStatus::Link::State::kConnected &&
         !node.log().position().owed;
}

// Whether half or more of the members are silent in the view of the group's node.
bool is_half_silent(const ShardGroup& group, const std::vector<NodeId>& members) {
  const auto silent = std::ranges::count_if(members, [&group](const NodeId& id) {
    const KnownShard::Node* const known = group.known().find(id);
    return known == nullptr || known->silent;
  });
  return 2 * static_cast<size_t>(silent) >= members.size();
}

}  // namespace

Impairments::Member& Impairments::of(const SimNode& node) {
  members_.resize(nodes_.size());
  return members_[node.index()];
}

void Impairments::lose_writes(const SimNode& node) {
  Member& member = of(node);
  member.is_catching_up = member.has_lost_writes = true;
  count_losses(member.shard);
}

void Impairments::lose_writes_unnoticed(const SimNode& node) {
  lose_writes(node);
  Member& member = of(node);
  if (!member.older_since) member.older_since = highest_term(member.shard);
}

void Impairments::forget(const SimNode& node) {
  Member& member = of(node);
  member.is_catching_up = member.is_forgotten = true;
  count_losses(member.shard);
}

void Impairments::take_over(SimNode& node, std::vector<NodeId> members) {
  of(node).taken_from = std::move(members);
  look_at_takeover(node);
}

Term Impairments::highest_term(const NodeId& shard) const {
  Term highest = 0;
  for (const Member& member : members_) {
    if (member.shard == shard) highest = std::max(highest, member.promised);
  }
  return highest;
}

// Whether the shard has changed its members since it has forgotten that node.
bool Impairments::is_dropped(const SimNode& forgotten, const NodeId& shard) const {
  return std::ranges::any_of(nodes_, [&](const auto& node) {
    if (!node->up() || node->membership().shard() != shard) return false;
    const ShardConfig& config = node->membership().group().state().config;
    return !config.empty() && !config.contains(forgotten.id());
  });
}

void Impairments::count_losses(const NodeId& shard) {
  size_t members = 0;
  size_t forgotten = 0;
  size_t dropped = 0;
  size_t lost = 0;
  for (const auto& node : nodes_) {
    const Member& member = of(*node);
    if (member.shard != shard) continue;
    ++members;
    forgotten += member.is_forgotten;
    if (member.is_forgotten && is_dropped(*node, shard)) {
      ++dropped;
    } else {
      lost += member.has_lost_writes || member.is_forgotten;
    }
  }
  if (2 * forgotten >= members) raise(Excuse::kAll);
  if (2 * lost <= members - dropped) return;
  has_lost_most_disks_ = true;
  raise(Excuse::kSetAside);
}

void Impairments::look_at_takeover(SimNode& node) {
  Member& member = of(node);
  const ShardGroup& group = node.membership().group();
  if (member.is_forgotten || is_half_silent(group, member.taken_from)) raise(Excuse::kAll);
  if (node.membership().primary() || group.leadership().has_majority) member.taken_from.clear();
}

void Impairments::note_caught_up(SimNode& node) {
  Member& member = of(node);
  // Only a primary that has led all the time is sure to have what the older disk lacks.
  // The older disk has also forgotten its term, so it may have elected a primary in a lower one.
  const Term term = member.older_since.value_or(0);
  const bool has_elected = !node.membership().primary() || highest_term(member.shard) != term ||
                           node.membership().group().state().promised < term;
  if (member.older_since && has_elected) raise(Excuse::kSetAside);
  member = {.shard = node.membership().shard(),
            .promised = node.membership().group().state().promised,
            .older_since = std::nullopt};
}

void Impairments::look(const std::function<bool(const SimNode&)>& is_outsider) {
  for (const auto& node : nodes_) {
    if (!node->up()) continue;
    Member& member = of(*node);
    member.promised = std::max(member.promised, node->membership().group().state().promised);
    if (!member.taken_from.empty()) look_at_takeover(*node);
    const bool merges = node->membership().group().state().config.mode == Consistency::kSwitching;
    if (merges && (is_recovered_ || has_lost_most_disks_)) has_merged_tails_ = true;
  }
  for (const auto& node : nodes_) {
    if (!node->running()) continue;
    Member& member = of(*node);
    // A node that goes to another shard is no sound member there until it has caught up.
    if (member.shard != node->membership().shard()) member.is_catching_up = true;
    if (!member.is_catching_up || is_outsider(*node) || !is_in_step(*node)) continue;
    // The node's own config may be from before it was forgotten.
    if (!is_dropped(*node, member.shard)) note_caught_up(*node);
  }
}

Excuse Impairments::excuse() const {
  const bool may_elect_with_older_disk = std::ranges::any_of(
      members_, [](const Member& member) { return member.older_since.has_value(); });
  return std::max(excuse_, may_elect_with_older_disk ? Excuse::kSetAside : Excuse::kNone);
}

}  // namespace syntropy::testing

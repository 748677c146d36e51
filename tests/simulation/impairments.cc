#include "tests/simulation/impairments.h"

#include <algorithm>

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

bool Impairments::is_half_silent(SimNode& node) {
  const ShardGroup& group = node.membership().group();
  const std::vector<NodeId>& members = group.state().config.members;
  const auto silent = std::ranges::count_if(members, [&group](const NodeId& id) {
    const KnownShard::Node* const known = group.known().find(id);
    return known == nullptr || known->silent;
  });
  return 2 * static_cast<size_t>(silent) >= members.size();
}

void Impairments::take_over(SimNode& node, bool was_half_silent) {
  if (was_half_silent) raise(Excuse::kAll);
  of(node).takes_over = true;
  look_at_takeover(node);
}

Term Impairments::highest_term(const NodeId& shard) const {
  Term highest = 0;
  for (const Member& member : members_) {
    if (member.shard == shard) highest = std::max(highest, member.promised);
  }
  return highest;
}

void Impairments::count_losses(const NodeId& shard) {
  size_t members = 0;
  size_t forgotten = 0;
  size_t lost = 0;
  for (const Member& member : members_) {
    if (member.shard != shard) continue;
    ++members;
    forgotten += member.is_forgotten;
    lost += member.has_lost_writes;
  }
  if (2 * forgotten >= members) raise(Excuse::kAll);
  if (2 * lost <= members - forgotten) return;
  has_lost_most_disks_ = true;
  raise(Excuse::kSetAside);
}

void Impairments::look_at_takeover(SimNode& node) {
  Member& member = of(node);
  const ShardGroup& group = node.membership().group();
  if (member.is_forgotten || is_half_silent(node)) raise(Excuse::kAll);
  if (node.membership().primary() || group.leadership().has_majority) member.takes_over = false;
}

void Impairments::note_caught_up(SimNode& node) {
  Member& member = of(node);
  // Only a primary that has led all the time is sure to have what the older disk lacks.
  const bool has_elected =
      !node.membership().primary() || highest_term(member.shard) != member.older_since.value_or(0);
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
    if (member.takes_over) look_at_takeover(*node);
  }
  for (const auto& node : nodes_) {
    if (!node->running()) continue;
    Member& member = of(*node);
    // A node that goes to another shard is no sound member there until it has caught up.
    if (member.shard != node->membership().shard()) member.is_catching_up = true;
    if (member.is_catching_up && !is_outsider(*node) && is_in_step(*node)) note_caught_up(*node);
  }
}

Excuse Impairments::excuse() const {
  const bool may_elect_with_older_disk = std::ranges::any_of(
      members_, [](const Member& member) { return member.older_since.has_value(); });
  return std::max(excuse_, may_elect_with_older_disk ? Excuse::kSetAside : Excuse::kNone);
}

}  // namespace syntropy::testing

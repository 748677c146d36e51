#include "server/cluster/standing.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "server/cluster/node_name.h"

namespace syntropy {
namespace {

constexpr TimeMs kGraceInNodeTimeouts = 2;
constexpr TimeMs kReviewMs = 20;  // a busy node has an alarm each millisecond

// The member whose seat this node has taken with an empty disk. No node: there is none, or it is
// forgotten. The failure detector counts that member even when the shard's config doesn't.
NodeId find_old_id(const Membership& membership) {
  const std::vector<NodeId> others =
      membership.group().known().others_in_seat_of(membership.self());
  return others.empty() ? NodeId() : others.front();
}

// A primary knows which members follow it. A replica knows only which are silent.
std::vector<NodeId> find_missing(const Membership& membership) {
  const ShardGroup& group = membership.group();
  if (!membership.primary()) return group.leadership().missing;
  std::vector<NodeId> missing = group.state().config.nodes();
  std::erase_if(missing, [&](const NodeId& node) {
    const KnownShard::Node* const known = group.known().find(node);
    return known != nullptr && (!known->silent || known->is_hollow);
  });
  return missing;
}

}  // namespace

void StandingWatch::note_message(const Membership& membership, const NodeId& from,
                                 const Message& message, TimeMs now) {
  if (from != membership.primary()) return;
  heard_at_ = now;
  const auto* const of_shard = std::get_if<ShardMessage>(&message);
  const auto* const call = of_shard != nullptr ? std::get_if<ShardCall>(of_shard) : nullptr;
  if (call != nullptr && call->caught_up) caught_up_at_ = now;
}

ShardStanding::VoteState StandingWatch::review_vote(const Membership& membership,
                                                    const NodeId& old_id) {
  using VoteState = ShardStanding::VoteState;
  const ShardGroup& group = membership.group();
  const ShardConfig& config = group.state().config;
  if (!config.contains(membership.self()) || group.state().recovering) {
    has_joined_ = false;
    return config.contains(membership.self()) ? VoteState::kRecovering : VoteState::kJoining;
  }
  if (old_id) {
    has_joined_ = false;
    return VoteState::kOldIdCounts;
  }
  // An old id that was forgotten still counts until the change has ended, and has no address any more.
  // A later change is about other members, and must not make all of them unready.
  has_joined_ = has_joined_ || (!config.is_joint() && !group.counts_departed());
  return has_joined_ ? VoteState::kCounts : VoteState::kJoining;
}

// An empty node counts in a shard of its own, which must not make it ready in the next one.
void StandingWatch::note_shard(const NodeId& shard) {
  const std::lock_guard lock(mutex_);
  if (!standing_ || standing_->shard == shard) return;
  auto joining = std::make_shared<ShardStanding>(*standing_);
  joining->vote = ShardStanding::VoteState::kJoining;
  standing_ = std::move(joining);
}

bool StandingWatch::review(const Membership& membership, const OwnReplication& own, bool relays,
                           TimeMs node_timeout_ms, TimeMs now) {
  review_at_ = now + kReviewMs;
  const ShardGroup& group = membership.group();
  const ShardConfig& config = group.state().config;
  const std::vector<NodeId> missing = find_missing(membership);
  const auto is_there = [&](const NodeId& node) { return std::ranges::count(missing, node) == 0; };
  const bool is_primary = !membership.primary();
  if (is_primary) heard_at_ = caught_up_at_ = now;
  if (is_primary || relays) reached_at_ = heard_at_;
  const bool has_majority = is_primary ? group.leadership().has_majority
                                       : config.empty() || config.has_majority(is_there);
  if (has_majority) majority_at_ = now;
  const auto holds = [&](const std::optional<TimeMs>& at) {
    return at && now < *at + kGraceInNodeTimeouts * node_timeout_ms;
  };

  auto standing = std::make_shared<ShardStanding>();
  standing->self = membership.self();
  standing->shard = membership.shard();
  standing->config = config;
  standing->hosted_voters = config.nodes();
  std::erase_if(standing->hosted_voters,
                [&](const NodeId& node) { return !membership.is_hosted_witness(node); });
  standing->witnesses = membership.hosted_witnesses().voters();
  standing->is_recovering = group.state().recovering;
  if (own.complete) standing->log = LogMark{own.term, own.offset, !own.owes};
  standing->old_id = find_old_id(membership);
  standing->vote = review_vote(membership, standing->old_id);
  if (standing->vote == ShardStanding::VoteState::kCounts && !holds(caught_up_at_))
    standing->vote = ShardStanding::VoteState::kBehind;
  standing->reaches_primary = holds(reached_at_);
  standing->has_majority = holds(majority_at_);
  standing->missing = node_names(membership, missing);
  standing->has_margin = std::ranges::all_of(config.nodes(), [&](const NodeId& next) {
    return config.has_majority([&](const NodeId& node) { return node != next && is_there(node); });
  });
  const std::lock_guard lock(mutex_);
  standing_ = std::move(standing);
  if (!heard_at_ || holds(heard_at_)) return false;
  heard_at_.reset();
  return true;
}

}  // namespace syntropy

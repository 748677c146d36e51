#include "membership/shard/shard_group.h"

#include <algorithm>
#include <cassert>

namespace syntropy {
namespace {

// A call that has no effect is sent again, after twice the time of the last one.
constexpr TimeMs kFirstCallIntervalMs = 20;
constexpr TimeMs kMaxCallIntervalMs = 500;

bool differ_only_in_offset(const FollowerProgress& a, const FollowerProgress& b) {
  return a.id == b.id && a.session == b.session && a.promise == b.promise &&
         a.caught_up == b.caught_up;
}

}  // namespace

// --- what happens --------------------------------------------------------------------------------

void ShardGroup::set_known(KnownShard known) {
  if (known == known_) return;
  known_ = std::move(known);
  call_soon();
  if (known_.id == state_.shard) return;
  resign();
  ready_.store = ready_.store || state_.promised != 0 || !state_.config.empty();
  state_ = ShardState{known_.id};
  highest_ = 0;
}

bool ShardGroup::set_progress(LogProgress progress) {
  const bool is_same =
      progress.leading == progress_.leading && progress.stamp == progress_.stamp &&
      std::ranges::equal(progress.followers, progress_.followers, differ_only_in_offset);
  progress_ = std::move(progress);
  for (const FollowerProgress& follower : progress_.followers) {
    highest_ = std::max(highest_, follower.promise.term);
  }
  if (!is_same) call_soon();
  return !is_same || awaits_offsets_;
}

bool ShardGroup::seek(uint64_t epoch) {
  if (std::exchange(epoch_, epoch) == epoch) return false;
  // The node that has won goes on as the leader.
  if (role_ == Role::kCandidate || known_.primary) resign();
  if (epoch != 0) campaign();
  return true;
}

void ShardGroup::lose_data() {
  if (!std::exchange(state_.recovering, true)) ready_.store = true;
}

void ShardGroup::step(const NodeId& from, const ShardMessage& message) {
  std::visit(
      [&](const auto& known) {
        if (known.shard == state_.shard && from != self_) on(from, known);
      },
      message);
}

void ShardGroup::on(const NodeId& from, const ShardCall& call) {
  adopt(call.config);
  if (may_promise(from, call)) {
    assert(call.term > state_.promised);
    state_.promised = call.term;
    state_.epoch = std::max(state_.epoch, call.epoch);
    ready_.store = true;
  }
  if (call.caught_up && call.term == state_.promised && std::exchange(state_.recovering, false)) {
    ready_.store = true;
  }
  ready_.send.emplace_back(from, ShardAnswer{state_.shard, state_.promised, state_.config,
                                             state_.epoch, state_.recovering});
}

bool ShardGroup::may_promise(const NodeId& from, const ShardCall& call) const {
  if (!known_.primary || call.term <= state_.promised) return false;
  if (from == known_.primary) return true;
  const KnownShard::Node* const caller = known_.find(from);
  const bool is_sibling = caller != nullptr && caller->primary == known_.primary;
  // Of two replicas that ask at once, the one with the lower term gives way.
  return is_sibling && !is_in_reach(known_.primary) && call.epoch > state_.epoch &&
         call.term > term_;
}

void ShardGroup::on(const NodeId& from, const ShardAnswer& answer) {
  adopt(answer.config);
  highest_ = std::max(highest_, answer.promised);
  if (role_ == Role::kFollower) return;
  if (answer.promised == term_) {
    Answered& answered = promised_[from];
    answered = {std::max(answered.stamp, answer.config.stamp), answer.recovering};
  } else if (role_ == Role::kCandidate && epoch_ != 0 && answer.epoch >= epoch_) {
    ready_.verdict = ShardReady::Verdict::kRefused;
    ready_.seen_epoch = answer.epoch;
    resign();
  }
}

void ShardGroup::adopt(const ShardConfig& config) {
  if (config.stamp <= state_.config.stamp) return;
  state_.config = config;
  ready_.store = true;
  call_soon();
}

void ShardGroup::tick(TimeMs now) {
  highest_ = std::max({highest_, state_.promised, state_.config.stamp.term});
  awaits_offsets_ = false;
  if (!known_.reads_terms || (known_.primary && epoch_ == 0)) {
    resign();
    took_over_ = false;
  } else if (known_.primary) {
    count_for_slots();
  } else if (progress_.leading) {
    lead();
  }
  if (now >= call_at_) send_calls(now);
  const Promise promise{known_.reads_terms ? state_.promised : 0, state_.recovering};
  Leadership leadership = make_leadership();
  ready_.changed = ready_.changed || promise != promise_ || leadership != leadership_;
  promise_ = promise;
  leadership_ = std::move(leadership);
}

// --- elections -----------------------------------------------------------------------------------

bool ShardGroup::can_elect_alone() const {
  return known_.must_elect_alone && known_.reads_terms &&
         state_.config.has_majority([this](const NodeId& node) { return is_in_reach(node); });
}

void ShardGroup::count_for_slots() {
  if (role_ != Role::kCandidate) return;
  if (is_outdated() || state_.epoch >= epoch_) {
    ready_.verdict = ShardReady::Verdict::kRefused;
    ready_.seen_epoch = state_.epoch;
    return resign();
  }
  const auto votes = [this](const NodeId& node) { return has_promised(node); };
  if (!state_.config.has_majority(votes) || !meets_all_majorities(state_.config, votes)) return;
  state_.epoch = epoch_;
  win(state_.config);
  ready_.verdict = ShardReady::Verdict::kElected;
}

void ShardGroup::lead() {
  if (role_ == Role::kFollower && state_.config.empty() && !may_found()) return;
  const bool keeps_members = voters() == state_.config;
  if (role_ == Role::kFollower || is_outdated() || (role_ == Role::kLeader && !keeps_members)) {
    campaign();
  }
  if (role_ == Role::kCandidate) {
    ShardConfig config = voters();
    if (!meets_all_majorities(config, [this](const NodeId& node) { return has_promised(node); })) {
      return;
    }
    ready_.reset = !keeps_members && !state_.config.empty();
    win(std::move(config));
  }
  if (!meets_all_majorities(state_.config, [this](const NodeId& node) { return follows(node); })) {
    return;
  }
  if (std::exchange(state_.recovering, false)) ready_.store = true;
  if (!inherited_ && progress_.stamp == state_.config.stamp) inherited_ = progress_.offset;
  if (!inherited_) return;
  find_caught_up();
  change_members();
}

// The first config waits for all nodes, so that a node which catches up after an upgrade stops no
// write. A follower with a term may know of a config, which its answer brings.
bool ShardGroup::may_found() const {
  const auto has_term = [](const FollowerProgress& follower) { return follower.promise.term != 0; };
  return std::ranges::any_of(progress_.followers, has_term) ||
         known_nodes(false).has_all([this](const NodeId& node) { return follows(node); });
}

// The node promises its own term only when it wins. So a campaign that fails disturbs no leader.
void ShardGroup::campaign() {
  resign();
  role_ = Role::kCandidate;
  highest_ = std::max({highest_, state_.promised, state_.config.stamp.term});
  highest_ = term_ = next_term(highest_, self_);
  call_soon();
}

// A node that has lost its disk may ask for a term in which it has led before.
bool ShardGroup::is_outdated() const {
  return highest_ > term_ || (role_ == Role::kCandidate && state_.config.stamp.term == term_);
}

void ShardGroup::resign() {
  role_ = Role::kFollower;
  term_ = 0;
  promised_.clear();
  caught_up_.clear();
  inherited_.reset();
}

// The stored config, unless no majority of it can ever come together.
ShardConfig ShardGroup::voters() const {
  const auto can_vote = [this](const NodeId& node) {
    return took_over_ ? is_in_reach(node) : !has_left(node);
  };
  return state_.config.has_majority(can_vote) ? state_.config : known_nodes(took_over_);
}

void ShardGroup::win(ShardConfig voters) {
  assert(role_ == Role::kCandidate && term_ > state_.promised);
  role_ = Role::kLeader;
  took_over_ = false;
  state_.promised = term_;
  voters.stamp = {term_, 0};
  install(voters);
}

// --- members -------------------------------------------------------------------------------------

void ShardGroup::install(const ShardConfig& config) {
  assert(role_ == Role::kLeader && config.stamp.term == term_ && !config.empty());
  assert(config.stamp > state_.config.stamp);
  adopt(config);
  inherited_.reset();
}

void ShardGroup::find_caught_up() {
  std::erase_if(caught_up_, [this](const auto& entry) { return !has_caught_up(entry.first); });
  for (const FollowerProgress& follower : progress_.followers) {
    if (caught_up_.contains(follower.id)) continue;
    if (follower.caught_up && follower.offset >= *inherited_) {
      caught_up_[follower.id] = follower.session;
      call_soon();
    } else {
      awaits_offsets_ = true;
    }
  }
}

void ShardGroup::change_members() {
  const ShardConfig& config = state_.config;
  ShardConfig next{{term_, config.stamp.version + 1}, config.members};
  if (!config.is_joint()) {
    std::erase_if(next.members, [this](const NodeId& node) { return has_left(node); });
    for (const KnownShard::Node& node : known_.nodes) {
      const bool joins = node.id == self_ || caught_up_.contains(node.id);
      if (joins && next.members.size() < kMaxShardMembers &&
          !std::ranges::binary_search(config.members, node.id)) {
        next.members.push_back(node.id);
      }
    }
    std::ranges::sort(next.members);
    if (next.members == config.members) return;
    next.former = config.members;
  }
  if (is_committed()) return install(next);
  awaits_offsets_ = true;
}

// Whether a majority has stored the present config in this term, and holds the inherited log.
bool ShardGroup::is_committed() const {
  return state_.config.has_majority([this](const NodeId& node) {
    if (node == self_) return true;
    const auto answered = promised_.find(node);
    return answered != promised_.end() && answered->second.stamp == state_.config.stamp &&
           follows(node) && !is_recovering(node) && progress_.find(node)->offset >= *inherited_;
  });
}

// --- questions -----------------------------------------------------------------------------------

bool ShardGroup::is_in_reach(const NodeId& node) const {
  const KnownShard::Node* const known = known_.find(node);
  return known != nullptr && !known->silent;
}

bool ShardGroup::has_promised(const NodeId& node) const {
  return node == self_ || promised_.contains(node);
}

bool ShardGroup::follows(const NodeId& node) const {
  if (node == self_) return true;
  const FollowerProgress* const follower = progress_.find(node);
  return follower != nullptr && is_in_reach(node) &&
         (role_ != Role::kLeader || follower->promise.term == term_);
}

bool ShardGroup::has_caught_up(const NodeId& node) const {
  const FollowerProgress* const follower = progress_.find(node);
  const auto found = caught_up_.find(node);
  return follower != nullptr && found != caught_up_.end() && found->second == follower->session;
}

bool ShardGroup::is_recovering(const NodeId& node) const {
  if (node == self_) return state_.recovering;
  if (role_ == Role::kCandidate) {
    const auto answered = promised_.find(node);
    return answered == promised_.end() || answered->second.recovering;
  }
  const FollowerProgress* const follower = progress_.find(node);
  return follower == nullptr || (follower->promise.recovering && !has_caught_up(node));
}

bool ShardGroup::meets_all_majorities(const ShardConfig& config,
                                      const ShardConfig::NodeTest& takes_part) const {
  return config.has_half([&](const NodeId& n) { return takes_part(n) && !is_recovering(n); }) ||
         config.has_all([&](const NodeId& n) { return takes_part(n) || has_left(n); });
}

ShardConfig ShardGroup::known_nodes(bool only_in_reach) const {
  ShardConfig config;
  for (const KnownShard::Node& node : known_.nodes) {
    if (config.members.size() == kMaxShardMembers) break;
    if (!only_in_reach || !node.silent) config.members.push_back(node.id);
  }
  return config;
}

Leadership ShardGroup::make_leadership() const {
  Leadership leadership;
  if (known_.primary || !progress_.leading) return leadership;
  const auto counts = [this](const NodeId& node) { return follows(node); };
  const bool has_terms = known_.reads_terms && !state_.config.empty();
  if (has_terms && role_ != Role::kLeader) {
    for (const NodeId& node : voters().nodes()) {
      if (!has_promised(node)) leadership.missing.push_back(node);
    }
    return leadership;
  }
  leadership.term = has_terms ? term_ : 0;
  leadership.config = has_terms ? state_.config : known_nodes(false);
  const ShardConfig& config = leadership.config;
  leadership.has_commits =
      has_terms ? meets_all_majorities(config, counts) : config.has_half(counts);
  leadership.has_majority = leadership.has_commits && config.has_majority(counts);
  leadership.has_all = leadership.has_commits && config.has_all(counts);
  for (const NodeId& node : config.nodes()) {
    if (!follows(node)) leadership.missing.push_back(node);
  }
  return leadership;
}

// --- calls ---------------------------------------------------------------------------------------

bool ShardGroup::needs_call(const NodeId& node) const {
  if (node == self_ || !is_in_reach(node)) return false;
  const auto answered = promised_.find(node);
  if (answered == promised_.end()) return true;
  if (role_ == Role::kCandidate) return false;
  if (answered->second.stamp != state_.config.stamp) return true;
  // A follower may have lost its disk since it answered.
  const FollowerProgress* const follower = progress_.find(node);
  return follower != nullptr &&
         (follower->promise.term != term_ || (follower->promise.recovering && has_caught_up(node)));
}

void ShardGroup::call_soon() {
  call_at_ = 0;
  call_interval_ms_ = kFirstCallIntervalMs;
}

void ShardGroup::send_calls(TimeMs now) {
  call_at_ = UINT64_MAX;
  if (role_ == Role::kFollower) return;
  for (const KnownShard::Node& node : known_.nodes) {
    if (!needs_call(node.id)) continue;
    ready_.send.emplace_back(
        node.id, ShardCall{state_.shard, term_, state_.config, epoch_, has_caught_up(node.id)});
    call_at_ = now + call_interval_ms_;
  }
  call_interval_ms_ = std::min(2 * call_interval_ms_, kMaxCallIntervalMs);
}

}  // namespace syntropy

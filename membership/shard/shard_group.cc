#include "membership/shard/shard_group.h"

#include <algorithm>
#include <cassert>
#include <iterator>

namespace syntropy {
namespace {

// A call that has no effect is sent again, after twice the time of the last one.
constexpr TimeMs kFirstCallIntervalMs = 20;
constexpr TimeMs kMaxCallIntervalMs = 40;  // a voter's grant may end at any moment
constexpr TimeMs kBeatsPerLease = 4;

using Stance = ShardWishes::Stance;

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
  is_reset_ = false;
}

bool ShardGroup::set_progress(LogProgress progress) {
  const bool is_same =
      progress.leading == progress_.leading && progress.stamp == progress_.stamp &&
      progress.term == progress_.term &&
      std::ranges::equal(progress.followers, progress_.followers, differ_only_in_offset);
  progress_ = std::move(progress);
  for (const FollowerProgress& follower : progress_.followers) {
    highest_ = std::max(highest_, follower.promise.term);
  }
  if (!is_same) call_soon();
  return !is_same || awaits_offsets_;
}

bool ShardGroup::set_wishes(ShardWishes wishes) {
  assert(wishes.lease_ms != 0 && wishes.lease_ms <= kMaxLeaseMs);
  if (wishes == wishes_) return false;
  wishes_ = std::move(wishes);
  return true;
}

bool ShardGroup::set_mark(const std::optional<LogMark>& mark) {
  const bool was_whole = own_mark().is_whole;
  mark_ = mark.value_or(LogMark());
  // It may have acknowledged what was in the log that it has dropped.
  if (!mark && !state_.config.empty()) lose_data();
  return ready_.store || own_mark().is_whole != was_whole;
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

void ShardGroup::lose_time(TimeMs now) {
  lease_.forget(now);
  if (role_ == Role::kLeader) beat_at_ = now + 1;
  call_soon();
}

void ShardGroup::change_slots(ShardSlots slots) {
  assert(role_ == Role::kLeader);
  next_slots_ = std::move(slots);
}

void ShardGroup::step(const NodeId& from, const ShardMessage& message, TimeMs now) {
  std::visit(
      [&](const auto& known) {
        if (known.shard == state_.shard && from != self_) on(from, known, now);
      },
      message);
}

void ShardGroup::on(const NodeId& from, const ShardCall& call, TimeMs now) {
  adopt(call.config);
  if (may_promise(from, call, now)) {
    assert(call.term > state_.promised);
    state_.promised = call.term;
    state_.epoch = std::max(state_.epoch, call.epoch);
    ready_.store = true;
  }
  if (call.term != state_.promised) return answer(from, 0);
  if (call.caught_up && std::exchange(state_.recovering, false)) ready_.store = true;
  if (call.yields) grant_.release(call.term);
  // A candidate may hold the vote of a member that has lost its disk since.
  const bool keeps_to_leader = call.beat != 0 && role_ == Role::kFollower &&
                               grant_.extend(call.term, now + call.config.lease_ms);
  answer(from, keeps_to_leader ? call.beat : 0);
}

void ShardGroup::answer(const NodeId& to, uint64_t beat) {
  ready_.send.emplace_back(to, ShardAnswer{state_.shard, state_.promised, state_.config,
                                           state_.epoch, state_.recovering, beat, own_mark()});
}

bool ShardGroup::may_promise(const NodeId& from, const ShardCall& call, TimeMs now) const {
  if (call.term <= state_.promised || grant_.forbids(call.term, state_.promised, now)) return false;
  if (from == known_.primary) return true;
  const KnownShard::Node* const caller = known_.find(from);
  // Of two replicas that ask at once, the one with the lower term gives way.
  if (caller == nullptr || call.epoch <= state_.epoch || call.term <= term_) return false;
  const bool is_sibling = known_.primary && caller->primary == known_.primary;
  const bool is_successor = caller->primary == self_ && wishes_.stance != Stance::kLeads &&
                            lease_until_ == 0 && (role_ == Role::kFollower || has_yielded_);
  return (is_sibling || is_successor) && call.log >= own_mark();
}

void ShardGroup::on(const NodeId& from, const ShardAnswer& answer, TimeMs now) {
  // A primary that has promised a term and has no config has merged writes in that term. A config that is
  // no newer is from before that time, and its slots are out of date.
  if (!state_.config.empty() || answer.config.stamp.term > state_.promised) adopt(answer.config);
  highest_ = std::max(highest_, answer.promised);
  if (role_ == Role::kFollower) return;
  if (has_left(from)) {
    // A witness that was replaced while it was down goes only when it has heard of that.
    if (role_ == Role::kLeader && answer.config.stamp < state_.config.stamp) call(from, now);
    if (!state_.config.contains(from)) return;
  }
  marks_[from] = {answer.log, answer.recovering};
  if (answer.promised == term_) {
    Answered& answered = promised_[from];
    answered = {std::max(answered.stamp, answer.config.stamp), answer.recovering};
    lease_.note_echo(from, answer.beat, now);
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
  highest_ = std::max({highest_, state_.promised, state_.config.stamp.term, mark_.term});
  awaits_offsets_ = false;
  wake_at_ = UINT64_MAX;
  if (known_.primary && epoch_ == 0) {
    resign();
    took_over_ = recovers_ = is_reset_ = false;
  } else if (known_.primary) {
    count_for_slots(now);
  } else {
    lead(now);
  }
  if (role_ == Role::kCandidate && grant_.until() > now) {
    wake_at_ = std::min(wake_at_, grant_.until());
  }
  renew_lease(now);
  send_calls(now);
  const Promise promise{state_.promised, state_.recovering};
  Leadership leadership = make_leadership();
  assert(lease_until_ == 0 || role_ == Role::kLeader);
  ready_.changed = ready_.changed || promise != promise_ || leadership != leadership_;
  promise_ = promise;
  leadership_ = std::move(leadership);
}

std::optional<Term> ShardGroup::lineage_term() const {
  return role_ == Role::kLeader ? std::optional(term_) : std::nullopt;
}

const ShardSlots* ShardGroup::committed_slots() const {
  const bool may_change = leadership_.has_majority || is_only_member();
  return may_change && committed_slots_ ? &*committed_slots_ : nullptr;
}

// --- elections -----------------------------------------------------------------------------------

bool ShardGroup::may_be_elected() const {
  // The primaries vote for one shard at a time. A candidate that can't win in its shard would hold their votes
  // again and again, and keep other shards from electing. The stored config may be out of date, though, if a
  // member has left, or if another node of the shard is in reach.
  const auto may_count_later = [this](const NodeId& n) { return has_left(n) || may_answer(n); };
  const auto may_know_more = [this](const KnownShard::Node& node) {
    return node.id != self_ && !node.silent && !state_.config.contains(node.id);
  };
  if (!state_.config.empty() && !state_.config.has_majority(may_count_later) &&
      std::ranges::none_of(known_.nodes, may_know_more)) {
    return false;
  }
  return (mark_.is_whole && !state_.recovering) ||
         state_.config.has_all([this](const NodeId& n) { return may_answer(n) || has_left(n); });
}

bool ShardGroup::has_majority_in_reach() const {
  return state_.config.has_majority([this](const NodeId& node) { return may_answer(node); });
}

void ShardGroup::count_for_slots(TimeMs now) {
  if (role_ != Role::kCandidate) return;
  const auto votes = [this](const NodeId& node) { return has_promised(node) && !is_ahead(node); };
  const bool has_won = state_.config.has_majority(votes) && is_elected(state_.config, now);
  // A candidate holds the votes of the primaries, so no other shard can elect meanwhile. It gives them
  // back as soon as no answer is left that could make it win, as when too many voters are recovering.
  const auto is_awaited = [this](const KnownShard::Node& node) {
    return may_answer(node.id) && !has_promised(node.id) && !is_ahead(node.id);
  };
  const bool has_lost = !has_won && !grant_.forbids(term_, state_.promised, now) &&
                        std::ranges::none_of(known_.nodes, is_awaited);
  if (has_lost || is_outdated() || state_.epoch >= epoch_ || is_behind(state_.config)) {
    ready_.verdict = ShardReady::Verdict::kRefused;
    ready_.seen_epoch = state_.epoch;
    return resign();
  }
  if (!has_won) return;
  state_.epoch = epoch_;
  win(state_.config, /*is_reset=*/!counted_mark(self_).is_whole);
  ready_.verdict = ShardReady::Verdict::kElected;
}

void ShardGroup::lead(TimeMs now) {
  if (stands_back() || (state_.config.empty() && !wishes_.may_found && !took_over_)) return;
  if (role_ == Role::kFollower || is_outdated() ||
      (role_ == Role::kLeader && voters() != state_.config)) {
    campaign();
  }
  if (role_ == Role::kCandidate) count_for_term(now);
  if (role_ != Role::kLeader) return;
  // No other node has to agree, so a new node serves the slots that it is given at once.
  if (is_only_member() && slots() != state_.config.slots) {
    ShardConfig next = state_.config;
    next.slots = slots();
    ++next.stamp.version;
    install(next);
  }
  if (!writes_log()) return;
  is_reset_ = false;
  if (!meets_all_majorities(state_.config, [this](const NodeId& n) { return follows(n); })) return;
  if (state_.recovering && is_vouched_for(self_, 0)) {
    state_.recovering = false;
    ready_.store = true;
  }
  if (!inherited_ && progress_.stamp == state_.config.stamp) inherited_ = progress_.offset;
  if (!inherited_) return;
  find_caught_up(now);
  if (!state_.recovering) change_config(now);
}

// Whether this primary leaves its shard to a replica for now.
bool ShardGroup::stands_back() {
  if (wishes_.stance == Stance::kLeads) {
    // A role change that was under way has spoilt the rows since the election.
    const bool is_spoilt =
        role_ == Role::kLeader && !is_reset_ && !writes_log() && !own_mark().is_whole;
    if (has_yielded_ || is_spoilt) resign();
    return false;
  }
  if (wishes_.stance == Stance::kStepsAside || role_ != Role::kLeader || is_outdated()) {
    resign();
    return true;
  }
  // The writes that are under way get their replies first.
  const bool is_drained = state_.config.has_majority([this](const NodeId& node) {
    return node == self_ || (follows(node) && progress_.find(node)->offset >= progress_.offset);
  });
  if (is_drained && !std::exchange(has_yielded_, true)) beat_at_ = 0;
  awaits_offsets_ = !has_yielded_;
  return true;
}

void ShardGroup::count_for_term(TimeMs now) {
  ShardConfig config = voters();
  const bool is_born = state_.config.empty();
  // Without slots no replica can take this node's place, and no client has been told anything.
  const bool has_slots = !config.slots.served.empty() || !config.slots.leaving.empty();
  const bool ignores_logs = recovers_ || (is_behind(config) && !has_slots);
  if (ignores_logs) {
    const auto votes = [this](const NodeId& node) { return has_promised(node); };
    if (grant_.forbids(term_, state_.promised, now) || !meets_all_majorities(config, votes)) return;
  } else {
    if (is_behind(config)) {
      ready_.is_behind = true;
    } else if (defers_to_members(now)) {
      return;
    }
    if (!is_elected(config, now)) return;
  }
  const bool has_other_members = !is_born && config != state_.config;
  const bool is_whole = counted_mark(self_).is_whole;
  ready_.reset = has_other_members || (state_.recovering && !is_whole && config.nodes().size() > 1);
  win(std::move(config), /*is_reset=*/ignores_logs || has_other_members || !is_whole);
}

// A majority is enough, unless the disk is an older copy and nobody has noticed. So a primary that has
// started waits for the nodes that are in reach. They may know a newer config, and a member with more of
// the log gets one chance to take the primary's place.
bool ShardGroup::defers_to_members(TimeMs now) {
  if (!defers_until_) defers_until_ = now + wishes_.lease_ms;
  const bool serves = !state_.config.slots.served.empty() || !wishes_.claimed.served.empty();
  if (now >= *defers_until_ || !serves) return false;
  const auto has_more = [this](const auto& mark) {
    return state_.config.contains(mark.first) && mark.second.mark.is_whole && is_ahead(mark.first);
  };
  if (std::ranges::any_of(marks_, has_more)) {
    defers_until_ = 0;
    return ready_.is_behind = true;
  }
  wake_at_ = *defers_until_;
  return std::ranges::any_of(known_.nodes, [this](const KnownShard::Node& node) {
    return node.id != self_ && may_answer(node.id) && !marks_.contains(node.id);
  });
}

bool ShardGroup::is_elected(const ShardConfig& voters, TimeMs now) const {
  if (grant_.forbids(term_, state_.promised, now)) return false;
  const auto votes = [this](const NodeId& node) { return has_promised(node) && !is_ahead(node); };
  if (counted_mark(self_).is_whole) return meets_all_majorities(voters, votes);
  return voters.has_all([&](const NodeId& node) { return votes(node) || has_left(node); });
}

// Whether the members that are ahead of this candidate keep it from winning.
bool ShardGroup::is_behind(const ShardConfig& voters) const {
  if (voters.has_all([this](const NodeId& node) { return !is_ahead(node); })) return false;
  if (awaits_witness()) return false;
  const auto may_vote = [this](const NodeId& node) {
    return may_answer(node) && !is_ahead(node) && may_count(node);
  };
  return !counted_mark(self_).is_whole || !voters.has_majority(may_vote);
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
  marks_.clear();
  sessions_.clear();
  inherited_.reset();
  lease_.clear();
  lease_until_ = 0;
  has_yielded_ = false;
  next_slots_.reset();
  committed_slots_.reset();
}

// The stored config, unless no majority of it can ever come together.
ShardConfig ShardGroup::voters() const {
  if (state_.config.empty())
    return {.members = {self_}, .lease_ms = wishes_.lease_ms, .slots = wishes_.claimed};
  const auto can_vote = [this](const NodeId& node) {
    return took_over_ ? is_in_reach(node) : !has_left(node);
  };
  ShardConfig config = state_.config;
  if (!recovers_ && config.has_majority(can_vote)) return config;
  config.members = known_nodes(took_over_).members;
  config.former.clear();
  // The config may be an old one, with slots that another shard has by now.
  config.slots.orphan(config.slots.served.difference(wishes_.claimed.served));
  return config;
}

void ShardGroup::win(ShardConfig voters, bool is_reset) {
  assert(role_ == Role::kCandidate && term_ > state_.promised);
  role_ = Role::kLeader;
  took_over_ = recovers_ = false;
  is_reset_ = is_reset_ || is_reset;
  defers_until_ = 0;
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
  next_slots_.reset();
}

void ShardGroup::find_caught_up(TimeMs now) {
  std::erase_if(sessions_, [this](const auto& entry) {
    const FollowerProgress* const follower = progress_.find(entry.first);
    return follower == nullptr || follower->session != entry.second.number;
  });
  for (const FollowerProgress& follower : progress_.followers) {
    const auto [entry, is_new] = sessions_.try_emplace(follower.id, Session{follower.session, now});
    Session& session = entry->second;
    if (is_new) call_soon();
    if (session.has_caught_up) continue;
    if (!follower.caught_up || follower.offset < *inherited_) {
      awaits_offsets_ = true;
    } else if (!follower.promise.recovering || is_vouched_for(follower.id, session.since)) {
      session.has_caught_up = true;
      call_soon();
    }
  }
}

// Whether no node can lead by a promise that `node` has forgotten before `since`.
bool ShardGroup::is_vouched_for(const NodeId& node, TimeMs since) const {
  const auto has_kept = [&](const NodeId& other) {
    return other == self_ || lease_.has_echoed(other, since);
  };
  const ShardConfig& config = state_.config;
  return config.has_majority([&](const NodeId& n) {
    return n != node && has_kept(n) && !is_recovering(n);
  }) || config.has_all([&](const NodeId& n) { return n == node || has_kept(n) || has_left(n); });
}

void ShardGroup::change_config(TimeMs now) {
  const ShardConfig& config = state_.config;
  ShardConfig next = config;
  next.former.clear();
  next.slots = slots();
  if (!config.is_joint()) {
    next.members = next_members();
    if (next.members != config.members) next.former = config.members;
  }
  next.lease_ms = wishes_.lease_ms;
  if (next == config) {
    next_slots_.reset();
  } else if (!is_committed()) {
    awaits_offsets_ = true;
  } else {
    committed_slots_ = config.slots;
    // The members were bound for the former time.
    if (next.lease_ms != config.lease_ms) lose_time(now);
    ++next.stamp.version;
    install(next);
  }
}

std::vector<NodeId> ShardGroup::next_members() const {
  const std::vector<NodeId>& present = state_.config.members;
  std::vector<NodeId> members = present;
  std::erase_if(members, [this](const NodeId& node) { return has_left(node) || is_hosted(node); });
  for (const KnownShard::Node& node : known_.nodes) {
    if (node.host || !may_join(node.id) || std::ranges::binary_search(present, node.id)) continue;
    // Beside the new id, an old one would raise the majority and never be part of it.
    for (const NodeId& old_id : known_.others_in_seat_of(node.id)) {
      if (!follows(old_id) && std::erase(members, old_id) != 0) break;
    }
    if (members.size() < kMaxShardMembers) members.push_back(node.id);
  }
  if (members.size() == kMembersWithHostedWitness) add_hosted_witness(&members);
  std::ranges::sort(members);
  return members;
}

// The present witness stays until the one that is to replace it has caught up.
void ShardGroup::add_hosted_witness(std::vector<NodeId>* members) const {
  if (wishes_.witness && may_join(wishes_.witness)) return members->push_back(wishes_.witness);
  for (const NodeId& node : state_.config.members) {
    if (is_hosted(node)) members->push_back(node);
  }
}

// A node must know that it has caught up. Or it would raise the majority, and might not count for the
// next leader, which needs that majority to vouch for it.
bool ShardGroup::may_join(const NodeId& node) const {
  return node == self_ || (has_caught_up(node) && !progress_.find(node)->promise.recovering);
}

// Whether a majority has stored the present config in this term, and holds the inherited log.
bool ShardGroup::is_committed() const {
  return state_.config.has_majority([this](const NodeId& node) { return is_level(node); });
}

// --- questions -----------------------------------------------------------------------------------

bool ShardGroup::counts_departed() const {
  return std::ranges::any_of(state_.config.nodes(),
                             [this](const NodeId& n) { return has_left(n); });
}

bool ShardGroup::is_in_reach(const NodeId& node) const {
  const KnownShard::Node* const known = known_.find(node);
  return known != nullptr && !known->silent;
}

// A primary that has lost data still votes.
bool ShardGroup::may_answer(const NodeId& node) const {
  return is_in_reach(node) || (!has_left(node) && known_.find(node)->is_hollow);
}

bool ShardGroup::is_witness(const NodeId& node) const {
  return !has_left(node) && known_.find(node)->is_witness;
}

bool ShardGroup::is_hosted(const NodeId& node) const {
  return !has_left(node) && known_.find(node)->host;
}

bool ShardGroup::is_only_member() const {
  return state_.config.has_all([this](const NodeId& node) { return node == self_; });
}

// The mark by which a candidate compares a log, also its own. It is empty if the node hasn't answered.
// It is empty too if the node is recovering and a witness has a higher mark: that log has lost commits.
LogMark ShardGroup::counted_mark(const NodeId& node) const {
  const auto answered = marks_.find(node);
  if (node != self_ && answered == marks_.end()) return {};
  const LogStanding standing =
      node == self_ ? LogStanding{own_mark(), state_.recovering} : answered->second;
  const auto proves_loss = [&](const auto& other) {
    return is_witness(other.first) && other.second.mark > standing.mark;
  };
  return standing.recovering && std::ranges::any_of(marks_, proves_loss) ? LogMark()
                                                                         : standing.mark;
}

// Whether the answer of a witness may still change counted_mark() of this node and of others.
bool ShardGroup::awaits_witness() const {
  return state_.recovering && std::ranges::any_of(known_.nodes, [this](const auto& node) {
           return node.is_witness && may_answer(node.id) && !marks_.contains(node.id);
         });
}

bool ShardGroup::is_ahead(const NodeId& node) const {
  // A recovering candidate that has lost commits needs the votes of all members. If the others with
  // rows have lost commits too, only their rows can go on: a witness has none to offer.
  if (state_.recovering && is_witness(node)) return false;
  return counted_mark(node) > counted_mark(self_);
}

// Also true of a node that hasn't answered.
bool ShardGroup::may_count(const NodeId& node) const {
  if (node == self_) return !state_.recovering;
  const auto answered = marks_.find(node);
  return answered == marks_.end() || !answered->second.recovering;
}

bool ShardGroup::has_stored_config(const NodeId& node) const {
  const auto answered = promised_.find(node);
  return node == self_ ||
         (answered != promised_.end() && answered->second.stamp == state_.config.stamp);
}

bool ShardGroup::is_level(const NodeId& node) const {
  return node == self_ || (has_stored_config(node) && follows(node) && !is_recovering(node) &&
                           progress_.find(node)->offset >= *inherited_);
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
  const auto session = sessions_.find(node);
  return follower != nullptr && session != sessions_.end() && session->second.has_caught_up &&
         session->second.number == follower->session;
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
  const auto counts = [&](const NodeId& n) { return takes_part(n) && !is_recovering(n); };
  return config.has_half(counts, self_) ||
         config.has_all([&](const NodeId& n) { return takes_part(n) || has_left(n); });
}

ShardConfig ShardGroup::known_nodes(bool only_in_reach) const {
  ShardConfig config;
  for (const KnownShard::Node& node : known_.nodes) {
    if (config.members.size() == kMaxShardMembers) break;
    if (!node.host && (!only_in_reach || !node.silent)) config.members.push_back(node.id);
  }
  return config;
}

Leadership ShardGroup::make_leadership() const {
  Leadership leadership;
  if (known_.primary) return leadership;
  if (role_ != Role::kLeader || !writes_log()) {
    for (const NodeId& node : voters().nodes()) {
      if (!has_promised(node)) leadership.missing.push_back(node);
    }
    return leadership;
  }
  const ShardConfig& config = leadership.config = state_.config;
  leadership.term = term_;
  const auto counts = [this](const NodeId& node) { return follows(node); };
  // Half of the members meet every majority, so this node then has every committed write.
  const bool has_commits = !state_.recovering && meets_all_majorities(config, counts);
  leadership.has_majority =
      has_commits && config.has_majority(counts) && lease_until_ != 0 && committed_slots_;
  leadership.has_all = leadership.has_majority && config.has_all(counts);
  const std::vector<NodeId> nodes = config.nodes();
  std::ranges::remove_copy_if(nodes, std::back_inserter(leadership.missing), counts);
  if (leadership.has_majority || !leadership.missing.empty()) return leadership;
  // All members follow, so those that withhold the lease are the missing ones.
  const TimeMs since = beat_at_ - std::min(beat_at_, config.lease_ms);
  for (const NodeId& node : nodes) {
    if (node != self_ && !lease_.has_echoed(node, since)) leadership.missing.push_back(node);
  }
  return leadership;
}

// --- calls ---------------------------------------------------------------------------------------

bool ShardGroup::needs_call(const NodeId& node) const {
  const auto answered = promised_.find(node);
  if (answered == promised_.end()) return true;
  if (role_ == Role::kCandidate) return false;
  if (answered->second.stamp != state_.config.stamp) return true;
  if (state_.recovering && !lease_.has_echoed(node, 0)) return true;
  for (const auto& [id, session] : sessions_) {
    if (!session.has_caught_up && is_recovering(id) && !lease_.has_echoed(node, session.since)) {
      return true;
    }
  }
  // A follower may have lost its disk since it answered.
  const FollowerProgress* const follower = progress_.find(node);
  return follower != nullptr &&
         (follower->promise.term != term_ || (follower->promise.recovering && has_caught_up(node)));
}

void ShardGroup::call(const NodeId& node, TimeMs now) {
  ready_.send.emplace_back(
      node,
      ShardCall{state_.shard, term_, state_.config, epoch_, has_caught_up(node),
                role_ == Role::kLeader ? ReadLease::beat_at(now) : 0, has_yielded_, own_mark()});
}

void ShardGroup::call_soon() {
  call_at_ = 0;
  call_interval_ms_ = kFirstCallIntervalMs;
}

void ShardGroup::send_calls(TimeMs now) {
  const ShardConfig& config = state_.config;
  const bool has_beats = role_ == Role::kLeader;
  if (!has_beats) remind_primary(now);
  const bool beats = has_beats && (now >= beat_at_ || beat_at_ == UINT64_MAX);
  if (beats) beat_at_ = now + 1 + config.lease_ms / kBeatsPerLease;
  const bool is_due = now >= call_at_;
  if (is_due) call_at_ = UINT64_MAX;
  if (role_ == Role::kFollower || (!is_due && !beats)) return;
  for (const KnownShard::Node& node : known_.nodes) {
    if (node.id == self_ || !may_answer(node.id)) continue;
    const bool is_needed = is_due && needs_call(node.id);
    if (is_needed) call_at_ = now + call_interval_ms_;
    if (is_needed || beats) call(node.id, now);
  }
  if (is_due) call_interval_ms_ = std::min(2 * call_interval_ms_, kMaxCallIntervalMs);
}

// A primary that sends no beats may have lost its disk, and not know that its shard has a config.
void ShardGroup::remind_primary(TimeMs now) {
  if (state_.config.empty() || !known_.primary) {
    beat_at_ = UINT64_MAX;
    return;
  }
  if (now >= beat_at_ && now >= grant_.until() && may_answer(known_.primary)) {
    answer(known_.primary, 0);
  }
  if (now >= beat_at_ || beat_at_ == UINT64_MAX) beat_at_ = now + state_.config.lease_ms;
}

void ShardGroup::renew_lease(TimeMs now) {
  lease_until_ = 0;
  if (role_ != Role::kLeader || wishes_.stance != Stance::kLeads) return;
  const ShardConfig& config = state_.config;
  const auto counts = [this](const NodeId& node) { return !is_recovering(node); };
  const auto has_stored = [&](const NodeId& n) { return has_stored_config(n) && counts(n); };
  if (is_only_member() || config.has_majority(has_stored)) committed_slots_ = config.slots;
  const TimeMs until = lease_.until(config, self_, counts);
  if (until > now) wake_at_ = lease_until_ = until;
}

}  // namespace syntropy

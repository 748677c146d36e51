#include "membership/formation/formation.h"

#include <xxhash.h>

#include <algorithm>
#include <set>
#include <tuple>

#include "membership/formation/placement.h"
#include "membership/formation/shard_upkeep.h"

namespace syntropy {
namespace {

using ProblemKind = FormationProblem::Kind;

constexpr TimeMs kEagerIntervalMs = 100;  // until the node has its place in a whole shard
constexpr TimeMs kMemberIntervalMs = 1000;
// A healthy member asks more rarely in a large cluster, so that the seeds' load stays the same.
constexpr TimeMs kIntervalMsPerMember = 250;
constexpr TimeMs kFounderWaitMs = 1500;
constexpr TimeMs kHeardLifeMs = 3000;
constexpr TimeMs kMinMoveWaitMs = 5000;
// A node that restarts, or is cut off for a moment, returns sooner than another node could copy its shard.
constexpr TimeMs kGoneAfterMs = 10'000;
constexpr size_t kMaxHeard = 4096;

std::string group_name(const DeclaredShape& shape) {
  return shape.is_set() ? "the replica set '" + shape.set_name + "'" : "a cluster";
}

// The lowest one founds.
auto founder_rank(const NodeId& node, const Declaration& declaration) {
  return std::tuple(!declaration.has_keys, declaration.priority == 0, declaration.priority, node);
}

}  // namespace

void Formation::set_options(const FormationOptions& options) {
  if (std::exchange(options_, options).seeds == options.seeds) return;
  seeds_.set(options.seeds, random_);
}

// A front with folders has been part of a cluster, though its own store may be new.
bool Formation::has_joined() const {
  return has_place() || membership_.members().size() > 1 ||
         (membership_.is_front() && front().folders != 0);
}

bool Formation::has_place() const {
  if (membership_.is_front()) return front().is_founder || membership_.slots().owner_count() != 0;
  return membership_.primary() || !membership_.epochs().slots.empty();
}

Declaration Formation::declare(const NodeId& to) const {
  const MemberView own = *membership_.member(membership_.self());
  return {.shape = options_.shape,
          .bus_port = own.address.bus_port,
          .priority = own.role.no_failover ? 0 : own.place.priority,
          .has_joined = has_joined(),
          .has_keys = has_keys_(),
          .knows_you = to && membership_.members().find(to) != nullptr,
          .has_forgotten_you = to && membership_.has_forgotten(to),
          .roster = roster(),
          .shard = has_place() ? membership_.shard() : NodeId()};
}

// --- what happens --------------------------------------------------------------------------------

void Formation::step(const NodeId& from, const std::string& host, const Declaration& message,
                     TimeMs now) {
  if (heard_.size() >= kMaxHeard && !heard_.contains(from)) return;
  Heard& heard = heard_[from];
  const Declaration before = std::exchange(heard, {host, message, now}).declaration;
  note_founding();
  if (!message.is_answer) {
    // A question goes to an address, so its sender hasn't known which node would read it.
    heard.declaration.knows_you = before.knows_you;
    heard.declaration.has_forgotten_you = before.has_forgotten_you;
    Declaration answer = declare(from);
    answer.is_answer = true;
    answer.token = message.token;
    if (!message.shard && answer.knows_you) answer.assignment = assignment_of(from, message, now);
    return sends_.push_back({from, {}, std::move(answer)});
  }
  if (seeds_.empty()) return;
  seeds_.on_answer(message.token, from);
  update_seat(now);
  if (from == membership_.slots().owner(0)) take_place(message.assignment, now);
  // The member that this node has met may have lost that news before it told the others. Then no member
  // answers this node's probes, and only another meeting ends that.
  const bool is_stranger = message.shard && !message.knows_you && !message.has_forgotten_you &&
                           membership_.members().find(from) != nullptr &&
                           membership_.liveness(from) != Liveness::kAlive;
  // A new front has no other way into the cluster of a store that it has adopted.
  const bool is_new_front = has_place() && !message.shard &&
                            membership_.machine().value_or(MachineFact()).machine == from &&
                            membership_.members().find(from) == nullptr;
  // A front counts as placed as soon as it has heard of slots, which it can before any member knows it.
  const bool may_be_joining = !has_place() || membership_.is_front();
  if (((is_stranger && may_be_joining) || is_new_front) && membership_.pending_meets().empty() &&
      !objection(from, heard))
    meet(from, heard, now);
}

bool Formation::on_dial_failed(const std::string& host, uint16_t bus_port, const Status& why,
                               TimeMs now) {
  if (!seeds_.on_dial_failed(host, bus_port, why)) return false;
  update_seat(now);
  return true;
}

void Formation::update_seat(TimeMs now) {
  const uint64_t present = membership_.place_of(membership_.self()).seed;
  if (const uint64_t seat = seeds_.seat(present); seat != present) membership_.set_seed(seat, now);
}

void Formation::on_other_node(const std::string& host, uint16_t bus_port) {
  sends_.push_back({{}, {host, 0, bus_port}, declare({})});
}

void Formation::tick(TimeMs now) {
  if (!started_at_) started_at_ = now;
  is_forming_ = is_forming_ && !has_declared_members();
  const bool is_eager = is_forming_ || (!has_place() && !seeds_.empty());
  tick_at_ = now + (is_eager ? kEagerIntervalMs : kMemberIntervalMs);
  std::erase_if(heard_, [now](const auto& heard) { return now > heard.second.at + kHeardLifeMs; });
  for (const SeedList::Question& question : seeds_.take_questions(pace(now), now)) {
    sends_.push_back({{}, question.to, declare({})});
    sends_.back().message.token = question.token;
  }
  if (has_place()) return keep_shape(now);
  if (seeds_.empty()) return;
  const NodeId& first_owner = membership_.slots().owner(0);
  if (!first_owner) return join_or_found(now);
  if (!membership_.machine()) sends_.push_back({first_owner, {}, declare(first_owner)});
}

SeedList::Pace Formation::pace(TimeMs now) const {
  return {.has_joined = has_joined(),
          .is_calm = has_place() && membership_.health(now) == ClusterHealth::kOk,
          .interval_ms = kIntervalMsPerMember * membership_.members().size()};
}

// --- joining and founding ------------------------------------------------------------------------

// On a machine with several addresses, a node may connect from an address at which it doesn't listen.
void Formation::meet(const NodeId& node, const Heard& heard, TimeMs now) {
  const std::string dialed = seeds_.ip_of(node);
  (void)membership_.meet(dialed.empty() ? heard.host : dialed, heard.declaration.bus_port, now);
}

void Formation::join_or_found(TimeMs now) {
  if (stands_by_ || sees_two_sets() || !membership_.pending_meets().empty()) return;
  NodeId member;  // a seed if there is one, because its address is known to work
  for (const auto& [node, heard] : heard_) {
    if (!heard.declaration.shard || objection(node, heard)) continue;
    if (!member || seeds_.ip_of(member).empty()) member = node;
  }
  if (member) {
    sends_.push_back({member, {}, declare(member)});
    return meet(member, heard_.at(member), now);
  }
  // A node with keys was serving before its restart, and must not wait.
  if (!is_founder() || (now < *started_at_ + kFounderWaitMs && !has_keys_())) return;
  found(now);
}

// A founder needs the roster of each seed, so each seed has had one when the founding begins.
void Formation::note_founding() {
  if (has_place() || options_.shape.shards == 0 || roster() == 0) return;
  const auto has_keys = [](const auto& heard) { return heard.second.declaration.has_keys; };
  is_forming_ = !has_keys_() && std::ranges::none_of(heard_, has_keys);
}

bool Formation::has_declared_members() const {
  const size_t declared = size_t{options_.shape.replicas} + 1;
  // A front has no shard. It waits for the shard of the first slots.
  if (membership_.is_front()) {
    const NodeId& primary = membership_.slots().owner(0);
    const auto counts = [&](const MemberRecordPtr& member) {
      return membership_.shard_of(member->id) == membership_.shard_of(primary) &&
             machine_fact_of(*member).value_or(MachineFact()).node.counts;
    };
    const MemberList& members = membership_.members();
    return primary &&
           std::cmp_greater_equal(std::count_if(members.begin(), members.end(), counts), declared);
  }
  const ShardConfig& config = membership_.group().state().config;
  if (!has_place() || config.is_joint()) return false;
  const auto nodes = std::ranges::count_if(config.members, [this](const NodeId& member) {
    return !membership_.is_hosted_witness(member);
  });
  // Without its witness, a shard of two can't fail over.
  const bool lacks_witness =
      options_.shape.shards > 1 && config.members.size() == kMembersWithHostedWitness;
  return std::cmp_greater_equal(nodes, declared) && !lacks_witness;
}

void Formation::found(TimeMs now) {
  note_founding();
  if (membership_.is_front()) {
    MachineFact fact{front()};
    fact.front->is_founder = true;
    return membership_.set_machine(fact, now);
  }
  const size_t shards = has_keys_() ? 1 : options_.shape.shards;
  (void)membership_.add_slots({even_share(0, shards)}, now);
}

uint64_t Formation::roster() const {
  const std::optional<std::set<NodeId>> nodes = seeds_.all_nodes();
  if (!nodes) return 0;
  for (const NodeId& node : *nodes) {
    if (node == membership_.self()) continue;
    const auto heard = heard_.find(node);
    if (heard == heard_.end() || objection(node, heard->second)) return 0;
  }
  const auto is_of_group = [this](const auto& heard) {
    return heard.second.declaration.has_joined && mismatch(heard.second.declaration).empty();
  };
  if (has_joined() || std::ranges::any_of(heard_, is_of_group)) return 0;
  std::string ids;
  for (const NodeId& node : *nodes) ids += node.bytes();
  return XXH3_64bits(ids.data(), ids.size()) | 1;
}

bool Formation::is_founder() const {
  const NodeId& self = membership_.self();
  const Declaration own = declare({});
  if (options_.shape.shards == 0 || own.roster == 0 || membership_.place_of(self).is_witness)
    return false;
  const auto agrees = [&](const NodeId& node) {
    if (node == self) return true;
    const Declaration& theirs = heard_.at(node).declaration;
    return theirs.roster == own.roster && founder_rank(self, own) < founder_rank(node, theirs);
  };
  const std::set<NodeId> nodes = seeds_.all_nodes().value_or(std::set<NodeId>());
  return nodes.contains(self) && std::ranges::all_of(nodes, agrees);
}

Assignment Formation::assignment_of(const NodeId& node, const Declaration& theirs, TimeMs now) {
  if (options_.shape.shards == 0 || membership_.slots().owner(0) != membership_.self() ||
      membership_.is_listening() || membership_.health(now) == ClusterHealth::kCutOff) {
    return {};
  }
  // While a set becomes a cluster, its primary must not take the nodes of the next shard as replicas.
  if (!mismatch(theirs).empty()) return {};
  DeclaredShape shape = options_.shape;
  // So a cluster gets another shard without a restart of its members.
  if (membership_.slots().complete()) shape.shards = std::max(shape.shards, theirs.shape.shards);
  std::erase_if(assigned_, [this](const auto& entry) {
    const std::optional<MemberView> member = membership_.member(entry.first);
    const std::optional<MemberView> primary = membership_.member(entry.second.primary);
    return !member || member->role.primary || !member->claim.slots.empty() ||
           (primary && (primary->role.primary || primary->liveness == Liveness::kFailed));
  });
  if (!assigned_.contains(node))
    assigned_.merge(assign_members(membership_, shape, assigned_, gone_members(now)));
  return assigned_.contains(node) ? assigned_.at(node) : Assignment();
}

void Formation::take_place(const Assignment& assignment, TimeMs now) {
  if (has_place() || has_keys_() || membership_.is_listening() || membership_.machine()) return;
  // A node that is no seed may have come too late to see a roster.
  if (!membership_.slots().complete()) is_forming_ = true;
  if (!assignment.slots.empty()) {
    (void)membership_.add_slots(assignment.slots, now);
  } else if (membership_.slots().owns_slots(assignment.primary) ||
             (assignment.primary && membership_.slots().complete())) {
    // While slots have no owner, the primary may have yet to take its share. Later shards have none.
    (void)membership_.replicate(assignment.primary, now);
  }
}

// --- keeping the shape ---------------------------------------------------------------------------

void Formation::note_failures(TimeMs now) {
  std::map<NodeId, TimeMs> failed;
  for (const MemberRecordPtr& member : membership_.members()) {
    if (membership_.liveness(member->id) != Liveness::kFailed) continue;
    failed[member->id] = failed_since_.contains(member->id) ? failed_since_.at(member->id) : now;
  }
  failed_since_ = std::move(failed);
}

std::set<NodeId> Formation::gone_members(TimeMs now) const {
  std::set<NodeId> gone;
  for (const auto& [node, since] : failed_since_) {
    if (now >= since + kGoneAfterMs) gone.insert(node);
  }
  return gone;
}

NodeId Formation::primary_to_move_to(TimeMs now) const {
  if (!membership_.primary() || !options_.migration_barrier) return {};
  const NodeId needy = find_needy_primary(membership_, options_.shape, *options_.migration_barrier,
                                          gone_members(now));
  return needy || !last_move_ ? needy : find_primary_to_return_to(membership_, last_move_->from);
}

void Formation::keep_shape(TimeMs now) {
  note_failures(now);
  const bool is_healthy = membership_.health(now) == ClusterHealth::kOk;
  if (is_healthy && !membership_.primary() && options_.shape.shards != 0) {
    const NodeId replaced = find_replaced_member(membership_, options_.shape);
    if (replaced) (void)membership_.forget(replaced, now);
  }
  // An operator has chosen another shard for this node since.
  if (last_move_ && last_move_->to != membership_.shard()) last_move_.reset();
  const NodeId primary = is_healthy ? primary_to_move_to(now) : NodeId();
  if (!primary) return wanted_since_.reset();
  if (!wanted_since_) wanted_since_ = now;
  if (now < *wanted_since_ + std::max(kMinMoveWaitMs, 2 * options_.node_timeout_ms)) return;
  wanted_since_.reset();
  const NodeId from = last_move_ ? last_move_->from : membership_.shard();
  if (!membership_.replicate(primary, now).ok()) return;
  last_move_.reset();
  if (options_.shape.shards == 0 && from != membership_.shard())
    last_move_ = ShardMove{from, membership_.shard()};
}

// --- what stands in the way ----------------------------------------------------------------------

std::string Formation::mismatch(const Declaration& theirs) const {
  const DeclaredShape& own = options_.shape;
  const DeclaredShape& other = theirs.shape;
  if (other.set_name != own.set_name) {
    return "is configured for " + group_name(other) + ", and this node for " + group_name(own);
  }
  if (other.databases != own.databases) {
    return "has " + std::to_string(other.databases) + " databases, and this node has " +
           std::to_string(own.databases);
  }
  if (other == own || has_joined() || theirs.has_joined) return {};
  return own.is_set() ? "has other 'seeds'"
                      : "has other values for 'cluster-shards' and 'cluster-replicas'";
}

std::optional<FormationProblem> Formation::objection(const NodeId& node, const Heard& heard) const {
  const Declaration& theirs = heard.declaration;
  const auto because = [&](ProblemKind kind, const std::string& what) {
    return FormationProblem{kind, name_of(node, heard) + " " + what};
  };
  if (const std::string what = mismatch(theirs); !what.empty())
    return because(ProblemKind::kMismatch, what);
  if (theirs.has_forgotten_you && !theirs.knows_you) {
    return because(ProblemKind::kRemoved, "has removed this node with CLUSTER FORGET");
  }
  if (theirs.knows_you || membership_.members().find(node) != nullptr ||
      membership_.has_forgotten(node)) {
    return std::nullopt;
  }
  if (has_place() && theirs.shard && theirs.shard != membership_.shard()) {
    return because(ProblemKind::kOtherGroup, options_.shape.is_set()
                                                 ? "belongs to another replica set of the same name"
                                                 : "belongs to another cluster");
  }
  if (!has_joined() && has_keys_() && theirs.has_joined) {
    return because(ProblemKind::kForeignData,
                   "is a member already, and this node has keys of its own");
  }
  if (!theirs.has_joined && theirs.has_keys && (has_joined() || has_keys_())) {
    return because(ProblemKind::kForeignData, "has keys of its own, so it can't join this node");
  }
  return std::nullopt;
}

bool Formation::sees_two_sets() const {
  std::set<NodeId> shards;
  for (const auto& [node, heard] : heard_) {
    const Declaration& theirs = heard.declaration;
    if (theirs.shard && mismatch(theirs).empty()) shards.insert(theirs.shard);
  }
  return options_.shape.is_set() && shards.size() > 1;
}

std::string Formation::name_of(const NodeId& node, const Heard& heard) const {
  const std::string seed = seeds_.name_of(node);
  return seed.empty() ? "the node at " + heard.host : seed;
}

bool Formation::may_meet(const NodeId& node) const {
  if (!options_.shape.is_set() || membership_.members().find(node) != nullptr) return true;
  if (membership_.has_forgotten(node)) return true;  // an operator adds it again
  const auto heard = heard_.find(node);
  if (heard == heard_.end()) return false;
  const std::optional<FormationProblem> problem = objection(node, heard->second);
  return !problem || problem->kind == ProblemKind::kRemoved;
}

std::vector<FormationProblem> Formation::problems() const {
  std::vector<FormationProblem> found;
  if (seeds_.empty()) return found;
  for (const auto& [node, heard] : heard_) {
    if (std::optional<FormationProblem> problem = objection(node, heard)) found.push_back(*problem);
  }
  if (!has_place() && sees_two_sets()) {
    found.push_back(
        {ProblemKind::kOtherGroup, "the seeds belong to two replica sets of the same name"});
  }
  if (is_forming_ && has_place()) {
    found.push_back(
        {ProblemKind::kForming, "the shard is new, and not all of its declared members count yet"});
  }
  for (FormationProblem& problem : seeds_.problems(has_joined()))
    found.push_back(std::move(problem));
  return found;
}

}  // namespace syntropy

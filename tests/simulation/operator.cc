#include "tests/simulation/operator.h"

#include <algorithm>
#include <utility>

#include "server/services/health/lost_majority.h"

namespace syntropy::testing {
namespace {

// As the node's INFO tells it. Its host is its name.
Survivor survivor_of(SimNode& node) {
  Survivor survivor;
  survivor.node.host = node.name();
  if (const std::shared_ptr<const ShardStanding> standing = node.cluster().standing()) {
    survivor.is_recovering = standing->is_recovering;
    survivor.log = standing->log;
  }
  survivor.keys = node.keyspace().key_count(0);
  return survivor;
}

// The one that `syntropy cluster recover` chooses.
SimNode* choose_heir(const std::vector<SimNode*>& nodes) {
  std::vector<Survivor> survivors;
  for (SimNode* const node : nodes) survivors.push_back(survivor_of(*node));
  sort_by_completeness(&survivors);
  return *std::ranges::find(nodes, survivors.front().node.host, &SimNode::name);
}

// Whether a set can't tell which node has replaced the former id: no node is at its address, no node has
// its seed, and one node has no seed at all.
bool has_no_heir(World& world, const KnownShard& known, const NodeId& former_id) {
  const KnownShard::Node* const former = known.find(former_id);
  if (former == nullptr || !known.others_in_seat_of(former_id).empty()) return false;
  const auto is_at_its_address = [former](const auto& node) {
    return node->host() == former->seat.host;
  };
  const auto has_no_seed = [](const auto& node) {
    return node->membership().place_of(node->id()).seed == 0;
  };
  return std::ranges::none_of(world.nodes(), is_at_its_address) &&
         std::ranges::any_of(world.nodes(), has_no_seed);
}

// A set drops a former id by itself, unless its seeds are addresses and the emptied node has moved away from
// its seed. The set takes that node for a further member, and docs/members.md has the operator remove the id.
void remove_id_without_heir(World& world) {
  const auto has_caught_up = [&world](const auto& node) {
    return node->running() && node->is_member() && !world.shards().is_catching_up(*node);
  };
  if (world.mix().names || !std::ranges::all_of(world.nodes(), has_caught_up)) return;
  const WatchedShard& set = world.shards().all().at(world.shards().shard_of(world.node(0)));
  SimNode* const leader = set.leader;
  // A node that has yet to join the set is the one member of a shard of its own.
  if (leader == nullptr || count_nodes(set.nodes) != world.nodes().size()) return;
  for (const NodeId& id : world.past().former_ids) {
    if (!has_no_heir(world, leader->membership().group().known(), id)) continue;
    if (!leader->membership().forget(id, leader->now()).ok()) continue;
    world.trace(leader->name() + " forgets the former id " + id.hex().substr(0, 8));
    return leader->cluster().obey_membership();
  }
}

}  // namespace

void Operator::clean_up() {
  for (TimeMs ms = 0; ms < 20'000; ms += 1000) world_.in(ms, [this] { meet_forgotten(); });
}

void Operator::tend() {
  // A shard gets this long to elect a primary by itself.
  constexpr int kPatientRounds = 3;
  if (world_.over()) return;
  world_.in(world_.mix().node_timeout_ms, [this] { tend(); });
  world_.watch_faults();
  for (const auto& [id, shard] : world_.shards().all()) {
    if (shard.config.slots.served.empty()) continue;
    for (const auto& node : world_.nodes()) {
      if (has_node(shard.nodes, node->index())) homes_[node->index()] = id;
    }
    stalls_[id] = needs_recovery(shard) ? stalls_[id] + 1 : 0;
    if (stalls_[id] >= kPatientRounds) recover(shard);
  }
  if (world_.mix().is_set()) return remove_id_without_heir(world_);
  forget_former_ids();
  const NodeBits without_past = world_.past().forgotten.since(0) | met_while_blank_;
  for (const auto& node : world_.nodes()) {
    if (node->running() && has_node(without_past, node->index())) employ(*node);
  }
}

// --- lost members --------------------------------------------------------------------------------

void Operator::lose_majority() {
  SimNode& survivor = world_.any_node();
  if (!survivor.running() || survivor.is_witness() || world_.is_forgotten(survivor) ||
      world_.shards().is_catching_up(survivor) || !survivor.is_member() ||
      survivor.membership().group().slots().served.empty())
    return;
  std::vector<SimNode*> lost = world_.peers_of(survivor);
  const size_t half = lost.size() / 2 + 1;
  while (lost.size() > half)
    lost.erase(lost.begin() + static_cast<ptrdiff_t>(world_.random().below(lost.size())));
  for (SimNode* const node : lost) {
    if (!node->can_start()) continue;
    disks_.lose_for_good(*node);
    processes_.start_in(world_.downtime_ms(4 * world_.mix().node_timeout_ms), *node);
  }
}

// Whether the shard can't elect, though the operator reaches all that is left of it. Recovering members
// vote only if all members take part, and a witness only for a node that has reached its mark.
bool Operator::needs_recovery(const WatchedShard& shard) {
  const WatchedMembers& members = shard.members;
  const NodeBits left = shard.nodes | members.nodes();
  const bool is_in_reach = std::ranges::any_of(world_.health().sound_groups(world_.now()),
                                               [left](NodeBits group) { return group == left; });
  if (shard.leader != nullptr || !is_in_reach) return false;
  if (!members.do_all_exist() && !members.has_majority(shard.intact() & ~shard.torn)) return true;
  const NodeBits keepers = members.data_nodes() & shard.intact();
  const bool has_lost_one = keepers != members.data_nodes() || !members.do_all_exist();
  return members.witnesses != 0 && has_lost_one && (keepers & ~shard.behind_witness) == 0;
}

// The tool chooses the most complete survivor. CLUSTER RECOVER also takes any other one, and the better
// one must then set its writes aside.
void Operator::recover(const WatchedShard& shard) {
  std::vector<SimNode*> survivors;
  for (const auto& node : world_.nodes()) {
    if (has_node(shard.nodes, node->index()) && !node->is_witness())
      survivors.push_back(node.get());
  }
  if (survivors.empty()) return;
  SimNode* heir = choose_heir(survivors);
  const auto is_whole = [](SimNode* node) { return survivor_of(*node).has_whole_log(); };
  if (!is_whole(heir) && !survivor_of(*heir).is_salvaged() &&
      std::ranges::any_of(survivors, is_whole)) {
    return world_.fail("the tool recovers with " + heir->name() + ", whose copy is incomplete");
  }
  SimNode* const any = survivors[world_.random().below(survivors.size())];
  if (world_.random().one_in(4) && has_node(shard.intact(), any->index())) heir = any;
  std::vector<NodeId> lost = world_.past().former_ids;
  std::erase_if(lost, [heir](const NodeId& id) {
    return heir->membership().group().known().find(id) == nullptr;
  });
  // It is refused while the heir takes a lost node for alive.
  const Status begun = heir->membership().recover(lost, heir->now());
  world_.trace(heir->name() + " recovers its shard: " + std::string(begun.message()));
  if (!begun.ok()) return;
  stalls_[heir->membership().shard()] = 0;
  world_.reach(RareState::kRecovery);
  world_.excuses().note_recovery(*heir);
  world_.observer().took_over(*heir);
  heir->cluster().obey_membership();
}

// Not those that a shard without a leader still counts: that would be a reset without a choice of the
// best survivor.
void Operator::forget_former_ids() {
  SimNode& node = world_.any_node();
  if (!node.running()) return;
  for (const NodeId& id : world_.past().former_ids) {
    const bool is_needed = std::ranges::any_of(world_.shards().all(), [&id](const auto& named) {
      const auto& [shard_id, shard] = named;
      return shard.nodes != 0 && shard.leader == nullptr &&
             (shard.config.contains(id) || shard.config.contains(witness_id(id, shard_id)));
    });
    if (is_needed || !node.membership().member(id)) continue;
    // Whoever has not heard of that node's successor is told that its slots have no owner.
    for (const auto& other : world_.nodes()) {
      if (other->up() && node.membership().slots().owns_slots(id) &&
          other->membership().slots().owns_slots(id))
        world_.observer().left(*other);
    }
    if (!node.membership().forget(id, node.now()).ok()) continue;
    world_.trace(node.name() + " forgets the former id " + id.hex().substr(0, 8));
    node.cluster().obey_membership();
  }
}

// A new node has no place. Nobody remembers what a node was that was forgotten and has lost its disk.
void Operator::employ(SimNode& node) {
  Membership& membership = node.membership();
  if (membership.primary() || !membership.epochs().slots.empty()) return;
  meet(node);
  const auto& shards = world_.shards().all();
  // A shard of one may give its slots away and end between two looks, so its last config still has them.
  const auto has_slots = [](const auto& shard) {
    return shard.second.nodes != 0 && !shard.second.config.slots.served.empty();
  };
  auto home = shards.find(homes_[node.index()]);
  if (home == shards.end() || !has_slots(*home)) home = std::ranges::find_if(shards, has_slots);
  if (home == shards.end() || home->second.leader == nullptr) return;
  if (!membership.replicate(home->second.leader->id(), node.now()).ok()) return;
  world_.trace(node.name() + " is to replicate " + home->second.leader->name());
  node.cluster().obey_membership();
}

// --- failovers -----------------------------------------------------------------------------------

void Operator::fail_over() {
  SimNode& node = world_.any_node();
  if (world_.mix().is_set() && node.running() && hand_over(node, NodeId())) {
    if (world_.random().one_in(2)) processes_.stop_after_hand_over(node);
    return world_.trace(node.name() + " hands over");
  }
  if (!node.running() || !node.membership().primary()) return;
  FailoverMode mode = FailoverMode::kDefault;
  if (world_.random().one_in(4))
    mode = world_.random().one_in(2) ? FailoverMode::kForce : FailoverMode::kTakeover;
  const std::vector<NodeId> members = node.membership().group().state().config.members;
  const Status begun = node.membership().fail_over(mode, node.now());
  if (!begun.ok()) return;
  world_.trace("failover to " + node.name() + ", mode " + std::to_string(static_cast<int>(mode)));
  if (mode == FailoverMode::kTakeover) {
    world_.past().has_changed_members = true;
    world_.excuses().note_takeover(node, members);
    world_.observer().took_over(node);
  }
  node.cluster().obey_membership();
}

// FAILOVER with a TIMEOUT: the pause of the writes is the operator's choice.
bool Operator::hand_over(SimNode& primary, const NodeId& to) {
  return primary.cluster().hand_over({.to = to, .timeout_ms = world_.mix().node_timeout_ms}).ok();
}

void Operator::fail_over_after_long_write() {
  const auto has_spool = [](SimNode& primary) {
    return primary.keyspace().spools().pending_count() != 0;
  };
  replace_primary_when(world_.any_node(), has_spool, world_.now() + world_.mix().node_timeout_ms);
}

void Operator::fail_over_to_filled() {
  SimNode& heir = world_.any_node();
  if (!heir.up() || !heir.membership().primary() || heir.is_witness()) return;
  if (!disks_.lose_writes_of(heir, DiskLoss::kEmptied)) return;
  processes_.start_in(1 + world_.random().below(300), heir);
  const auto is_filled = [this, &heir](SimNode&) { return !world_.shards().is_catching_up(heir); };
  replace_primary_when(heir, is_filled, world_.now() + 3000 + 3 * world_.mix().node_timeout_ms);
}

void Operator::replace_primary_when(SimNode& heir, std::function<bool(SimNode&)> is_due,
                                    TimeMs until) {
  if (!world_.troubled() || world_.over() || world_.now() >= until || heir.is_witness()) return;
  const NodeId id = heir.running() ? heir.membership().primary() : NodeId();
  SimNode* const primary = id ? world_.find(id) : nullptr;
  if (primary != nullptr && primary->running() && is_due(*primary))
    return replace_primary(*primary, heir);
  world_.in(1 + world_.random().below(20), [this, &heir, is_due = std::move(is_due), until] {
    replace_primary_when(heir, is_due, until);
  });
}

void Operator::replace_primary(SimNode& primary, SimNode& heir) {
  world_.renew_spell();
  if (world_.random().one_in(3))
    return processes_.kill_for(primary, 4 * world_.mix().node_timeout_ms);
  const bool has_begun = world_.mix().is_set()
                             ? hand_over(primary, heir.id())
                             : heir.membership().fail_over(FailoverMode::kDefault, heir.now()).ok();
  if (!has_begun) return;
  world_.trace(primary.name() + " hands over to " + heir.name());
  heir.cluster().obey_membership();
}

// --- forgotten nodes -----------------------------------------------------------------------------

void Operator::forget_and_meet() {
  SimNode& node = world_.any_node();
  SimNode& other = world_.any_node();
  if (!node.running() || !other.running() || !other.membership().primary()) return;
  if (!node.membership().forget(other.id(), node.now()).ok()) return;
  world_.trace(node.name() + " forgets " + other.name());
  node.cluster().obey_membership();
  world_.past().forgotten.note(bit_of(other.index()), world_.now());
  world_.past().has_changed_members = true;
  world_.shards().forget(other);
  world_.observer().left(other);
  world_.watch_faults();
  world_.in(world_.random().below(3 * world_.settings().node_timeout),
            [this] { meet_forgotten(); });
}

void Operator::meet(SimNode& other) {
  SimNode& node = world_.any_node();
  if (&node == &other || !node.running() || !other.running()) return;
  // CLUSTER MEET tells a node with an empty disk that it is new, so it stops asking what it was.
  if (node.membership().members().size() == 1)
    met_while_blank_ |= bit_of(node.index()) & world_.past().lost_disk.since(0);
  (void)node.membership().meet(other.host(), SimNode::kBusPort, node.now());
  node.cluster().obey_membership();
}

// Until it is a member everywhere, for what is told may be lost.
void Operator::meet_forgotten() {
  for (const auto& node : world_.nodes()) {
    if (world_.is_forgotten(*node)) meet(*node);
  }
}

// --- slots ---------------------------------------------------------------------------------------

// Two that have slots, and that the first takes for primaries.
bool Operator::choose_primaries(SimNode** source, SimNode** target) {
  std::vector<SimNode*> primaries;
  for (auto& node : world_.nodes()) {
    if (node->running() && !node->membership().epochs().slots.empty())
      primaries.push_back(node.get());
  }
  if (primaries.size() < 2) return false;
  *source = primaries[world_.random().below(primaries.size())];
  *target = primaries[world_.random().below(primaries.size())];
  if (*source == *target) return false;
  const std::optional<MemberView> view = (*source)->membership().member((*target)->id());
  return view && view->role.is_primary();
}

void Operator::move_slots() {
  SimNode* from = nullptr;
  SimNode* to = nullptr;
  if (!choose_primaries(&from, &to)) return;
  SimNode& node = *from;
  SimNode& target = *to;
  const SlotRanges own = node.membership().epochs().slots;
  // All of them, or those from one of the keys' slots on.
  SlotRanges slots = own;
  if (!world_.random().one_in(5)) {
    const SlotRange range = own.ranges()[world_.random().below(own.ranges().size())];
    const auto first = static_cast<uint16_t>(range.first + world_.random().below(range.count()));
    const auto last = static_cast<uint16_t>(first + world_.random().below(1u + range.last - first));
    slots = SlotRanges{{first, last}};
  }
  world_.trace(node.name() + " moves slots " + slots.text() + " to " + target.name());
  ++world_.figures().moves;
  world_.past().has_changed_members = true;
  node.cluster().mover().start(slots, target.id());
  node.cluster().obey_membership();
  // What the target has by then it alone may have.
  if (world_.random().one_in(3))
    world_.in(10 + world_.random().below(120),
              [this, &node] { processes_.lose_power_of_shard(node); });
}

}  // namespace syntropy::testing

#include "tests/simulation/operator.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "server/cluster/replication/term_lineage.h"
#include "storage/base/slot.h"
#include "tests/simulation/clients.h"

namespace syntropy::testing {

void Operator::clean_up() {
  for (TimeMs ms = 0; ms < 10'000; ms += 1000) world_.in(ms, [this] { meet_forgotten(); });
  for (TimeMs ms = 5000; ms < 15'000; ms += 1000) world_.in(ms, [this] { employ_forgotten(); });
  world_.in(5000, [this] { assign_unowned(); });
  if (world_.mix().witness) world_.in(10'000, [this] { give_up_lost_writes(); });
  if (!world_.past().former_ids.empty()) world_.in(12'000, [this] { recover_set(); });
}

// `syntropy cluster recover`: a member is gone for good, and too many of the others can't vote without it.
void Operator::recover_set() {
  size_t impaired = 0;
  SimNode* best = nullptr;
  const auto rank = [](SimNode& node) {
    const LogPosition position = node.log().position();
    return std::tuple(!position.owed, term_of(position), position.offset);
  };
  for (const auto& node : world_.nodes()) {
    if (!node->running()) return;
    // A new node that has no place yet is the majority of a shard of its own.
    const Membership& membership = node->membership();
    if (membership.group().leadership().has_majority && !membership.epochs().slots.empty()) return;
    impaired += world_.impairments().is_impaired(*node);
    if (!node->is_witness() && (best == nullptr || rank(*node) > rank(*best))) best = node.get();
  }
  std::vector<NodeId> lost = world_.past().former_ids;
  std::erase_if(lost, [best](const NodeId& id) { return !best->membership().member(id); });
  if (lost.empty() || 2 * (impaired + lost.size()) < world_.nodes().size()) return;
  world_.trace(best->name() + " recovers the set");
  world_.past().forced = world_.past().took_over = true;
  world_.impairments().recover();
  const Status begun = best->membership().recover(lost, best->now());
  if (!begun.ok())
    return world_.fail("the set can't be recovered: " + std::string(begun.message()));
  best->cluster().obey_membership();
}

// A disk with the only copy of committed writes is gone, so the witness lets no node be elected.
void Operator::give_up_lost_writes() {
  SimNode& witness = *world_.nodes().back();
  if (world_.past().changed_disks == 0 || !witness.running()) return;
  const LogPosition mark = witness.log().position();
  if (mark.history.empty()) return;
  for (const auto& node : world_.nodes()) {
    if (node->is_witness() || !node->running()) continue;
    // A salvaged node keeps its position, and may lack any row.
    const LogPosition position = node->log().position();
    if (!position.owed && position.contains({mark.history.back().id, mark.offset})) return;
  }
  world_.trace("the disk of the witness is emptied");
  witness.kill();
  witness.empty_disk();
  ++world_.past().changed_disks;
  world_.impairments().lose_writes(witness);
  world_.observer().disk_changed(witness.id(), [](const NodeId&) { return UINT64_MAX; });
  processes_.start_again(witness);
}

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
  // It may not know of a slot that its primary was just given, and would leave it there: two
  // primaries of one shard, of which neither hands anything over.
  if (mode == FailoverMode::kTakeover && !set_slots_.empty()) return;
  const std::vector<NodeId> members = node.membership().group().state().config.members;
  const Status begun = node.membership().fail_over(mode, node.now());
  if (!begun.ok()) return;
  world_.trace("failover to " + node.name() + ", mode " + std::to_string(static_cast<int>(mode)));
  if (mode != FailoverMode::kDefault) world_.past().forced = true;
  if (mode == FailoverMode::kTakeover) {
    world_.past().took_over = true;
    world_.impairments().take_over(node, members);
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
  if (!disks_.lose_writes_of(heir, DiskTrouble::Loss::kEmptied)) return;
  processes_.start_in(1 + world_.random().below(300), heir);
  const auto is_filled = [this, &heir](SimNode&) {
    return !world_.impairments().is_impaired(heir);
  };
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

void Operator::switch_mode() {
  world_.past().left_strict = true;
  world_.settings().strict = !world_.settings().strict;
  world_.trace(world_.settings().strict ? "the nodes are to be strict" : "the nodes are to merge");
  for (auto& node : world_.nodes())
    world_.in(world_.random().below(50), [&node] { node->configure(); });
}

void Operator::forget_and_meet() {
  SimNode& node = world_.any_node();
  SimNode& other = world_.any_node();
  if (!node.running() || !other.running() || !other.membership().primary()) return;
  if (!forget(node, other)) return;
  world_.in(world_.random().below(3 * world_.settings().node_timeout),
            [this] { meet_forgotten(); });
}

bool Operator::forget(SimNode& node, SimNode& other) {
  if (!node.running()) return false;
  // A move that waits for it would go on, and what it alone has would come too late.
  for (const auto& mover : world_.nodes()) {
    if (!mover->up()) continue;
    const SlotRanges& given = mover->membership().epochs().given;
    if (!given.contains(mover->cluster().mover().leaving())) return false;
  }
  if (!node.membership().forget(other.id(), node.now()).ok()) return false;
  world_.trace(node.name() + " forgets " + other.name());
  node.cluster().obey_membership();
  world_.past().forgotten.insert(other.index());
  world_.impairments().forget(other);
  world_.past().may_have_lost = true;
  world_.figures().lost_with_disks +=
      world_.ledger().give_up(world_.held_by(other), world_.other_stores(other));
  world_.observer().left(other);
  return true;
}

// Until it is a member everywhere, for what is told may be lost.
void Operator::meet_forgotten() {
  for (const size_t index : world_.past().forgotten) {
    SimNode& other = world_.node(index);
    SimNode& node = world_.any_node();
    if (&node == &other || !node.running() || !other.running()) continue;
    (void)node.membership().meet(other.host(), SimNode::kBusPort, node.now());
    node.cluster().obey_membership();
  }
}

// Nobody remembers what a node was that was forgotten and has lost its disk.
void Operator::employ_forgotten() {
  for (const size_t index : world_.past().forgotten) {
    SimNode& node = world_.node(index);
    if (!node.running()) continue;
    Membership& membership = node.membership();
    const std::vector<NodeId> owners = membership.slots().owners();
    if (membership.primary() || owners.empty() || membership.slots().owns_slots(node.id()))
      continue;
    (void)membership.replicate(owners.front(), node.now());
    node.cluster().obey_membership();
  }
}

// --- slots ---------------------------------------------------------------------------------------

// Two, as the first sees it, of which the first has slots.
bool Operator::choose_primaries(SimNode** source, SimNode** target) {
  std::vector<SimNode*> primaries;
  for (auto& node : world_.nodes()) {
    if (node->running() && !node->membership().primary()) primaries.push_back(node.get());
  }
  if (primaries.size() < 2) return false;
  *source = primaries[world_.random().below(primaries.size())];
  *target = primaries[world_.random().below(primaries.size())];
  if (*source == *target) return false;
  const std::optional<MemberView> view = (*source)->membership().member((*target)->id());
  return !(*source)->membership().epochs().slots.empty() && view && view->role.is_primary();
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
  node.cluster().mover().start(slots, target.id());
  node.cluster().obey_membership();
  // What the target has by then it alone may have.
  if (world_.random().one_in(3))
    world_.in(10 + world_.random().below(120),
              [this, &node] { processes_.lose_power_of_shard(node); });
  if (world_.random().one_in(4) && !world_.mix().strict)
    lose_receiver(node, target.membership().shard(), world_.now() + 1000);
}

// The shard that slots are given to dies, most often before it is heard of that it has them, and its
// nodes are forgotten while they are away.
void Operator::lose_receiver(SimNode& source, const NodeId& shard, TimeMs until) {
  if (!world_.troubled() || !source.running() || world_.now() >= until) return;
  if (source.membership().epochs().given_to != shard) {
    return world_.in(1, [this, &source, shard, until] { lose_receiver(source, shard, until); });
  }
  const TimeMs away = 3 * world_.settings().node_timeout;
  for (auto& node : world_.nodes()) {
    if (!node->up() || node->membership().shard() != shard) continue;
    world_.trace("kill " + node->name() + ", whose shard has been given slots");
    node->kill();
    world_.in(away + world_.random().below(away),
              [this, &source, &node = *node] { forget(source, node); });
    world_.in(2 * away + world_.random().below(away),
              [this, &node = *node] { processes_.start_again(node); });
    world_.in(3 * away + world_.random().below(away), [this] { meet_forgotten(); });
  }
}

// As redis-cli's reshard does with a slot that has no keys: all are told one by one whose it is, the
// target and the source first. It refuses to where nodes don't see each other. Some moves of the other
// kind begin in the midst of it.
void Operator::set_slot() {
  SimNode* source = nullptr;
  SimNode* target = nullptr;
  if (world_.past().took_over || !world_.network().is_whole() ||
      !choose_primaries(&source, &target))
    return;
  const OwnershipState& own = source->membership().epochs();
  const SlotRange range = own.slots.ranges()[world_.random().below(own.slots.ranges().size())];
  const auto slot = static_cast<uint16_t>(range.first + world_.random().below(range.count()));
  if (Clients::slots().contains(slot) || own.given.contains(slot)) return;
  if (source->cluster().mover().leaving().contains(slot)) return;
  world_.trace("slot " + std::to_string(slot) + " is set to be " + target->name() + "'s, was " +
               source->name() + "'s");
  if (!target->membership().set_slot_importing(slot, source->id(), target->now()).ok()) return;
  if (!source->membership().set_slot_migrating(slot, target->id(), source->now()).ok()) return;
  source->cluster().obey_membership();
  target->cluster().obey_membership();
  set_slots_.insert(slot);
  world_.observer().assigned(slot);
  std::vector<SimNode*> to = {target, source};
  for (auto& node : world_.nodes()) {
    if (node.get() != source && node.get() != target) to.push_back(node.get());
  }
  if (world_.random().one_in(2)) world_.in(world_.random().below(10), [this] { move_slots(); });
  tell_owner(slot, *target, std::move(to));
}

void Operator::tell_owner(uint16_t slot, SimNode& owner, std::vector<SimNode*> to) {
  SimNode& node = *to.front();
  to.erase(to.begin());
  if (world_.over() || !node.running() || node.membership().primary()) return;
  if (node.cluster().mover().leaving().contains(slot)) return;
  if (!node.membership().set_slot_owner(slot, owner.id(), node.now()).ok()) return;
  if (!node.cluster().commit_membership().ok()) return;
  // Replicas aren't told.
  std::erase_if(to,
                [](SimNode* other) { return other->running() && other->membership().primary(); });
  if (to.empty()) return;
  world_.in(world_.random().below(8), [this, slot, &owner, to] { tell_owner(slot, owner, to); });
}

// Whom such a slot was given to may have lost its disk before anybody heard of it: fix.
void Operator::assign_unowned() {
  for (const uint16_t slot : set_slots_) {
    const bool claimed = std::ranges::any_of(world_.nodes(), [slot](const auto& node) {
      return node->running() && node->membership().epochs().slots.contains(slot);
    });
    for (auto& node : world_.nodes()) {
      if (claimed || !node->running() || node->membership().primary()) continue;
      (void)node->membership().add_slots({{slot, slot}}, node->now());
      node->cluster().obey_membership();
      break;
    }
  }
}

}  // namespace syntropy::testing

// Slots change hands in a simulation, while other things go wrong.
#include <algorithm>
#include <utility>

#include "storage/base/slot.h"
#include "tests/simulation/simulation.h"

namespace syntropy::testing {

// Two, as the first sees it, of which the first has slots.
bool Simulation::choose_primaries(SimNode** source, SimNode** target) {
  std::vector<SimNode*> primaries;
  for (auto& node : nodes_) {
    if (node->running() && !node->membership().primary()) primaries.push_back(node.get());
  }
  if (primaries.size() < 2) return false;
  *source = primaries[random_.below(primaries.size())];
  *target = primaries[random_.below(primaries.size())];
  if (*source == *target) return false;
  const std::optional<MemberView> view = (*source)->membership().member((*target)->id());
  return !(*source)->membership().epochs().slots.empty() && view && view->role.is_primary();
}

void Simulation::move_slots() {
  SimNode* from = nullptr;
  SimNode* to = nullptr;
  if (!choose_primaries(&from, &to)) return;
  SimNode& node = *from;
  SimNode& target = *to;
  const SlotRanges own = node.membership().epochs().slots;
  // All of them, or those from one of the keys' slots on.
  SlotRanges slots = own;
  if (!random_.one_in(5)) {
    const SlotRange range = own.ranges()[random_.below(own.ranges().size())];
    const auto first = static_cast<uint16_t>(range.first + random_.below(range.count()));
    const auto last = static_cast<uint16_t>(first + random_.below(1u + range.last - first));
    slots = SlotRanges{{first, last}};
  }
  trace(node.name() + " moves slots " + slots.text() + " to " + target.name());
  ++figures_.moves;
  node.cluster().mover().start(slots, target.id());
  node.cluster().obey_membership();
  // What the target has by then it alone may have.
  if (random_.one_in(3)) in(10 + random_.below(120), [this, &node] { lose_power_of_shard(node); });
  if (random_.one_in(4)) lose_receiver(node, target.membership().shard(), network_.now() + 1000);
}

// The shard that slots are given to dies, most often before it is heard of that it has them, and its
// nodes are forgotten while they are away.
void Simulation::lose_receiver(SimNode& source, const NodeId& shard, TimeMs until) {
  if (!troubled_ || !source.running() || network_.now() >= until) return;
  if (source.membership().epochs().given_to != shard) {
    return in(1, [this, &source, shard, until] { lose_receiver(source, shard, until); });
  }
  const TimeMs away = 3 * settings_.node_timeout;
  for (auto& node : nodes_) {
    if (!node->up() || node->membership().shard() != shard) continue;
    trace("kill " + node->name() + ", whose shard has been given slots");
    node->kill();
    in(away + random_.below(away), [this, &source, &node = *node] { forget(source, node); });
    in(2 * away + random_.below(away), [this, &node = *node] { start_again(node); });
    in(3 * away + random_.below(away), [this] { meet_forgotten(); });
  }
}

// As redis-cli's reshard does with a slot that has no keys: all are told one by one whose it is, the
// target and the source first. It refuses to where nodes don't see each other. Some moves of the other
// kind begin in the midst of it.
void Simulation::set_slot() {
  SimNode* source = nullptr;
  SimNode* target = nullptr;
  if (took_over_ || !network_.is_whole() || !choose_primaries(&source, &target)) return;
  const OwnershipState& own = source->membership().epochs();
  const SlotRange range = own.slots.ranges()[random_.below(own.slots.ranges().size())];
  const auto slot = static_cast<uint16_t>(range.first + random_.below(range.count()));
  if (slots_of_clients().contains(slot) || own.given.contains(slot)) return;
  if (source->cluster().mover().leaving().contains(slot)) return;
  trace("slot " + std::to_string(slot) + " is set to be " + target->name() + "'s, was " +
        source->name() + "'s");
  if (!target->membership().set_slot_importing(slot, source->id(), target->now()).ok()) return;
  if (!source->membership().set_slot_migrating(slot, target->id(), source->now()).ok()) return;
  source->cluster().obey_membership();
  target->cluster().obey_membership();
  set_slots_.insert(slot);
  observer_.assigned(slot);
  std::vector<SimNode*> to = {target, source};
  for (auto& node : nodes_) {
    if (node.get() != source && node.get() != target) to.push_back(node.get());
  }
  if (random_.one_in(2)) in(random_.below(10), [this] { move_slots(); });
  tell_owner(slot, *target, std::move(to));
}

void Simulation::tell_owner(uint16_t slot, SimNode& owner, std::vector<SimNode*> to) {
  SimNode& node = *to.front();
  to.erase(to.begin());
  if (over() || !node.running() || node.membership().primary()) return;
  if (node.cluster().mover().leaving().contains(slot)) return;
  if (!node.membership().set_slot_owner(slot, owner.id(), node.now()).ok()) return;
  if (!node.cluster().commit_membership().ok()) return;
  // Replicas aren't told.
  std::erase_if(to,
                [](SimNode* other) { return other->running() && other->membership().primary(); });
  if (to.empty()) return;
  in(random_.below(8), [this, slot, &owner, to] { tell_owner(slot, owner, to); });
}

// Whom such a slot was given to may have lost its disk before anybody heard of it: fix.
void Simulation::assign_unowned() {
  for (const uint16_t slot : set_slots_) {
    const bool claimed = std::any_of(nodes_.begin(), nodes_.end(), [slot](const auto& node) {
      return node->running() && node->membership().epochs().slots.contains(slot);
    });
    for (auto& node : nodes_) {
      if (claimed || !node->running() || node->membership().primary()) continue;
      (void)node->membership().add_slots({{slot, slot}}, node->now());
      node->cluster().obey_membership();
      break;
    }
  }
}

}  // namespace syntropy::testing

// What goes wrong with the disks of a simulation.
#include <algorithm>
#include <utility>

#include "tests/simulation/simulation.h"

namespace syntropy::testing {

void Simulation::keep_copy() {
  if (!random_.one_in(4)) return;
  SimNode& node = any_node();
  if (!node.up()) return;
  copies_[node.index()] = {node.copy_disk(), node.log().position()};
}

// What the store has of the required writes, before something happens to it.
std::vector<Ledger::Number> Simulation::held_by(SimNode& node) {
  note_purges(node);  // what it has purged since the last look it will have no more
  return ledger_.held(node.engine());
}

// What no disk of a shard has any more, nobody can be asked for: leftovers elsewhere, of moves that were
// broken off, are no copies.
bool Simulation::has_last_copy(SimNode& node) {
  return std::none_of(nodes_.begin(), nodes_.end(), [&](const auto& other) {
    if (other.get() == &node || !other->running() || is_forgotten(*other)) return false;
    const Membership& membership = other->membership();
    if (membership.shard() != node.membership().shard()) return false;
    if (!membership.primary()) return !membership.epochs().slots.empty();
    return other->cluster().replication().primary.state ==
           ReplicationStatus::Link::State::kConnected;
  });
}

// The epoch of the node's newest claim that it, or another one that is up, knows.
uint64_t Simulation::claim_known_of(const NodeId& node) {
  uint64_t epoch = 0;
  for (const auto& other : nodes_) {
    if (!other->up()) continue;
    if (other->id() == node) epoch = std::max(epoch, other->membership().epochs().config_epoch);
    const std::optional<MemberView> member = other->membership().member(node);
    if (member) epoch = std::max(epoch, member->claim.epoch);
  }
  return epoch;
}

void Simulation::disk_changed(const SimNode& node) {
  observer_.disk_changed(node.id(), [this](const NodeId& id) { return claim_known_of(id); });
  // What most of all have forgotten, nobody can be held to.
  changed_disks_.insert(node.index());
  if (2 * changed_disks_.size() >= nodes_.size()) observer_.forget_service();
}

// The store refuses writes until it has recovered, as it tries once a second.
void Simulation::fail_disk() {
  SimNode& node = any_node();
  if (!node.up()) return;
  trace("the disk of " + node.name() + " fails");
  const Status error = Status::io_error("the disk fails");
  if (random_.one_in(2)) {
    node.engine().fail_next_sync(error);
  } else {
    node.engine().fail_next_write(error);
  }
  if (random_.one_in(2)) node.engine().fail_next_recover(error);
}

void Simulation::old_disk() {
  SimNode& node = any_node();
  OlderDisk copy = std::move(copies_[node.index()]);
  if (copy.disk == nullptr || !node.up() || has_last_copy(node)) return;
  trace(node.name() + " comes back with an older disk");
  const auto held = held_by(node);
  // Nobody can tell what it lacks of the log of the shard that it went to since.
  const bool other_shard = !node.log().position().common_offset(copy.position);
  node.kill();
  lost_at_[node.index()] = network_.now();
  node.replace_disk(std::move(copy.disk));
  may_have_lost_ = true;
  figures_.lost_with_disks += ledger_.lose_since(held, node.engine(), other_stores(node));
  ledger_.disk_changed(node.index(), node.engine());
  if (other_shard) ledger_.brought_back(node.engine());
  disk_changed(node);
  in(50 + random_.below(3 * settings_.node_timeout), [this, &node] { start_again(node); });
}

// Whether others know where it is: without its disk it doesn't know where they are.
bool Simulation::is_known(const SimNode& node) const {
  return std::any_of(nodes_.begin(), nodes_.end(), [&node](const auto& other) {
    if (other.get() == &node || !other->running()) return false;
    const std::optional<MemberView> seen = other->membership().member(node.id());
    return seen && seen->address.host == node.host();
  });
}

void Simulation::empty_disk() {
  SimNode& node = any_node();
  // Nobody remembers the slots of who is forgotten but its own disk.
  if (!node.up() || is_forgotten(node) || has_last_copy(node) || !is_known(node)) return;
  trace(node.name() + " comes back with an empty disk");
  const auto held = held_by(node);
  node.kill();
  lost_at_[node.index()] = network_.now();
  node.empty_disk();
  copies_[node.index()] = {};
  may_have_lost_ = true;
  figures_.lost_with_disks += ledger_.lose_since(held, node.engine(), other_stores(node));
  ledger_.disk_changed(node.index(), node.engine());
  disk_changed(node);
  in(50 + random_.below(3 * settings_.node_timeout), [this, &node] { start_again(node); });
}

void Simulation::lost_file() {
  SimNode& node = any_node();
  if (!node.up() || has_last_copy(node)) return;
  trace(node.name() + " is salvaged after the loss of a file");
  const auto held = held_by(node);
  const OlderDisk& copy = copies_[node.index()];
  const bool other_shard =
      copy.disk != nullptr && !node.log().position().common_offset(copy.position);
  node.kill();
  lost_at_[node.index()] = network_.now();
  const auto first = static_cast<uint16_t>(random_.below(kSlotCount));
  const auto last = static_cast<uint16_t>(first + random_.below(kSlotCount - first));
  node.engine().mend();
  const bool own_too = random_.one_in(2);
  node.lose_rows(first, last, copy.disk.get(), own_too);
  may_have_lost_ = true;
  figures_.lost_with_disks += ledger_.lose_since(held, node.engine(), other_stores(node));
  ledger_.disk_changed(node.index(), node.engine());
  // As with an older disk: it says that it is of the shard in which it was then.
  if (own_too && other_shard) ledger_.brought_back(node.engine());
  disk_changed(node);
  in(50 + random_.below(3 * settings_.node_timeout), [this, &node] { start_again(node); });
}

}  // namespace syntropy::testing

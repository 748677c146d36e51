#include "tests/simulation/disk_trouble.h"

#include <algorithm>
#include <utility>

namespace syntropy::testing {

void DiskTrouble::keep_copy() {
  if (!world_.random().one_in(4)) return;
  SimNode& node = world_.any_node();
  if (!node.up()) return;
  copies_[node.index()] = {node.copy_disk(), node.log().position()};
}

// What no disk of a shard has any more, nobody can be asked for: leftovers elsewhere, of moves that were
// broken off, are no copies.
bool DiskTrouble::has_last_copy(SimNode& node) {
  return std::ranges::none_of(world_.nodes(), [&](const auto& other) {
    if (other.get() == &node || !other->running() || world_.is_forgotten(*other)) return false;
    if (other->is_witness()) return false;
    const Membership& membership = other->membership();
    if (membership.shard() != node.membership().shard()) return false;
    if (!membership.primary()) return !membership.epochs().slots.empty();
    return other->cluster().replication().primary.state ==
           ReplicationStatus::Link::State::kConnected;
  });
}

// The epoch of the node's newest claim that it, or another one that is up, knows.
uint64_t DiskTrouble::claim_known_of(const NodeId& node) {
  uint64_t epoch = 0;
  for (const auto& other : world_.nodes()) {
    if (!other->up()) continue;
    if (other->id() == node) epoch = std::max(epoch, other->membership().epochs().config_epoch);
    const std::optional<MemberView> member = other->membership().member(node);
    if (member) epoch = std::max(epoch, member->claim.epoch);
  }
  return epoch;
}

void DiskTrouble::disk_changed(const SimNode& node) {
  world_.observer().disk_changed(node.id(),
                                 [this](const NodeId& id) { return claim_known_of(id); });
  // What most of all have forgotten, nobody can be held to.
  changed_disks_.insert(node.index());
  ++world_.past().changed_disks;
  if (2 * changed_disks_.size() >= world_.nodes().size()) world_.observer().forget_service();
}

// The store refuses writes until it has recovered, as it tries once a second.
void DiskTrouble::fail_disk() {
  SimNode& node = world_.any_node();
  if (!node.up()) return;
  world_.trace("the disk of " + node.name() + " fails");
  const Status error = Status::io_error("the disk fails");
  if (world_.random().one_in(2)) {
    node.disk().log().fail_next_sync(error);
  } else {
    node.disk().log().fail_next_append(error);
  }
  if (world_.random().one_in(2)) node.disk().log().fail_next_create(error);
  node.disk().maybe_fail_tables(error);
}

// Until the next time, or the end of its process.
void DiskTrouble::slow_disk() {
  SimNode& node = world_.any_node();
  if (!node.up()) return;
  const TimeMs delay = world_.random().one_in(3) ? 0 : world_.random().below(1500);
  world_.trace("a sync of " + node.name() + " takes " + std::to_string(delay) + " ms more");
  node.work().set_sync_delay(delay);
}

void DiskTrouble::old_disk() {
  SimNode& node = world_.any_node();
  OlderDisk copy = std::move(copies_[node.index()]);
  if (copy.disk == nullptr || !node.up() || has_last_copy(node)) return;
  world_.trace(node.name() + " comes back with an older disk");
  const auto held = world_.held_by(node);
  // Nobody can tell what it lacks of the log of the shard that it went to since.
  const bool other_shard = !node.log().position().common_offset(copy.position);
  node.kill();
  world_.past().lost_at[node.index()] = world_.now();
  node.replace_disk(std::move(copy.disk));
  world_.past().lost_unnoticed = true;
  world_.past().may_have_lost = true;
  world_.figures().lost_with_disks +=
      world_.ledger().lose_since(held, node.engine(), world_.other_stores(node));
  world_.ledger().disk_changed(node.index(), node.engine());
  if (other_shard) world_.ledger().brought_back(node.engine());
  disk_changed(node);
  world_.in(50 + world_.random().below(3 * world_.settings().node_timeout),
            [this, &node] { processes_.start_again(node); });
}

// Whether others know where it is: without its disk it doesn't know where they are.
bool DiskTrouble::is_known(const SimNode& node) const {
  return std::ranges::any_of(world_.nodes(), [&node](const auto& other) {
    if (other.get() == &node || !other->running()) return false;
    const std::optional<MemberView> seen = other->membership().member(node.id());
    return seen && seen->address.host == node.host();
  });
}

void DiskTrouble::empty_disk() {
  SimNode& node = world_.any_node();
  // Nobody remembers the slots of who is forgotten but its own disk.
  if (!node.up() || world_.is_forgotten(node) || has_last_copy(node) || !is_known(node)) return;
  world_.trace(node.name() + " comes back with an empty disk");
  const auto held = world_.held_by(node);
  node.kill();
  world_.past().lost_at[node.index()] = world_.now();
  node.empty_disk();
  copies_[node.index()] = {};
  world_.past().may_have_lost = true;
  world_.figures().lost_with_disks +=
      world_.ledger().lose_since(held, node.engine(), world_.other_stores(node));
  world_.ledger().disk_changed(node.index(), node.engine());
  disk_changed(node);
  world_.in(50 + world_.random().below(3 * world_.settings().node_timeout),
            [this, &node] { processes_.start_again(node); });
}

void DiskTrouble::lost_file() {
  SimNode& node = world_.any_node();
  if (!node.up() || has_last_copy(node)) return;
  world_.trace(node.name() + " is salvaged after the loss of a file");
  const auto held = world_.held_by(node);
  const OlderDisk& copy = copies_[node.index()];
  const bool other_shard =
      copy.disk != nullptr && !node.log().position().common_offset(copy.position);
  node.kill();
  world_.past().lost_at[node.index()] = world_.now();
  const auto first = static_cast<uint16_t>(world_.random().below(kSlotCount));
  const auto last = static_cast<uint16_t>(first + world_.random().below(kSlotCount - first));
  const bool own_too = world_.random().one_in(2);
  node.lose_rows(first, last, copy.disk.get(), own_too);
  world_.past().may_have_lost = true;
  world_.figures().lost_with_disks +=
      world_.ledger().lose_since(held, node.engine(), world_.other_stores(node));
  world_.ledger().disk_changed(node.index(), node.engine());
  // As with an older disk: it says that it is of the shard in which it was then.
  if (own_too && other_shard) world_.ledger().brought_back(node.engine());
  disk_changed(node);
  world_.in(50 + world_.random().below(3 * world_.settings().node_timeout),
            [this, &node] { processes_.start_again(node); });
}

}  // namespace syntropy::testing

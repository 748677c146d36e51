#include "tests/simulation/health_watch.h"

#include <utility>

#include "tests/simulation/world.h"

namespace syntropy::testing {

bool HealthWatch::is_sound(SimNode& node) const {
  return node.up() && !node.process().is_halted() && node.disk_hang() == DiskHang::kNone &&
         node.sync_delay_ms() <= kQuickSyncMs && !node.disk().log().is_full() &&
         node.engine().health().ok() && !world_.is_forgotten(node);
}

bool HealthWatch::is_connected(const SimNode& from, const SimNode& to) const {
  return world_.settings().messages.lost_per_mille == 0 &&
         world_.network().is_quick(from.host(), to.host());
}

bool HealthWatch::may_lack_address(const SimNode& from, const SimNode& to) const {
  const Past& past = world_.past();
  // A dial of its former address may be under way.
  if (to.has_moved() && world_.now() < to.began() + TransportLimits().handshake_ms) return true;
  if (world_.now() >= past.resolver_fails_until) return false;
  return to.has_moved() || has_node(past.lost_disk.since(0), from.index());
}

void HealthWatch::look() {
  const TimeMs now = world_.now();
  faults_.resize(world_.nodes().size());
  NodeBits primaries = 0;
  NodeBits full = 0;
  bool is_faultless = true;
  for (const auto& from : world_.nodes()) {
    const NodeBits own = bit_of(from->index());
    if (from->up() && !from->membership().primary()) primaries |= own;
    if (from->is_at_reserve()) full |= own;
    Faults& faults = faults_[from->index()];
    NodeBits present = is_sound(*from) ? 0 : own;
    for (const auto& to : world_.nodes()) {
      if (to == from) continue;
      if (!is_connected(*from, *to)) present |= bit_of(to->index());
      if (may_lack_address(*from, *to)) faults.unknown_addresses.note(bit_of(to->index()), now);
    }
    const NodeBits begun = present & ~std::exchange(faults.present, present);
    if (begun != 0) hit_primaries_.note((begun | own) & primaries_, now);
    faults.times.note(present, now);
    is_faultless = is_faultless && present == 0;
  }
  at_reserve_.note(full, now);
  filled_primaries_.note(full & ~std::exchange(full_, full) & primaries_, now);
  primaries_ = primaries;
  if (is_faultless) faultless_at_ = now;
}

std::vector<NodeBits> HealthWatch::sound_groups(TimeMs since) const {
  std::vector<NodeBits> faulty;  // by node
  for (const Faults& faults : faults_) faulty.push_back(faults.times.since(since));
  std::vector<NodeBits> groups = {0};
  for (size_t added = 0; added < faulty.size(); ++added) {
    if (has_node(faulty[added], added)) continue;
    NodeBits apart = faulty[added];
    for (size_t other = 0; other < added; ++other) {
      if (has_node(faulty[other], added)) apart |= bit_of(other);
    }
    for (size_t i = 0, before = groups.size(); i < before; ++i) {
      if ((groups[i] & apart) == 0) groups.push_back(groups[i] | bit_of(added));
    }
  }
  return groups;
}

std::vector<NodeBits> HealthWatch::unknown_addresses(TimeMs since) const {
  std::vector<NodeBits> unknown;
  for (const Faults& faults : faults_) unknown.push_back(faults.unknown_addresses.since(since));
  return unknown;
}

}  // namespace syntropy::testing

#include "tests/simulation/process_trouble.h"

#include <algorithm>
#include <functional>

namespace syntropy::testing {
namespace {

// A contact is a node that has written to this one, and whose record hasn't come yet.
bool knows_only_contacts(const MembershipState& state) {
  return std::ranges::all_of(state.others,
                             [](const MemberRecordPtr& other) { return other->entries.empty(); });
}

// A snapshot lasts for a few round trips, so a fault at a random moment would hardly ever meet one.
void hit_during_snapshot(World& world, SimNode& node, TimeMs began,
                         const std::function<void()>& hit) {
  constexpr TimeMs kPollMs = 10;
  constexpr uint64_t kOneInPolls = 24;
  if (!world.troubled() || world.over() || !node.up() || node.began() != began) return;
  if (node.is_installing() && world.random().one_in(kOneInPolls)) return hit();
  world.in(kPollMs, [&world, &node, began, hit] { hit_during_snapshot(world, node, began, hit); });
}

}  // namespace

void ProcessTrouble::start_again(SimNode& node) {
  if (node.up() || world_.over()) return;
  if (!node.can_start()) return start_in(100, node);
  // Who comes back finds one of the others where it was, and is found by all from there; unless it has
  // lost its disk, and hasn't heard of them again.
  const auto stored = StateStore(node.engine()).load();
  const bool knows = stored.ok() && *stored && !(*stored)->membership.others.empty();
  const bool found = std::ranges::count_if(world_.nodes(), [](const auto& other) {
                       return other->running() && other->with_majority();
                     }) > 1;
  const bool may_move = knows && world_.troubled() && found && world_.random().one_in(6);
  if (may_move && !knows_only_contacts((*stored)->membership)) node.change_address();
  world_.trace(node.name() + " starts at " + node.host());
  links_.reconnect(node);
  world_.observer().restarted(node);
  if (node.disk().engine().survey().lost_tail) world_.reach(RareState::kStartWithTornTail);
  if (node.is_installing()) world_.reach(RareState::kStartWhileInstalling);
  node.start();
  node.disk().options().on_damage = LogDamagePolicy::kRefuse;  // a salvage is for one start
  const bool cuts_power = std::ranges::contains(world_.mix().troubles, Trouble::kLosePower);
  if (!cuts_power && !std::ranges::contains(world_.mix().troubles, Trouble::kKill)) return;
  hit_during_snapshot(world_, node, node.began(), [this, &node, cuts_power] {
    constexpr TimeMs kMaxDowntimeMs = 300;
    cuts_power ? lose_power_of({&node}, kMaxDowntimeMs) : kill_for(node, kMaxDowntimeMs);
  });
}

void ProcessTrouble::start_in(TimeMs ms, SimNode& node) {
  world_.in(ms, [this, &node] { start_again(node); });
}

void ProcessTrouble::kill_for(SimNode& node, TimeMs max_ms) {
  world_.trace("kill " + node.name());
  node.kill();
  start_in(world_.downtime_ms(max_ms), node);
}

void ProcessTrouble::stop_after_hand_over(SimNode& node) {
  constexpr TimeMs kPollMs = 5;
  constexpr TimeMs kMaxLingerMs = 150;
  constexpr TimeMs kMaxExitMs = 50;
  if (!world_.troubled() || node.frontend() == nullptr) return;
  if (node.cluster().replication().failing_over)
    return node.process().in(kPollMs, [this, &node] { stop_after_hand_over(node); });
  node.process().in(world_.random().below(kMaxLingerMs), [this, &node] {
    world_.trace(node.name() + " shuts down");
    node.frontend()->begin_stop();
    // Not a job of the process, which ends in it.
    world_.in(world_.random().below(kMaxExitMs), [this, &node, began = node.began()] {
      if (!node.up() || node.began() != began) return;
      world_.renew_spell();
      kill_for(node, 2 * world_.settings().node_timeout);
    });
  });
}

void ProcessTrouble::restart_replica_and_kill_primary() {
  SimNode& node = world_.any_node();
  if (!node.up() || !node.membership().primary()) return;
  SimNode* const primary = world_.find(node.membership().primary());
  if (world_.random().one_in(2)) {
    world_.trace("kill " + node.name());
    node.kill();
    start_in(1 + world_.random().below(100), node);
  }
  if (primary == nullptr || world_.random().one_in(2)) return;
  world_.in(world_.random().below(2000), [this, primary] {
    if (!world_.troubled() || world_.over() || !primary->up()) return;
    world_.renew_spell();
    kill_for(*primary, 4 * world_.settings().node_timeout);
  });
}

void ProcessTrouble::kill() {
  SimNode& node = world_.any_node();
  if (node.up()) kill_for(node, 4 * world_.settings().node_timeout);
}

void ProcessTrouble::lose_power() {
  SimNode& node = world_.any_node();
  if (node.up()) lose_power_of({&node}, 4 * world_.settings().node_timeout);
}

void ProcessTrouble::lose_all_power() {
  if (!world_.random().one_in(2)) return;
  std::vector<SimNode*> all;
  for (auto& node : world_.nodes()) all.push_back(node.get());
  lose_power_of(all, 2 * world_.settings().node_timeout);
}

// Of a primary and its replicas, if it is still one.
void ProcessTrouble::lose_power_of_shard(SimNode& primary) {
  if (!world_.troubled() || !primary.up() || primary.membership().primary()) return;
  std::vector<SimNode*> shard{&primary};
  for (auto& node : world_.nodes()) {
    if (node->up() && node->membership().primary() == primary.id()) shard.push_back(node.get());
  }
  lose_power_of(shard, 2 * world_.settings().node_timeout);
}

// At one moment. Nobody hears from them, not even that their connections are gone.
void ProcessTrouble::lose_power_of(const std::vector<SimNode*>& nodes, TimeMs most_ms) {
  for (SimNode* const node : nodes) {
    world_.trace("power cut of " + node->name());
    world_.past().lost_power.note(bit_of(node->index()), world_.now());
    links_.go_dark(*node);
    if (node->up()) node->lose_power();
    if (node->disk().engine().survey().damaged_tail) world_.shards().tear_log(*node);
    start_in(world_.downtime_ms(most_ms), *node);
  }
}

void ProcessTrouble::stop_process() {
  SimNode& node = world_.any_node();
  if (!node.running()) return;
  world_.trace(node.name() + " is stopped");
  node.stop();
  world_.in(world_.downtime_ms(4 * world_.settings().node_timeout), [this, &node] {
    if (!node.up()) return;
    world_.trace(node.name() + " goes on");
    node.resume();
  });
}

// A primary that clients can reach, and no other node can: what it still writes it alone has. It is
// replaced, and comes back.
void ProcessTrouble::die_unheard() {
  std::vector<SimNode*> primaries;
  for (auto& node : world_.nodes()) {
    if (node->running() && !node->membership().primary()) primaries.push_back(node.get());
  }
  if (primaries.empty()) return;
  SimNode& node = *primaries[world_.deletions_random().below(primaries.size())];
  world_.trace(node.name() + " is heard by nobody, and will die");
  for (auto& other : world_.nodes()) {
    if (other.get() != &node) links_.cut(node, *other);
  }
  const TimeMs timeout = world_.settings().node_timeout;
  world_.in(20 + world_.deletions_random().below(timeout), [this, &node] {
    if (world_.over() || !world_.troubled() || !node.up()) return;
    if (world_.deletions_random().one_in(2)) {
      world_.trace("kill " + node.name());
      node.kill();
    }
  });
  world_.in(2 * timeout + world_.deletions_random().below(4 * timeout), [this, &node] {
    if (world_.over() || !world_.troubled()) return;
    world_.trace(node.name() + " is heard again");
    for (auto& other : world_.nodes()) links_.heal(node, *other);
    start_again(node);
  });
}

}  // namespace syntropy::testing

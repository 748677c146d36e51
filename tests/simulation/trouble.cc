// What goes wrong in a simulation.
#include <algorithm>
#include <utility>

#include "tests/simulation/simulation.h"

namespace syntropy::testing {
namespace {

constexpr int64_t kHourMs = 3'600'000;

}  // namespace

// Each run has some of the kinds, so that they are met alone as well as mixed.
void Simulation::choose_troubles() {
  const std::vector<Trouble> all = {
      &Simulation::kill,       &Simulation::lose_power,   &Simulation::lose_all_power,
      &Simulation::old_disk,   &Simulation::empty_disk,   &Simulation::stop_process,
      &Simulation::partition,  &Simulation::isolate,      &Simulation::one_way,
      &Simulation::bridge,     &Simulation::slow_links,   &Simulation::message_trouble,
      &Simulation::set_clocks, &Simulation::fail_over,    &Simulation::forget_and_meet,
      &Simulation::move_slots, &Simulation::glitch_clock,
  };
  while (troubles_.empty()) {
    const uint64_t share = 1 + random_.below(4);
    for (const Trouble kind : all) {
      if (random_.below(4) < share) troubles_.push_back(kind);
    }
  }
  if (options_.moves || options_.seed % 5 == 0) {
    troubles_.resize(std::min<size_t>(troubles_.size(), 3));
    troubles_.insert(troubles_.end(), 4, &Simulation::move_slots);
  }
  if (options_.disks || options_.seed % 5 == 1) {
    troubles_.insert(troubles_.end(), 2, &Simulation::fail_disk);
  }
  // Of a quarter of the runs, which doesn't depend on what else they have.
  if (options_.seed % 4 == 0) troubles_.push_back(&Simulation::lost_file);
  if (options_.seed % 4 == 1) troubles_.push_back(&Simulation::die_unheard);
  if (options_.seed % 4 == 2) troubles_.push_back(&Simulation::set_slot);
  flushes_ = options_.seed % 4 == 3;
  if (flushes_) std::erase(troubles_, &Simulation::move_slots);
  troubles_.push_back(&Simulation::heal_network);
  for (auto& node : nodes_) {
    node->clock().set_ahead_ms(static_cast<int64_t>(random_.below(400)) - 200);
    const LogPosition position = node->log().position();
    if (node->log().writer()) skewed_at_[position.lineage()] = position.offset;
  }
}

void Simulation::trouble() {
  if (!troubled_ || over()) return;
  in(100 + random_.below(3 * settings_.node_timeout), [this] { trouble(); });
  keep_copy();
  ++figures_.events;
  (this->*troubles_[random_.below(troubles_.size())])();
}

void Simulation::end_trouble() {
  trace("trouble ends");
  troubled_ = false;
  settings_.messages = {};
  network_.clear_links();
  for (auto& node : nodes_) {
    node->clock().jump_to_ms(0);
    if (node->up()) node->resume();
    node->engine().mend();
    start_again(*node);
  }
  heal_network();
  for (TimeMs ms = 0; ms < 10'000; ms += 1000) in(ms, [this] { meet_forgotten(); });
  for (TimeMs ms = 5000; ms < 15'000; ms += 1000) in(ms, [this] { employ_forgotten(); });
  in(5000, [this] { assign_unowned(); });
}

void Simulation::start_again(SimNode& node) {
  if (node.up() || over()) return;
  // Who comes back finds one of the others where it was, and is found by all from there; unless it has
  // lost its disk, and hasn't heard of them again.
  const auto stored = StateStore(node.engine()).load();
  const bool knows = stored.ok() && *stored && !(*stored)->membership.others.empty();
  const bool found = std::count_if(nodes_.begin(), nodes_.end(), [](const auto& other) {
                       return other->running() && other->with_majority();
                     }) > 1;
  if (knows && troubled_ && found && random_.one_in(6)) node.change_address();
  trace(node.name() + " starts at " + node.host());
  if (dark_.erase(node.index()) != 0) {
    for (auto& other : nodes_) {
      network_.heal(node.host(), other->host());
      network_.heal(other->host(), node.host());
    }
  }
  observer_.restarted(node);
  node.engine().mend();
  node.start();
}

void Simulation::kill() {
  SimNode& node = any_node();
  if (!node.up()) return;
  trace("kill " + node.name());
  node.kill();
  in(50 + random_.below(4 * settings_.node_timeout), [this, &node] { start_again(node); });
}

// Nobody hears from it, not even that its connections are gone.
void Simulation::power_off(SimNode& node) {
  dark_.insert(node.index());
  lost_at_[node.index()] = network_.now();
  for (auto& other : nodes_) {
    if (other.get() != &node) cut_both(node, *other);
  }
  if (node.up()) node.lose_power();
}

void Simulation::lose_power() {
  SimNode& node = any_node();
  if (node.up()) lose_power_of({&node}, 4 * settings_.node_timeout);
}

void Simulation::lose_all_power() {
  if (!random_.one_in(2)) return;
  std::vector<SimNode*> all;
  for (auto& node : nodes_) all.push_back(node.get());
  lose_power_of(all, 2 * settings_.node_timeout);
}

// Of a primary and its replicas, if it is still one.
void Simulation::lose_power_of_shard(SimNode& primary) {
  if (!troubled_ || !primary.up() || primary.membership().primary()) return;
  std::vector<SimNode*> shard{&primary};
  for (auto& node : nodes_) {
    if (node->up() && node->membership().primary() == primary.id()) shard.push_back(node.get());
  }
  lose_power_of(shard, 2 * settings_.node_timeout);
}

// At one moment.
void Simulation::lose_power_of(const std::vector<SimNode*>& nodes, TimeMs most_ms) {
  std::vector<std::vector<Ledger::Number>> held;
  for (SimNode* const node : nodes) {
    trace("power cut of " + node->name());
    held.push_back(held_by(*node));
  }
  for (SimNode* const node : nodes) power_off(*node);
  size_t lost = 0;
  for (size_t i = 0; i < nodes.size(); ++i) {
    SimNode& node = *nodes[i];
    may_have_lost_ |= settings_.sync != SyncPolicy::kAlways;
    lost += ledger_.lose_since(held[i], node.engine(), other_stores(node));
    ledger_.disk_changed(node.index(), node.engine());
    in(50 + random_.below(most_ms), [this, &node] { start_again(node); });
  }
  figures_.lost_with_disks += lost;
  if (lost != 0 && settings_.sync == SyncPolicy::kAlways) {
    fail("a power cut lost what was acknowledged as synced");
  }
}

void Simulation::stop_process() {
  SimNode& node = any_node();
  if (!node.running()) return;
  trace(node.name() + " is stopped");
  node.stop();
  in(50 + random_.below(4 * settings_.node_timeout), [this, &node] {
    if (!node.up()) return;
    trace(node.name() + " goes on");
    node.resume();
  });
}

void Simulation::set_clocks() {
  constexpr int64_t kAhead[] = {0, 100, -100, 3000, -3000, 50'000, kHourMs, -kHourMs};
  SimNode& node = any_node();
  if (stands_still(node)) return;
  const int64_t ahead = kAhead[random_.below(std::size(kAhead))];
  trace("the clock of " + node.name() + " is " + std::to_string(ahead) + " ms ahead");
  node.clock().jump_to_ms(ahead);
}

void Simulation::fail_over() {
  SimNode& node = any_node();
  if (!node.running() || !node.membership().primary()) return;
  FailoverMode mode = FailoverMode::kDefault;
  if (random_.one_in(4)) mode = random_.one_in(2) ? FailoverMode::kForce : FailoverMode::kTakeover;
  // It may not know of a slot that its primary was just given, and would leave it there: two
  // primaries of one shard, of which neither hands anything over.
  if (mode == FailoverMode::kTakeover && !set_slots_.empty()) return;
  const Status begun = node.membership().fail_over(mode, node.now());
  if (!begun.ok()) return;
  trace("failover to " + node.name() + ", mode " + std::to_string(static_cast<int>(mode)));
  if (mode != FailoverMode::kDefault) forced_ = true;
  if (mode == FailoverMode::kTakeover) took_over_ = true;
  node.cluster().obey_membership();
}

void Simulation::forget_and_meet() {
  SimNode& node = any_node();
  SimNode& other = any_node();
  if (!node.running() || !other.running() || !other.membership().primary()) return;
  if (!forget(node, other)) return;
  in(random_.below(3 * settings_.node_timeout), [this] { meet_forgotten(); });
}

bool Simulation::forget(SimNode& node, SimNode& other) {
  if (!node.running()) return false;
  // A move that waits for it would go on, and what it alone has would come too late.
  for (const auto& mover : nodes_) {
    if (!mover->up()) continue;
    const SlotRanges& given = mover->membership().epochs().given;
    if (!given.contains(mover->cluster().mover().leaving())) return false;
  }
  if (!node.membership().forget(other.id(), node.now()).ok()) return false;
  trace(node.name() + " forgets " + other.name());
  node.cluster().obey_membership();
  forgotten_.insert(other.index());
  may_have_lost_ = true;
  figures_.lost_with_disks += ledger_.give_up(held_by(other), other_stores(other));
  observer_.left(other);
  return true;
}

// Until it is a member everywhere, for what is told may be lost.
void Simulation::meet_forgotten() {
  for (const size_t index : forgotten_) {
    SimNode& other = *nodes_[index];
    SimNode& node = any_node();
    if (&node == &other || !node.running() || !other.running()) continue;
    (void)node.membership().meet(other.host(), SimNode::kBusPort, node.now());
    node.cluster().obey_membership();
  }
}

// Nobody remembers what a node was that was forgotten and has lost its disk.
void Simulation::employ_forgotten() {
  for (const size_t index : forgotten_) {
    SimNode& node = *nodes_[index];
    if (!node.running()) continue;
    Membership& membership = node.membership();
    const std::vector<NodeId> owners = membership.slots().owners();
    if (membership.primary() || owners.empty() || membership.slots().owns_slots(node.id()))
      continue;
    (void)membership.replicate(owners.front(), node.now());
    node.cluster().obey_membership();
  }
}

}  // namespace syntropy::testing

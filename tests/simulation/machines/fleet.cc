#include "tests/simulation/machines/fleet.h"

#include <algorithm>

namespace syntropy::testing {

Fleet::Fleet(World& world) : world_(world) {
  SeededRandom& random = world_.random();
  zones_ =
      random.one_in(3) ? std::vector<std::string>{"a", "b", "c"} : std::vector<std::string>{""};
  shards_ = random.one_in(12) ? 2 : 1;
  lost_after_ms_ = (3 + random.below(4)) * world_.settings().node_timeout;
  for (uint8_t kind = 0; kind <= static_cast<uint8_t>(Fault::kOldOrder); ++kind) {
    if (random.one_in(2)) faults_.push_back(static_cast<Fault>(kind));
  }
  fault_pause_ms_ = (2 + random.below(8)) * world_.settings().node_timeout;
  world_.settings().declare({.shards = 1, .replicas = 2}, kMachineCopies);
}

SimMachine& Fleet::add_machine() {
  const auto added = [this](SimMachine& machine, SimNode&) {
    for (const auto& other : machines_) {
      apply_cut(machine, *other);
      apply_cut(*other, machine);
    }
  };
  machines_.push_back(std::make_unique<SimMachine>(
      world_, SimMachine::Options{"machine " + std::to_string(machines_.size()),
                                  zones_[machines_.size() % zones_.size()], shards_, lost_after_ms_,
                                  added}));
  // The operator keeps the seeds among the machines that are there.
  if (machines_.size() > kMachineCopies) {
    std::vector<Seed>& seeds = world_.settings().formation.seeds;
    seeds.clear();
    for (SimMachine* const seed : staying_)
      seeds.push_back({seed->front().announced_host(), SimNode::kPort, SimNode::kBusPort});
    for (SimMachine* const machine : staying_) machine->front().configure();
  }
  staying_.push_back(machines_.back().get());
  return *machines_.back();
}

SimMachine& Fleet::any_machine() {
  const size_t index = world_.random().below(staying_.size() + leaving_.size());
  return index < staying_.size() ? *staying_[index] : *leaving_[index - staying_.size()];
}

bool Fleet::is_wanted(const SimMachine& machine) const {
  return std::ranges::count(staying_, &machine) + std::ranges::count(leaving_, &machine) != 0;
}

void Fleet::found() {
  for (size_t i = 0; i < kMachineCopies; ++i)
    restart_in(world_.random().below(1000), add_machine());
}

void Fleet::restart_in(TimeMs ms, SimMachine& machine) {
  world_.in(ms, [this, &machine] {
    if (!is_wanted(machine) || &machine == away_) return;
    machine.start();
    if (!machine.is_on()) restart_in(100, machine);
  });
}

// --- the operator --------------------------------------------------------------------------------

void Fleet::begin_changes() { change(); }

void Fleet::change() {
  constexpr size_t kMaxMachines = 5;
  if (!world_.troubled()) return;
  world_.in(world_.random().below(16 * world_.settings().node_timeout), [this] { change(); });
  // Until then the seeds must stay as they are, and all of them must answer.
  is_formed_ = is_formed_ || std::ranges::any_of(world_.nodes(), [](const auto& node) {
                 return node->up() &&
                        node->membership().group().state().config.members.size() >= kMachineCopies;
               });
  if (!is_formed_) return;
  const uint64_t kind = world_.random().below(6);
  const size_t count = staying_.size() - (away_ != nullptr && !is_lost_ ? 1 : 0);
  if (count <= kMachineCopies ? kind != 0 : kind == 0 && count < kMaxMachines) {
    add_machine().start();
  } else if (kind <= 3) {
    if (may_lose_one()) take_away(/*is_for_good=*/kind != 1);
  } else if (SimMachine& machine = *staying_[world_.random().below(staying_.size())];
             count > kMachineCopies && machine.front().running()) {
    remove(machine);
    std::erase(staying_, &machine);
    leaving_.push_back(&machine);
  }
}

void Fleet::remove(SimMachine& machine) {
  world_.trace(machine.name() + " is told to leave");
  SimNode& front = machine.front();
  (void)set_machine_leaving(front.membership(), front.id(), /*is_leaving=*/true, front.now());
  front.cluster().obey_membership();
}

bool Fleet::may_lose_one() const {
  // A member that has lost power may find its log torn, and doesn't vote until it has caught up.
  const bool may_recover = !std::ranges::all_of(machines_, [this](const auto& machine) {
    return !is_wanted(*machine) ||
           std::ranges::all_of(machine->processes(), &SimNode::with_majority);
  });
  return away_ == nullptr && !may_recover &&
         std::ranges::all_of(world_.nodes(), [](const auto& node) {
           if (!node->up()) return true;
           if (node->membership().group().state().recovering && node->membership().primary())
             return false;
           if (node->membership().epochs().slots.empty()) return true;
           return node->membership().group().state().config.members.size() >= kMachineCopies;
         });
}

void Fleet::take_away(bool is_for_good) {
  away_ = staying_[world_.random().below(staying_.size())];
  is_lost_ = is_for_good;
  world_.trace(away_->name() + (is_for_good ? " is lost" : " stays away"));
  away_->kill();
  if (is_for_good) {
    std::erase(staying_, away_);
    return;
  }
  world_.in(lost_after_ms_ + world_.random().below(4 * lost_after_ms_), [this, &machine = *away_] {
    if (away_ == &machine && !is_lost_) away_ = nullptr;
    restart_in(0, machine);
  });
}

bool Fleet::is_known(const NodeId& id) const {
  return std::ranges::any_of(staying_, [&id](SimMachine* machine) {
    return machine->is_on() && machine->front().membership().members().find(id) != nullptr;
  });
}

void Fleet::look() {
  constexpr size_t kKeptOrders = 8;
  const bool are_all_on = std::ranges::all_of(staying_, &SimMachine::is_on);
  for (SimMachine* const machine : staying_) {
    const PlacementStep order =
        machine->is_on() ? machine->front().membership().machine()->front->order : PlacementStep();
    if (order && std::ranges::count(orders_, order) == 0) orders_.push_back(order);
    if (orders_.size() > kKeptOrders) orders_.pop_front();
  }
  std::erase_if(leaving_, [&](SimMachine* machine) {
    // The command has failed if the front could not store it.
    if (SimNode& front = machine->front();
        front.running() && front.membership().machine()->front->leaving.empty())
      remove(*machine);
    if (!are_all_on || !machine->is_on() || !machine->nodes().empty() ||
        is_known(machine->front().membership().self()))
      return false;
    world_.trace(machine->name() + " has left, and is switched off");
    machine->kill();
    return true;
  });
  if (away_ != nullptr && is_lost_ && are_all_on && !is_known(away_->front().id())) away_ = nullptr;
}

// --- faults --------------------------------------------------------------------------------------

void Fleet::begin_faults() {
  if (!faults_.empty()) world_.in(world_.random().below(fault_pause_ms_), [this] { strike(); });
}

void Fleet::strike() {
  if (!world_.troubled()) return;
  begin_faults();
  ++world_.figures().events;
  cause(faults_[world_.random().below(faults_.size())],
        50 + world_.random().below(4 * world_.settings().node_timeout));
}

void Fleet::cause(Fault fault, TimeMs span_ms) {
  SimMachine& machine = any_machine();
  const std::vector<SimNode*> processes = machine.processes();
  SimNode& process = *processes[world_.random().below(processes.size())];
  world_.trace("fault " + std::to_string(static_cast<int>(fault)) + " for " +
               std::to_string(span_ms) + " ms at " + machine.name() + ", " + process.name());
  const bool loses_power = fault == Fault::kLosePower || fault == Fault::kLoseAllPower;
  if (loses_power && away_ != nullptr && is_lost_) return;  // see may_lose_one()
  switch (fault) {
    case Fault::kKillNode:
      if (&process != &machine.front()) return process.kill();
      [[fallthrough]];
    case Fault::kKillMachine:
      machine.kill();
      return restart_in(span_ms, machine);
    case Fault::kStopMachine:
      machine.stop_in_order();
      return restart_in(1000 + span_ms, machine);
    case Fault::kLosePower:
      isolate(machine, span_ms);
      machine.lose_power();
      return restart_in(span_ms, machine);
    case Fault::kLoseAllPower:
      for (const auto& one : machines_) {
        one->lose_power();
        restart_in(world_.random().below(span_ms), *one);
      }
      return;
    case Fault::kHaltProcess:
      if (!process.running()) return;
      process.stop();
      return world_.in(span_ms, [&process] { process.up() ? process.resume() : void(); });
    case Fault::kIsolate:
      return isolate(machine, span_ms);
    case Fault::kPartition:
      for (SimMachine* const side : {&machine, &any_machine()}) {
        for (const auto& other : machines_) {
          if (other.get() != &machine && other.get() != side) cut(*side, *other, span_ms);
          if (other.get() != &machine && other.get() != side) cut(*other, *side, span_ms);
        }
      }
      return;
    case Fault::kCutLink:
      return cut(machine, any_machine(), span_ms);
    case Fault::kHangDisk:
      machine.hang_disk(world_.random().one_in(2) ? DiskHang::kSyncs : DiskHang::kWrites);
      return world_.in(span_ms, [&machine] { machine.hang_disk(DiskHang::kNone); });
    case Fault::kSecondPlanner:
      return machine.usurp(span_ms, std::nullopt);
    case Fault::kOldOrder:
      if (!orders_.empty()) machine.usurp(span_ms, orders_[world_.random().below(orders_.size())]);
  }
}

void Fleet::isolate(SimMachine& machine, TimeMs span_ms) {
  for (const auto& other : machines_) {
    cut(machine, *other, span_ms);
    cut(*other, machine, span_ms);
  }
}

void Fleet::cut(SimMachine& from, SimMachine& to, TimeMs span_ms) {
  if (&from == &to) return;
  const auto entry = cuts_.emplace(&from, &to);
  apply_cut(from, to);
  world_.in(span_ms, [this, entry, &from, &to] {
    cuts_.erase(entry);
    apply_cut(from, to);
  });
}

void Fleet::apply_cut(const SimMachine& from, const SimMachine& to) {
  const bool is_cut = cuts_.contains({&from, &to});
  for (const SimNode* const a : from.processes()) {
    for (const SimNode* const b : to.processes()) {
      is_cut ? world_.network().cut(a->host(), b->host())
             : world_.network().heal(a->host(), b->host());
    }
  }
}

void Fleet::repair() {
  if (away_ != nullptr && !is_lost_) restart_in(0, *std::exchange(away_, nullptr));
  while (staying_.size() < kMachineCopies) add_machine().start();
}

}  // namespace syntropy::testing

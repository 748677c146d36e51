#include "membership/machines/planner.h"

#include <algorithm>
#include <functional>
#include <set>
#include <tuple>
#include <utility>

#include "storage/base/slot.h"

namespace syntropy {
namespace {

class Planner {
 public:
  explicit Planner(const MachineLayout& layout);

  PlacementPlan plan();

 private:
  using Kind = PlacementStep::Kind;
  using Obstacle = PlacementPlan::Obstacle;
  using State = MachineLayout::State;
  using Node = MachineLayout::Node;
  using Shard = MachineLayout::Shard;
  using Machines = std::vector<size_t>;  // indexes, each once

  // The rules, in their order.
  PlacementStep drain_extra_shard();
  PlacementStep add_missing_copy();
  PlacementStep drop_extra_copy();
  PlacementStep tend_empty_shard();
  PlacementStep dismiss_machine();
  PlacementStep await_work();
  PlacementStep open_shard();
  PlacementStep even_slots();
  PlacementStep even_members();
  PlacementStep even_primaries();
  PlacementStep dismiss_spare();

  bool stays(const Node& node) const;
  Machines machines_of(const Shard& shard, const std::function<bool(const Node&)>& test) const;
  Machines staying(const Shard& shard) const;
  size_t count_zones(const Machines& machines) const;
  bool has_room(size_t machine, uint64_t bytes) const;
  const Shard* spare_on(size_t machine) const;
  bool can_host(size_t machine, uint64_t bytes);
  std::optional<size_t> best_host(const Machines& taken, uint64_t bytes);
  const Node* find_heir(const Shard& shard) const;
  bool may_drop(const Shard& shard, const Node& member) const;
  bool is_orphaned(const Shard& shard) const;

  PlacementStep on_node(Kind kind, const Shard& shard, const Node& node) const;
  PlacementStep add(const Shard& shard, size_t machine) const;
  PlacementStep move(const Shard& from, const Shard& to, uint32_t count);

  const MachineLayout& layout_;
  const std::vector<size_t> members_;    // by machine
  const std::vector<size_t> primaries_;  // by machine
  Machines up_;                          // those that stay
  std::vector<size_t> zones_;            // by machine; equal for equal zones
  size_t wanted_shards_ = 0;
  bool is_calm_ = true;  // each shard has a primary, and no silent member
  Obstacle obstacle_ = Obstacle::kNone;
};

bool holds_slots(const MachineLayout::Shard& shard) {
  return !shard.slots.empty() || std::ranges::any_of(shard.members, [](const auto& member) {
    return !member.silent_since && member.fact.holds_slots;
  });
}

uint64_t bytes_of(const MachineLayout::Shard& shard) { return shard.primary().fact.store_bytes; }

Planner::Planner(const MachineLayout& layout)
    : layout_(layout), members_(layout.count_members()), primaries_(layout.count_primaries()) {
  for (size_t i = 0; i < layout.machines.size(); ++i) {
    const MachineLayout::Machine& machine = layout.machines[i];
    if (machine.state == State::kUp && !machine.is_leaving) up_.push_back(i);
    const auto first =
        std::ranges::find(layout.machines, machine.zone, &MachineLayout::Machine::zone);
    zones_.push_back(static_cast<size_t>(first - layout.machines.begin()));
  }
  // With fewer slots in a shard, a difference of one slot would matter.
  constexpr size_t kMaxShards = kSlotCount / 4;
  wanted_shards_ =
      std::min(kMaxShards, std::max(up_.size(), kMachineCopies) * layout.shards_per_machine);
  for (const Shard& shard : layout.shards) {
    const auto is_up = [](const Node& member) { return member.state == State::kUp; };
    is_calm_ = is_calm_ && shard.has_primary && std::ranges::all_of(shard.members, is_up);
  }
}

PlacementPlan Planner::plan() {
  if (!layout_.unmanaged.empty()) return {{}, Obstacle::kUnmanaged};
  if (layout_.paused_by) return {{}, Obstacle::kPaused};
  if (!layout_.has_all_slots) return {{}, Obstacle::kUnownedSlots};
  PlacementStep step;
  for (const auto rule :
       {&Planner::drain_extra_shard, &Planner::add_missing_copy, &Planner::drop_extra_copy,
        &Planner::tend_empty_shard, &Planner::dismiss_machine, &Planner::await_work}) {
    if (!step) step = (this->*rule)();
  }
  if (!step && !is_calm_ && obstacle_ == Obstacle::kNone) obstacle_ = Obstacle::kSilentMember;
  if (!step && (!is_calm_ || obstacle_ == Obstacle::kTooFewMachines)) return {{}, obstacle_};
  for (const auto rule : {&Planner::open_shard, &Planner::even_slots, &Planner::even_members,
                          &Planner::even_primaries, &Planner::dismiss_spare}) {
    if (!step) step = (this->*rule)();
  }
  if (!step) return {{}, obstacle_};
  if (step.kind != Kind::kLead && step.kind != Kind::kMove) return {step};
  // The archive goes on without a gap only at a node that keeps its commits for the archiver.
  const Node& from = layout_.find_shard(step.shard)->primary();
  const Node& to = step.kind == Kind::kLead ? *layout_.find_node(step.node)
                                            : layout_.find_shard(step.to_shard)->primary();
  const bool leaves_gap = from.fact.is_archived && !to.fact.is_archived && !from.fact.moving_to;
  return {step, leaves_gap ? Obstacle::kArchiver : Obstacle::kNone};
}

// --- questions -----------------------------------------------------------------------------------

bool Planner::stays(const Node& node) const {
  return node.state != State::kLost && !layout_.machines[node.machine].is_leaving;
}

Planner::Machines Planner::machines_of(const Shard& shard,
                                       const std::function<bool(const Node&)>& test) const {
  Machines found;
  for (const Node& member : shard.members) {
    if (test(member) && std::ranges::count(found, member.machine) == 0)
      found.push_back(member.machine);
  }
  return found;
}

Planner::Machines Planner::staying(const Shard& shard) const {
  return machines_of(shard, [this](const Node& member) { return stays(member); });
}

size_t Planner::count_zones(const Machines& machines) const {
  size_t count = 0;
  for (auto at = machines.begin(); at != machines.end(); ++at) {
    const auto is_in_zone = [&](size_t other) { return zones_[other] == zones_[*at]; };
    count += std::none_of(machines.begin(), at, is_in_zone) ? 1 : 0;
  }
  return count;
}

bool Planner::has_room(size_t machine, uint64_t bytes) const {
  const MachineLayout::Machine& host = layout_.machines[machine];
  return host.disk_bytes == 0 || host.used_bytes + bytes <= host.disk_bytes / 100 * kMaxDiskPercent;
}

const Planner::Shard* Planner::spare_on(size_t machine) const {
  const auto spare = std::ranges::find_if(layout_.spares, [machine](const Shard& shard) {
    return shard.primary().machine == machine && shard.primary().state == State::kUp;
  });
  return spare != layout_.spares.end() ? &*spare : nullptr;
}

bool Planner::can_host(size_t machine, uint64_t bytes) {
  const bool has_port = layout_.machines[machine].has_free_port || spare_on(machine) != nullptr;
  if (has_port && has_room(machine, bytes)) return true;
  obstacle_ = Obstacle::kNoRoom;
  return false;
}

// For one more member of a shard that has `bytes`, and members on `taken`.
std::optional<size_t> Planner::best_host(const Machines& taken, uint64_t bytes) {
  const Obstacle before = std::exchange(obstacle_, Obstacle::kTooFewMachines);
  const auto rank = [&](size_t machine) {
    const auto is_in_zone = [&](size_t other) { return zones_[other] == zones_[machine]; };
    return std::pair(std::ranges::any_of(taken, is_in_zone), members_[machine]);
  };
  std::optional<size_t> best;
  for (const size_t machine : up_) {
    if (std::ranges::count(taken, machine) != 0 || !can_host(machine, bytes)) continue;
    if (!best || rank(machine) < rank(*best)) best = machine;
  }
  if (best) obstacle_ = before;
  return best;
}

// The replica that should take over. Null: none can.
const Planner::Node* Planner::find_heir(const Shard& shard) const {
  const Node* heir = nullptr;
  for (const Node& member : shard.members) {
    if (&member == &shard.primary() || shard.slots.empty() || !stays(member) ||
        member.state != State::kUp || !member.is_complete() || !member.may_lead)
      continue;
    if (heir == nullptr || primaries_[member.machine] < primaries_[heir->machine]) heir = &member;
  }
  return heir;
}

bool Planner::may_drop(const Shard& shard, const Node& member) const {
  // The lost member may be what keeps the new one from counting. The primary knows whether it is.
  const bool may_block = member.silent_since && !stays(member) && !shard.primary().fact.counts;
  const auto remains = [&](const Node& other) {
    return &other != &member && stays(other) &&
           (may_block ? !other.silent_since : other.is_complete());
  };
  if (machines_of(shard, remains).size() < kMachineCopies) return false;
  if (&member == &shard.primary() && find_heir(shard) == nullptr) return false;
  // A silent member may be the one that should stay, so the choice waits for it.
  return !stays(member) || std::ranges::all_of(shard.members, &Node::is_complete);
}

// A shard without slots elects no primary. It may have got slots just before its primary was lost. Then
// one of the other members knows that, or the shard that gave them still waits.
bool Planner::is_orphaned(const Shard& shard) const {
  const auto is_undecided = [](const Node& member) { return member.state == State::kSilent; };
  const auto gives_to_it = [&shard](const Shard& other) {
    return other.primary().fact.moving_to == shard.id;
  };
  const auto lost = std::ranges::count(shard.members, State::kLost, &Node::state);
  return !shard.has_primary && std::ranges::none_of(shard.members, is_undecided) &&
         (lost <= 1 || std::ranges::none_of(layout_.shards, gives_to_it));
}

// --- steps ---------------------------------------------------------------------------------------

PlacementStep Planner::on_node(Kind kind, const Shard& shard, const Node& node) const {
  return {kind, shard.id, layout_.machines[node.machine].id, node.id};
}

PlacementStep Planner::add(const Shard& shard, size_t machine) const {
  const Shard* const spare = spare_on(machine);
  if (spare != nullptr) return on_node(Kind::kAdd, shard, spare->primary());
  return {.kind = Kind::kStart, .machine = layout_.machines[machine].id};
}

PlacementStep Planner::move(const Shard& from, const Shard& to, uint32_t count) {
  constexpr size_t kMaxRanges = 1000;  // the step must fit into an entry of gossip
  const uint64_t bytes = bytes_of(from) / from.slots.count() * count;
  if (!std::ranges::all_of(to.members,
                           [&](const Node& at) { return has_room(at.machine, bytes); })) {
    obstacle_ = Obstacle::kNoRoom;
    return {};
  }
  PlacementStep step = on_node(Kind::kMove, from, from.primary());
  step.to_shard = to.id;
  const std::vector<SlotRange>& ranges = from.slots.ranges();
  for (auto range = ranges.rbegin();
       range != ranges.rend() && count != 0 && step.slots.ranges().size() < kMaxRanges; ++range) {
    const uint32_t taken = std::min(count, range->count());
    step.slots.add(SlotRange{static_cast<uint16_t>(range->last + 1U - taken), range->last});
    count -= taken;
  }
  return step;
}

// --- rules ---------------------------------------------------------------------------------------

// It comes first so that a shard of a leaving machine is not copied only to be closed.
PlacementStep Planner::drain_extra_shard() {
  if (!is_calm_ || up_.size() < kMachineCopies || layout_.shards.size() <= wanted_shards_)
    return {};
  std::vector<std::tuple<size_t, uint32_t, const Shard*>> ranked;
  for (const Shard& shard : layout_.shards) {
    const size_t machines = machines_of(shard, [](const Node&) { return true; }).size();
    if (machines < kMachineCopies && holds_slots(shard)) return {};
    // An empty shard that lacks members has been drained already, or is not worth filling.
    const bool is_whole = machines >= kMachineCopies;
    const bool is_drained = shard.slots.empty() && (!is_whole || staying(shard).size() < machines);
    ranked.emplace_back(is_drained ? 0 : std::min(staying(shard).size(), kMachineCopies),
                        shard.slots.count(), &shard);
  }
  // The shards that remain only grow, and the others only shrink. So the order lasts.
  std::ranges::sort(ranked);
  const Shard& extra = *std::get<const Shard*>(ranked.front());
  if (extra.slots.empty()) return holds_slots(extra) ? await_work() : tend_empty_shard();
  if (PlacementStep work = await_work()) return work;
  const auto smallest = std::min_element(
      ranked.end() - static_cast<ptrdiff_t>(wanted_shards_), ranked.end(),
      [](const auto& a, const auto& b) { return std::get<1>(a) < std::get<1>(b); });
  const auto share = static_cast<uint32_t>((kSlotCount + wanted_shards_ - 1) / wanted_shards_);
  return move(extra, *std::get<const Shard*>(*smallest),
              std::min(extra.slots.count(), share - std::get<1>(*smallest)));
}

PlacementStep Planner::add_missing_copy() {
  std::set<size_t> receiving;
  std::vector<std::pair<size_t, const Shard*>> needy;
  for (const Shard& shard : layout_.shards) {
    if (!shard.has_primary || !holds_slots(shard)) continue;
    for (const Node& member : shard.members) {
      if (&member != &shard.primary() && !member.silent_since && !member.fact.counts)
        receiving.insert(member.machine);
    }
    if (const size_t copies = staying(shard).size(); copies < kMachineCopies)
      needy.emplace_back(copies, &shard);
  }
  std::ranges::sort(needy);
  for (const auto& [copies, shard] : needy) {
    const std::optional<size_t> host = best_host(staying(*shard), bytes_of(*shard));
    if (host && !receiving.contains(*host)) return add(*shard, *host);
  }
  return {};
}

PlacementStep Planner::drop_extra_copy() {
  for (const Shard& shard : layout_.shards) {
    if (!shard.has_primary || shard.members.size() <= kMachineCopies) continue;
    // That it is no primary comes last. So a hand-over doesn't change the choice.
    const auto rank = [&](const Node& member) {
      const Machines rest =
          machines_of(shard, [&](const Node& other) { return &other != &member && stays(other); });
      return std::tuple(!stays(member), rest.size(), count_zones(rest), members_[member.machine],
                        &member != &shard.primary());
    };
    const Node* out = nullptr;
    for (const Node& member : shard.members) {
      if (may_drop(shard, member) && (out == nullptr || rank(member) > rank(*out))) out = &member;
    }
    if (out == &shard.primary()) return on_node(Kind::kLead, shard, *find_heir(shard));
    if (out != nullptr) return on_node(Kind::kDrop, shard, *out);
  }
  return {};
}

PlacementStep Planner::tend_empty_shard() {
  for (const Shard& shard : layout_.shards) {
    if (holds_slots(shard)) continue;
    if (is_orphaned(shard)) return on_node(Kind::kDismiss, shard, shard.members.back());
    if (!shard.has_primary) continue;
    const auto gone = std::find_if_not(shard.members.begin() + 1, shard.members.end(),
                                       [this](const Node& member) { return stays(member); });
    if (gone != shard.members.end()) return on_node(Kind::kDrop, shard, *gone);
    const PlacementStep close = on_node(Kind::kDrop, shard, shard.members.back());
    if (!stays(shard.primary())) return close;
    if (!is_calm_) continue;
    if (layout_.shards.size() > wanted_shards_) return close;
    if (staying(shard).size() >= kMachineCopies) continue;
    const std::optional<size_t> host = best_host(staying(shard), /*bytes=*/0);
    return host ? add(shard, *host) : close;
  }
  return {};
}

PlacementStep Planner::dismiss_machine() {
  for (const Shard& spare : layout_.spares) {
    if (!stays(spare.primary())) return on_node(Kind::kDismiss, spare, spare.primary());
  }
  for (size_t i = 0; i < layout_.machines.size(); ++i) {
    const MachineLayout::Machine& machine = layout_.machines[i];
    const bool is_empty =
        machine.state == State::kLost || (machine.is_leaving && !machine.has_folders);
    if (is_empty && members_[i] == 0)
      return {.kind = Kind::kDismiss, .machine = machine.id, .node = machine.id};
  }
  return {};
}

PlacementStep Planner::await_work() {
  for (const Shard& shard : layout_.shards) {
    const NodeFact& source = shard.primary().fact;
    if (!is_calm_ || !source.moving_to || layout_.find_shard(source.moving_to) == nullptr) continue;
    PlacementStep step = on_node(Kind::kMove, shard, shard.primary());
    step.to_shard = source.moving_to;
    step.slots = source.moving;
    return step;
  }
  for (const Shard& shard : layout_.shards) {
    if (!shard.has_primary || shard.members.size() == 1) continue;
    for (const Node& member : shard.members) {
      if (&member != &shard.primary() && !member.silent_since && !member.fact.counts)
        return on_node(Kind::kAwait, shard, member);
    }
    if (!is_calm_ || shard.members.size() < kMachineCopies) continue;
    if (!shard.primary().fact.counts || (shard.slots.empty() && holds_slots(shard)))
      return on_node(Kind::kAwait, shard, shard.primary());
  }
  return {};
}

PlacementStep Planner::open_shard() {
  if (layout_.shards.size() >= wanted_shards_) return {};
  uint64_t bytes = 0;
  for (const Shard& shard : layout_.shards) bytes += bytes_of(shard) / (layout_.shards.size() + 1);
  Machines hosts;
  while (hosts.size() < kMachineCopies) {
    const std::optional<size_t> host = best_host(hosts, bytes);
    if (!host) return {};
    hosts.push_back(*host);
  }
  std::ranges::stable_sort(hosts, {}, [this](size_t host) {
    return std::ranges::count(layout_.shards, host,
                              [](const Shard& shard) { return shard.primary().machine; });
  });
  // An empty node is the primary of a shard of its own. With a replica, that shard is open.
  const Shard* const first = spare_on(hosts[0]);
  return first != nullptr ? add(*first, hosts[1]) : add(Shard(), hosts[0]);
}

PlacementStep Planner::even_slots() {
  constexpr double kTolerance = 0.02;
  const auto count = [](const Shard& shard) { return static_cast<double>(shard.slots.count()); };
  const Shard& small = *std::ranges::min_element(layout_.shards, {}, count);
  const Shard& big = *std::ranges::max_element(layout_.shards, {}, count);
  const double share = static_cast<double>(kSlotCount) / static_cast<double>(layout_.shards.size());
  const double slack = share * kTolerance + 1;
  if (count(big) <= share + slack && count(small) >= share - slack) return {};
  const double slots = std::max(1.0, std::min(count(big) - share, share - count(small)));
  return move(big, small, static_cast<uint32_t>(slots));
}

PlacementStep Planner::even_members() {
  Machines hosts = up_;
  std::ranges::stable_sort(hosts, {}, [this](size_t machine) { return members_[machine]; });
  for (const Shard& shard : layout_.shards) {
    // Rule 3 could not end the move.
    if (shard.members.size() != kMachineCopies || find_heir(shard) == nullptr) continue;
    const Machines present = staying(shard);
    const size_t zones = count_zones(present);
    for (const size_t to : hosts) {
      if (std::ranges::count(present, to) != 0) continue;
      Machines next = present;
      for (size_t& place : next) {
        const size_t from = std::exchange(place, to);
        const size_t next_zones = count_zones(next);
        place = from;
        const bool is_better =
            next_zones > zones || (next_zones == zones && members_[from] > members_[to] + 1);
        if (is_better && can_host(to, bytes_of(shard))) return add(shard, to);
      }
    }
  }
  return {};
}

// The last link of a chain goes first. So the machine before it has a primary too few, and is the next end.
PlacementStep Planner::even_primaries() {
  std::vector<std::vector<const Shard*>> led(layout_.machines.size());
  for (const Shard& shard : layout_.shards) {
    if (!shard.slots.empty()) led[shard.primary().machine].push_back(&shard);
  }
  Machines starts = up_;
  std::ranges::stable_sort(starts, std::greater(), [this](size_t at) { return primaries_[at]; });
  for (const size_t start : starts) {
    if (primaries_[start] < primaries_[starts.back()] + 2) break;
    Machines reached = {start};
    for (size_t next = 0; next < reached.size(); ++next) {
      for (const Shard* const shard : led[reached[next]]) {
        for (const Node& member : shard->members) {
          if (!member.may_lead || !stays(member) ||
              std::ranges::count(reached, member.machine) != 0)
            continue;
          if (primaries_[member.machine] + 1 < primaries_[start])
            return on_node(Kind::kLead, *shard, member);
          reached.push_back(member.machine);
        }
      }
    }
  }
  return {};
}

PlacementStep Planner::dismiss_spare() {
  if (layout_.spares.empty()) return {};
  return on_node(Kind::kDismiss, layout_.spares.front(), layout_.spares.front().primary());
}

}  // namespace

PlacementPlan plan_placement(const MachineLayout& layout) { return Planner(layout).plan(); }

}  // namespace syntropy

#include "membership/machines/layout_watch.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

namespace syntropy {
namespace {

using LayoutState = MachineLayout::State;

constexpr TimeMs kSteadyMs = 600'000;  // after so long without silence, earlier returns don't count
constexpr unsigned kMaxReturns = 10;

// For how long a machine still counts as silent after its last return.
TimeMs probation_ms(const Membership& membership, unsigned returns) {
  return std::min(kSteadyMs, membership.node_timeout_ms() * (((TimeMs{1} << returns) - 1) / 2));
}

std::string client_address(const AddressFact& address) {
  return address.host + ":" + std::to_string(address.port);
}

// By id. A front that has yet to look at its folders has only defaults to tell.
std::map<NodeId, FrontFact> fronts_of(const Membership& membership) {
  std::map<NodeId, FrontFact> fronts;
  for (const MemberRecordPtr& record : membership.members()) {
    if (!is_front(*record)) continue;
    if (std::optional<MachineFact> fact = machine_fact_of(*record); fact && fact->front)
      fronts.emplace(record->id, *std::move(fact->front));
  }
  return fronts;
}

// The options that hold for the cluster are the most careful ones of the machines that stay.
void add_options(const std::map<NodeId, FrontFact>& fronts, MachineLayout* layout) {
  uint64_t shards = UINT64_MAX;
  bool loses_machines = true;
  for (size_t i = 0; i < layout->machines.size(); ++i) {
    const auto front = fronts.find(layout->machines[i].id);
    if (front == fronts.end() || layout->machines[i].is_leaving) continue;
    shards = std::min(shards, front->second.shards);
    loses_machines = loses_machines && front->second.lost_after_ms != 0;
    layout->lost_after_ms = std::max(layout->lost_after_ms, front->second.lost_after_ms);
    if (!front->second.allows_placement) layout->paused_by = i;
  }
  layout->shards_per_machine =
      shards == UINT64_MAX ? 1 : std::clamp<uint64_t>(shards, 1, kSlotCount);
  if (!loses_machines) layout->lost_after_ms = 0;
}

LayoutState state_of(const std::optional<TimeMs>& silent_since, const MachineLayout& layout,
                     TimeMs now) {
  if (!silent_since) return LayoutState::kUp;
  const bool is_lost = layout.lost_after_ms != 0 && now - *silent_since >= layout.lost_after_ms;
  return is_lost ? LayoutState::kLost : LayoutState::kSilent;
}

// A primary that was replaced, and hasn't heard of it, owns no slots.
void put_primary_first(const Membership& membership, MachineLayout::Shard* shard) {
  const auto rank = [&membership](const MachineLayout::Node& node) {
    const bool is_primary = membership.member(node.id).value_or(MemberView()).role.is_primary();
    return std::tuple(membership.slots().count_of(node.id), is_primary, !node.silent_since);
  };
  std::vector<MachineLayout::Node>& members = shard->members;
  const auto best = std::ranges::max_element(members, {}, rank);
  std::rotate(members.begin(), best, best + 1);
  const auto [slots, is_primary, is_heard] = rank(members.front());
  shard->has_primary = is_primary && is_heard && !membership.is_hollow(members.front().id);
}

}  // namespace

const LayoutWatch::Absence& LayoutWatch::note(const Membership& membership, const NodeId& id,
                                              TimeMs now) {
  Absence& absence = absences_[id];
  absence.is_listed = true;
  const bool is_heard =
      membership.members().find(id) != nullptr && membership.liveness(id) == Liveness::kAlive;
  if (is_heard && absence.since) {
    const TimeMs heard_ms = *absence.since - absence.returned_at;
    // A probation that has covered the silence was long enough, and only begins again. Otherwise a few
    // seconds of a bad network would stop all balancing for minutes.
    const bool was_trusted = heard_ms >= probation_ms(membership, absence.returns);
    if (was_trusted) absence.returns = std::min(absence.returns + 1, kMaxReturns);
    if (heard_ms >= kSteadyMs) absence.returns = 1;
    absence.returned_at = now;
    absence.since.reset();
  }
  if (!is_heard && !absence.since) absence.since = now;
  return absence;
}

void LayoutWatch::add_machines(const Membership& membership, TimeMs now, MachineLayout* layout) {
  const std::map<NodeId, FrontFact> fronts = fronts_of(membership);
  std::set<NodeId> ids;
  std::set<NodeId> leaving;
  for (const auto& [id, front] : fronts) {
    ids.insert(id);
    leaving.insert(front.leaving.begin(), front.leaving.end());
  }
  // A node's front may be unknown: gossip has yet to bring it, or it was forgotten first.
  for (const MemberRecordPtr& record : membership.members()) {
    const auto fact = is_front(*record) ? std::nullopt : machine_fact_of(*record);
    if (fact) ids.insert(fact->machine);
  }
  for (const NodeId& id : ids) {
    const Absence& absence = note(membership, id, now);
    const FrontFact front = fronts.contains(id) ? fronts.at(id) : FrontFact();
    const std::optional<MemberView> view = membership.member(id);
    const bool is_up = !absence.since && !front.is_stopping && front.started_ms != 0 &&
                       now >= absence.returned_at + probation_ms(membership, absence.returns);
    layout->machines.push_back({.id = id,
                                .address = view ? client_address(view->address) : id.hex(),
                                .zone = view ? view->place.zone : std::string(),
                                .state = is_up ? LayoutState::kUp : LayoutState::kSilent,
                                .silent_since = absence.since,
                                .is_leaving = leaving.contains(id),
                                .has_free_port = front.has_free_port,
                                .has_folders = front.folders != 0,
                                .disk_bytes = front.disk_bytes,
                                .used_bytes = front.used_bytes});
  }
  add_options(fronts, layout);
}

void LayoutWatch::find_lost_machines(const Membership& membership, TimeMs now,
                                     MachineLayout* layout) {
  size_t silent = 0;
  for (const MachineLayout::Machine& machine : layout->machines)
    silent += machine.silent_since && !machine.is_leaving ? 1 : 0;
  if (3 * silent >= layout->machines.size() || membership.health(now) == ClusterHealth::kCutOff)
    many_silent_until_ = now + 2 * membership.node_timeout_ms();
  if (now < many_silent_until_) layout->lost_after_ms = 0;
  for (MachineLayout::Machine& machine : layout->machines) {
    machine.state = std::max(machine.state, state_of(machine.silent_since, *layout, now));
    // The operator has said that it won't return.
    if (machine.is_leaving && machine.silent_since) machine.state = LayoutState::kLost;
  }
}

void LayoutWatch::add_nodes(const Membership& membership, TimeMs now, MachineLayout* layout) {
  std::map<NodeId, MachineLayout::Shard> shards;
  for (const MemberRecordPtr& record : membership.members()) {
    const std::optional<MemberView> view =
        is_front(*record) ? std::nullopt : membership.member(record->id);
    if (!view || !view->role.shard || record->entries.empty()) continue;
    const std::optional<MachineFact> fact = machine_fact_of(*record);
    if (!fact) {
      layout->unmanaged.push_back(client_address(view->address));
      continue;
    }
    const auto machine =
        std::ranges::lower_bound(layout->machines, fact->machine, {}, &MachineLayout::Machine::id);
    const std::optional<TimeMs> silent_since = note(membership, record->id, now).since;
    MachineLayout::Shard& shard = shards[view->role.shard];
    shard.id = view->role.shard;
    shard.members.push_back(
        {.id = record->id,
         .machine = static_cast<size_t>(machine - layout->machines.begin()),
         .address = client_address(view->address),
         .state = std::max(machine->state, state_of(silent_since, *layout, now)),
         .silent_since = silent_since,
         .may_lead = !view->role.no_failover && !membership.is_disk_full(record->id),
         .fact = fact->node});
    // A new replica tells its role before it tells the rest.
    if (!view->replication.complete) shard.members.back().fact.counts = false;
    if (membership.slots().owns_slots(record->id))
      shard.slots.add(membership.slots().slots_of(record->id));
  }
  for (auto& [id, shard] : shards) {
    put_primary_first(membership, &shard);
    const MachineLayout::Node& first = shard.primary();
    const bool is_spare = shard.members.size() == 1 && shard.slots.empty() &&
                          !first.fact.holds_slots &&
                          membership.member(first.id).value_or(MemberView()).role.is_primary();
    (is_spare ? layout->spares : layout->shards).push_back(std::move(shard));
  }
}

MachineLayout LayoutWatch::view(const Membership& membership, TimeMs now) {
  for (auto& [id, absence] : absences_) absence.is_listed = false;
  MachineLayout layout;
  add_machines(membership, now, &layout);
  find_lost_machines(membership, now, &layout);
  add_nodes(membership, now, &layout);
  layout.has_all_slots = membership.slots().complete();
  std::erase_if(absences_, [](const auto& entry) { return !entry.second.is_listed; });
  return layout;
}

PlacementStep present_order(const Membership& membership) {
  PlacementStep order;
  uint64_t started_ms = UINT64_MAX;
  for (const auto& [id, front] : fronts_of(membership)) {
    if (!front.order || front.started_ms >= started_ms ||
        membership.liveness(id) != Liveness::kAlive)
      continue;
    order = front.order;
    started_ms = front.started_ms;
  }
  return order;
}

NodeId find_planner(const Membership& membership, const MachineLayout& layout) {
  NodeId planner;
  uint64_t started_ms = UINT64_MAX;
  for (const auto& [id, front] : fronts_of(membership)) {
    const MachineLayout::Machine* const machine = layout.find_machine(id);
    if (machine == nullptr || machine->silent_since || machine->is_leaving || front.is_stopping ||
        front.started_ms == 0 || front.started_ms >= started_ms)
      continue;
    planner = id;
    started_ms = front.started_ms;
  }
  return planner;
}

}  // namespace syntropy

#include "tests/membership/small_cluster.h"

#include <algorithm>
#include <cstdlib>

namespace syntropy {
namespace {

constexpr uint16_t kBusPort = 17000;  // of node 0; the others follow

MembershipOptions options(const std::optional<MachineFact>& machine) {
  MembershipOptions options;
  options.detector.node_timeout = 1000;
  options.require_full_coverage = true;
  options.machine = machine;
  return options;
}

}  // namespace

SmallCluster::SmallCluster(size_t nodes, uint64_t seed, std::optional<MachineFact> machine)
    : machine_(std::move(machine)),
      random_(seed),
      network_(wheel_, random_, {.max_delay_ms = 5}),
      nodes_(nodes) {
  const LineageId lineage = LineageId::random(random_);
  for (size_t i = 0; i < nodes; ++i) {
    Node& node = nodes_[i];
    node.id = NodeId::random(random_);
    node.store = i + 1;
    node.replication = {lineage, 100, true};
    MembershipState state;
    state.id = node.id;
    state.store = node.store;
    begin(i, state);
  }
}

void SmallCluster::begin(size_t i, const MembershipState& state) {
  Node& node = nodes_[i];
  ++node.life;
  node.alive = true;
  node.timer_at = UINT64_MAX;
  node.failed.clear();
  node.membership = std::make_unique<Membership>(options(machine_), state, random_, now());
  AddressFact address;
  address.port = static_cast<uint16_t>(7000 + i);
  address.bus_port = static_cast<uint16_t>(kBusPort + i);
  node.membership->set_wall_ms(1'000'000 + now());
  node.membership->set_address(address, now());
  node.membership->set_replication(node.replication, now());
  settle(i);
}

void SmallCluster::run_for(TimeMs ms) {
  const TimeMs until = now() + ms;
  while (const std::optional<Event> event = wheel_.take(until)) handle(*event);
}

bool SmallCluster::run_until(const std::function<bool()>& done, TimeMs patience_ms) {
  const TimeMs until = now() + patience_ms;
  while (!done()) {
    const std::optional<Event> event = wheel_.take(until);
    if (!event) return done();
    handle(*event);
  }
  return true;
}

void SmallCluster::handle(const Event& event) {
  Node& node = nodes_[event.to];
  if (!node.alive) return;
  node.membership->set_wall_ms(1'000'000 + now());
  if (event.timer) {
    if (event.life != node.life || node.timer_at != now()) return;
    node.timer_at = UINT64_MAX;
    node.membership->tick(now());
  } else {
    node.membership->step(nodes_[event.from].id, event.message,
                          "10.0.0." + std::to_string(event.from + 1), now());
  }
  settle(event.to);
}

bool SmallCluster::are_linked(size_t a, size_t b) const {
  return nodes_[a].alive && nodes_[b].alive && nodes_[b].membership && !cuts_.contains({a, b});
}

LogProgress SmallCluster::progress_of(size_t leader, Term term) {
  const Membership& own = node(leader);
  const uint64_t offset = nodes_[leader].replication.offset;
  LogProgress progress{true, own.group().leadership().config.stamp, offset, {}, term};
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (!are_linked(leader, i)) continue;
    if (node(i).primary() == id(leader) && nodes_[i].replication.term == term)
      progress.followers.push_back({id(i), nodes_[i].life, node(i).promise(), true, offset});
    const NodeId witness = witness_id(id(i), own.shard());
    const std::optional<Promise> promise = node(i).hosted_witnesses().promise(own.shard());
    if (!promise || !own.is_hosted_witness(witness)) continue;
    node(i).set_witness_mark(own.shard(), {term, 0, true});
    progress.followers.push_back({witness, nodes_[i].life, *promise, true, offset});
  }
  return progress;
}

// The node's log reaches the lineage of its leader, and a leader hears of its followers.
void SmallCluster::replicate(size_t i) {
  const std::optional<size_t> leader = node(i).primary() ? index_of(node(i).primary()) : i;
  const std::optional<Term> term =
      leader && are_linked(i, *leader) ? node(*leader).group().lineage_term() : std::nullopt;
  OwnReplication& replication = nodes_[i].replication;
  if (term && (replication.term != *term || (leader == i && !replication.complete))) {
    replication.term = *term;
    replication.complete = true;
    node(i).set_replication(replication, now());
  }
  node(i).set_progress(term && leader == i ? progress_of(i, *term) : LogProgress(), now());
}

void SmallCluster::settle(size_t i) {
  Node& node = nodes_[i];
  // A step of the shard's group may wait for the log to commit by the config of the step before.
  for (int step = 0; step < 4; ++step) replicate(i);
  node.membership->take_ready(ready_);
  MembershipReady ready;
  std::swap(ready, ready_);
  if (ready.store) {
    const Result<MembershipState> state = decode_membership_state(encode(node.membership->state()));
    if (!state.ok()) std::abort();  // what is stored is always readable
    node.stored = *state;
    node.stored->lost_clock = node.membership->lost_clock();
    node.stored->shard = node.membership->group().state();
    node.stored->witnesses = node.membership->hosted_witnesses().states();
  }
  for (MembershipSend& out : ready.sends) {
    if (const auto to = index_of(out.to)) send(i, *to, std::move(out.message));
  }
  for (MeetSend& out : ready.meets) send(i, out.bus_port - kBusPort, std::move(out.message));
  node.failed.insert(node.failed.end(), ready.failed.begin(), ready.failed.end());
  const TimeMs deadline = std::max(node.membership->next_deadline(), now());
  if (deadline >= node.timer_at) return;
  node.timer_at = deadline;
  wheel_.add(deadline, {i, 0, true, node.life, {}});
}

void SmallCluster::send(size_t from, size_t to, Message message) {
  if (to < nodes_.size()) network_.send(from, to, {to, from, false, 0, std::move(message)});
}

std::optional<size_t> SmallCluster::index_of(const NodeId& id) const {
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (nodes_[i].id == id) return i;
  }
  return std::nullopt;
}

void SmallCluster::meet(size_t from, size_t to) {
  const Status begun = node(from).meet("10.0.0." + std::to_string(to + 1),
                                       static_cast<uint16_t>(kBusPort + to), now());
  if (!begun.ok()) std::abort();  // the address is well-formed
  settle(from);
}

void SmallCluster::meet_all() {
  for (size_t i = 1; i < nodes_.size(); ++i) meet(0, i);
}

void SmallCluster::kill(size_t i) { nodes_[i].alive = false; }

void SmallCluster::restart(size_t i) { begin(i, *nodes_[i].stored); }

void SmallCluster::restart_with(size_t i, const MembershipState& state) { begin(i, state); }

void SmallCluster::restart_empty(size_t i) {
  Node& node = nodes_[i];
  node.store += 1000;
  node.replication = {LineageId::random(random_), 0, true};
  MembershipState state;
  state.id = node.id;
  state.store = node.store;
  begin(i, state);
}

void SmallCluster::set_replication(size_t i, uint64_t offset, bool complete) {
  Node& node = nodes_[i];
  node.replication.offset = offset;
  node.replication.complete = complete;
  node.membership->set_replication(node.replication, now());
  settle(i);
}

void SmallCluster::set_clock(size_t i, HlcStamp clock) {
  Node& node = nodes_[i];
  node.replication.clock = clock;
  node.membership->set_replication(node.replication, now());
  settle(i);
}

void SmallCluster::cut(size_t a, size_t b) {
  network_.cut(a, b);
  network_.cut(b, a);
  cuts_.insert({{a, b}, {b, a}});
}

bool SmallCluster::agreed() {
  std::optional<uint64_t> hash;
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (!nodes_[i].alive) continue;
    if (!hash) hash = node(i).hash();
    if (*hash != node(i).hash()) return false;
  }
  return true;
}

bool SmallCluster::all_see_owner(uint16_t slot, size_t owner) {
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (nodes_[i].alive && node(i).slots().owner(slot) != id(owner)) return false;
  }
  return true;
}

}  // namespace syntropy

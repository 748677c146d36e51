#include "tests/simulation/machines/sim_machine.h"

#include <utility>

#include "server/cluster/machines/node_agent.h"

namespace syntropy::testing {
namespace {

constexpr size_t kPortsPerShard = 8;

// As the server's nodes do. The agent lives as long as the jobs of this life.
void tick_node(SimNode& node, const std::shared_ptr<NodeAgent>& agent) {
  node.cluster().post([agent] { agent->tick({}); });
  node.process().in(NodeAgent::kTickMs, [&node, agent] { tick_node(node, agent); });
}

}  // namespace

SimMachine::SimMachine(World& world, Options options)
    : world_(world),
      options_(std::move(options)),
      front_(add_process([](ClusterNodeOptions* front) {
        front->membership.machine = MachineFact{FrontFact()};
      })) {
  options_.added(*this, front_);
}

SimNode& SimMachine::add_process(const std::function<void(ClusterNodeOptions*)>& amend) {
  SimNode& process = world_.add_node();
  process.set_amendment([this, amend](ClusterNodeOptions* options) {
    options->membership.place.zone = options_.zone;
    options->membership.allow_replica_migration = false;
    amend(options);
  });
  return process;
}

std::vector<SimNode*> SimMachine::processes() const {
  std::vector<SimNode*> all = nodes_;
  all.push_back(&front_);
  return all;
}

void SimMachine::start() {
  if (is_on() || !front_.can_start()) return;
  world_.trace(name() + " starts; its front is " + front_.name());
  is_stopping_ = false;
  world_.observer().restarted(front_);
  front_.start();
  agent_.emplace(front_.cluster());
  front_.cluster().post([this] { tick_front(); });
}

void SimMachine::kill() {
  for (SimNode* const process : processes()) process->kill();
  agent_.reset();
}

void SimMachine::lose_power() {
  for (SimNode* const process : processes()) process->lose_power();
  agent_.reset();
}

void SimMachine::stop_in_order() {
  if (!front_.running() || std::exchange(is_stopping_, true)) return;
  for (SimNode* const node : nodes_) {
    if (node->running()) node->cluster().post([node] { (void)node->cluster().hand_over({}); });
  }
  world_.in(200 + world_.random().below(500), [this] {
    if (is_stopping_) kill();
  });
}

void SimMachine::hang_disk(DiskHang hang) {
  hang_ = hang;
  for (SimNode* const process : processes()) process->hang_disk(hang);
}

void SimMachine::usurp(TimeMs span_ms, const std::optional<PlacementStep>& order) {
  usurps_until_ = world_.now() + span_ms;
  old_order_ = order;
}

void SimMachine::add_node() {
  SimNode& node = add_process([this](ClusterNodeOptions* options) {
    options->membership.machine = MachineFact{.machine = front_.membership().self()};
    options->formation.shape.shards = 0;
    options->formation.seeds = {{front_.announced_host(), SimNode::kPort, SimNode::kBusPort}};
  });
  nodes_.push_back(&node);
  options_.added(*this, node);
  world_.trace(name() + " has the new " + node.name());
}

void SimMachine::start_node(SimNode& node) {
  world_.observer().restarted(node);
  node.start();
  tick_node(node, std::make_shared<NodeAgent>(node.cluster()));
}

FrontAgent::Local SimMachine::local() {
  FrontAgent::Local local{.retired = retired_};
  for (const SimNode* const node : nodes_) local.nodes.push_back(node->id());
  local.fact.is_stopping = is_stopping_;
  local.fact.has_free_port = nodes_.size() < kPortsPerShard * options_.shards;
  local.fact.shards = options_.shards;
  local.fact.lost_after_ms = options_.lost_after_ms;
  local.fact.started_ms = world_.now() < usurps_until_ ? 1 : front_.began();
  return local;
}

void SimMachine::tick_front() {
  if (!agent_) return;
  const FrontAgent::Ready ready = agent_->tick(local());
  if (front_.renew_id()) world_.observer().restarted(front_);
  Membership& membership = front_.membership();
  if (MachineFact fact = *membership.machine(); world_.now() < usurps_until_ && old_order_) {
    fact.front->order = *old_order_;
    membership.set_machine(fact, front_.now());
    front_.cluster().obey_membership();
  }
  front_.process().in(ready.next_tick_ms,
                      [this] { front_.cluster().post([this] { tick_front(); }); });
  if (hang_ != DiskHang::kNone || is_stopping_) return;
  if (ready.copy) agent_->note_functions_copied();
  for (auto index = ready.retire.rbegin(); index != ready.retire.rend(); ++index) {
    world_.trace(name() + " retires " + nodes_[*index]->name());
    nodes_[*index]->kill();
    nodes_.erase(nodes_.begin() + static_cast<ptrdiff_t>(*index));
    ++retired_;
  }
  if (ready.deletes_retired) retired_ = 0;
  if (ready.starts_node) add_node();
  for (SimNode* const node : nodes_) {
    if (!node->up() && world_.random().one_in(2)) start_node(*node);
  }
}

}  // namespace syntropy::testing

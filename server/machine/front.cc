#include "server/machine/front.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <bit>
#include <chrono>
#include <csignal>
#include <future>
#include <utility>

#include "server/admin/step_runner.h"
#include "server/services/health/health_board.h"
#include "server/services/settings/settings_keeper.h"
#include "server/system/logger.h"
#include "storage/base/thread_role.h"

namespace syntropy {
namespace {

constexpr uint64_t kFirstRestartMs = 250;
constexpr unsigned kMaxRestartDoublings = 7;  // 32 s
constexpr uint64_t kLastingMs = 60'000;  // a node that has run so long restarts without a pause
constexpr std::chrono::milliseconds kEndPoll{10};

// The use is told in whole percent, so that gossip has no news with each write.
void measure_disk(const std::string& dir, FrontFact* fact) {
  struct statvfs volume {};
  if (::statvfs(dir.c_str(), &volume) != 0) return;
  // As df counts: the blocks that only root may use are neither used nor free.
  const uint64_t used_bytes = uint64_t{volume.f_blocks - volume.f_bfree} * volume.f_frsize;
  const uint64_t usable_bytes = used_bytes + uint64_t{volume.f_bavail} * volume.f_frsize;
  const uint64_t percent_bytes = std::bit_floor(usable_bytes / 100 | 1U);
  fact->disk_bytes = usable_bytes / percent_bytes * percent_bytes;
  fact->used_bytes = used_bytes / percent_bytes * percent_bytes;
}

ClusterMember member_to_call(const Membership& membership, const NodeId& node) {
  const AddressFact address = membership.member(node).value_or(MemberView()).address;
  ClusterMember member;
  member.id = node.hex();
  member.host = address.host;
  member.port = address.port;
  return member;
}

NodeProcess::End await_end(const NodeProcess& process) {
  while (true) {
    if (const std::optional<NodeProcess::End> end = process.reap()) return *end;
    std::this_thread::sleep_for(kEndPoll);
  }
}

}  // namespace

Front::Front(ServerContext& server, NodeFolders folders)
    : server_(server),
      started_ms_(server.clock.wall_ms()),
      folders_(std::move(folders)),
      agent_(*server.cluster) {
  for (const unsigned number : folders_.numbers()) children_[number] = {};
  server_.health->machines().set_asker(
      [this](const std::string& request) { return ask_nodes(request); });
  thread_ = std::thread([this] { run(); });
}

Status Front::stop() {
  if (!thread_.joinable()) return ended_;
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  wake_.notify_one();
  thread_.join();
  server_.health->machines().set_asker({});
  return ended_;
}

uint64_t Front::now_ms() const { return server_.clock.monotonic_us() / 1000; }

void Front::report(const Status& status) {
  if (!status.ok() && std::exchange(last_error_, status.message()) != status.message())
    logger().error("machine: {}", status.message());
}

void Front::run() {
  name_this_thread("machine");
  while (!is_stopping_) {
    const std::chrono::milliseconds pause(tick());
    std::unique_lock lock(mutex_);
    wake_.wait_for(lock, pause, [this] { return is_stopping_.load(); });
  }
  // The planner must hear of the stop, or it would hand the primaries back. A hung disk mustn't delay that.
  const auto told = std::make_shared<std::promise<void>>();
  server_.cluster->post([&cluster = *server_.cluster, told] {
    MachineFact fact = cluster.membership().machine().value_or(MachineFact());
    if (fact.front) {
      fact.front->is_stopping = true;
      fact.front->order = {};
    }
    cluster.membership().set_machine(fact, cluster.now());
    cluster.obey_membership();
    told->set_value();
  });
  (void)told->get_future().wait_for(std::chrono::seconds(1));
  stop_nodes();
}

std::optional<unsigned> Front::free_number() const {
  for (const unsigned number : node_numbers(*server_.config.current())) {
    if (!children_.contains(number)) return number;
  }
  return std::nullopt;
}

FrontAgent::Local Front::local() {
  const ConfigStore::Snapshot config = server_.config.current();
  FrontAgent::Local local{.retired = folders_.retired()};
  for (auto& [number, child] : children_) {
    // A node whose store was emptied has written another id at its start.
    if (!child.id || now_ms() < child.started_ms + kLastingMs) child.id = folders_.id_of(number);
    local.nodes.push_back(child.id);
  }
  local.fact.allows_placement = config->machine.placement;
  local.fact.has_free_port = free_number().has_value();
  local.fact.shards = static_cast<uint64_t>(config->machine.shards);
  local.fact.lost_after_ms = static_cast<uint64_t>(config->machine.lost_after_s) * 1000;
  local.fact.started_ms = started_ms_;
  measure_disk(config->storage.dir, &local.fact);
  return local;
}

// Returns the pause until the next call.
TimeMs Front::tick() {
  bool is_duplicate = false;
  std::pair<ClusterMember, ClusterMember> copy;
  const FrontAgent::Ready ready = server_.cluster->call([&, now = local()](Cluster& cluster) {
    FrontAgent::Ready wanted = agent_.tick(now);
    const Membership& membership = cluster.membership();
    identity_ = {membership.self(), membership.address()};
    is_duplicate = membership.yields_to_twin();
    if (wanted.copy)
      copy = {member_to_call(membership, wanted.copy->from),
              member_to_call(membership, wanted.copy->to)};
    server_.health->machines().set_report(agent_.report());
    return wanted;
  });
  if (is_duplicate) {
    ended_ = Status::invalid_argument(
        "another machine runs with a copy of this folder, so this one stops: give it an empty "
        "'dir'");
    server_.shutdown({});
    return ready.next_tick_ms;
  }
  const std::vector<unsigned> numbers = folders_.numbers();
  for (const size_t index : ready.retire) retire(numbers[index]);
  if (const std::optional<unsigned> number = ready.starts_node ? free_number() : std::nullopt) {
    const Status created = folders_.create(*number);
    report(created);
    const std::lock_guard lock(mutex_);
    if (created.ok()) children_[*number] = {};
  }
  for (auto& [number, child] : children_) tend(number, &child);
  if (ready.deletes_retired) report(folders_.delete_retired());
  if (ready.copy) copy_functions(copy.first, copy.second);
  return ready.next_tick_ms;
}

void Front::set_process(Child* child, std::shared_ptr<NodeProcess> process) {
  const std::lock_guard lock(mutex_);
  child->process = std::move(process);
}

void Front::tend(unsigned number, Child* child) {
  if (const auto end = child->process ? child->process->reap() : std::nullopt) {
    logger().error("machine: node {}, process {}, has ended {}; it is started again", number,
                   child->process->pid(), end->text());
    set_process(child, nullptr);
    if (now_ms() >= child->started_ms + kLastingMs) child->failures = 0;
  }
  if (child->process) return pass_options_on(number, child);
  const uint64_t pause_ms = kFirstRestartMs << std::min(child->failures, kMaxRestartDoublings);
  if (child->started_ms == 0 || now_ms() >= child->started_ms + pause_ms) start(number, child);
}

void Front::start(unsigned number, Child* child) {
  child->started_ms = now_ms();
  ++child->failures;
  child->source = server_.config.current();
  child->front = identity_;
  child->config = node_config(*child->source, identity_, number);
  // The node must not serve by older users while it catches up.
  const Status merged =
      merge_settings(child->config.storage.dir, server_.settings->table().snapshot().first);
  Result<std::shared_ptr<NodeProcess>> process =
      merged.ok() ? NodeProcess::start(child->config) : merged;
  if (!process.ok())
    return logger().error("machine: node {} can't be started: {}", number,
                          process.status().message());
  logger().info("machine: node {} is process {}, for port {}", number, (*process)->pid(),
                child->config.client_port());
  set_process(child, std::move(*process));
}

void Front::pass_options_on(unsigned number, Child* child) {
  const ConfigStore::Snapshot source = server_.config.current();
  if (source == child->source && identity_ == child->front) return;
  Config next = node_config(*source, identity_, number);
  RespCommand request = {"OPTIONS"};
  for (auto& [name, value] : changed_node_options(child->config, next))
    request.insert(request.end(), {std::move(name), std::move(value)});
  const Status passed = request.size() == 1 ? Status() : child->process->ask(request).status();
  if (passed.is(StatusCode::kUnavailable)) return;  // a node that is still starting is asked again
  child->source = source;
  child->front = identity_;
  if (passed.ok()) {
    child->config = std::move(next);
  } else {
    logger().error("machine: node {} refuses the changed options: {}", number, passed.message());
  }
}

// The cluster has given up what the node has, so it needs no orderly end.
void Front::retire(unsigned number) {
  Child& child = children_.at(number);
  if (child.process) {
    child.process->signal(SIGKILL);
    (void)await_end(*child.process);
    set_process(&child, nullptr);
  }
  child.started_ms = now_ms();  // if the folder stays, it must not start before the next attempt
  child.failures = kMaxRestartDoublings;
  if (const Status retired = folders_.retire(number); !retired.ok()) return report(retired);
  logger().info("machine: node {} has left the cluster, and is stopped", number);
  const std::lock_guard lock(mutex_);
  children_.erase(number);
}

void Front::copy_functions(const ClusterMember& from, const ClusterMember& to) {
  const OperationStep step{.kind = OperationStep::Kind::kCopyFunctions, .node = to, .peer = from};
  const StepOutcome outcome =
      run_step(step, calls_, server_.clock, [](const Status&) { return false; });
  if (outcome.end == StepOutcome::End::kDone) {
    server_.cluster->call([this](Cluster&) {
      agent_.note_functions_copied();
      return true;
    });
  } else {
    report(Status::unavailable(
        fmt::format("the new shard has not got the functions: {}", outcome.reason.message())));
  }
}

void Front::stop_nodes() {
  for (const auto& [number, child] : children_) {
    if (child.process) child.process->signal(SIGTERM);
  }
  for (auto& [number, child] : children_) {
    if (!child.process) continue;
    const NodeProcess::End end = await_end(*child.process);
    set_process(&child, nullptr);
    // A node that was still starting has no handler for the signal, and nothing to lose.
    if ((end.code != 0 || (end.signal != 0 && end.signal != SIGTERM)) && ended_.ok())
      ended_ = Status::io_error(fmt::format("node {} has ended {}", number, end.text()));
  }
}

std::vector<MachineBoard::Answer> Front::ask_nodes(const std::string& request) {
  std::vector<std::pair<unsigned, std::shared_ptr<NodeProcess>>> processes;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [number, child] : children_) processes.emplace_back(number, child.process);
  }
  std::vector<MachineBoard::Answer> answers;
  for (const auto& [number, process] : processes) {
    const Result<std::string> text =
        process ? process->ask({request}) : Status::unavailable("it is down");
    answers.push_back({number, text.ok() ? std::optional(*text) : std::nullopt});
  }
  return answers;
}

}  // namespace syntropy

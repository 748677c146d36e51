#include "tests/simulation/relay/relay_clients.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

#include "storage/types/list.h"
#include "tests/simulation/relay/sim_connection.h"
#include "tests/simulation/relay/sim_server.h"

namespace syntropy::testing {
namespace {

constexpr uint64_t kRequestsPerRound = 40;
constexpr size_t kMaxOpenCommands = 12;
constexpr TimeMs kWaitCheckMs = 100;

// A set's default is five node timeouts. The short one ends before most elections do.
TimeMs draw_timeout_ms(const SimSettings& settings, Random& random) {
  return random.one_in(3) ? SimNode::kWriteAcksTimeoutMs : 5 * settings.node_timeout;
}

// The longest way of a request: its member gives up a silent link, which takes four node timeouts. The
// request waits for the next primary's mark, for that primary to serve, for a job, and for the copies.
TimeMs max_wait_ms(const SimSettings& settings, TimeMs timeout_ms) {
  return 5 * settings.node_timeout + 3 * timeout_ms + 2 * SimConnection::kMaxBlockMs;
}

RareState rare_state_of(RelayOutcome outcome) {
  switch (outcome) {
    case RelayOutcome::kAnswered:
      return RareState::kRelayAnsweredByReceipt;
    case RelayOutcome::kRepeated:
      return RareState::kRelayRepeated;
    case RelayOutcome::kMoved:
      return RareState::kRelayWatchMoved;
    case RelayOutcome::kNoSuccessor:
      return RareState::kRelayNoSuccessor;
    case RelayOutcome::kIndirect:
      return RareState::kRelayIndirect;
    case RelayOutcome::kReportLost:
      return RareState::kRelayReportLost;
    case RelayOutcome::kNotRepeatable:
      break;
  }
  return RareState::kRelayNotRepeatable;
}

std::vector<uint64_t> read_numbers(SimNode& node, const std::string& key) {
  Tick tick(node.keyspace());
  tick.begin_command(0, ReadTier::kDisk);
  const List list(tick, 0, key);
  std::vector<uint64_t> numbers;
  for (const NamedValue& element : list.copy(list.all()))
    numbers.push_back(std::strtoull(element.value.c_str(), nullptr, 10));
  return numbers;
}

}  // namespace

RelayClients::RelayClients(World& world, LivenessCheck& liveness)
    : world_(world),
      liveness_(liveness),
      random_(SeededRandom(world.options().seed).next()),
      timeout_ms_(draw_timeout_ms(world.settings(), random_)) {
  if (!world_.mix().is_set()) return;
  for (const auto& node : world_.nodes()) {
    SimServer::Events events{
        .served = [this, index = node->index()] { receive(*servers_[index]); },
        .decided = [this](RelayOutcome outcome) { world_.reach(rare_state_of(outcome)); }};
    servers_.push_back(std::make_unique<SimServer>(*node, world_.settings(), timeout_ms_,
                                                   random_.next(), std::move(events)));
  }
}

RelayClients::~RelayClients() {
  connections_.clear();
  for (const auto& server : servers_) server->node().kill();
}

void RelayClients::begin() {
  if (servers_.empty()) return;
  constexpr auto kMaxPausesMs = std::to_array<TimeMs>({20, 60, 200});
  for (uint64_t left = 2 + random_.below(3); left != 0; --left)
    act(nullptr, world_.mix().pause_factor * kMaxPausesMs[random_.below(kMaxPausesMs.size())]);
  deliberate(nullptr);
  check_waits();
  relayed_at_.assign(servers_.size(), world_.now());
  probe_members();
}

RelayClients::ConnectionPtr RelayClients::connect(SimServer& server) {
  if (!server.listens()) return nullptr;
  return connections_.emplace_back(
      std::make_shared<SimConnection>(world_, server, history_, next_connection_++));
}

// One step of one application. A connection that it gives up stays until the member closes it.
void RelayClients::act(ConnectionPtr connection, TimeMs max_pause_ms) {
  if (!world_.troubled()) return;
  if (connection == nullptr || !connection->is_writable())
    connection = connect(*servers_[random_.below(servers_.size())]);
  if (connection != nullptr) {
    const size_t open = connection->open_commands();
    if (random_.one_in(300)) {
      connection->close();
    } else if (random_.one_in(300)) {
      connection->finish();
    } else if (open == 0 || (open < kMaxOpenCommands && random_.one_in(8))) {
      send_requests(*connection);
    }
  }
  world_.in(1 + random_.below(max_pause_ms), [=, this] { act(connection, max_pause_ms); });
}

// An application that takes long between WATCH and MULTI, or between MULTI and EXEC, so that a
// failover finds it idle. `connection` has yet to send the rest of its transaction. Often no other client
// knows the watched journal, so nothing excuses a conflict.
void RelayClients::deliberate(ConnectionPtr connection) {
  if (!world_.troubled()) return;
  if (connection != nullptr && connection->is_writable()) connection->finish();
  connection = connect(*servers_[random_.below(servers_.size())]);
  if (connection != nullptr) {
    const uint64_t round = random_.one_in(3) ? next_round() : new_round();
    if (random_.one_in(2)) connection->add(RelayRequest::Kind::kAppend, round, random_);
    connection->watch(round);
    connection->flush();
    connection->add(RelayRequest::Kind::kTransaction, round, random_);
    connection->flush(random_.below(4));
  }
  world_.in(1 + random_.below(3 * world_.settings().node_timeout),
            [=, this] { deliberate(connection); });
}

void RelayClients::send_requests(SimConnection& connection) {
  using enum RelayRequest::Kind;
  constexpr std::array kKinds = {kAppend, kAppend, kTransaction, kLength, kOffer, kTake};
  for (uint64_t left = random_.one_in(3) ? 2 + random_.below(3) : 1; left != 0; --left) {
    const RelayRequest::Kind kind = kKinds[random_.below(kKinds.size())];
    const uint64_t round = next_round();
    if (kind == kTransaction && random_.one_in(2)) connection.watch(round);
    connection.add(kind, round, random_);
  }
  // The rest follows with the next requests, so a failover may come in the midst of a transaction.
  connection.flush(random_.one_in(4) ? 1 + random_.below(4) : SIZE_MAX);
}

uint64_t RelayClients::new_round() {
  flushes_before_.push_back(world_.figures().flushes);
  return flushes_before_.size() - 1;
}

uint64_t RelayClients::next_round() {
  if (requests_++ % kRequestsPerRound == 0) shared_round_ = new_round();
  return shared_round_;
}

void RelayClients::receive(const SimServer& server) {
  for (const ConnectionPtr& connection : connections_) {
    if (&connection->server() != &server) continue;
    connection->receive();
    // A job of the dead process may still hold the other end.
    if (!server.listens()) connection->close();
  }
  std::erase_if(connections_, [](const ConnectionPtr& one) { return one->is_closed(); });
}

void RelayClients::check_waits() {
  world_.in(kWaitCheckMs, [this] { check_waits(); });
  for (const ConnectionPtr& connection : connections_) {
    SimNode& member = connection->server().node();
    // With `appendfsync always`, each reply of a node waits for the sync of its last commit.
    // With `everysec`, a write waits for an overdue sync for as long as its node serves as the primary.
    const SyncPolicy sync = world_.settings().sync;
    const bool serves = member.running() && !member.membership().primary() && member.may_serve();
    const bool awaits_disk =
        member.disk_hang() != DiskHang::kNone &&
        (sync == SyncPolicy::kAlways || (sync == SyncPolicy::kEverySecond && serves));
    if (!member.running() || member.is_frozen() || awaits_disk) connection->excuse_wait();
    const TimeMs waited_ms = world_.now() - connection->progress_at();
    if (connection->open_commands() == 0 ||
        waited_ms <= max_wait_ms(world_.settings(), timeout_ms_))
      continue;
    world_.fail("a client of " + member.name() + " has had no reply for " +
                std::to_string(waited_ms) + " ms");
  }
}

// Each probe has a new connection, so it doesn't wait behind an earlier one.
void RelayClients::probe_members() {
  constexpr TimeMs kProbesPerTimeout = 4;
  if (!world_.troubled()) return;
  world_.in(world_.settings().node_timeout / kProbesPerTimeout, [this] { probe_members(); });
  for (const auto& server : servers_) {
    SimNode& member = server->node();
    if (!member.running() || !member.membership().primary()) continue;
    const ConnectionPtr connection = connect(*server);
    if (connection == nullptr) continue;
    connection->use_once([this, index = member.index()] { relayed_at_[index] = world_.now(); });
    connection->add(RelayRequest::Kind::kAppend, next_round(), random_);
    connection->flush();
  }
  check_liveness();
}

void RelayClients::check_liveness() {
  const TimeMs since = world_.now() - LivenessCheck::kNodeTimeouts * world_.settings().node_timeout;
  const LivenessCheck::NodeBits majority =
      liveness_.sound_majority_since(since, LivenessCheck::Writes::kAdding);
  std::string names;
  for (size_t i = 0; i < servers_.size(); ++i) {
    if ((majority >> i & 1) == 0) continue;
    if (relayed_at_[i] >= since) return;
    names += " " + std::to_string(i);
  }
  if (majority == 0) return;
  world_.fail(
      "none of these nodes has passed on a write for five node timeouts, though they were sound "
      "and "
      "connected:" +
      names);
}

std::string RelayClients::unrest() const {
  for (const ConnectionPtr& connection : connections_) {
    if (connection->open_commands() != 0)
      return "a client of " + connection->server().node().name() + " waits";
  }
  return {};
}

void RelayClients::check() {
  if (servers_.empty()) return;
  SimNode* const primary = world_.find(world_.node(0).membership().slots().owner(0));
  if (primary == nullptr) return world_.fail("the set has no primary");
  // A request that was repeated may now have the effect of its first attempt too.
  if (world_.impairments().has_merged_tails()) return;
  // A flush has deleted the lists of the rounds that began before it.
  const auto first_unflushed = std::ranges::find(flushes_before_, world_.figures().flushes);
  const auto first_whole = static_cast<uint64_t>(first_unflushed - flushes_before_.begin());
  const std::string violation =
      history_.check([primary](const std::string& key) { return read_numbers(*primary, key); },
                     world_.is_linearizable() ? first_whole : UINT64_MAX);
  if (!violation.empty()) world_.fail("of the set's clients, " + violation);
}

}  // namespace syntropy::testing

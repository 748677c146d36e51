#include "tests/simulation/relay/relay_clients.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

#include "storage/types/list.h"
#include "tests/simulation/liveness.h"
#include "tests/simulation/relay/sim_connection.h"
#include "tests/simulation/relay/sim_server.h"

namespace syntropy::testing {
namespace {

constexpr uint64_t kRequestsPerRound = 40;
constexpr size_t kMaxOpenCommands = 12;
constexpr TimeMs kWaitCheckMs = 100;

// The default is five node timeouts. The short one ends before most elections do.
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

RelayClients::RelayClients(World& world)
    : world_(world),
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
  new_round();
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
  began_at_.push_back(world_.now());
  return began_at_.size() - 1;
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
    if (connection->open_commands() == 0) continue;
    if (world_.excuses().may_hold_replies(member)) connection->note_hold();
    const TimeMs waited_ms = world_.now() - connection->progress_at();
    const TimeMs limit_ms = max_wait_ms(world_.settings(), timeout_ms_);
    if (waited_ms <= limit_ms) continue;
    if (world_.now() - connection->held_at() <= limit_ms) {
      world_.excuses().note_long_wait();
      continue;
    }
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
  if (since < began_at_.front()) return;
  NodeBits relaying = 0;
  for (size_t i = 0; i < servers_.size(); ++i) {
    if (relayed_at_[i] >= since) relaying |= bit_of(i);
  }
  world_.watch_faults();
  const NodeBits majority = world_.excuses().find_majority(0, since, Writes::kAdding).value_or(0);
  // A primary that is the only member has nobody to pass writes on to it.
  if (count_nodes(majority) <= 1 || (majority & relaying) != 0) return;
  world_.fail(
      "none of these nodes has passed on a write for five node timeouts, though they were sound "
      "and connected:" +
      node_numbers(majority));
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
  SimNode& primary = world_.owner_of(0);
  const auto read = [&primary](const std::string& key) { return read_numbers(primary, key); };
  for (uint64_t round = 0; round < began_at_.size(); ++round) {
    const std::string always = history_.check(read, round, /*is_linearizable=*/false);
    if (!always.empty()) return world_.fail("of the set's clients, " + always);
    // A set has all slots, so any key stands for the round's lists.
    const std::string wrong = history_.check(read, round, /*is_linearizable=*/true);
    if (!wrong.empty())
      world_.report_loss("relay", began_at_[round], "of the set's clients, " + wrong);
  }
}

}  // namespace syntropy::testing

#include "tests/simulation/relay/sim_server.h"

#include <sys/socket.h>

#include <array>
#include <atomic>
#include <cassert>
#include <cerrno>
#include <map>
#include <system_error>
#include <utility>
#include <vector>

#include "server/commands/table.h"
#include "server/config/config_store.h"
#include "server/execution/access_checks.h"
#include "server/network/io_pool.h"
#include "server/services/clients/pubsub.h"
#include "server/services/stats/latency.h"
#include "server/services/stats/slowlog.h"
#include "server/services/upkeep/disk_reserve.h"
#include "server/services/upkeep/snapshots.h"

namespace syntropy::testing {
namespace {

constexpr TimeMs kSyncIntervalMs = 1000;
constexpr TimeMs kThawCheckMs = 50;
constexpr uint64_t kMaxIoThreads = 2;
constexpr uint64_t kMaxFetchMs = 4;

Config member_config(TimeMs timeout_ms) {
  Config config;
  config.cluster.replica_set = "set";
  config.cluster.write_acks_timeout_ms = timeout_ms;
  return config;
}

// A busy machine may keep a thread waiting, while the other threads of its process go on.
TimeMs scheduling_delay_ms(Random& random) {
  return random.one_in(30) ? random.below(30) : random.below(2);
}

}  // namespace

// What server/node/server.h owns for its clients.
struct SimServer::Life {
  Life(SimServer& server, size_t threads)
      : node(server.node_),
        config(member_config(server.timeout_ms_)),
        stats(threads + 1, command_count()),
        snapshots(node.engine(), node.clock(), {}),
        durability(node.engine(), node.clock(), server.settings_.sync, {},
                   [this](Durability::Done done) { node.work().when_synced(std::move(done)); }),
        context{.config = config,
                .keyspace = node.keyspace(),
                .engine = node.engine(),
                .clock = node.clock(),
                .clients = clients,
                .pubsub = pubsub,
                .stats = stats,
                .slowlog = slowlog,
                .latency = latency,
                .snapshots = snapshots,
                .pause = pause,
                .durability = durability,
                .purge = purge,
                .run_id = {},
                .config_file = {},
                .executable = {},
                .shutdown = {},
                .active_io_threads = {},
                .stall = {},
                .cluster = &node.cluster(),
                .forwards_requests = true},
        workers(stats, threads,
                [&server](std::function<void()> job) {
                  server.in(server.random_.below(kMaxFetchMs), std::move(job));
                }),
        pool(threads, /*fixed=*/true, context, durability, workers, stall_until_us),
        links(pool.relay_events()),
        is_woken(threads) {}

  SimNode& node;
  ConfigStore config;
  ClientRegistry clients;
  PubSub pubsub;
  ServerStats stats;
  SlowLog slowlog;
  LatencyMonitor latency;
  Snapshots snapshots;
  PauseState pause;
  Durability durability;
  PurgePolicy purge{PurgePolicy::Mode::kNever};  // only INFO reads it
  ServerContext context;
  Workers workers;
  std::atomic<uint64_t> stall_until_us{0};
  IoPool pool;
  RelayLinks::Events links;
  std::vector<bool> is_woken;  // by thread: its next step is scheduled
  // The jobs that wait for their time. They hold connections, whose sockets must close with the process.
  std::map<uint64_t, std::function<void()>> jobs;
  uint64_t next_job = 0;
};

SimServer::SimServer(SimNode& node, const SimSettings& settings, TimeMs timeout_ms, uint64_t seed,
                     Events events)
    : node_(node),
      settings_(settings),
      timeout_ms_(timeout_ms),
      random_(seed),
      events_(std::move(events)) {
  assert(!node.up());
  node_.set_frontend(this);
}

SimServer::~SimServer() {
  assert(!listens());
  node_.set_frontend(nullptr);
}

// The simulated bus keeps its streams, so no link has a socket to watch.
RelayLinks::Events SimServer::relay_events() {
  return {.received =
              [this](StreamId link, bool is_inbound, std::string batch) {
                life_->links.received(link, is_inbound, std::move(batch));
              },
          .closed = [this](StreamId link) { life_->links.closed(link); },
          .watch = {}};
}

void SimServer::begin_life() {
  life_ = std::make_unique<Life>(*this, 1 + random_.below(kMaxIoThreads));
  for (size_t thread = 0; thread < life_->pool.size(); ++thread) {
    life_->pool.thread(thread).start_without_thread(
        [this, thread](std::chrono::milliseconds delay, std::function<void()> call) {
          in(static_cast<TimeMs>(delay.count()), [this, thread, call = std::move(call)] {
            call();
            wake(thread);
          });
        });
  }
  if (settings_.sync == SyncPolicy::kEverySecond) sync_every_second();
}

void SimServer::begin_stop() {
  for (size_t thread = 0; listens() && thread < life_->pool.size(); ++thread)
    life_->pool.thread(thread).begin_stop(std::chrono::steady_clock::time_point::max());
}

void SimServer::end_life() {
  if (!listens()) return;
  report_outcomes();
  life_.reset();
  events_.served();
}

void SimServer::in(TimeMs delay_ms, std::function<void()> job) {
  if (!node_.up()) return;  // the cluster ends its waits while the process dies
  const uint64_t number = life_->next_job++;
  life_->jobs.emplace(number, std::move(job));
  node_.process().in(delay_ms, [this, number] {
    follow_node();
    life_->jobs.extract(number).mapped()();
  });
}

// The simulated node keeps these facts itself, and the server reads them from its context.
void SimServer::follow_node() {
  constexpr uint64_t kVolumeBytes = uint64_t{1} << 40;
  life_->pause.pause_for_failover(node_.clients_wait() ? UINT64_MAX : 0);
  life_->context.disk->measure({kVolumeBytes, node_.is_at_reserve() ? 0 : kVolumeBytes}, {});
}

Descriptor SimServer::connect() {
  std::array<int, 2> ends = {};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0)
    throw std::system_error(errno, std::generic_category(), "cannot create a pair of sockets");
  const auto client = std::make_shared<Client>();
  log_out(life_->context, *client);
  life_->pool.next().adopt(Descriptor(ends[0]), client);
  return Descriptor(ends[1]);
}

void SimServer::wake() {
  for (size_t thread = 0; listens() && thread < life_->pool.size(); ++thread) wake(thread);
}

void SimServer::wake(size_t thread) {
  if (life_->is_woken[thread]) return;
  life_->is_woken[thread] = true;
  in(scheduling_delay_ms(random_), [this, thread] { step(thread); });
}

void SimServer::step(size_t thread) {
  // A tick would not return from its first write.
  if (node_.is_frozen()) return in(kThawCheckMs, [this, thread] { step(thread); });
  life_->is_woken[thread] = false;
  if (life_->pool.thread(thread).step()) wake(thread);
  report_outcomes();
  events_.served();
}

// Durability lets writers wait if this sync is overdue.
void SimServer::sync_every_second() {
  in(kSyncIntervalMs, [this] {
    if (!life_->durability.has_unsynced()) return sync_every_second();
    life_->durability.await_sync([this](const Status&) { sync_every_second(); });
  });
}

void SimServer::report_outcomes() {
  for (size_t thread = 0; thread < life_->pool.size(); ++thread) {
    for (const RelayOutcome outcome : life_->pool.thread(thread).relay().take_outcomes())
      events_.decided(outcome);
  }
}

}  // namespace syntropy::testing

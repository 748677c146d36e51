#include "server/network/parked_clients.h"

#include <algorithm>
#include <cassert>

#include "server/config/config_store.h"
#include "server/network/long_replies.h"
#include "server/proxy/proxy_pool.h"
#include "server/services/clients/key_watch.h"
#include "server/services/replica_feed.h"
#include "server/services/scripts/scripting.h"
#include "server/services/stats/latency.h"
#include "server/services/upkeep/evictor.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/spool/spool_table.h"

namespace syntropy {
namespace {

constexpr std::chrono::milliseconds kPauseInterval{2};
constexpr std::string_view kSteppedDown =
    "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)";

bool may_serve(const ServerContext& server) {
  return server.cluster->gate().may_serve(server.clock.lease_ms(), server.clock.wall_ms());
}

// Whether the node has become a replica at which the client may not wait, or has left the client's term.
bool has_stepped_down(const ServerContext& server, const Routing* routing, const Waiter& waiter) {
  if (routing == nullptr) return waiter.writes && upstream_of(server) != NodeState::Upstream::kNone;
  if (waiter.guest.term != 0 && !routing->leads_set_in(waiter.guest.term)) return true;
  return routing->primary && (waiter.writes || !waiter.readonly);
}

// False if the client may go on waiting here.
Redirect redirect_waiter(const ServerContext& server, const Routing* routing,
                         const Waiter& waiter) {
  if (routing == nullptr) return {};
  RequestKeys keys;
  keys.add(waiter.wishes.begin()->first, server.keyspace.feeds(), waiter.db);
  const Redirect to = redirect(
      *routing, keys,
      {.writes = waiter.writes, .readonly = waiter.readonly, .may_serve = may_serve(server)});
  return to.kind == Redirect::Kind::kSlotInTransit ? Redirect() : to;
}

// WAIT on a node alone. It looks at the replicas that follow by PSYNC, less and less often.
struct FeedWait {
  void operator()() {
    constexpr uint64_t kMaxPauseMs = 100;
    const uint64_t replicas = feed == nullptr ? 0 : feed->replicas_at(offset);
    if (pause_ms != 0 && (replicas >= wanted || left_ms == 0)) return answer(replicas);
    pause_ms = std::min({pause_ms + 1, kMaxPauseMs, left_ms});
    left_ms -= pause_ms;
    if (!connection.expired()) loop.post_after(std::chrono::milliseconds(pause_ms), *this);
  }

  ReplicaFeed* feed;
  EventLoop& loop;
  std::weak_ptr<Connection> connection;
  std::function<void(uint64_t replicas)> answer;
  uint64_t wanted;
  uint64_t left_ms;
  uint64_t offset = feed == nullptr ? 0 : feed->request_acknowledgements();
  uint64_t pause_ms = 0;
};

// Calls `expire` after `left_ms`. It holds no timer for long once the wait is over.
struct Countdown {
  void operator()() {
    constexpr uint64_t kMaxStepMs = 1000;
    if (is_over()) return;
    if (left_ms == 0) return expire();
    const uint64_t step_ms = std::min(left_ms, kMaxStepMs);
    left_ms -= step_ms;
    loop.post_after(std::chrono::milliseconds(step_ms), *this);
  }

  EventLoop& loop;
  uint64_t left_ms;
  std::function<bool()> is_over;
  std::function<void()> expire;
};

}  // namespace

void ParkedClients::park(const ConnectionPtr& connection) {
  assert(!connection->held && !connection->closed);
  switch (connection->session.wait()) {
    case Session::Wait::kFetch:
      return start_fetch(connection);
    case Session::Wait::kRoom:
      return start_eviction(connection);
    case Session::Wait::kReplay:
      // Admission looks at the replica again, so the outcome isn't needed.
      return parts_.server.cluster->await_read(
          [this, connection](Readability) { post_resume(connection); });
    case Session::Wait::kWorker:
      return start_worker(connection);
    case Session::Wait::kReplicas:
      return start_replica_wait(connection);
    case Session::Wait::kElements:
      return block(connection);
    case Session::Wait::kLogin:
      return logins_.push_back(connection);
    case Session::Wait::kPause:
      paused_.emplace(connection->session.client().id, connection);
      return watch_pauses();
    case Session::Wait::kRelay:
      if (!connection->session.relay().is_busy()) resume(connection);
      break;
    case Session::Wait::kRelease:
      if (connection->session.guest().term == 0) resume(connection);
      break;
    case Session::Wait::kForward:
    case Session::Wait::kNone:
      break;
  }
}

void ParkedClients::on_timer() {
  resume_logins();
  expire_blocked();
  poll_blocked();
  review_blocked();
  resume_paused();
}

void ParkedClients::forget(Connection& connection) {
  withdraw(connection);
  unlist_blocked(connection);
  paused_.erase(connection.session.client().id);
}

void ParkedClients::resume(const ConnectionPtr& connection) {
  if (connection->closed) return;
  connection->session.resume();
  events_.ready(connection);
}

void ParkedClients::post_resume(const ConnectionPtr& connection) {
  parts_.loop.post([this, connection] { resume(connection); });
}

std::shared_ptr<const Routing> ParkedClients::routing() const {
  return parts_.server.cluster != nullptr ? parts_.server.cluster->gate().routing() : nullptr;
}

// --- work on other threads -----------------------------------------------------------------------

void ParkedClients::start_fetch(const ConnectionPtr& connection) {
  const uint64_t started_us = parts_.server.clock.monotonic_us();  // all workers may be busy
  parts_.workers.post(
      [this, connection, started_us, keys = connection->session.misses()](ThreadStats&) {
        const ServerContext& server = parts_.server;
        // An error shows again, with its text, when the command is executed anew.
        (void)server.keyspace.fetch(keys);
        server.latency.record(kLatencyFetch, server.clock.monotonic_us() - started_us,
                              server.clock.wall_ms() / 1000);
        post_resume(connection);
      });
}

void ParkedClients::start_eviction(const ConnectionPtr& connection) {
  const auto done = [this, connection, started_us = parts_.server.clock.monotonic_us()] {
    const ServerContext& server = parts_.server;
    server.latency.note_wait(kLatencyEvictionCycle, server.clock.monotonic_us() - started_us);
    post_resume(connection);
  };
  if (!parts_.server.evictor->await_round(done)) return;
  parts_.workers.post([&server = parts_.server](ThreadStats&) {
    server.evictor->run_round(eviction_admission(server));
  });
}

void ParkedClients::start_worker(const ConnectionPtr& connection) {
  parts_.workers.post([this, connection](ThreadStats& stats) {
    ServerContext& server = parts_.server;
    const std::shared_ptr<const Config> config = server.config.current();
    Tick tick(server.keyspace);
    Turn turn{tick, stats, *config, server.clock.wall_ms(), Turn::Clock::now()};
    const auto reply = std::make_shared<std::optional<std::string>>(
        Dispatcher(server).run_on_worker(connection->session, turn));
    // Several workers can make long replies faster than the I/O thread comes to count them.
    const auto posted = std::make_shared<LongReplies>();
    const uint64_t bytes = *reply ? (*reply)->size() : 0;
    if (exceeds_client_memory(posted->count(bytes), bytes, connection->session.client(), *config)) {
      stats.add(kClientsEvicted);
      return parts_.loop.post([this, connection] {
        resume_after_script();
        events_.close(connection, "memory limit");
      });
    }
    const auto repeated = std::make_shared<ByteBuffer>(
        *reply ? ByteBuffer() : Pipeline::encode(connection->session.worker_request().args()));
    parts_.loop.post([this, connection, reply, repeated, posted] {
      resume_after_script();  // before this client can start another long script
      Session& session = connection->session;
      if (*reply && session.output().empty()) {
        session.output().swap(**reply);  // it may be long
      } else if (*reply) {
        session.output().append(**reply);
      } else {
        session.pipeline().repeat(std::move(*repeated));
      }
      posted->count(0);
      connection->long_replies.count(connection->unsent());
      const size_t request_bytes = session.worker_request().bytes();
      parts_.workers.dispose(request_bytes, std::move(session.worker_request()));
      if (connection->closed || !session.client().replica_wait) return resume(connection);
      session.resume();
      session.park(Session::Wait::kReplicas);
      start_replica_wait(connection);
    });
  });
}

// --- other nodes ---------------------------------------------------------------------------------

// Replies come in any order. They leave in the order of the requests, when all are there.
void ParkedClients::forward(const ConnectionPtr& connection) {
  Session& session = connection->session;
  const auto batch =
      std::make_shared<Forwarder::Batch>(session.forwarder().take(&session.output()));
  const auto missing = std::make_shared<size_t>(batch->requests.size());
  ClientShared& shared = session.client().shared;
  shared.forwarded_bytes.store(batch->bytes(), std::memory_order_relaxed);
  for (Forwarder::Forward& request : batch->requests) {
    // On the pool's thread.
    const auto answered = [this, connection, batch, missing, &request, &session,
                           &shared](std::string reply) {
      // The replies of a batch wait for each other, and may add up faster than the timer looks.
      const uint64_t bytes = shared.forwarded_bytes += reply.size();
      if (bytes > LongReplies::kMinBytes && !shared.no_evict &&
          bytes > client_memory_limit(*parts_.server.config.current()) &&
          !shared.closing.exchange(true)) {
        logger().warn("closing client {}: its forwarded replies exceed 'maxmemory-clients'",
                      session.client().address);
        session.client().request_close();
      }
      if (!shared.closing.load(std::memory_order_relaxed)) request.reply = std::move(reply);
      if (--*missing != 0) return;
      parts_.loop.post([this, connection, batch, &session, &shared] {
        shared.forwarded_bytes.store(0, std::memory_order_relaxed);
        connection->waits_elsewhere = false;
        for (const Forwarder::Forward& one : batch->requests) {
          count_late_reply(parts_.server.stats, parts_.stats, one.spec, one.reply);
        }
        session.forwarder().append(*batch, Session::kMaxUnreadBytes, session.client(),
                                   &session.output());
        for (const Forwarder::Forward& one : batch->requests)
          parts_.server.watch->tracking().confirm(session.client().id, one.tracked);
        resume(connection);
      });
    };
    connection->waits_elsewhere = request.plan.waits;
    forwards_.push_back({std::move(request.plan), session.client().protocol, answered,
                         connection->waits_elsewhere ? session.shared_client() : nullptr});
  }
}

void ParkedClients::send_forwards() {
  if (!forwards_.empty()) parts_.server.proxy->forward(std::exchange(forwards_, {}));
}

// What the connection wrote is committed by now.
void ParkedClients::start_replica_wait(const ConnectionPtr& connection) {
  const Client::ReplicaWait wait = *std::exchange(connection->session.client().replica_wait, {});
  if (wait.for_syncs) return start_sync_wait(connection, wait);
  if (wait.for_slots) {
    return wait.for_slots([this, weak = std::weak_ptr<Connection>(connection)](const auto& reply) {
      parts_.loop.post([this, weak, reply] { end_replica_wait(weak, /*has_enough=*/true, reply); });
    });
  }
  const auto answer = [this, wanted = wait.replicas,
                       weak = std::weak_ptr<Connection>(connection)](uint64_t replicas) {
    end_replica_wait(weak, replicas >= wanted, [replicas](ReplyWriter& reply) {
      reply.integer(static_cast<int64_t>(replicas));
    });
  };
  const auto post_answer = [this, answer](uint64_t replicas) {
    parts_.loop.post([answer, replicas] { answer(replicas); });
  };
  if (wait.for_sites) return wait.for_sites(post_answer);
  if (Cluster* const cluster = parts_.server.cluster)
    return cluster->wait(wait.replicas, wait.timeout_ms, post_answer);
  const uint64_t left_ms = wait.timeout_ms == 0 ? UINT64_MAX : wait.timeout_ms;
  FeedWait{parts_.server.feed, parts_.loop, connection, answer, wait.replicas, left_ms}();
}

// The disk and the replicas are waited for side by side. A redis-server that follows never counts.
void ParkedClients::start_sync_wait(const ConnectionPtr& connection,
                                    const Client::ReplicaWait& wait) {
  struct Syncs {
    std::optional<bool> own;           // unset: not known yet
    std::optional<uint64_t> replicas;  // the same
    bool is_answered = false;
  };
  const auto syncs = std::make_shared<Syncs>();
  const auto answer = [this, syncs, wait, weak = std::weak_ptr<Connection>(connection)] {
    const bool awaits_own = wait.for_own_sync && !syncs->own;
    if (awaits_own || !syncs->replicas || std::exchange(syncs->is_answered, true)) return;
    end_replica_wait(weak, *syncs->replicas >= wait.replicas, [&](ReplyWriter& reply) {
      reply.array(2);
      reply.integer(syncs->own.value_or(!parts_.server.durability.has_unsynced()) ? 1 : 0);
      reply.integer(static_cast<int64_t>(*syncs->replicas));
    });
  };
  Cluster* const cluster = parts_.server.cluster;
  if (cluster != nullptr) {
    cluster->wait(wait.replicas, wait.timeout_ms, [=, this](uint64_t replicas) {
      parts_.loop.post([=] {
        syncs->replicas = replicas;
        answer();
      });
    });
  } else if (wait.replicas == 0) {
    syncs->replicas = 0;
  }
  if (wait.for_own_sync) {
    parts_.server.durability.await_sync([=, this](const Status& synced) {
      parts_.loop.post([=] {
        syncs->own = synced.ok();
        answer();
      });
    });
  }
  if (wait.timeout_ms == 0) return;
  const auto give_up = [syncs, answer, wait, is_alone = cluster == nullptr] {
    if (wait.for_own_sync && !syncs->own) syncs->own = false;
    if (is_alone) syncs->replicas = 0;
    answer();
  };
  const auto is_over = [syncs, weak = std::weak_ptr<Connection>(connection)] {
    return syncs->is_answered || weak.expired();
  };
  Countdown{parts_.loop, wait.timeout_ms, is_over, give_up}();
}

void ParkedClients::end_replica_wait(const std::weak_ptr<Connection>& connection, bool has_enough,
                                     const std::function<void(ReplyWriter&)>& reply) {
  const ConnectionPtr alive = connection.lock();
  if (alive == nullptr || alive->closed) return;
  Session& session = alive->session;
  std::string output;
  ReplyWriter writer(&output, session.client().protocol);
  // The routing names the new primary before the wait ends.
  if (const auto now = routing(); !has_enough && now != nullptr && now->primary) {
    writer.error(kSteppedDown);
    session.client().close_after_reply = true;
  } else {
    reply(writer);
  }
  session.output() += parts_.dispatcher.end_wait(session, std::move(output), parts_.stats);
  resume(alive);
}

// --- logins and pauses ---------------------------------------------------------------------------

// In the order in which they began to wait. A client that has just been wrong is last again.
void ParkedClients::resume_logins() {
  std::vector<ConnectionPtr> logins = std::exchange(logins_, {});
  std::ranges::sort(logins, {},
                    [](const ConnectionPtr& one) { return one->session.client().login_ticket; });
  for (const ConnectionPtr& connection : logins) {
    // A client that guesses and leaves must not hold up those behind it.
    if (connection->ended) events_.close(connection, kClientClosed);
    resume(connection);
  }
}

void ParkedClients::watch_pauses() {
  if (std::exchange(watches_pauses_, true)) return;
  writes_were_paused_ = parts_.server.pause.holds(parts_.server.clock.wall_ms(), true);
  paused_routing_ = routing();
  parts_.loop.post_after(kPauseInterval, [this] { check_pauses(); });
}

// Resumes the sessions when a pause has ended, slots have gone or a key is unlocked. The timer sees
// to other causes.
void ParkedClients::check_pauses() {
  watches_pauses_ = false;
  resume_after_script();
  const bool writes_are_paused = parts_.server.pause.holds(parts_.server.clock.wall_ms(), true);
  const bool is_rerouted = std::exchange(paused_routing_, nullptr) != routing();
  const uint64_t releases = parts_.server.keyspace.spools().releases();
  const bool has_released = std::exchange(seen_releases_, releases) != releases;
  if (writes_are_paused != writes_were_paused_ || is_rerouted || has_released) resume_paused();
  if (!paused_.empty()) watch_pauses();
}

// A connection that is held comes to park() again when it is released.
void ParkedClients::resume_paused() {
  for (const auto& [id, connection] : std::exchange(paused_, {})) {
    if (!connection->held) resume(connection);
  }
}

void ParkedClients::resume_after_script() {
  if (!awaits_script_ || parts_.server.scripting->gate.is_closed()) return;
  awaits_script_ = false;
  resume_paused();
}

// --- elements ------------------------------------------------------------------------------------

void ParkedClients::block(const ConnectionPtr& connection) {
  const Client& client = connection->session.client();
  if (!blocked_.emplace(client.id, connection).second) return;
  if (const uint64_t timeout_ms = client.waiter->timeout_ms; timeout_ms != 0) {
    connection->wait_ends_ms = parts_.server.clock.monotonic_us() / 1000 + timeout_ms + 1;
    deadlines_.emplace(connection->wait_ends_ms, client.id);
    const std::chrono::milliseconds delay(timeout_ms + 1);
    if (delay <= kTimerInterval) parts_.loop.post_after(delay, [this] { expire_blocked(); });
  }
  if (client.waiter->poll_ms != 0)
    polls_[client.id] = parts_.server.clock.monotonic_us() / 1000 + client.waiter->poll_ms;
  review(connection);
}

bool ParkedClients::withdraw(Connection& connection) {
  return connection.session.wait() == Session::Wait::kElements &&
         parts_.server.watch->waiters().take(connection.session.client().id) != nullptr;
}

// A client of this thread has its element before the client that pushed it has its reply.
void ParkedClients::deliver(const Waiter& waiter, std::string reply) {
  const auto here = blocked_.find(waiter.client);
  if (here == blocked_.end()) return waiter.end(std::move(reply));
  unblock(ConnectionPtr(here->second), std::move(reply));
}

void ParkedClients::unblock(const ConnectionPtr& connection, std::string reply) {
  if (connection->closed) return;
  Session& session = connection->session;
  Client& client = session.client();
  unlist_blocked(*connection);
  events_.unblocked(connection);
  // The call is counted before INFO stops showing the client as blocked.
  reply = parts_.dispatcher.end_wait(session, std::move(reply), parts_.stats);
  client.waiter.reset();
  client.shared.blocked.store(false, std::memory_order_relaxed);
  client.shared.last_active_ms.store(parts_.server.clock.monotonic_us() / 1000,
                                     std::memory_order_relaxed);
  session.resume();
  parts_.sender.push(connection, std::move(reply));
  if (!connection->held && (session.has_more() || connection->readable)) events_.ready(connection);
}

void ParkedClients::unlist_blocked(Connection& connection) {
  const uint64_t id = connection.session.client().id;
  deadlines_.erase({std::exchange(connection.wait_ends_ms, 0), id});
  polls_.erase(id);
  blocked_.erase(id);
}

void ParkedClients::expire_blocked() {
  const uint64_t now_ms = parts_.server.clock.monotonic_us() / 1000;
  while (!deadlines_.empty() && deadlines_.begin()->first <= now_ms) {
    const ConnectionPtr connection = blocked_.at(deadlines_.begin()->second);
    deadlines_.erase(deadlines_.begin());
    if (withdraw(*connection)) unblock(connection, connection->session.client().waiter->refusal());
  }
}

void ParkedClients::poll_blocked() {
  const uint64_t now_ms = parts_.server.clock.monotonic_us() / 1000;
  for (auto& [id, due_ms] : polls_) {
    if (due_ms > now_ms) continue;
    const Waiter& waiter = *blocked_.at(id)->session.client().waiter;
    due_ms = now_ms + waiter.poll_ms;
    for (const auto& [key, wish] : waiter.wishes)
      parts_.server.watch->waiters().signal({&key, 1}, /*wakes=*/true);
  }
}

// Looks at each client only when the node's role or slots may have changed.
void ParkedClients::review_blocked() {
  parts_.dispatcher.blocked_clients().retry();
  const std::shared_ptr<const Routing> now = routing();
  const bool is_same = std::exchange(reviewed_routing_, now).lock() == now;
  const bool is_steady = parts_.server.cluster != nullptr
                             ? is_same && may_serve(parts_.server)
                             : upstream_of(parts_.server) == NodeState::Upstream::kNone;
  if (is_steady) return;
  const auto all = blocked_;
  for (const auto& [id, connection] : all) review(connection);
}

void ParkedClients::review(const ConnectionPtr& connection) {
  Client& client = connection->session.client();
  const std::shared_ptr<const Routing> now = routing();
  const bool stepped_down = has_stepped_down(parts_.server, now.get(), *client.waiter);
  const Redirect to = redirect_waiter(parts_.server, now.get(), *client.waiter);
  if ((!stepped_down && !to) || !withdraw(*connection)) return;
  if (client.proxied || parts_.server.forwards_requests) {
    const std::vector<std::string>& args = client.waiter->args;
    connection->session.pipeline().repeat(
        Pipeline::encode(std::vector<std::string_view>(args.begin(), args.end())));
    return unblock(connection, {});
  }
  client.close_after_reply |= stepped_down;
  unblock(connection, client.waiter->refusal(stepped_down ? std::string(kSteppedDown)
                                                          : to.text(client.uses_tls)));
}

}  // namespace syntropy

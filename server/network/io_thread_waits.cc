// The I/O thread for clients that wait: for elements (server/services/clients/waiters.h), for replicas, or
// for other nodes.
#include "server/cluster/cluster.h"
#include "server/cluster/redirect.h"
#include "server/network/io_thread.h"
#include "server/proxy/link_protocol.h"
#include "server/services/clients/key_watch.h"
#include "server/services/replica_feed.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

constexpr std::string_view kSteppedDown =
    "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)";

// Reads of one connection before the others have a turn. They empty the buffers of both kernels.
constexpr size_t kMaxReadsAhead = 64;

bool may_wait_for_ever(const Connection& connection) {
  return connection.waits_elsewhere || connection.session.waits_to_take() ||
         connection.session.wait() == Session::Wait::kReplicas;
}

bool may_serve(const ServerContext& server) {
  return server.cluster->gate().may_serve(server.clock.lease_ms(), server.clock.wall_ms());
}

bool follows_redis(const ServerContext& server) {
  return !follower_refusal(server, /*reads=*/false, /*writes=*/true).empty();
}

// The error that ends the wait; empty: it may go on.
std::string reason_to_unblock(const ServerContext& server, const Waiter& waiter) {
  if (server.cluster == nullptr)
    return std::string(waiter.writes && follows_redis(server) ? kSteppedDown : "");
  const std::shared_ptr<const Routing> routing = server.cluster->gate().routing();
  if (routing->primary && (waiter.writes || !waiter.readonly)) return std::string(kSteppedDown);
  RequestKeys keys;
  keys.add(waiter.wishes.begin()->first);
  RequestTerms terms;
  terms.writes = waiter.writes;
  terms.readonly = waiter.readonly;
  terms.asking = true;
  terms.may_serve = may_serve(server);
  const std::string error = redirect(*routing, keys, terms);
  return is_on_its_way(error) ? "" : error;
}

// WAIT on a node alone. It looks at the replicas that follow by PSYNC, less and less often.
struct FeedWait {
  void operator()() {
    constexpr uint64_t kLongestPauseMs = 100;
    const uint64_t replicas = server.feed == nullptr ? 0 : server.feed->replicas_at(offset);

    if (pause_ms != 0 && (replicas >= wanted || left_ms == 0)) return answer(replicas);
    pause_ms = std::min({pause_ms + 1, kLongestPauseMs, left_ms});
    left_ms -= pause_ms;
    if (!connection.expired()) loop.post_after(std::chrono::milliseconds(pause_ms), *this);
  }

  const ServerContext& server;
  EventLoop& loop;
  std::weak_ptr<Connection> connection;
  std::function<void(uint64_t replicas)> answer;
  uint64_t wanted;
  uint64_t offset;
  uint64_t left_ms;
  uint64_t pause_ms = 0;
};

}  // namespace

// Between two ticks. Once the stream has ended, the kernel holds all of it, and the client can read.
void IoThread::read_ahead(const ConnectionPtr& connection) {
  if (connection->held || connection->closed) return;
  if (!connection->stalled && !may_wait_for_ever(*connection)) return;
  for (size_t reads = 0; connection->readable && !connection->ended; ++reads) {
    if (reads == kMaxReadsAhead) {
      return on_home(connection, [connection](IoThread& home) {
        home.read_ahead(connection);
        home.close_if_left(connection);
      });
    }
    std::string_view fresh;
    connection->ended = !receive(*connection, buffer_, &fresh);
    // A read makes room for what the client's kernel holds back, so only an empty one is the last.
    connection->readable = connection->ended || !fresh.empty();
    connection->session.keep_for_later(fresh);
    // A client that is still sending its pipeline is not idle.
    connection->session.client().shared.last_active_ms.store(server_.clock.monotonic_us() / 1000,
                                                             std::memory_order_relaxed);
    if (!check_input(connection)) return;
  }
}

// No element must go to a client that has left, even in the next tick. One that has been served
// already is closed when it has its reply.
bool IoThread::close_if_left(const ConnectionPtr& connection) {
  if (connection->closed || !connection->ended || !may_wait_for_ever(*connection)) return false;
  if (connection->session.wait() == Session::Wait::kElements && !withdraw(*connection))
    return false;
  close(connection, kClientClosed);
  return true;
}

// Replies come in any order; they leave in that of the requests, when all are there.
void IoThread::start_forward(const ConnectionPtr& connection) {
  auto forwards = std::make_shared<Session::Forwards>(connection->session.take_forwards());
  auto missing = std::make_shared<size_t>(forwards->requests.size());
  const int protocol = connection->session.client().protocol;
  ClientShared& shared = connection->session.client().shared;
  shared.forwarded_bytes.store(forwards->bytes(), std::memory_order_relaxed);
  for (Session::Forwards::Request& request : forwards->requests) {
    // All on the pool's thread.
    const auto answered = [this, connection, forwards, missing, &request,
                           &shared](std::string reply) {
      shared.forwarded_bytes.fetch_add(reply.size(), std::memory_order_relaxed);
      if (!shared.closing.load(std::memory_order_relaxed)) request.reply = std::move(reply);
      if (--*missing != 0) return;
      loop_.post([this, connection, forwards, &shared] {
        shared.forwarded_bytes.store(0, std::memory_order_relaxed);
        connection->waits_elsewhere = false;
        for (const Session::Forwards::Request& one : forwards->requests)
          dispatcher_.count_late_reply(one.spec, one.reply, stats_);
        connection->session.append_forwarded(*forwards);
        resume(connection);
      });
    };
    connection->waits_elsewhere = request.plan.waits;
    forwards_.push_back(
        {std::move(request.plan), protocol, answered,
         connection->waits_elsewhere ? connection->session.shared_client() : nullptr});
  }
}

// What the connection wrote is committed by now.
void IoThread::start_replica_wait(const ConnectionPtr& connection) {
  const Client::ReplicaWait wait = *connection->session.client().replica_wait;
  connection->session.client().replica_wait.reset();
  const auto answer = [this, wanted = wait.replicas,
                       weak = std::weak_ptr<Connection>(connection)](uint64_t replicas) {
    const ConnectionPtr alive = weak.lock();
    if (alive == nullptr || alive->closed) return;
    // Clients are told of the new primary before those who wait here are.
    const auto routing = server_.cluster != nullptr ? server_.cluster->gate().routing() : nullptr;
    if (replicas < wanted && routing != nullptr && routing->primary) {
      Client& client = alive->session.client();
      std::string reply;
      ReplyWriter(&reply, client.protocol).error(kSteppedDown);
      dispatcher_.count_late_reply(client.shared.last_command, reply, stats_);
      alive->session.output() += reply;
      client.close_after_reply = true;
    } else {
      Dispatcher::reply_replicas(alive->session, replicas);
    }
    resume(alive);
  };
  if (server_.cluster != nullptr) {
    return server_.cluster->wait(wait.replicas, wait.timeout_ms, [this, answer](uint64_t replicas) {
      loop_.post([answer, replicas] { answer(replicas); });
    });
  }
  FeedWait{server_,
           loop_,
           connection,
           answer,
           wait.replicas,
           server_.feed == nullptr ? 0 : server_.feed->request_acknowledgements(),
           wait.timeout_ms == 0 ? UINT64_MAX : wait.timeout_ms}();
}

void IoThread::start_wait(const ConnectionPtr& connection) {
  const Client& client = connection->session.client();
  if (!waiting_.emplace(client.id, connection).second) return;
  if (const uint64_t timeout_ms = client.waiter->timeout_ms; timeout_ms != 0) {
    connection->wait_ends_ms = server_.clock.monotonic_us() / 1000 + timeout_ms + 1;
    wait_ends_.emplace(connection->wait_ends_ms, client.id);
    const std::chrono::milliseconds delay(timeout_ms + 1);
    if (delay <= kTimerInterval) loop_.post_after(delay, [this] { expire_waits(); });
  }
  review_wait(connection);
}

// Between two ticks. A client of this thread has its element before the one that pushed has its reply.
void IoThread::deliver(const Waiter& waiter, std::string reply) {
  const auto here = waiting_.find(waiter.client);
  if (here == waiting_.end()) return waiter.end(std::move(reply));
  end_wait(ConnectionPtr(here->second), reply);
}

void IoThread::end_wait(const ConnectionPtr& connection, std::string_view reply) {
  if (connection->closed) return;
  Session& session = connection->session;
  Client& client = session.client();
  forget_wait(*connection);
  if (connections_.try_emplace(client.id, connection).second) {
    connection_count_.store(connections_.size(), std::memory_order_relaxed);
    session.set_limits({static_cast<int64_t>(config_->clients.proto_max_bulk_len)});
  }
  client.waiter.reset();
  client.shared.blocked.store(false, std::memory_order_relaxed);
  client.shared.last_active_ms.store(server_.clock.monotonic_us() / 1000,
                                     std::memory_order_relaxed);
  session.resume();
  dispatcher_.count_late_reply(client.shared.last_command, reply, stats_);
  // A blocking command runs no script, so each of its errors is this node's own.
  const bool marks = session.is_link() && reply.starts_with('-');
  const std::string marked = marks ? std::string(kRefusalMark).append(reply) : std::string();
  if (marks) reply = marked;
  sender_.push(connection, is_silent(client) ? "" : reply);
  if (client.reply_mode == Client::ReplyMode::kSkipThis) client.reply_mode = Client::ReplyMode::kOn;
  if (!connection->held && (session.has_more() || connection->readable)) make_ready(connection);
}

bool IoThread::withdraw(Connection& connection) {
  return connection.session.wait() == Session::Wait::kElements &&
         server_.watch->waiters().take(connection.session.client().id) != nullptr;
}

void IoThread::forget_wait(Connection& connection) {
  const uint64_t id = connection.session.client().id;
  wait_ends_.erase({std::exchange(connection.wait_ends_ms, 0), id});
  waiting_.erase(id);
}

void IoThread::expire_waits() {
  const uint64_t now_ms = server_.clock.monotonic_us() / 1000;
  while (!wait_ends_.empty() && wait_ends_.begin()->first <= now_ms) {
    const ConnectionPtr connection = waiting_.at(wait_ends_.begin()->second);
    wait_ends_.erase(wait_ends_.begin());
    if (withdraw(*connection)) end_wait(connection, connection->session.client().waiter->refusal());
  }
}

// Looks at each only when something has changed.
void IoThread::review_waits() {
  expire_waits();
  dispatcher_.retry_waiters();
  const bool in_cluster = server_.cluster != nullptr;
  const auto routing = in_cluster ? server_.cluster->gate().routing() : nullptr;
  const bool is_same = std::exchange(reviewed_, routing).lock() == routing;
  if (in_cluster ? is_same && may_serve(server_) : !follows_redis(server_)) return;
  const auto waiting = waiting_;
  for (const auto& [id, connection] : waiting) review_wait(connection);
}

void IoThread::review_wait(const ConnectionPtr& connection) {
  Client& client = connection->session.client();
  const std::string error = reason_to_unblock(server_, *client.waiter);
  if (error.empty() || !withdraw(*connection)) return;
  if (client.proxied) {
    connection->session.repeat_waiting_request();
    return end_wait(connection, {});
  }
  client.close_after_reply |= error == kSteppedDown;
  end_wait(connection, client.waiter->refusal(error));
}

// One that has been served stays until it has its element.
void IoThread::stop_waits() {
  connections_.insert(waiting_.begin(), waiting_.end());
  const auto connections = connections_;
  for (const auto& [id, connection] : connections) {
    connection->session.client().close_after_reply = true;
    if (connection->waits_elsewhere) close(connection, "shutdown");
    if (withdraw(*connection)) end_wait(connection, {});
  }
}

}  // namespace syntropy

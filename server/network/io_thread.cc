#include "server/network/io_thread.h"

#include <sys/socket.h>

#include <algorithm>
#include <cassert>
#include <cerrno>
#include <ctime>

#include "server/config/config_store.h"
#include "server/network/io_pool.h"
#include "server/network/posted_push.h"
#include "server/proxy/proxy_pool.h"
#include "server/services/access/access_control.h"
#include "server/services/clients/key_watch.h"
#include "server/services/clients/pubsub.h"
#include "server/services/scripts/scripting.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/base/thread_role.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

constexpr size_t kSmallRead = 128 * 1024;
constexpr size_t kLargeRead = 256 * 1024;  // while a large argument is arriving
// Connections that are received from before the first is executed, and rows that these ask for:
// what is fetched for them has to fit into the nearest of the processor's caches.
constexpr size_t kMostTogether = 16;
constexpr size_t kRowsTogether = 32;
constexpr uint64_t kShortLoginMs = 10'000;
// Reads of one connection before the others have a turn. They empty the buffers of both kernels.
constexpr size_t kMaxReadsAhead = 64;

bool may_wait_for_ever(const Connection& connection) {
  return connection.waits_elsewhere || connection.session.waits_to_take() ||
         connection.session.wait() == Session::Wait::kReplicas;
}

uint64_t new_set_wide_id(const ServerContext& server) {
  const std::shared_ptr<const Routing> routing = server.cluster->gate().routing();
  const auto self = std::ranges::find(routing->nodes, routing->self, &Routing::Node::id);
  return server.clients.next_set_wide_id(server.clock.wall_us(),
                                         static_cast<size_t>(self - routing->nodes.begin()));
}

}  // namespace

IoThread::IoThread(size_t index, IoPool& pool, ServerContext& server, Durability& durability,
                   Workers& workers, std::atomic<uint64_t>& stall_until_us)
    : pool_(pool),
      server_(server),
      durability_(durability),
      stall_until_us_(stall_until_us),
      stats_(server.stats.slot(index)),
      dispatcher_(server),
      tick_(server.keyspace),
      loop_([this](void* tag, EventLoop::SocketEvent event) {
        if (!relay_.on_socket(tag, event)) on_socket(*static_cast<Connection*>(tag), event);
      }),
      sender_(server, durability, stats_, loop_,
              {.released = [this](const ConnectionPtr& c) { after_tick(c); },
               .served = [this](const Waiter& waiter,
                                std::string reply) { parked_.deliver(waiter, std::move(reply)); },
               .close = [this](const ConnectionPtr& c, std::string_view why) { close(c, why); },
               .relay = [this](const ConnectionPtr& c) { relay_.on_flush(c); },
               .commit = [this](Turn& turn,
                                const auto& all) { return relay_.guests().commit(turn, all); },
               .dispose =
                   [&workers](std::string spare) {
                     const size_t bytes = spare.capacity();
                     workers.dispose(bytes, std::move(spare));
                   }}),
      parked_({server, workers, loop_, dispatcher_, sender_, stats_},
              {.ready = [this](const ConnectionPtr& c) { make_ready(c); },
               .unblocked = [this](const ConnectionPtr& c) { relist(c); },
               .close = [this](const ConnectionPtr& c, std::string_view why) { close(c, why); }}),
      relay_(static_cast<uint16_t>(index), server, loop_, sender_,
             {.adopt =
                  [this](std::shared_ptr<Client> guest) {
                    ConnectionPtr connection = make_connection({}, std::move(guest));
                    relist(connection);
                    return connection;
                  },
              .changed = [this](const ConnectionPtr& c) { on_relay(c); },
              .close = [this](const ConnectionPtr& c, std::string_view why) { close(c, why); },
              .relist = [this] { keep_all_listed(); }}),
      is_first_(index == 0),
      buffer_(kLargeRead) {
  if (index == 0) server.watch->waiters().set_wake([this] { loop_.post([] {}); });
  refresh_config();
}

IoThread::~IoThread() {
  server_.watch->waiters().set_wake({});
  stop();
}

void IoThread::start() {
  {
    const std::lock_guard lock(thread_mutex_);
    may_start_ = true;
  }
  if (is_wanted_ || (server_.forwards_requests && is_first_)) start_thread();
}

void IoThread::start_thread() {
  const std::lock_guard lock(thread_mutex_);
  if (!std::exchange(may_start_, false)) return;
  thread_ = std::thread([this] {
    name_this_thread("io");
    start_timer();
    serve();
  });
}

void IoThread::post(std::function<void()> call) {
  loop_.post(std::move(call));
  if (!is_wanted_.load() && !is_wanted_.exchange(true)) start_thread();
}

void IoThread::start_without_thread(EventLoop::Scheduler scheduler) {
  constexpr std::chrono::hours kNoLimit{24};
  tick_time_ = kNoLimit;
  loop_.set_scheduler(std::move(scheduler));
  start_timer();
}

bool IoThread::step() {
  assert(!thread_.joinable());
  loop_.run(/*wait=*/false);
  serve_ready();
  return has_work();
}

void IoThread::begin_stop(std::chrono::steady_clock::time_point deadline) {
  loop_.post([this, deadline] {
    if (stopping_) return;
    stopping_ = true;
    stop_deadline_ = deadline;
    relay_.begin_stop();
    stop_waits();
    const auto connections = connections_;
    for (const auto& [id, connection] : connections) {
      connection->session.client().close_after_reply = true;
      sender_.flush(connection);
    }
  });
}

void IoThread::stop() {
  std::unique_lock lock(thread_mutex_);
  may_start_ = false;
  std::thread thread = std::move(thread_);
  lock.unlock();
  if (!thread.joinable()) return;
  begin_stop(std::chrono::steady_clock::now());
  thread.join();
}

void IoThread::serve() {
  durability_.busy();
  while (!stopping_ || !connections_.empty()) {
    if (!loop_.run(/*wait=*/false) && ready_.empty()) {
      durability_.idle();
      loop_.run(/*wait=*/true);
      durability_.busy();
    }
    const uint64_t stall_until = stall_until_us_.load(std::memory_order_relaxed);
    if (stall_until != 0) {
      const uint64_t now = server_.clock.monotonic_us();
      if (now < stall_until) {
        std::this_thread::sleep_for(std::chrono::microseconds(stall_until - now));
      }
    }
    serve_ready();
  }
  durability_.idle();
}

bool IoThread::has_work() const {
  return !ready_.empty() || (!stopping_ && server_.watch->waiters().has_ready());
}

void IoThread::serve_ready() {
  if (has_work()) run_tick();
  parked_.send_forwards();
  relay_.send();
  if (!has_timer_ && needs_timer()) start_timer();
}

void IoThread::refresh_config() {
  const uint64_t generation = server_.config.generation();
  if (generation == config_generation_) return;
  config_generation_ = generation;
  config_ = server_.config.current();
  sender_.set_limits(config_->clients.output_limits);
  const RequestLimits limits{static_cast<int64_t>(config_->clients.proto_max_bulk_len)};
  for (const auto& [id, connection] : connections_)
    connection->session.pipeline().parser().set_limits(limits);
}

void IoThread::run_tick() {
  refresh_config();
  ready_.begin_tick(&current_);
  tick_.set_routing_generation(UINT64_MAX);
  Turn turn{tick_, stats_, *config_, server_.clock.wall_ms(), Turn::Clock::now()};
  const Turn::Clock::time_point began = turn.last;
  const ScriptGate::Pass pass(server_.scripting->gate);
  turn.shut_out = !pass.is_valid();
  if (turn.shut_out) parked_.note_long_script();
  TickBudget budget(current_.size(), turn.last, tick_time_);
  if (!stopping_ && !turn.shut_out) dispatcher_.blocked_clients().serve(turn);
  size_t served = 0;
  while (served < current_.size() && !budget.spent(turn.last) && turn.takes_clients()) {
    receive_together(served);
    served += execute_together(served, budget, turn);
  }
  ready_.put_back(&current_, served);
  sender_.finish(turn, current_);
  stats_.add(kIoTicks);
  const std::chrono::nanoseconds elapsed = Turn::Clock::now() - began;
  stats_.add(kIoTickNanos, static_cast<uint64_t>(elapsed.count()));
}

// What several connections have sent, side by side in the buffer, so that the memory of the rows
// that they ask for is on its way before the first of them is looked up.
void IoThread::receive_together(size_t first) {
  arrivals_.clear();
  size_t used = 0;
  for (size_t i = first; i < current_.size() && arrivals_.size() < kMostTogether; ++i) {
    if (tick_.warmed() >= kRowsTogether) break;
    // What the tick won't come to would be copied, to wait for the next.
    if (i > first && tick_.pending_bytes() + used > Turn::kMaxPendingBytes) break;
    Connection& connection = *current_[i];
    Pipeline& pipeline = connection.session.pipeline();
    const bool reads = connection.readable && !connection.closed && pipeline.needs_input();
    const size_t want = pipeline.parser().bytes_needed() > kSmallRead ? kLargeRead : kSmallRead;
    if (reads && used + want > buffer_.size()) break;
    Arrival& arrival = arrivals_.emplace_back();
    if (reads) {
      arrival.open = receive(connection, {buffer_.data() + used, want}, &arrival.fresh);
      used += arrival.fresh.size();
    }
    connection.session.warm(arrival.fresh, tick_);
  }
  tick_.prefetch();
}

// Returns how many of those that were received from had their turn before the tick was spent.
size_t IoThread::execute_together(size_t first, TickBudget& budget, Turn& turn) {
  size_t served = 0;
  for (const Arrival& arrival : arrivals_) {
    if (budget.spent(turn.last) || turn.full() || turn.has_enough_replies()) break;
    const ConnectionPtr& connection = current_[first + served];
    turn.last = Turn::Clock::now();  // or the time spent receiving might use up its whole share
    const TickBudget::Share share = budget.share(current_.size() - first - served, turn.last);
    turn.commands_left = share.commands;
    turn.until = share.until;
    connection->queued = false;
    execute(connection, arrival, turn);
    const uint32_t executed = share.commands - turn.commands_left;
    budget.spend(executed);
    turn.executed += executed;
    ++served;
  }
  for (size_t i = served; i < arrivals_.size(); ++i) {
    const ConnectionPtr& connection = current_[first + i];
    connection->session.pipeline().append(arrivals_[i].fresh);
    if (!arrivals_[i].open) connection->readable = true;  // its turn finds the end again
  }
  return served;
}

void IoThread::execute(const ConnectionPtr& connection, const Arrival& arrival, Turn& turn) {
  if (connection->closed) return;
  Client& client = connection->session.client();
  if (!arrival.open) {
    // A client that has only ended its own half of the connection still gets its replies.
    client.close_after_reply = true;
    if (connection->unsent() == 0 && !connection->session.relay().is_busy())
      close(connection, kClientClosed);
    return;
  }
  client.shared.last_active_ms.store(server_.clock.monotonic_us() / 1000,
                                     std::memory_order_relaxed);
  if (connection->is_backed_up()) return connection->session.pipeline().append(arrival.fresh);
  dispatcher_.run(connection->session, arrival.fresh, turn);
  if (server_.forwards_requests) relay_.pass_requests(connection);
  // A push later in this tick must not serve a client that has left.
  if (connection->ended && parked_.withdraw(*connection)) {
    client.close_after_reply = true;
    client.waiter.reset();
    connection->session.resume();
  }
}

// False when the connection is at its end.
bool IoThread::receive(Connection& connection, std::span<char> room, std::string_view* fresh) {
  const Result<size_t> got = connection.stream.read_some(room);
  if (!got.ok() && !connection.stream.is_established())
    logger().debug("client {}: {}", connection.session.client().address, got.status().message());
  if (!got.ok() || *got == 0) {
    connection.readable = connection.urgent = false;
    return got.ok();
  }
  const size_t bytes = *got;
  // Then there may be more.
  connection.readable = bytes == room.size() || connection.ended || connection.urgent;
  *fresh = {room.data(), bytes};
  stats_.add(kInputBytes, bytes);
  stats_.add(kReads);
  connection.session.client().shared.total_in.fetch_add(bytes, std::memory_order_relaxed);
  return true;
}

void IoThread::after_tick(const ConnectionPtr& connection) {
  if (connection->session.client().close_unanswered) return close(connection, "refused");
  Session& session = connection->session;
  if (session.wait() == Session::Wait::kForward) parked_.forward(connection);
  sender_.flush(connection);
  if (connection->closed || !check_input(connection) || session.client().close_after_reply) return;
  connection->stalled = session.wait() == Session::Wait::kNone && connection->is_backed_up();
  read_ahead(connection);
  if (connection->closed || close_if_left(connection)) return;
  session.client().shared.blocked.store(session.wait() != Session::Wait::kNone,
                                        std::memory_order_relaxed);
  if (session.wait() != Session::Wait::kNone) return parked_.park(connection);
  if (connection->stalled) return;
  if (session.has_more() || connection->readable) {
    if (!connection->queued) ready_.add_again(connection);
    connection->queued = true;
  } else {
    hand_on(connection);
  }
}

bool IoThread::check_input(const ConnectionPtr& connection) {
  Session& session = connection->session;
  ClientShared& shared = session.client().shared;
  const size_t input_bytes = session.pipeline().input_bytes();
  const size_t transaction_bytes = session.client().transaction.contents().bytes;
  shared.query_bytes.store(input_bytes, std::memory_order_relaxed);
  shared.transaction_bytes.store(transaction_bytes, std::memory_order_relaxed);
  shared.other_bytes.store(session.other_bytes(), std::memory_order_relaxed);
  if (input_bytes + transaction_bytes <= config_->clients.query_buffer_limit) return true;
  stats_.add(kQueryLimitClosed);
  logger().warn("closing client {}: its query exceeds client-query-buffer-limit ({} bytes)",
                session.client().address, config_->clients.query_buffer_limit);
  close(connection, "query limit");
  return false;
}

void IoThread::make_ready(const ConnectionPtr& connection) {
  if (connection->queued || connection->closed) return;
  connection->queued = true;
  ready_.add(connection);
}

void IoThread::on_socket(Connection& connection, EventLoop::SocketEvent event) {
  if (connection.closed) return;
  const ConnectionPtr alive = connection.shared_from_this();
  // A TLS handshake writes while it reads.
  if (event.readable || !connection.stream.is_established()) {
    connection.readable = true;
    connection.ended = connection.ended || event.ended;
    connection.urgent = connection.urgent || event.urgent;
    read_ahead(alive);
    if (event.ended && !connection.closed) relay_.pass_requests(alive);
    close_if_left(alive);
    // While it waits a moment, what the client sends stays in the kernel.
    if (!connection.held && !connection.stalled &&
        connection.session.wait() == Session::Wait::kNone)
      make_ready(alive);
  }
  if ((event.writable || event.ended) && std::exchange(connection.writing, false))
    sender_.flush(alive);
  if (connection.stalled && !connection.is_backed_up()) {
    connection.stalled = false;
    make_ready(alive);
  }
}

// A connection that is held, or has its turn next, comes to after_tick() anyway.
void IoThread::on_relay(const ConnectionPtr& connection) {
  if (close_if_left(connection) || connection->held || connection->queued) return;
  Session& session = connection->session;
  if (session.wait() == Session::Wait::kRelay && !session.relay().is_busy()) session.resume();
  if (session.wait() == Session::Wait::kRelease && session.guest().term == 0) session.resume();
  if (connection->guest || session.client().close_after_reply) sender_.flush(connection);
  connection->stalled = connection->stalled && connection->is_backed_up();
  const bool has_input =
      session.has_more() || (connection->readable && session.wait() == Session::Wait::kNone);
  if (has_input && !connection->stalled) make_ready(connection);
}

void IoThread::close(const ConnectionPtr& connection, std::string_view why) {
  if (connection->closed) return;
  connection->closed = true;
  Client& client = connection->session.client();
  logger().debug("client {} closed: {}", client.address, why);
  client.shared.closing.store(true, std::memory_order_relaxed);
  server_.clients.set_monitor(client, false);
  server_.pubsub.forget(client);
  server_.watch->tracking().stop(client);
  parked_.forget(*connection);
  relay_.forget(*connection);
  if (server_.has_slots() && server_.proxy != nullptr) server_.proxy->leave(client.id);
  server_.logins->leave(client.network, &client.login_ticket);
  server_.clients.remove(client.id);
  forget(connection);
  if (connection->held) {
    // Another thread may be about to send: the descriptor must not become another connection's.
    ::shutdown(connection->socket.get(), SHUT_RDWR);
  } else {
    connection->stream.finish();
    connection->socket.close();
  }
}

ConnectionPtr IoThread::make_connection(Descriptor socket, std::shared_ptr<Client> client,
                                        const TlsContext& tls) {
  const RequestLimits limits{
      static_cast<int64_t>(server_.config.current()->clients.proto_max_bulk_len)};
  auto connection = std::make_shared<Connection>(std::move(socket), client, limits);
  connection->stream = SocketStream(connection->socket.get(), tls);
  connection->home = this;
  const std::weak_ptr<Connection> weak = connection;
  client->request_close = [weak] {
    const ConnectionPtr alive = weak.lock();
    if (alive == nullptr) return;
    alive->home.load()->on_home(alive,
                                [alive](IoThread& home) { home.close(alive, "asked to close"); });
  };
  client->push = [weak, &config = server_.config](std::string bytes) {
    const ConnectionPtr alive = weak.lock();
    // After a push that was dropped, the client must get no later one.
    if (alive == nullptr || alive->has_lost_push) return;
    const auto push = std::make_shared<const PostedPush>(alive, std::move(bytes));
    if (push->exceeds_limits(config)) {
      alive->has_lost_push = alive->session.client().shared.closing = true;
      return alive->home.load()->on_home(alive, [alive, all = alive->posted_bytes.load()](IoThread& home) {
        if (!alive->closed) home.sender_.close_unread(alive, all);
      });
    }
    alive->home.load()->on_home(
        alive, [alive, push](IoThread& home) { home.sender_.push(alive, push->bytes()); });
  };
  client->end_wait = [weak](std::string reply) {
    const ConnectionPtr alive = weak.lock();
    if (alive == nullptr) return;
    alive->home.load()->on_home(
        alive, [alive, reply = std::move(reply)](IoThread& home) { home.parked_.unblock(alive, reply); });
  };
  server_.clients.add(client);
  return connection;
}

void IoThread::adopt(Descriptor socket, std::shared_ptr<Client> client, const TlsContext& tls) {
  if (server_.forwards_requests) client->set_wide_id = new_set_wide_id(server_);
  const ConnectionPtr connection = make_connection(std::move(socket), std::move(client), tls);
  post([this, connection] { adopt(connection); });
}

void IoThread::adopt(const ConnectionPtr& connection) {
  connections_.emplace(connection->session.client().id, connection);
  connection_count_.store(connections_.size(), std::memory_order_relaxed);
  if (stopping_) return close(connection, "shutdown");
  if (!loop_.add(connection->socket.get(), connection.get())) {
    close(connection, "its socket cannot be watched");
  }
  if (server_.forwards_requests) relay_.keep_listed(connection, *server_.cluster->gate().routing());
}

void IoThread::keep_all_listed() {
  if (!server_.forwards_requests) return;
  const std::shared_ptr<const Routing> routing = server_.cluster->gate().routing();
  for (const auto& [id, connection] : connections_) relay_.keep_listed(connection, *routing);
}

void IoThread::forget(const ConnectionPtr& connection) {
  connections_.erase(connection->session.client().id);
  connection_count_.store(connections_.size(), std::memory_order_relaxed);
}

// Runs `act` on the thread that the connection belongs to by then.
void IoThread::on_home(const ConnectionPtr& connection, std::function<void(IoThread&)> act) {
  loop_.post([this, connection, act = std::move(act)]() mutable {
    IoThread* home = connection->home.load();
    if (home != this) return home->on_home(connection, std::move(act));
    act(*this);
  });
}

// Only when this thread has more than its share, and the connection nothing to do.
void IoThread::hand_on(const ConnectionPtr& connection) {
  const size_t surplus = surplus_.load(std::memory_order_relaxed);
  if (surplus == 0 || stopping_ || connection->writing) return;
  // A push that is on its way here would be passed by a later one.
  if (connection->session.client().shared.replica) return;
  IoThread& target = pool_.next();
  if (&target == this || !relay_.release(connection)) return;
  surplus_.store(surplus - 1, std::memory_order_relaxed);
  forget(connection);
  loop_.remove(connection->socket.get());
  connection->home = &target;
  target.post([&target, connection] { target.adopt(connection); });
}

double IoThread::cpu_seconds() {
  const std::lock_guard lock(thread_mutex_);
  if (!thread_.joinable()) return 0;
  clockid_t clock{};
  timespec used{};
  if (::pthread_getcpuclockid(thread_.native_handle(), &clock) != 0) return 0;
  if (::clock_gettime(clock, &used) != 0) return 0;
  return static_cast<double>(used.tv_sec) + 1e-9 * static_cast<double>(used.tv_nsec);
}

// Between two ticks. Once the stream has ended, the kernel holds all of it, and the client can read.
void IoThread::read_ahead(const ConnectionPtr& connection) {
  if (connection->held || connection->closed) return;
  const bool stalls_guest =
      connection->writing && connection->session.wait() == Session::Wait::kRelay;
  if (!connection->stalled && !stalls_guest && !may_wait_for_ever(*connection)) return;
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
    connection->session.pipeline().append(fresh);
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
  if (connection->session.wait() == Session::Wait::kElements && !parked_.withdraw(*connection))
    return false;
  close(connection, kClientClosed);
  return true;
}

// A connection that has waited for elements is in the timer's care again.
void IoThread::relist(const ConnectionPtr& connection) {
  if (!connections_.try_emplace(connection->session.client().id, connection).second) return;
  connection_count_.store(connections_.size(), std::memory_order_relaxed);
  connection->session.pipeline().parser().set_limits(
      {static_cast<int64_t>(config_->clients.proto_max_bulk_len)});
}

// One that has been served stays until it has its element.
void IoThread::stop_waits() {
  connections_.insert(parked_.blocked().begin(), parked_.blocked().end());
  const auto connections = connections_;
  for (const auto& [id, connection] : connections) {
    connection->session.client().close_after_reply = true;
    if (connection->waits_elsewhere) close(connection, "shutdown");
    if (parked_.withdraw(*connection)) parked_.unblock(connection, {});
  }
}

// No limit applies to an idle connection of the program that embeds the node.
bool IoThread::needs_timer() const {
  if (server_.forwards_requests || !parked_.blocked().empty()) return true;
  return std::ranges::any_of(connections_, [](const auto& entry) {
    Connection& connection = *entry.second;
    return !connection.session.client().is_program || connection.held || connection.unsent() != 0 ||
           connection.session.wait() != Session::Wait::kNone;
  });
}

void IoThread::start_timer() {
  has_timer_ = true;
  loop_.post_after(ParkedClients::kTimerInterval, [this] {
    on_timer();
    has_timer_ = false;
    if (needs_timer()) start_timer();
  });
}

void IoThread::on_timer() {
  refresh_config();
  parked_.on_timer();
  sender_.abandon_hung_syncs();
  if (server_.forwards_requests && is_first_) relay_.update_members();
  keep_all_listed();
  const auto routing = server_.forwards_requests ? server_.cluster->gate().routing() : nullptr;
  const uint64_t now_ms = server_.clock.monotonic_us() / 1000;
  const uint64_t login_ms = login_time_ms();
  const auto connections = connections_;
  for (const auto& [id, connection] : connections) {
    sender_.check_limits(connection, now_ms);
    Session& session = connection->session;
    if (session.wait() == Session::Wait::kRelay) read_ahead(connection);
    if (connection->closed) continue;
    std::string_view why = reason_to_close(*connection, login_ms, now_ms);
    if (routing && session.wait() == Session::Wait::kNone && !connection->held &&
        session.relay().is_stranded(session.client(), *routing) && !relay_.move_on(connection)) {
      why = "this node is no longer the primary";
    }
    if (!why.empty()) {
      close(connection, why);
    } else if (parked_.blocked().contains(id) && connection->unsent() == 0 && !stopping_) {
      forget(connection);
    }
  }
}

// How long a client may go without logging in; 0: for ever. Not long when places run short: who has
// no password must not be able to take them all.
uint64_t IoThread::login_time_ms() const {
  if (server_.access->default_user()->is_open()) return 0;
  const auto time_ms = static_cast<uint64_t>(config_->clients.authentication_timeout_s) * 1000;
  const bool crowded = server_.clients.size() * 10 >= size_t{config_->clients.max_clients} * 9;
  return crowded ? std::min(time_ms, kShortLoginMs) : time_ms;
}

// Empty: it may stay.
std::string_view IoThread::reason_to_close(Connection& connection, uint64_t login_time_ms,
                                           uint64_t now_ms) const {
  if (stopping_ && std::chrono::steady_clock::now() >= stop_deadline_) {
    return "shutdown: it does not read its replies";
  }
  const Session::Wait wait = connection.session.wait();
  const Client& client = connection.session.client();
  if (!connection.stream.is_established() && now_ms > client.connected_ms + kShortLoginMs)
    return "the TLS handshake timed out";
  // A placeless guest has only its member's limit.
  if (login_time_ms != 0 && !client.authenticated && !client.shared.placeless &&
      now_ms - client.stranger_since_ms > login_time_ms) {
    return "it hasn't logged in within 'authentication-timeout'";
  }
  const ClientShared& shared = client.shared;
  const uint64_t idle_ms = now_ms - shared.last_active_ms.load(std::memory_order_relaxed);
  const auto timeout_ms = static_cast<uint64_t>(config_->clients.timeout_s) * 1000;
  if (timeout_ms != 0 && idle_ms > timeout_ms && wait == Session::Wait::kNone &&
      !shared.monitor.load(std::memory_order_relaxed) && !shared.replica &&
      !connection.session.is_link() && !connection.guest && !client.is_program &&
      !connection.session.relay().is_busy() && connection.session.relay().hold() == Hold::kNone) {
    return "idle for longer than 'timeout'";
  }
  return {};
}

}  // namespace syntropy

#include "server/network/listener.h"

#include <fcntl.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/steady_timer.hpp>
#include <numeric>
#include <type_traits>
#include <utility>

#include "server/config/bind_host.h"
#include "server/config/config_store.h"
#include "server/execution/access_checks.h"
#include "server/services/access/access_control.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"
#include "storage/base/threads/child_processes.h"

namespace syntropy {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using unix_stream = asio::local::stream_protocol;
using boost::system::error_code;

// The process is out of memory: a pause, so that the loop doesn't spin.
constexpr auto kAcceptPause = std::chrono::milliseconds(100);

constexpr std::string_view kProtectedMode =
    "-DENIED Syntropy runs in protected mode: no password is set, so only clients on this machine "
    "are served. Set one ('requirepass' in the configuration file or CONFIG SET requirepass on "
    "this machine), or, if the network is trusted, turn the protection off with CONFIG SET "
    "protected-mode no or --protected-mode no.\r\n";

void set_option(int descriptor, int level, int name, int value) {
  // A connection without the option works as well; there is nobody to tell.
  (void)::setsockopt(descriptor, level, name, &value, sizeof(value));
}

void set_tcp_options(int descriptor, int keepalive_s) {
  set_option(descriptor, IPPROTO_TCP, TCP_NODELAY, 1);
  if (keepalive_s <= 0) return;
  set_option(descriptor, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, keepalive_s);
  set_option(descriptor, IPPROTO_TCP, TCP_KEEPINTVL, std::max(1, keepalive_s / 3));
  set_option(descriptor, IPPROTO_TCP, TCP_KEEPCNT, 3);
}

std::string describe(const tcp::endpoint& endpoint) {
  const std::string address = endpoint.address().to_string();
  const std::string port = std::to_string(endpoint.port());
  return endpoint.address().is_v6() ? "[" + address + "]:" + port : address + ":" + port;
}

bool is_loopback(const asio::ip::address& address) {
  if (address.is_v6() && address.to_v6().is_v4_mapped()) {
    return asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6()).is_loopback();
  }
  return address.is_loopback();
}

uint64_t network_of(const asio::ip::address& address) {
  if (address.is_v4()) return address.to_v4().to_uint();
  const asio::ip::address_v6 v6 = address.to_v6();
  if (v6.is_v4_mapped()) return asio::ip::make_address_v4(asio::ip::v4_mapped, v6).to_uint();
  const auto bytes = v6.to_bytes();
  return std::accumulate(bytes.begin(), bytes.begin() + 8, uint64_t{0},
                         [](uint64_t sum, uint8_t byte) { return sum << 8 | byte; });
}

/// What the client sent meanwhile stays unread.
void refuse(int socket, std::string_view error) {
  (void)::send(socket, error.data(), error.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
}

Descriptor spare_descriptor() { return Descriptor(::open("/dev/null", O_RDONLY | O_CLOEXEC)); }

}  // namespace

template <class Protocol>
struct Listener::Door {
  Door(asio::io_context& context, Port of) : acceptor(context), pause(context), port(of) {}
  typename Protocol::acceptor acceptor;
  asio::steady_timer pause;
  const Port port;
};

Listener::Listener(asio::io_context& context, ServerContext& server, ThreadStats& stats,
                   IoPool& threads)
    : context_(context),
      server_(server),
      stats_(stats),
      threads_(threads),
      spare_(spare_descriptor()) {}

Status Listener::open(const Config& config) {
  const Status opened = open_ports(config);
  return opened.ok() && !config.network.unix_socket.empty() ? open_unix(config) : opened;
}

Status Listener::move(const Config& previous, const Config& next) {
  const std::lock_guard lock(mutex_);
  if (closed_) return Status::unavailable("the server is shutting down");
  close_ports();  // first, because the old addresses may overlap the new
  const Status opened = open_ports(next);
  if (opened.ok()) return opened;
  close_ports();
  if (const Status back = open_ports(previous); !back.ok()) logger().error("{}", back.message());
  return opened;
}

void Listener::close_ports() {
  error_code ignored;
  for (const auto& door : tcp_) door->acceptor.close(ignored);
  tcp_.clear();
}

Status Listener::open_ports(const Config& config) {
  // A node that takes only TLS clients must not open a plain port for the set.
  const bool has_tls_on_set_port =
      config.tls.between_nodes() || (config.network.port == 0 && config.tls.port != 0);
  for (const Port port : {Port{config.tls.only ? 0 : config.network.port},
                          Port{.number = config.tls.port, .tls = true},
                          Port{config.cluster.enabled ? config.cluster.proxy_port : 0, true,
                               config.tls.between_nodes()},
                          // A set that has become a cluster keeps its clients by the proxy.
                          Port{config.cluster.set_port, true, has_tls_on_set_port, true}}) {
    if (port.number == 0) continue;
    if (const Status opened = open_all(config, port); !opened.ok()) return opened;
  }
  port_ = static_cast<uint16_t>(config.client_port());
  return Status();
}

Status Listener::open_all(const Config& config, Port port) {
  const size_t before = tcp_.size();
  for (const BindAddress& address : config.network.bind) {
    const Status opened = open_tcp(address, config, port);
    if (!opened.ok()) return opened;
  }
  if (tcp_.size() > before) return Status();
  return Status::unavailable(
      "none of the addresses in 'bind' could be bound: name one that this machine has");
}

Status Listener::open_tcp(const BindAddress& address, const Config& config, Port port) {
  const Result<std::string> host = bind_host(address);
  if (!host.ok()) return address.optional ? Status() : host.status();
  const std::string name = address.address + " port " + std::to_string(port.number);
  error_code error;
  const tcp::endpoint endpoint(asio::ip::make_address(*host, error),
                               static_cast<uint16_t>(port.number));
  if (error) return Status::invalid_argument("bind: not an IP address: " + *host);
  auto door = std::make_shared<Door<tcp>>(context_, port);
  door->acceptor.open(endpoint.protocol(), error);
  if (!error) keep_from_children(door->acceptor.native_handle());
  if (!error) door->acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error && endpoint.address().is_v6()) {
    door->acceptor.set_option(asio::ip::v6_only(true), error);
  }
  if (!error) door->acceptor.bind(endpoint, error);
  if (!error) door->acceptor.listen(config.network.tcp_backlog, error);
  if (error) {
    const bool absent = error == asio::error::address_family_not_supported ||
                        error.value() == EADDRNOTAVAIL || error.value() == EAFNOSUPPORT;
    if (address.optional && absent) return Status();
    return Status::io_error("cannot listen on " + name + ": " + error.message() +
                            ". Choose another with --port or --bind, or stop what uses it.");
  }
  tcp_.push_back(door);
  accept(door);
  return Status();
}

Status Listener::open_unix(const Config& config) {
  const std::string& path = config.network.unix_socket;
  ::unlink(path.c_str());  // what a killed process left; another file makes bind() fail
  error_code error;
  auto door = std::make_shared<Door<unix_stream>>(context_, Port{});
  door->acceptor.open(unix_stream(), error);
  if (!error) keep_from_children(door->acceptor.native_handle());
  if (!error) door->acceptor.bind(unix_stream::endpoint(path), error);
  if (!error) door->acceptor.listen(config.network.tcp_backlog, error);
  if (error) {
    return Status::io_error("cannot listen on unix socket " + path + ": " + error.message());
  }
  unix_socket_ = path;
  if (config.network.unix_socket_perm != 0 &&
      ::chmod(path.c_str(), config.network.unix_socket_perm) != 0) {
    return Status::io_error("cannot set 'unixsocketperm' on " + path);
  }
  local_.push_back(door);
  accept(door);
  return Status();
}

void Listener::close() {
  const std::lock_guard lock(mutex_);
  closed_ = true;
  close_ports();
  error_code ignored;
  for (const auto& door : local_) door->acceptor.close(ignored);
  local_.clear();
  if (!unix_socket_.empty()) ::unlink(unix_socket_.c_str());
  unix_socket_.clear();
}

template <class Protocol>
void Listener::accept(const std::shared_ptr<Door<Protocol>>& door) {
  door->acceptor.async_accept([this, door](const error_code& error,
                                           typename Protocol::socket socket) {
    if (error == asio::error::operation_aborted) return;
    const std::lock_guard lock(mutex_);
    if (!door->acceptor.is_open()) return;
    const auto accept_later = [this, door](const error_code& ended) {
      if (ended) return;
      const std::lock_guard later(mutex_);
      accept(door);
    };
    if (error == asio::error::no_descriptors && turn_away(door->acceptor.native_handle())) {
      // To accept would fail at once again, though nobody is there.
      door->acceptor.async_wait(asio::socket_base::wait_read, accept_later);
      return;
    }
    if (error) {
      logger().warn("cannot accept a connection: {}", error.message());
      door->pause.expires_after(kAcceptPause);
      door->pause.async_wait(accept_later);
      return;
    }
    keep_from_children(socket.native_handle());
    auto client = std::make_shared<Client>();
    const bool proxies = server_.config.current()->cluster.routing == ClusterRouting::kProxy;
    client->proxied = server_.has_slots() && (door->port.proxied || proxies);
    client->uses_set_port = door->port.is_set_port && !server_.has_slots();
    error_code ignored;
    bool loopback = true;
    if constexpr (std::is_same_v<Protocol, tcp>) {
      const tcp::endpoint peer = socket.remote_endpoint(ignored);
      client->address = describe(peer);
      client->local_address = describe(socket.local_endpoint(ignored));
      loopback = is_loopback(peer.address());
      client->network = network_of(peer.address());
      client->uses_tls = door->port.tls;
      set_tcp_options(socket.native_handle(), server_.config.current()->network.tcp_keepalive_s);
    } else {
      client->address = unix_socket_ + ":0";
      client->local_address = unix_socket_ + ":0";
      client->shared.unix_socket.store(true, std::memory_order_relaxed);
    }
    socket.non_blocking(true, ignored);
    const int descriptor = socket.release(ignored);
    if (!ignored) admit(Descriptor(descriptor), std::move(client), loopback, door->port.tls);
    accept(door);
  });
}

// No descriptor is left for the next client. It would wait for ever, and the loop be woken for it
// again and again. False: it is still there.
bool Listener::turn_away(int acceptor) {
  spare_.close();
  {
    const Descriptor client(::accept4(acceptor, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (client.get() >= 0) {
      stats_.add(kConnectionsReceived);
      stats_.add(kConnectionsRejected);
      refuse(client.get(), kTooManyClients);
    }
  }
  spare_ = spare_descriptor();
  return spare_.get() >= 0;
}

std::string Listener::refusal(const Config& config, bool loopback) const {
  const size_t reserved = loopback ? 1 : 0;
  if (server_.clients.size() >= config.clients.max_clients + reserved) {
    return std::string(kTooManyClients);
  }
  if (config.network.protected_mode && server_.access->default_user()->is_open() && !loopback) {
    return std::string(kProtectedMode);
  }
  return {};
}

void Listener::admit(Descriptor socket, std::shared_ptr<Client> client, bool loopback, bool tls) {
  const auto config = server_.config.current();
  stats_.add(kConnectionsReceived);
  const std::string refused = refusal(*config, loopback);
  if (!refused.empty()) {
    stats_.add(kConnectionsRejected);
    if (!tls) return refuse(socket.get(), refused);
    // A handshake is too much work for a client that is turned away.
    return logger().info("TLS client {} is refused by '{}'", client->address,
                         refused == kProtectedMode ? "protected-mode" : "maxclients");
  }
  const TlsContext context = tls ? server_.tls->current().clients : TlsContext();
  if (tls && !context) return;  // the port is just being opened or closed
  client->fd = socket.get();
  client->connected_ms = server_.clock.monotonic_us() / 1000;
  client->shared.last_active_ms.store(client->connected_ms, std::memory_order_relaxed);
  log_out(server_, *client);
  client->stranger_since_ms = client->connected_ms;
  client->is_extra = server_.clients.size() >= config->clients.max_clients;
  threads_.next().adopt(std::move(socket), std::move(client), context);
}

}  // namespace syntropy

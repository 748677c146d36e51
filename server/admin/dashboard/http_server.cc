#include "server/admin/dashboard/http_server.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <numeric>

#include "server/system/logger.h"

namespace syntropy {
namespace {

constexpr int kHttpPollMs = 100;
constexpr int kHttpBacklog = 128;
constexpr std::chrono::milliseconds kHttpAcceptPause{20};

uint64_t big_endian(const uint8_t* bytes, size_t count) {
  return std::accumulate(bytes, bytes + count, uint64_t{0},
                         [](uint64_t sum, uint8_t byte) { return sum << 8 | byte; });
}

HttpPeer peer_at(const std::string& host) {
  HttpPeer peer{host};
  in6_addr address{};
  const std::string ip =
      host.find(':') == host.npos ? "::ffff:" + host : host.substr(0, host.find('%'));
  if (::inet_pton(AF_INET6, ip.c_str(), &address) != 1) return peer;
  const bool v4 = IN6_IS_ADDR_V4MAPPED(&address);
  peer.network = v4 ? big_endian(address.s6_addr + 12, 4) : big_endian(address.s6_addr, 8);
  peer.loopback = v4 ? address.s6_addr[12] == IN_LOOPBACKNET : IN6_IS_ADDR_LOOPBACK(&address);
  return peer;
}

HttpResponse parser_refusal(HttpParser::State state) {
  if (state == HttpParser::State::kLongHeader) return {431, "The headers exceed 16 KiB.\n"};
  if (state == HttpParser::State::kLongBody) return {413, "The body exceeds 16 KiB.\n"};
  return {400, "This is the dashboard's port, and the request is not valid HTTP.\n"};
}

}  // namespace

bool is_loopback_ip(const std::string& host) { return peer_at(host).loopback; }

HttpServer::HttpServer(Handler handler, std::function<TlsContext()> tls)
    : handler_(std::move(handler)), tls_(std::move(tls)) {}

HttpServer::~HttpServer() {
  stopping_ = true;
  if (!acceptor_.joinable()) return;
  ::shutdown(listener_.get(), SHUT_RDWR);  // ends accept()
  acceptor_.join();
  visits_.clear();
}

Status HttpServer::listen(const std::string& host, uint16_t port) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found);
  if (error != 0) return Status::io_error(::gai_strerror(error));
  const std::shared_ptr<addrinfo> address(found, ::freeaddrinfo);
  listener_ = Descriptor(::socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  if (listener_.get() < 0 ||
      ::setsockopt(listener_.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
      (address->ai_family == AF_INET6 &&
       ::setsockopt(listener_.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on)) != 0) ||
      ::bind(listener_.get(), address->ai_addr, address->ai_addrlen) != 0 ||
      ::listen(listener_.get(), kHttpBacklog) != 0) {
    return Status::io_error(std::strerror(errno));
  }
  acceptor_ = std::thread([this] {
    while (!stopping_) {
      if (!accept_one()) std::this_thread::sleep_for(kHttpAcceptPause);
    }
  });
  return {};
}

// False if there is no room for a connection at the moment.
bool HttpServer::accept_one() {
  const auto ended = [](const Visit& visit) {
    return visit.done.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  };
  visits_.remove_if(ended);
  if (visits_.size() >= kMostConnections) return false;
  sockaddr_storage storage{};
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof(storage);
  Descriptor socket(::accept4(listener_.get(), address, &size, SOCK_CLOEXEC | SOCK_NONBLOCK));
  char host[NI_MAXHOST];
  if (socket.get() < 0 ||
      ::getnameinfo(address, size, host, sizeof(host), nullptr, 0, NI_NUMERICHOST) != 0)
    return false;
  const HttpPeer peer = peer_at(host);
  const auto same_peer = [&](const Visit& visit) {
    return visit.network == peer.network && !ended(visit);
  };
  if (!peer.loopback &&
      std::count_if(visits_.begin(), visits_.end(), same_peer) >= kMostFromOnePeer)
    return true;
  try {
    const auto visit = [this, peer, tls = tls_()](Descriptor own) { serve(own.get(), tls, peer); };
    visits_.push_back({peer.network, std::async(std::launch::async, visit, std::move(socket))});
  } catch (const std::system_error& error) {
    logger().warn("dashboard: cannot start a thread: {}", error.what());
    return false;
  }
  return true;
}

bool HttpServer::wait(const SocketStream& stream, Deadline deadline) const {
  while (!stopping_ && std::chrono::steady_clock::now() < deadline) {
    if (stream.wait(kHttpPollMs)) return true;
  }
  return false;
}

HttpResponse HttpServer::respond(const HttpRequest& request) const {
  try {
    return handler_(request);
  } catch (const std::exception& error) {
    logger().error("dashboard: {}", error.what());
    return {500, "Internal error. The node's log has the reason.\n"};
  }
}

void HttpServer::serve(int socket, const TlsContext& tls, const HttpPeer& peer) const {
  SocketStream stream(socket, tls);
  std::array<char, 4096> room{};
  HttpParser parser;
  HttpParser::State state = HttpParser::State::kIncomplete;
  Deadline deadline = std::chrono::steady_clock::now() + kTransferTime;
  while (state == HttpParser::State::kIncomplete) {
    const Result<size_t> got = stream.read_some(room);
    if (!got.ok() || (*got == 0 && !wait(stream, deadline))) return;
    state = parser.feed({room.data(), *got});
  }
  const bool complete = state == HttpParser::State::kComplete;
  HttpRequest request = complete ? parser.request() : HttpRequest();
  request.peer = peer;
  request.peer.tls = stream.is_tls();
  const HttpResponse response = complete ? respond(request) : parser_refusal(state);
  const std::string bytes =
      response_head(response) + (request.method == "HEAD" ? "" : response.body);
  deadline = std::chrono::steady_clock::now() + kTransferTime;
  for (std::string_view rest = bytes; !rest.empty();) {
    const Result<size_t> taken = stream.write_some(rest);
    if (!taken.ok() || (*taken == 0 && !wait(stream, deadline))) return;
    rest.remove_prefix(*taken);
  }
  stream.finish();
  if (complete) return;
  // Closing with unread input would reset the connection, and the refusal might be lost.
  ::shutdown(socket, SHUT_WR);
  while (wait(stream, deadline) && stream.read_some(room).ok()) {
  }
}

}  // namespace syntropy

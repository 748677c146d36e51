#include "server/protocol/client/client_socket.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <memory>

#include "storage/base/threads/child_processes.h"

namespace syntropy {

ClientSocket::WaitLimit wait_limit_ms(int timeout_ms) {
  using std::chrono::milliseconds;
  return [end = std::chrono::steady_clock::now() + milliseconds(timeout_ms)] {
    const auto left = std::chrono::ceil<milliseconds>(end - std::chrono::steady_clock::now());
    return static_cast<int>(std::max<int64_t>(left.count(), 0));
  };
}

Result<ClientSocket> ClientSocket::dial(const sockaddr& address, socklen_t size,
                                        const WaitLimit& limit) {
  const int descriptor = ::socket(address.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return Status::unavailable(std::strerror(errno));
  keep_from_children(descriptor);
  ClientSocket socket(descriptor);
  const int on = 1;
  (void)::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  (void)::setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
  int error = ::connect(descriptor, &address, size) == 0 ? 0 : errno;
  while (error == EINPROGRESS) {
    const int wait_ms = limit();
    pollfd writable{descriptor, POLLOUT, 0};
    if (::poll(&writable, 1, wait_ms) > 0) {
      socklen_t error_size = sizeof(error);
      (void)::getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &error_size);
    } else if (wait_ms == 0) {
      return Status::incomplete(std::strerror(ETIMEDOUT));
    }
  }
  if (error != 0) return Status::unavailable(std::strerror(error));
  return socket;
}

Result<ClientSocket> ClientSocket::connect(const std::string& host, uint16_t port, Family family,
                                           const WaitLimit& limit) {
  addrinfo* first = nullptr;
  const auto resolve = [&](int address_family) {
    addrinfo hints{};
    hints.ai_family = address_family;
    hints.ai_socktype = SOCK_STREAM;
    return ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &first);
  };
  const int error = family == Family::kIpv4IfAny && resolve(AF_INET) == 0 ? 0 : resolve(AF_UNSPEC);
  if (error != 0) return Status::not_found(::gai_strerror(error));
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> addresses(first, ::freeaddrinfo);
  for (const addrinfo* at = first;; at = at->ai_next) {
    Result<ClientSocket> socket = dial(*at->ai_addr, at->ai_addrlen, limit);
    if (socket.ok() || at->ai_next == nullptr || limit() == 0) return socket;
  }
}

Result<ClientSocket> ClientSocket::connect(const std::string& path, const WaitLimit& limit) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof(address.sun_path))
    return Status::unavailable(std::strerror(ENAMETOOLONG));
  path.copy(address.sun_path, path.size());
  return dial(reinterpret_cast<const sockaddr&>(address), sizeof(address), limit);
}

void ClientSocket::use_tls(const TlsContext& tls, const std::string& host) {
  stream_ = SocketStream(descriptor_.get(), tls, host);
}

Status ClientSocket::handshake(const WaitLimit& limit) {
  while (true) {
    const Result<bool> complete = stream_.handshake();
    if (!complete.ok() || *complete) return complete.status();
    const int wait_ms = limit();
    if (wait_ms == 0) return Status::incomplete("timed out");
    stream_.wait(wait_ms);
  }
}

}  // namespace syntropy

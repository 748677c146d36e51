// ClientSocket: a connection that this process has opened, with or without TLS. Its calls block,
// each for a bounded time.
//
// Errors: kUnavailable with the words of the system or of TLS, unless a function names another code.
//
// Thread safety: one thread at a time.
#pragma once

#include <sys/socket.h>

#include <cstdint>
#include <functional>
#include <string>

#include "server/system/descriptor.h"
#include "server/system/tls.h"
#include "storage/base/status.h"

namespace syntropy {

class ClientSocket {
 public:
  /// Returns how many milliseconds a call may wait before it asks again. 0 makes it give up.
  using WaitLimit = std::function<int()>;
  /// Which addresses of a host are tried.
  enum class Family : uint8_t { kAny, kIpv4IfAny };

  /// Takes over a socket that doesn't block.
  explicit ClientSocket(int descriptor) : descriptor_(descriptor), stream_(descriptor) {}
  /// kNotFound: the host is not known. kIncomplete: `limit` gave up.
  static Result<ClientSocket> connect(const std::string& host, uint16_t port, Family family,
                                      const WaitLimit& limit);
  /// To a Unix socket. kIncomplete: `limit` gave up.
  static Result<ClientSocket> connect(const std::string& path, const WaitLimit& limit);

  /// Call it before any bytes move. If `host` is given, the server's certificate must name it.
  /// handshake() makes the handshake, or else the first writes and reads do.
  void use_tls(const TlsContext& tls, const std::string& host = {});
  /// kIncomplete: `limit` gave up.
  Status handshake(const WaitLimit& limit);

  /// Reads and writes go through it.
  SocketStream& stream() { return stream_; }

 private:
  static Result<ClientSocket> dial(const sockaddr& address, socklen_t size, const WaitLimit& limit);

  Descriptor descriptor_;
  SocketStream stream_;
};

/// Gives up `timeout_ms` from now.
ClientSocket::WaitLimit wait_limit_ms(int timeout_ms);

}  // namespace syntropy

// A socket that is used in the same way with and without TLS, and the TLS contexts of a node.
//
// Thread safety: TlsContexts from any thread. A SocketStream from one thread at a time.
#pragma once

#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>

#include "rpc/tls_context.h"
#include "storage/base/status.h"

namespace syntropy {

/// What a node uses for new connections.
class TlsContexts {
 public:
  struct Set {
    TlsContext clients;   // that connect to the TLS port
    TlsContext nodes;     // that the proxy and MIGRATE connect to
    TlsContext upstream;  // of REPLICAOF
  };

  Set current() const {
    const std::lock_guard lock(mutex_);
    return set_;
  }
  void replace(Set set) {
    const std::lock_guard lock(mutex_);
    set_ = std::move(set);
  }

 private:
  mutable std::mutex mutex_;
  Set set_;
};

/// Only wait() blocks. No call raises SIGPIPE. The first reads and writes make the handshake.
class SocketStream {
 public:
  /// The socket is connected, and stays the caller's. If `host` is given, the server's certificate must name it.
  explicit SocketStream(int socket = -1, const TlsContext& tls = {}, const std::string& host = {});
  SocketStream(SocketStream&&) noexcept;
  SocketStream& operator=(SocketStream&&) noexcept;
  ~SocketStream();

  /// Bytes read; 0: none for now. If `room` isn't filled, the socket was empty. kUnavailable at the end of the stream, and on errors.
  Result<size_t> read_some(std::span<char> room);
  /// Bytes taken; 0: none for now. The next call must begin with the bytes that weren't taken. Errors as above.
  Result<size_t> write_some(std::string_view bytes);
  /// True when it is complete. Errors as above.
  Result<bool> handshake();
  /// Tells a TLS peer that nothing more comes, if the socket takes that at once.
  void finish();
  /// Waits for what the last call lacked, or for input if `or_input`. False after `timeout_ms`.
  bool wait(int timeout_ms, bool or_input = false) const;

  bool is_tls() const { return tls_ != nullptr; }
  /// Whether a read has found the handshake complete.
  bool is_established() const;
  /// Whether the last write to the socket found it full. With TLS, a read may write too.
  bool is_full() const;

 private:
  struct Tls;
  int socket_;
  bool is_full_ = false;  // without TLS
  std::unique_ptr<Tls> tls_;
};

}  // namespace syntropy

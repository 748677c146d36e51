// HttpServer: a listening socket, and a thread for each connection. A handler may block: that holds up neither other requests nor the node's clients.
//
// Thread safety: listen() and the destructor from one thread. Handlers run concurrently.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <list>
#include <string>
#include <thread>

#include "server/admin/dashboard/http_parser.h"
#include "server/system/descriptor.h"
#include "server/system/tls.h"

namespace syntropy {

/// Whether the text is a loopback IP address.
bool is_loopback_ip(const std::string& host);

class HttpServer {
 public:
  static constexpr size_t kMostConnections = 64;  // more wait in the kernel
  static constexpr int kMostFromOnePeer = 24;  // more are closed, unless the peer is this machine
  static constexpr std::chrono::seconds kTransferTime{10};  // for a request, and for a response

  using Handler = std::function<HttpResponse(const HttpRequest&)>;

  /// `tls` is asked for each connection, always on the same thread.
  HttpServer(Handler handler, std::function<TlsContext()> tls);
  /// Waits for the handlers that are running.
  ~HttpServer();

  /// Once. `host` is an IP address. kIoError has the system's reason.
  Status listen(const std::string& host, uint16_t port);

 private:
  using Deadline = std::chrono::steady_clock::time_point;
  struct Visit {
    uint64_t network = 0;
    std::future<void> done;
  };

  bool accept_one();
  void serve(int socket, const TlsContext& tls, const HttpPeer& peer) const;
  HttpResponse respond(const HttpRequest& request) const;
  bool wait(const SocketStream& stream, Deadline deadline) const;

  const Handler handler_;
  const std::function<TlsContext()> tls_;
  Descriptor listener_;
  std::atomic<bool> stopping_{false};
  std::list<Visit> visits_;
  std::thread acceptor_;
};

}  // namespace syntropy

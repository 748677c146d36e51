// Listener: accepts connections on the configured addresses and hands each to an I/O thread,
// or refuses it with the error that Redis gives (too many clients, protected mode).
//
// One client more than `maxclients` is let in from this machine, to administer the node: the
// dispatcher turns it away as soon as it is about data.
//
// Thread safety: open() before the loop of `context` runs; everything else from any thread.
#pragma once

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "server/config/config.h"
#include "server/execution/context.h"
#include "server/network/io_pool.h"
#include "server/system/descriptor.h"

namespace syntropy {

class Listener {
 public:
  /// `stats`: the slot of the thread that runs `context`.
  Listener(boost::asio::io_context& context, ServerContext& server, ThreadStats& stats,
           IoPool& threads);
  ~Listener() { close(); }

  /// Binds and listens on everything that the configuration names. The errors name the address.
  Status open(const Config& config);
  /// Listens where the ports and `bind` of `next` say. Clients stay connected. On an error it listens as
  /// `previous` says again. kUnavailable after close().
  Status move(const Config& previous, const Config& next);
  /// Stops accepting; removes the unix socket.
  void close();
  /// The TCP port in use; 0: none.
  uint16_t port() const { return port_; }

 private:
  struct Port {
    int number = 0;
    bool proxied = false;  // its clients know no cluster, whatever cluster-routing says
    bool tls = false;
    bool is_set_port = false;
  };
  template <class Protocol>
  struct Door;

  Status open_ports(const Config& config);
  void close_ports();
  Status open_all(const Config& config, Port port);
  Status open_tcp(const BindAddress& address, const Config& config, Port port);
  Status open_unix(const Config& config);
  template <class Protocol>
  void accept(const std::shared_ptr<Door<Protocol>>& door);
  bool turn_away(int acceptor);
  void admit(Descriptor socket, std::shared_ptr<Client> client, bool loopback, bool tls);
  std::string refusal(const Config& config, bool loopback) const;

  boost::asio::io_context& context_;
  ServerContext& server_;
  ThreadStats& stats_;
  IoPool& threads_;
  std::atomic<uint16_t> port_{0};
  std::mutex mutex_;  // guards what follows, and the doors
  bool closed_ = false;
  std::string unix_socket_;
  Descriptor spare_;  // given up for a moment to answer a client when the process has no other left
  std::vector<std::shared_ptr<Door<boost::asio::ip::tcp>>> tcp_;
  std::vector<std::shared_ptr<Door<boost::asio::local::stream_protocol>>> local_;
};

}  // namespace syntropy

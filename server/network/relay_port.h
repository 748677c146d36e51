// RelayPort: one I/O thread's end of the links of a replica set (server/cluster/sets/relay_links.h).
//
// It carries the requests of this thread's clients to the primary (server/dispatch/relay.h), and serves the
// guests of other members. A guest is a Connection without a socket. The messages of a tick leave in
// batches, so the primary makes no system call for a single client.
//
// Thread safety: everything on the I/O thread, between its ticks unless a function says otherwise.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/cluster/sets/direct_link.h"
#include "server/dispatch/relay_message.h"
#include "server/network/connection.h"
#include "server/network/reply_sender.h"
#include "server/system/event_loop.h"

namespace syntropy {

class RelayPort {
 public:
  struct Events {
    /// Makes a guest one of the thread's connections.
    std::function<ConnectionPtr(std::shared_ptr<Client>)> adopt;
    /// The connection has new input, an end, or room for output, or its relay isn't busy any more.
    std::function<void(const ConnectionPtr&)> changed;
    std::function<void(const ConnectionPtr&, std::string_view why)> close;
  };

  /// `lane` is the thread's number. The references outlive this.
  RelayPort(uint16_t lane, ServerContext& server, EventLoop& loop, ReplySender& sender,
            Events events)
      : lane_(lane), server_(server), loop_(loop), sender_(sender), events_(std::move(events)) {}

  void on_batch(uint64_t link, bool is_inbound, std::string_view batch);
  void on_link_closed(uint64_t link);
  /// This thread reads the link from now on.
  void watch(uint64_t link, const std::shared_ptr<DirectLink>& direct);
  /// False: the tag is not that of such a link.
  bool on_socket(const void* tag, EventLoop::SocketEvent event);

  /// Takes what the connection's Relay has for the primary. Also during a tick.
  void pass_requests(const ConnectionPtr& connection);
  /// Takes the replies of a guest, and tells the primary what a client has read.
  void on_flush(const ConnectionPtr& connection);
  /// The connection is closed. Also during a tick.
  void forget(Connection& connection);
  /// From now on, a guest that closes doesn't take its client with it.
  void begin_stop() { is_stopping_ = true; }
  /// Sends the members the scripts that they lack, so that EVALSHA goes on after a failover.
  void share_scripts();
  /// Hands the batches to the links.
  void send();

 private:
  using Channel = std::pair<uint64_t, uint64_t>;  // link and channel

  void add(uint64_t link, uint16_t lane, const RelayMessage& message);
  void open_guest(uint64_t link, uint16_t lane, const RelayMessage& message);
  void to_guest(const ConnectionPtr& connection, const RelayMessage& message);
  void to_client(const ConnectionPtr& connection, const RelayMessage& message);
  void answer_member(Connection& connection);
  void lose_guest(const ConnectionPtr& connection, bool closes);

  const uint16_t lane_;
  ServerContext& server_;
  EventLoop& loop_;
  ReplySender& sender_;
  const Events events_;
  std::map<uint64_t, std::shared_ptr<DirectLink>> watched_;
  std::vector<char> buffer_;  // for reading those
  std::map<Channel, ConnectionPtr> guests_;
  std::map<Channel, ConnectionPtr> clients_;                      // that are passed on
  std::map<std::pair<uint64_t, uint16_t>, std::string> batches_;  // by link and lane
  std::map<uint64_t, uint64_t> shared_scripts_;  // ScriptCache::Added::serial, by link
  size_t batched_clients_ = 0;                   // whose requests are in batches_
  bool is_stopping_ = false;
};

}  // namespace syntropy

// RelayPort: one I/O thread's end of the links of a replica set (server/cluster/sets/relay_links.h).
//
// It carries the requests of this thread's clients to the primary (server/dispatch/relay.h), and takes these
// clients to the next primary after a failover. Its GuestPort serves the clients of other members.
//
// Thread safety: everything on the I/O thread, between its ticks unless a function says otherwise.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "server/cluster/sets/direct_link.h"
#include "server/dispatch/relay_message.h"
#include "server/network/admin_notes.h"
#include "server/network/connection.h"
#include "server/network/guest_port.h"
#include "server/network/relay_outcome.h"
#include "server/network/reply_sender.h"
#include "server/system/event_loop.h"

namespace syntropy {

class RelayPort {
 public:
  /// `lane` is the thread's number. The references outlive this.
  RelayPort(uint16_t lane, ServerContext& server, EventLoop& loop, ReplySender& sender,
            RelayEvents events)
      : lane_(lane), server_(server), loop_(loop), sender_(sender), events_(std::move(events)) {}

  GuestPort& guests() { return guests_; }

  /// From a primary.
  void on_batch(uint64_t link, std::string_view batch);
  /// After the batches that have come before the mark.
  void on_mark(uint64_t link, const LeaderMark& mark);
  void on_link_closed(uint64_t link);
  /// This thread reads the link from now on.
  void watch(uint64_t link, const std::shared_ptr<DirectLink>& direct);
  /// False: the tag is not that of such a link.
  bool on_socket(const void* tag, EventLoop::SocketEvent event);

  /// Keeps the client listed at the present primary. For a new connection, and for each one now and then.
  void keep_listed(const ConnectionPtr& connection, const Routing& routing);
  /// Closes the client's guest, so that another thread can take the connection. False: the guest is in use.
  bool release(const ConnectionPtr& connection);
  /// On the timer of one thread: sends the members what they must have to become the primary.
  void update_members();
  /// Takes what the connection's Relay has for the primary. Also during a tick.
  void pass_requests(const ConnectionPtr& connection);
  /// Takes the replies of a guest, and tells the primary what a client has read.
  void on_flush(const ConnectionPtr& connection);
  /// The client is stranded (Relay::is_stranded()). False: its connection here has to be closed.
  bool move_on(const ConnectionPtr& connection);
  /// The connection is closed. Also during a tick.
  void forget(Connection& connection);
  /// From now on, a guest that closes doesn't take its client with it.
  void begin_stop();
  /// Hands the batches to the links.
  void send();
  /// The outcomes that clients have had since the last call.
  std::set<RelayOutcome> take_outcomes() { return std::exchange(outcomes_, {}); }

 private:
  using Kind = RelayMessage::Kind;
  /// A client that waits for the mark of the next leader.
  struct Suspended {
    ConnectionPtr connection;
    LeaderMark former;
    uint64_t until_ms = 0;  // monotonic
  };

  std::optional<LeaderMark> mark_of(uint64_t link) const;
  void report(Connection& connection);
  void on_message(const ConnectionPtr& connection, const RelayMessage& message);
  /// False if the state is ill-formed.
  bool take_state(Session& session, std::string_view state);
  void on_release(const ConnectionPtr& connection, bool is_replaced);
  void on_lost(const ConnectionPtr& connection);
  void lose_guest(const ConnectionPtr& connection, bool closes);
  void suspend(const ConnectionPtr& connection, const LeaderMark& former);
  void watch_suspended();
  void review_suspended();
  bool resume(const ConnectionPtr& connection, const Resumption::Plan& plan,
              const Routing& routing);

  const uint16_t lane_;
  ServerContext& server_;
  EventLoop& loop_;
  ReplySender& sender_;
  const RelayEvents events_;
  RelayOutbox outbox_{server_};
  AdminNotes notes_{lane_, server_};
  GuestPort guests_{server_, server_.stats.slot(lane_), outbox_, notes_, events_};
  std::map<uint64_t, std::shared_ptr<DirectLink>> watched_;
  std::vector<char> buffer_;              // for reading those
  RelayedConnections clients_;            // that are passed on
  std::map<uint64_t, LeaderMark> marks_;  // by link
  std::vector<Suspended> suspended_;      // while there are any, a review is scheduled
  std::set<RelayOutcome> outcomes_;
  size_t batched_clients_ = 0;  // whose requests are in the outbox
  bool is_stopping_ = false;
};

}  // namespace syntropy

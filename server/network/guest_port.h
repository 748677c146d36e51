// GuestPort: serves, on one I/O thread of a primary, the clients that other members of its replica set pass
// on (relay_port.h). Such a *guest* is a Connection without a socket. It is *placeless* until its first request:
// it shows the client to administrators, and doesn't count against maxclients.
//
// Thread safety: everything on the I/O thread, between its ticks unless a function says otherwise.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/dispatch/relay_notes.h"
#include "server/dispatch/turn.h"
#include "server/execution/reply_gate.h"
#include "server/network/admin_notes.h"
#include "server/network/connection.h"
#include "server/network/relay_outbox.h"

namespace syntropy {

/// By link and channel.
using RelayedConnections = std::map<std::pair<uint64_t, uint64_t>, ConnectionPtr>;

/// A copy of those of one link.
RelayedConnections of_link(const RelayedConnections& all, uint64_t link);

struct RelayEvents {
  /// Makes a guest one of the thread's connections.
  std::function<ConnectionPtr(std::shared_ptr<Client>)> adopt;
  /// The connection has new input, an end, or room for output, or its relay isn't busy any more.
  std::function<void(const ConnectionPtr&)> changed;
  std::function<void(const ConnectionPtr&, std::string_view why)> close;
  /// Calls RelayPort::keep_listed() for each of the thread's connections.
  std::function<void()> relist;
};

class GuestPort {
 public:
  /// The references outlive this.
  GuestPort(ServerContext& server, ThreadStats& stats, RelayOutbox& outbox, const AdminNotes& notes,
            const RelayEvents& events)
      : server_(server), stats_(stats), outbox_(outbox), notes_(notes), events_(events) {}

  void on_batch(uint64_t link, std::string_view batch);
  void on_link_closed(uint64_t link);

  /// Commits the turn of these connections, and sends the guests' receipts
  /// (server/dispatch/resumption.h).
  Commit commit(Turn& turn, const std::vector<ConnectionPtr>& connections);
  /// Takes the replies of a guest.
  void on_flush(Connection& connection);
  /// Tells the member that the guest has ended. `is_lost`: its client may go on elsewhere. Also during a tick.
  void forget(Connection& connection, bool is_lost);
  /// No more guests are taken.
  void begin_stop() { is_stopping_ = true; }
  /// Sends the members the scripts that they lack, so that EVALSHA goes on after a failover.
  void share_scripts();

 private:
  using Kind = RelayMessage::Kind;

  void add(const GuestChannel& to, Kind kind, uint64_t number = 0, std::string_view bytes = {});
  /// `report` is nullopt if the member is of a version that sends none.
  void open(const GuestChannel& channel, const RelayMessage& message,
            const std::optional<GuestReport>& report);
  /// False: the node is full, and the guest is closed.
  bool give_place(const ConnectionPtr& connection);
  /// False if it isn't among the guests.
  bool erase(Connection& connection);
  void on_message(const ConnectionPtr& connection, const RelayMessage& message);
  void add_receipts(const Turn& turn, const std::vector<ConnectionPtr>& connections,
                    uint64_t offset);
  void send_replies(Connection& connection);
  /// Empty: the member has the guest's state.
  std::string changed_state(Connection& connection) const;
  /// Empty: none can be given.
  std::string receipt_of(Connection& connection) const;

  ServerContext& server_;
  ThreadStats& stats_;
  RelayOutbox& outbox_;
  const AdminNotes& notes_;
  const RelayEvents& events_;
  RelayedConnections guests_;
  std::map<uint64_t, size_t> placed_;            // how many guests have a place, by link; never 0
  std::map<uint64_t, uint64_t> shared_scripts_;  // ScriptCache::Added::serial, by link
  bool is_stopping_ = false;
};

}  // namespace syntropy

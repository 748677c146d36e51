// Relay: how a member of a replica set that isn't the primary passes one client on.
//
// The client's requests go to the primary as they came, where a guest runs them (relay_message.h). The
// primary says when it has answered all, and what the guest's state is then. So the member knows at any
// time whether the outcome of a request is open.
//
// Each command's entry has its target (CommandPlacement in server/execution/command.h):
//
//   request                                        runs
//   any on replica-set-port                        at the primary; it waits for one
//   about this node (INFO, ROLE, CONFIG, ...)      here, once all earlier ones are answered
//   a read after READONLY                          the same, if this node has a copy
//   a subscription to Sentinel's events            the same, until the client subscribes to anything else
//   needs no data (AUTH, SELECT, PING, ...)        at the primary if that is in reach, or else here
//   any other, and all in MULTI                    at the primary; it waits for one
//
// One thing changes on the way: a password in AUTH, HELLO or ACL SETUSER is replaced by its hash.
//
// A client has a guest even while it sends nothing there. So the primary's list of clients is the set's,
// and CLIENT LIST, CLIENT KILL and ACL DELUSER need no other node.
//
// Invariants
//   1. A request is sent again only if it is known to have had no effect (resumption.h).
//   2. A client changes its primary only if the outcome of each open request is known, and the new primary
//      can take up what holds it (ties.h). Otherwise its connection is closed.
//
// Thread safety: belongs to its session's thread. No I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "server/cluster/routing.h"
#include "server/dispatch/relay_message.h"
#include "server/execution/command.h"

namespace syntropy {

class PubSub;

class Relay {
 public:
  /// In each direction, so many bytes may be on their way, and one request or reply more.
  static constexpr size_t kWindowBytes = size_t{1} << 20;

  enum class Route : uint8_t {
    kHere,
    kTaken,
    kAfterReplies,       // ask again when the relay isn't busy
    kNoPrimary,          // ask again when the Routing has changed
    kStranded,           // is_stranded()
    kMoveSubscriptions,  // call move_subscriptions(), and ask again when the relay isn't busy
  };
  /// What the I/O thread has to send, in this order.
  struct Output {
    uint64_t left_link = 0;  // on which the channel is to be closed; 0: none
    std::string origin;      // not empty: the channel is to be opened on link()
    std::string requests;
  };

  /// So many members have passed this client on already.
  void set_hops(uint64_t hops) { hops_ = hops; }
  uint64_t hops() const { return hops_; }

  /// `bytes` is the request as it came.
  Route route(Client& client, std::span<const std::string_view> args, std::string_view bytes,
              const Routing& routing);
  Output& output() { return output_; }
  /// Whether route() needn't be asked while this node is the primary.
  bool is_bypassed() const { return link_ == 0 && !is_suspended_ && !hears_sentinel_; }
  /// Between requests: takes an idle client away from a former primary, and gives it a guest at the present one.
  void follow_primary(Client& client, const Routing& routing);
  /// Closes the guest, which must have no open request.
  void leave();
  /// Lets the guest have the subscriptions to Sentinel's events that the client has at this node.
  void move_subscriptions(Client& client, PubSub& pubsub, const Routing& routing);

  /// Returns what of the bytes the client gets. Nullopt: the guest is not as the client expects.
  std::optional<std::string_view> take_replies(std::string_view bytes);
  Resumption& resumption() { return resumption_; }
  void set_bond(Bond bond) { bond_ = std::move(bond); }
  /// The guest is gone. Returns whether the client can go on as it is.
  bool lose_guest();
  /// Instead of that: the client waits for the next leader. False, and nothing is done, if it needn't, or
  /// if that can't help.
  bool suspend();
  /// After lose_guest(): the client gets a guest at once, which takes up the bond.
  void open(Client& client, uint64_t link, Bond bond);

  /// 0: the client has no guest.
  uint64_t link() const { return link_; }
  /// Whether the guest has had requests or ties. Any other guest only lists the client at the primary.
  bool uses_guest() const { return uses_guest_; }
  /// Whether the client's last request has run at this node.
  bool has_run_here() const { return has_run_here_; }
  bool is_suspended() const { return is_suspended_; }
  /// Whether a request hasn't been answered yet, or the client is suspended.
  bool is_busy() const { return resumption_.open_bytes() != 0 || is_suspended_; }
  /// Of the guest, after its last answered request.
  const Bond& bond() const { return bond_; }
  Hold hold() const { return bond_.hold; }
  /// Whether the client is bound to this node, which has stopped being the primary.
  bool is_stranded(const Client& client, const Routing& routing) const;

 private:
  Route choose_route(Client& client, std::span<const std::string_view> args, std::string_view bytes,
                     const Routing& routing);
  /// Nullopt: Sentinel's events have no say in the route.
  std::optional<Route> route_for_sentinel(const Client& client, CommandPlacement::Effect effect,
                                          std::span<const std::string_view> args,
                                          const Routing& routing);
  Route pass_on(Client& client, const CommandSpec* command, std::span<const std::string_view> args,
                std::string_view bytes, const Routing& routing);
  void pass_transaction(Client& client);
  void follow_transaction(const CommandSpec& command);

  /// What has been passed on since the last MULTI, up to its end.
  enum class Queued : uint8_t { kNoTransaction, kNoWrite, kWrite };

  uint64_t hops_ = 0;
  uint64_t link_ = 0;
  Resumption resumption_;
  Bond bond_;
  Queued queued_ = Queued::kNoTransaction;
  bool is_suspended_ = false;
  bool uses_guest_ = false;
  bool has_run_here_ = false;
  bool hears_sentinel_ = false;  // it has subscribed to this node's news of failovers
  std::string repeated_;         // replies to come that the client has had from this node
  Output output_;
};

}  // namespace syntropy

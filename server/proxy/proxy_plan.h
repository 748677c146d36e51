// ProxyPlan: where a request of a client that knows no cluster has to go, in which parts, and how
// the one reply is made of theirs. Pure functions of the routing and the request.
//
//   keys of one slot            to its owner, as it is
//   keys of several slots       nowhere: CROSSSLOT
//   MGET MSET DEL UNLINK        if the terms allow that, a part for each slot, joined; not atomic
//   EXISTS TOUCH
//   DBSIZE KEYS RANDOMKEY       to every primary, joined
//   FLUSHALL FLUSHDB
//   SCAN                        to the owner of the slot where the cursor stands, up to the end of
//                               what it owns there: the cursor of the reply leads on to the next one
//   a transaction               to the owner of its keys, which must be of one slot
//   WATCH                       here, or nowhere
//   what has no keys            here
//
// Only commands that leave a connection as it is are forwarded, for clients share the connections.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/cluster/routing.h"
#include "server/execution/command.h"
#include "server/services/clients/client.h"

namespace syntropy {

/// Requests that go to one node, one behind the other, of whose replies one counts.
struct ProxyPart {
  /// Any other kind than kPlain stands between two checkpoints (reply_matcher.h).
  enum class Kind : uint8_t {
    kPlain,
    kTransaction,
    kScript,      // it runs or loads a client's code
  };

  uint16_t slot = 0;     // whose owner it is for, wherever that is by then
  std::string node;      // host:port at the time of the plan
  std::string requests;  // encoded
  size_t replies = 1;
  size_t counts = 0;           // the index of that one
  bool repeatable = false;     // reads: may be sent again when nobody knows whether it arrived
  std::vector<size_t> places;  // of its elements in the joined reply
  bool pinned = false;         // for `node` alone, whoever owns the slot; sent once
  Kind kind = Kind::kPlain;
  size_t lead_replies = 0;  // to what the proxy has put before the client's own requests
};

/// The state of a connection that a request needs.
struct ProxySession {
  uint16_t db = 0;
  bool readonly = false;
  bool reports_changes = false;  // it carries no requests, only the names of the keys that change
  auto operator<=>(const ProxySession&) const = default;
};

struct ProxyPlan {
  using Join = ReplyJoin;

  bool local = false;  // to be executed here
  /// It is about one slot alone: of this node, if it is local, else of the one where it goes.
  bool one_slot = false;
  std::string error;  // not empty: the reply
  Join join = Join::kOne;
  std::vector<ProxyPart> parts;
  ProxySession session = {};
  size_t elements = 0;               // kPlaces: of the joined reply
  uint16_t scan_end = 0;             // kScan: the last slot that counts
  std::vector<std::string> watched;  // WATCH: keys, of which the reply tells what they are

  bool forwards() const { return !parts.empty(); }
  /// Nobody is known to own what it is about; yet, if this node has just begun.
  bool unserved = false;
  bool waits = false;  // for elements, perhaps for ever
  /// It changes all primaries, so it is sent only when each of them has answered a probe.
  bool probes = false;
};

/// A request on its way (proxy_pool.h).
struct ProxyRequest {
  ProxyPlan plan;
  int protocol = 2;  // version of RESP of the reply
  std::function<void(std::string reply)> done;
  /// Set if the plan waits. It then has a connection of its own, until ProxyPool::leave().
  std::shared_ptr<const Client> waiter = nullptr;
};

/// Whether the command is declared to leave its connection as it is: it has one reply, and changes
/// nothing for later requests. That holds for commands on data, for scripts, and for a few others.
bool leaves_connection_unchanged(const CommandSpec& spec);

/// host:port of the node's port for clients.
std::string address_of(const Routing::Node& node);
/// The member with that address, and this node if several have it. Null if there is none.
const Routing::Node* member_at(const Routing& routing, std::string_view address);

/// Of an error with which an owner itself refused a request: whether another node, or the same one
/// later, may take the request.
bool is_passing_refusal(std::string_view error);
/// The member to which such an error sends the request by MOVED. Null if it names none.
const Routing::Node* redirected_to(const Routing& routing, std::string_view error);

/// The words as a client sends them.
std::string encode_request(std::initializer_list<std::string_view> words);

struct ProxyTerms {
  bool always_forward = false;  // not even a request for this node's own slots is local
  bool may_split = false;       // proxy-split-requests
};

/// `spec` must allow the arguments.
ProxyPlan plan_proxy(const Routing& routing, const CommandSpec& spec,
                     std::span<const std::string_view> args, ProxyTerms terms);
/// EXEC of what the client queued, if what it watches is still the same: that is told again where
/// the keys are, for the connections to other nodes are shared.
ProxyPlan plan_transaction(const Routing& routing, const Client& client);

/// For a read after READONLY: if the slot's owner is in another zone, a replica in this node's zone answers.
void prefer_own_zone(const Routing& routing, ProxyPlan* plan);

/// The part, held by as many nodes as the client wants (CLIENT WRITE-ACKS).
ProxyPart with_write_acks(const ProxyPart& part, WriteAcks acks);

/// The part, whose scripts have only the rights of the user (CLIENT SCRIPT-USER).
ProxyPart with_script_user(const ProxyPart& part, const User& user);

/// The reply tells what `keys` are, which the client watches from now on. Returns the reply to its
/// WATCH.
std::string take_watched(const std::vector<std::string>& keys, std::string reply, Client* client);

/// The reply, of those of the parts in their order.
std::string join_replies(const ProxyPlan& plan, std::vector<std::string> replies);

}  // namespace syntropy

// NodeLogin: how a node that forwards for its clients (server/proxy) is let in by another one, on
// the port for clients. It proves that it knows the cluster's secret. The password is the clients'
// business: while it is being changed, node after node, the nodes go on reaching each other.
//
//   the node that dialed                         the node that is asked
//   CLIENT NODE-LOGIN hello         ------------->
//                                   <-------------   challenge
//   CLIENT NODE-LOGIN hello proof   ------------->   the connection is authenticated
//                                   <-------------   welcome
//
// The node that is asked keeps nothing in between: its challenge follows from the connection and the
// hello, and from a number that it drew at its start.
//
// Each is a frame of the bus's handshake (rpc/handshake.h), which says what follows from it. Its
// purpose is one that the bus has no use for, so that nobody who stands between two nodes can pass a
// handshake of the one kind for one of the other; and the proof names the node that it is for, so
// that it lets nobody in elsewhere. Frames of the bus carry tags from then on, requests don't: who
// can alter what nodes send each other on the port for clients can use such a connection, as it
// could use the password.
//
// Thread safety: any thread; a Handshake belongs to one.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "rpc/handshake.h"
#include "storage/base/status.h"

namespace syntropy {

class NodeLogin {
 public:
  /// Purposes below are those of the bus (0: messages, 1 and 2: streams).
  static constexpr uint8_t kPurpose = 255;

  /// `key` is set: without a secret nobody could be told from a node.
  explicit NodeLogin(const ClusterKey& key, const ClusterKey& next_key = {});
  /// This one with other keys. A login that has begun with this one can end with the result.
  NodeLogin with_keys(const ClusterKey& key, const ClusterKey& next_key) const;

  struct Step {
    std::string frame;   // for the other; empty: none
    bool known = false;  // the other is a node of the cluster
    NodeId peer = {};    // if it is known
  };

  /// Of the node `self`, which has dialed the node `peer`. The hello is its output.
  Handshake dial(const NodeId& self, const NodeId& peer) const;
  /// What the node that has dialed makes of a challenge or a welcome. Not ok: the other isn't the
  /// node that was dialed.
  static Result<Step> hear(Handshake& dialed, std::string_view frame);

  /// What the node `self` answers. `connection`: a number that no other connection to this process
  /// has had; `proof`: empty at first. Not ok: the other isn't let in.
  Result<Step> answer(const NodeId& self, uint64_t connection, std::string_view hello,
                      std::string_view proof) const;

 private:
  HandshakeConfig config(const NodeId& self) const;

  ClusterKey key_;
  ClusterKey next_key_;  // while the secret changes
  Sha256 seed_;          // of the challenges
};

}  // namespace syntropy

// Broadcasts: the messages that the bus carries for membership, and for Pub/Sub and sites.
// A node that can't be reached misses them.
//
// Thread safety: the cluster's loop.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "membership/membership.h"
#include "rpc/publication.h"
#include "rpc/transport.h"

namespace syntropy {

/// Where the bus finds that node. The address is empty if the node has told none.
Peer locate_member(const Membership& membership, const NodeId& node);

/// Sends the messages and the meets of `ready`.
void send_ready(const Membership& membership, Transport& transport, const MembershipReady& ready);
/// Sends an encoded Publication to all other nodes, or to those of this shard.
void send_publication(const Membership& membership, Transport& transport,
                      const std::string& payload, bool to_shard);
/// Sends a message of kSitesType to all other nodes, or to the one whose `turn` it is.
void send_about_sites(const Membership& membership, Transport& transport,
                      const std::string& message, std::optional<uint64_t> turn);

struct BroadcastListeners {
  /// Something was published at another node. May be empty.
  std::function<void(const Publication&)> published;
  /// Another node has sent a message about sites. Returns the answers. May be empty.
  std::function<Result<std::vector<std::string>>(const NodeId&, std::string_view)> receive_sites;

  /// Takes a message of kPublicationType or kSitesType. kCorruption: it is ill-formed.
  Status receive(const Membership& membership, Transport& transport, const NodeId& from,
                 uint8_t type, std::string_view payload) const;
};

}  // namespace syntropy

// How the log names a node.
//
// Thread safety: on the cluster's loop.
#pragma once

#include <string>
#include <vector>

#include "membership/membership.h"
#include "server/cluster/routing.h"

namespace syntropy {

/// "host:port" with the port for clients. Empty if the node is unknown, or has told no address.
inline std::string client_address(const Membership& membership, const NodeId& id) {
  const auto member = membership.member(id);
  if (!member || member->address.host.empty()) return {};
  return member->address.host + ":" + std::to_string(member->address.port);
}

/// "host:port (id)" with the port for clients, or the id alone if the address is unknown. A hosted witness
/// is "the witness at host:port". If `routing` is given, it may still know a node that was just forgotten.
inline std::string node_name(const Membership& membership, const NodeId& id,
                             const Routing* routing = nullptr) {
  if (membership.is_hosted_witness(id)) {
    const KnownShard::Node* const witness = membership.group().known().find(id);
    const std::string host = witness != nullptr ? client_address(membership, witness->host) : "";
    return host.empty() ? "the witness of a node that has left" : "the witness at " + host;
  }
  const auto name = [&id](const std::string& host, uint16_t port) {
    return host.empty() ? id.hex() : host + ":" + std::to_string(port) + " (" + id.hex() + ")";
  };
  if (const auto member = membership.member(id))
    return name(member->address.host, member->address.port);
  if (routing == nullptr) return id.hex();
  for (const Routing::Node& node : routing->nodes) {
    if (node.id == id) return name(node.host, node.port);
  }
  return id.hex();
}

/// The names of the nodes, with commas between them.
inline std::string node_names(const Membership& membership, const std::vector<NodeId>& nodes) {
  std::string names;
  for (const NodeId& node : nodes)
    names += (names.empty() ? "" : ", ") + node_name(membership, node);
  return names;
}

}  // namespace syntropy

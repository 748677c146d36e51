// How the log names a node.
//
// Thread safety: on the cluster's loop.
#pragma once

#include <string>
#include <vector>

#include "membership/membership.h"
#include "server/cluster/routing.h"

namespace syntropy {

/// "host:port (id)" with the port for clients, or the id alone if the address is unknown. If `routing` is given, it may still know a node that was just forgotten.
inline std::string node_name(const Membership& membership, const NodeId& id,
                             const Routing* routing = nullptr) {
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

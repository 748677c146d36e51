// Seed: where a node looks for the others (formation.h).
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <string>

namespace syntropy {

struct Seed {
  std::string host;   // an IP address, or a name of one node or of several
  uint16_t port = 0;  // for clients
  uint16_t bus_port = 0;

  std::string text() const {
    const bool is_v6 = host.find(':') != std::string::npos;
    return (is_v6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
  }
  bool operator==(const Seed&) const = default;
};

}  // namespace syntropy

// The rule that keeps the bus from being a way around the clients' password.
//
// A node that joins by the bus gets all rows and all users, and no client's login is asked of it. So if
// clients need a password, a bus that listens beyond loopback must have a secret or require TLS.
//
// Thread safety: any thread.
#pragma once

#include <string>

#include "server/config/config.h"
#include "server/services/access/user.h"

namespace syntropy {

/// Whether a client without a password is refused, or may do less than a client with one.
bool clients_need_password(const Users& users);

/// The first address of `bind` that is not on loopback; empty if there is none. It may look up names.
std::string address_beyond_loopback(const Config& config);

/// Whether every peer on the bus must show a certificate.
bool bus_requires_tls(const Config& config);

/// kInvalidArgument, which says what to do about a bus on this address that breaks the rule.
Status unguarded_bus(const std::string& address);

/// The rule, for a node whose bus has yet to listen. It reads the secret that the node has stored.
Status check_bus_at_start(const Config& config, const Users& users);

}  // namespace syntropy

#include "server/node/bus_guard.h"

#include <fmt/format.h>

#include <algorithm>

#include "server/cluster/own_address.h"
#include "server/config/bind_host.h"
#include "server/node/certificates.h"
#include "server/node/cluster_secret.h"

namespace syntropy {

bool clients_need_password(const Users& users) {
  const User& anonymous = *users.find(kDefaultUser)->second;
  if (!anonymous.is_open()) return true;
  return !anonymous.allows_everything() && std::ranges::any_of(users, [](const auto& named) {
    return named.second->is_on() && !named.second->password_hashes().empty();
  });
}

std::string address_beyond_loopback(const Config& config) {
  for (const BindAddress& address : config.network.bind) {
    const Result<std::string> host = bind_host(address);
    if (host.ok() && !OwnAddress::is_loopback(*host)) return *host;
  }
  return {};
}

bool bus_requires_tls(const Config& config) {
  const TlsFiles files = bus_certificates(config);
  return files.any() && !files.is_optional;
}

Status unguarded_bus(const std::string& address) {
  return Status::invalid_argument(fmt::format(
      "a password for clients doesn't guard the bus, which listens on {}: any node could join, and "
      "copy the keys and the users. Start all nodes with the same 'cluster-secret-file' (make one "
      "with: openssl rand -hex 32), or with 'tls-cluster yes' and without 'cluster-tls-optional'",
      address));
}

Status check_bus_at_start(const Config& config, const Users& users) {
  if (!config.cluster.has_peers() || !clients_need_password(users) || bus_requires_tls(config))
    return {};
  const std::string address = address_beyond_loopback(config);
  if (address.empty()) return {};
  const Result<std::unique_ptr<ClusterSecret>> secret = ClusterSecret::open(config);
  if (!secret.ok()) return secret.status();
  return (*secret)->make_login() != nullptr ? Status() : unguarded_bus(address);
}

}  // namespace syntropy

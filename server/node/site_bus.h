// The bus between sites, as the options and the list of sites say: its certificates, where it listens, and
// the address that other sites are told.
//
// Invariant: without TLS, a node listens on loopback only.
//
// Thread safety: any thread.
#pragma once

#include <memory>
#include <string>

#include "rpc/asio_transport.h"
#include "server/config/config.h"
#include "storage/base/random.h"
#include "storage/keyspace/sites/site_state.h"

namespace syntropy {

struct SiteBus {
  std::unique_ptr<AsioTransport> transport;
  std::string
      address;  // "host:port"; empty: the node only dials, as an edge or one without a port does
};

/// `client_port` is 0 if the node has none. kInvalidArgument names the option that is missing or wrong.
/// kIoError: the address is taken.
Result<SiteBus> open_site_bus(const Config& config, uint16_t client_port, const SiteList& list,
                              const SiteState& state, Random& random);

/// kInvalidArgument: the options speak of other machines, and the new group would have no TLS.
Status check_can_found(const Config& config);
/// kInvalidArgument: the options ask for TLS, and the group has none.
Status check_can_join(const Config& config, const SiteList& list);

/// Empty if the group has no TLS. It may write the group's authority to a file in `dir`.
Result<TlsFiles> site_certificates(const Config& config, const SiteList& list);

/// SiteList::authority for a new group.
Result<std::string> read_site_authority(const Config& config);

}  // namespace syntropy

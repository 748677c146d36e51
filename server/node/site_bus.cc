#include "server/node/site_bus.h"

#include <fmt/format.h>

#include "server/cluster/own_address.h"
#include "server/config/bind_host.h"
#include "server/config/rewrite.h"
#include "server/config/text_file.h"
#include "server/sites/group/invitation.h"

namespace syntropy {
namespace {

constexpr int kSitePortDistance = 20'000;
constexpr size_t kMaxAuthorityBytes = size_t{64} << 10;
constexpr const char* kLoopback = "127.0.0.1";

// Returns the first host that isn't a wildcard, and no loopback address if there is another. Or nothing.
Result<std::string> listen_on_bind(const Config& config, uint16_t port, AsioTransport& transport) {
  std::string own;
  bool has_wildcard = false;
  Status refused =
      Status::invalid_argument("links between sites have no address to listen on ('bind')");
  for (const BindAddress& address : config.network.bind) {
    const Result<std::string> host = bind_host(address);
    const Status listening = host.ok() ? transport.listen({*host, port}) : host.status();
    if (!listening.ok() && !address.optional) return listening;
    if (!listening.ok()) {
      refused = listening;
    } else if (*host == "0.0.0.0" || *host == "::") {
      has_wildcard = true;
    } else if (own.empty() || (OwnAddress::is_loopback(own) && !OwnAddress::is_loopback(*host))) {
      own = *host;
    }
  }
  if (transport.port() == 0) return refused;
  return has_wildcard && OwnAddress::is_loopback(own) ? std::string() : own;
}

Result<std::string> announced_address(const Config& config, std::string host, uint16_t port,
                                      bool has_tls) {
  const std::string& given = config.site.announce_address;
  std::optional<PeerAddress> address = parse_site_address(given);
  if (!given.empty()) {
    host = given;
  } else if (has_tls && !config.cluster.announce_ip.empty()) {
    host = config.cluster.announce_ip;
  }
  if (host.empty())
    return Status::invalid_argument(
        "this node listens on all interfaces: set 'site-announce-address'");
  const bool needs_brackets = host.find(':') != std::string::npos && !host.starts_with('[');
  std::string text =
      address ? given : fmt::format("{}:{}", needs_brackets ? "[" + host + "]" : host, port);
  address = parse_site_address(text);
  if (!address || text.size() > kMaxSiteTextBytes)
    return Status::invalid_argument("'site-announce-address' is neither a host nor host:port");
  if (has_tls || OwnAddress::is_loopback(address->host) || address->host == "localhost")
    return text;
  return Status::invalid_argument(
      "links that leave this machine need TLS: set 'site-tls-cert-file', 'site-tls-key-file' and "
      "'site-tls-ca-cert-file'; in a group that exists, then run 'syntropy site tls'");
}

}  // namespace

Result<std::string> read_site_authority(const Config& config) {
  const ClusterTls& tls = config.site.tls;
  if (tls == ClusterTls()) return std::string();
  if (tls.ca_cert_file.empty())
    return Status::invalid_argument(
        "the site that gives a group TLS needs 'site-tls-ca-cert-file'");
  Result<std::string> text = read_file_bytes(tls.ca_cert_file, kMaxAuthorityBytes);
  if (text.ok() && text->find("PRIVATE KEY") != std::string::npos)
    text = Status::invalid_argument("it holds a private key, which every invitation would carry");
  if (text.ok()) return text;
  return Status::invalid_argument(
      fmt::format("'site-tls-ca-cert-file' {}: {}", tls.ca_cert_file, text.status().message()));
}

Status check_can_found(const Config& config) {
  if (config.site.tls != ClusterTls() || !config.site.announce_address.empty()) return {};
  for (const BindAddress& address : config.network.bind) {
    const Result<std::string> host = bind_host(address);
    if (!host.ok() || OwnAddress::is_loopback(*host)) continue;
    return Status::invalid_argument(
        "this node serves other machines, but without TLS no site there could link with it: set "
        "'site-tls-cert-file', 'site-tls-key-file' and 'site-tls-ca-cert-file'. If all sites run "
        "on "
        "this machine, set 'site-announce-address 127.0.0.1'");
  }
  return {};
}

Status check_can_join(const Config& config, const SiteList& list) {
  if (!list.authority.empty() || config.site.tls == ClusterTls()) return {};
  return Status::invalid_argument(
      "this group of sites has no TLS: remove the options 'site-tls-...', or run 'syntropy site "
      "tls' "
      "at its sites and get a new invitation");
}

Result<TlsFiles> site_certificates(const Config& config, const SiteList& list) {
  const ClusterTls& own = config.site.tls;
  if (list.authority.empty()) return TlsFiles();
  TlsFiles files{own.cert_file, own.key_file, own.ca_cert_file};
  files.algorithms = config.tls.server;
  files.is_one_sided = true;
  if (!files.authority.empty()) return files;
  files.authority = config.storage.dir + "/site-authority.pem";
  const Status written = replace_file(files.authority, list.authority);
  if (written.ok()) return files;
  return Status::io_error(fmt::format("{}: {}", files.authority, written.message()));
}

Result<SiteBus> open_site_bus(const Config& config, uint16_t client_port, const SiteList& list,
                              const SiteState& state, Random& random) {
  const int port = config.site.port != 0 ? config.site.port : client_port + kSitePortDistance;
  const bool listens = !list.own().is_edge() && (config.site.port != 0 || client_port != 0);
  const bool has_tls = !list.authority.empty();
  if (listens && port > UINT16_MAX)
    return Status::invalid_argument(
        fmt::format("the port for sites would be {}: set 'site-port'", port));
  if (listens && has_tls && config.site.tls.cert_file.empty()) {
    return Status::invalid_argument(
        "this group of sites has TLS: set 'site-tls-cert-file' and 'site-tls-key-file'");
  }
  const Result<TlsFiles> files = site_certificates(config, list);
  if (!files.ok()) return files.status();
  auto transport = AsioTransport::make(site_bus_options(list, state, random), *files);
  if (!transport.ok()) return transport.status();
  SiteBus bus{std::move(*transport), {}};
  if (!listens) return bus;
  const auto number = static_cast<uint16_t>(port);
  Result<std::string> host = std::string(kLoopback);
  if (has_tls) {
    host = listen_on_bind(config, number, *bus.transport);
  } else if (Status listening = bus.transport->listen({kLoopback, number}); !listening.ok()) {
    host = listening;
  }
  const Result<std::string> address =
      host.ok() ? announced_address(config, *host, number, has_tls) : host;
  if (!address.ok()) return address.status();
  bus.address = *address;
  return bus;
}

}  // namespace syntropy

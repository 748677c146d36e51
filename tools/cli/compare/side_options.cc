#include "tools/cli/compare/side_options.h"

#include "storage/base/text.h"
#include "tools/cli/node_options.h"

namespace syntropy {
namespace {

TlsOptions tls_of_side(const Endpoint& endpoint, const TlsOptions& own, const TlsOptions& shared) {
  TlsOptions tls = own;
  // Whoever names an authority for this side wants the certificate checked.
  if (own.ca_cert.empty()) {
    tls.ca_cert = shared.ca_cert;
    tls.insecure = own.insecure || shared.insecure;
  }
  if (own.cert.empty()) {
    tls.cert = shared.cert;
    tls.key = shared.key;
  }
  const bool has_own = own.enabled || own.insecure || !own.ca_cert.empty() || !own.cert.empty();
  const bool takes_shared = shared.enabled && endpoint.kind == Endpoint::Kind::kNode;
  tls.enabled = endpoint.address.tls.enabled || has_own || takes_shared;
  return tls;
}

Result<Endpoint> resolve_side(const SideOptions& side, const NodeAddress& shared) {
  Result<Endpoint> endpoint = parse_endpoint(side.text);
  if (!endpoint.ok()) return endpoint;
  NodeAddress& address = endpoint->address;
  if (!side.password.empty()) address.password = side.password;
  if (address.password.empty()) {
    address.user = address.user.empty() ? shared.user : address.user;
    address.password = shared.password;
  }
  if (!side.user.empty()) address.user = side.user;
  address.timeout_s = shared.timeout_s;
  address.tls = tls_of_side(*endpoint, side.tls, shared.tls);
  return endpoint;
}

}  // namespace

void add_side_options(CLI::App& command, const std::string& name, SideOptions* side) {
  add_password_options(command, &side->password, name);
  command.add_option("--user-" + to_lower(name), side->user, "User to authenticate as at " + name);
  add_tls_options(command, &side->tls, name);
}

Result<std::pair<Endpoint, Endpoint>> resolve_sides(const SideOptions& first,
                                                    const SideOptions& second,
                                                    const NodeAddress& shared) {
  Result<Endpoint> one = resolve_side(first, shared);
  Result<Endpoint> other = one.ok() ? resolve_side(second, shared) : one;
  if (!other.ok()) return other.status();
  // If no side is HOST:PORT or rediss://, --tls can only mean the redis:// URLs. To ignore the flag
  // would send passwords in plain text.
  if (shared.tls.enabled && !one->address.tls.enabled && !other->address.tls.enabled) {
    for (Endpoint* const side : {&*one, &*other})
      side->address.tls.enabled = side->kind == Endpoint::Kind::kRedis;
  }
  return std::pair(*std::move(one), *std::move(other));
}

}  // namespace syntropy

#include "server/config/bind_host.h"

#include "rpc/resolver.h"

namespace syntropy {

Result<std::string> bind_host(const BindAddress& address) {
  if (address.address == "*") return std::string("0.0.0.0");
  if (address.address == "::*") return std::string("::");
  const ResolvedHost resolved = resolve_host(address.address);
  if (resolved.ok()) return resolved->front();
  return Status::invalid_argument("bind: " + std::string(resolved.status().message()));
}

}  // namespace syntropy

// A client in one line, for CLIENT LIST, CLIENT INFO and ACL LOG.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <string>

#include "server/services/clients/client.h"

namespace syntropy {

/// The connection as CLIENT LIST and CLIENT INFO show it: "id=1 addr=... resp=2 ...", no newline.
/// `monotonic_ms` is now.
std::string describe_client(Client& client, uint64_t monotonic_ms);

}  // namespace syntropy

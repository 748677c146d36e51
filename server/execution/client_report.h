// A client in one line, for CLIENT LIST, CLIENT INFO and ACL LOG.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <string>

#include "server/services/clients/client.h"

namespace syntropy {

/// Its `flags`: Redis' letters, in Redis' order.
std::string flag_letters(const Client& client);
/// Its `age` or `idle`, from two monotonic times.
uint64_t seconds_since(uint64_t then_ms, uint64_t now_ms);

/// The connection as CLIENT LIST and CLIENT INFO show it: "id=1 addr=... resp=2 ...", no newline.
/// `monotonic_ms` is now.
std::string describe_client(Client& client, uint64_t monotonic_ms);

}  // namespace syntropy

// Ties: what binds a client to the primary of a replica set, as far as the next primary can take it up.
//
// Subscriptions go on, with the messages that the new primary has had before. Watched keys count as changed,
// so a transaction that is open after WATCH needs no queue. Nothing can stand in for any other open
// transaction, for tracking, MONITOR, or the events of the former primary.
//
//   ties := watch:u8 (kind:u8 name:text)*      watch: 0 none, 1 before MULTI, 2 after it
//
// Thread safety: on the client's thread.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "server/execution/context.h"
#include "server/services/clients/client.h"

namespace syntropy {

/// By ClientShared::listening_bytes: about 200 names. The ties are sent again after each change.
inline constexpr size_t kMaxTiedBytes = size_t{64} << 10;

/// Empty: nothing binds the client, or something that can't be taken up.
std::string encode_ties(const ServerContext& server, const Client& client);
/// Ends the client's subscriptions and watches at this node.
void cut_ties(const ServerContext& server, Client& client);
/// False if the bytes are ill-formed, or if the client would miss messages or may not have them.
bool take_up_ties(const ServerContext& server, std::string_view ties,
                  const std::shared_ptr<Client>& client);

}  // namespace syntropy

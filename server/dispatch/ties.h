// Ties: what binds a client to the primary of a replica set, as far as the next primary can take it up.
//
// Subscriptions go on, with the messages that the new primary has had before. Watched keys go on with their
// versions, and so does the transaction that is open after WATCH. If those are too large or must not run
// again, one watched key with the verdict kUnknown stands for them, and EXEC fails with an error. Nothing can
// stand in for any other open transaction, for tracking, MONITOR, or the events of the former primary.
//
//   ties    := watch:u8 record*           watch: 0 none, 1 before MULTI, 2 after it
//   record  := kind:u8 name:text          a subscription; kind is a Listening. These come first
//            | 03 verdict:u8 db:u16 fingerprint:u64 since:u64 key:text       (little-endian)
//            | 04 count:varint word:text*count                               a queued command
//            | 05                                                            the transaction is aborted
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

/// By ClientShared::listening_bytes, and by Transaction::Contents::bytes: about 200 names, or 300 watched
/// keys. The ties are sent again after each change.
inline constexpr size_t kMaxTiedBytes = size_t{64} << 10;

/// Empty: nothing binds the client, or something that can't be taken up.
std::string encode_ties(const ServerContext& server, const Client& client);
/// Whether the client of these ties subscribes to anything.
bool has_subscriptions(std::string_view ties);
/// Ends the client's subscriptions and watches at this node.
void cut_ties(const ServerContext& server, Client& client);
/// False if the bytes are ill-formed, or if the client would miss messages or may not have them.
bool take_up_ties(const ServerContext& server, std::string_view ties,
                  const std::shared_ptr<Client>& client);

}  // namespace syntropy

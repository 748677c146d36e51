// What other commands ask of the node's part in replication.
//
// Thread safety: any thread.
#pragma once

#include <optional>
#include <string>

#include "server/execution/command.h"

namespace syntropy {

/// Whether this node follows another one of its cluster, or a redis-server.
bool follows_another(const Call& call);

/// Whom this node follows, another one of its cluster or a redis-server, as "host port"; empty:
/// nobody.
std::string followed_address(const Call& call);

/// The argument as a timeout in milliseconds. Unset: the error is in the reply.
std::optional<uint64_t> wait_timeout(Call& call, size_t index);

struct ReplicationStatus;
/// That of the cluster. On a node alone, that of the replicas that follow by PSYNC.
ReplicationStatus replication_status(const Call& call);

}  // namespace syntropy

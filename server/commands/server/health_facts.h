// Gathers the facts that server/services/health judges.
//
// Thread safety: any thread. Nothing here waits for the cluster's loop.
#pragma once

#include <cstdint>
#include <optional>

#include "server/execution/context.h"
#include "server/services/health/problems.h"
#include "storage/base/status.h"

namespace syntropy {

struct ReplicationStatus;

/// As of now. Who belongs to which shard is as of the last watch_health().
HealthFacts health_facts(const ServerContext& server);

/// On the file system of the store. Nothing if the system doesn't tell.
std::optional<uint64_t> free_disk_bytes(const ServerContext& server);

/// Since the start: the records that this node has fetched from other members, and one for each check that has
/// found its rows to differ from its primary's.
uint64_t repaired_rows(const ServerContext& server, const ReplicationStatus& replication);

/// Brings the rates of the slots up to date. The node must be in a cluster.
void sample_slot_rates(const ServerContext& server);

/// "host:port". Empty if the host isn't known.
template <class Located>
std::string known_address(const Located& node) {
  return node.host.empty() ? std::string() : node.host + ":" + std::to_string(node.port);
}

}  // namespace syntropy

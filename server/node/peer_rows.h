// What the other nodes of this node's shard hold, asked for as a client asks them (RECONCILE
// ANSWER, docs/internals/merkle.md), so that a node of any version answers.
//
// Thread safety: any thread but the cluster's and the pool's, which must not wait.
#pragma once

#include <string>
#include <vector>

#include "merkle/reconcile_message.h"
#include "server/cluster/trees/tree_verifier.h"
#include "storage/base/status.h"

namespace syntropy {

class Cluster;
class ProxyPool;

/// host:port of the primary, for a replica; of the connected replicas, for a primary.
std::vector<std::string> shard_peers(const Cluster& cluster);

/// All rows that the node has in the leaf. kUnavailable: it doesn't answer, or cannot read them.
Result<std::vector<ReconcileRow>> fetch_leaf(ProxyPool& pool, const std::string& peer,
                                             const TreeLeaf& leaf);

/// All index records that the node has in the slot (RECONCILE INDEX). kUnavailable as for fetch_leaf(), and if
/// they take more than 256 MiB.
Result<std::vector<ReconcileRow>> fetch_index(ProxyPool& pool, const std::string& peer,
                                              uint16_t slot);

}  // namespace syntropy

// Which of the nodes that get a store's rows reads the fewest formats. That node sets the limit of
// the store's FormatGate (storage/keyspace/format_gate.h).
//
// Thread safety: on the cluster's loop.
#pragma once

#include <span>

#include "membership/membership.h"
#include "storage/base/format_level.h"

namespace syntropy {

struct OldestReader {
  FormatLevel level = kNewestFormatLevel;
  NodeId node;  // no node: all of them read what this version does
};

/// Looks at the other members of `shards`, at this node's replicas, and at `followers`. A member
/// counts whether it is up or down, until the cluster forgets it.
OldestReader oldest_reader(const Membership& membership, std::span<const NodeId> shards,
                           std::span<const NodeId> followers);

/// Looks at the members of that shard alone.
OldestReader oldest_reader_in(const Membership& membership, const NodeId& shard);

}  // namespace syntropy

// Placement: which node belongs to which shard, so that losing a zone or a machine costs least.
//
//   1. Each shard without a node gets a primary, from the zone and host with the fewest primaries.
//   2. Each other node goes to a shard with the fewest nodes.
//   3. Two such replicas change places while that leaves fewer pairs of one shard in one zone or host.
//
// Where it makes no difference, the nodes keep their order.
//
// Thread safety: values and pure functions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "storage/base/slot_ranges.h"

namespace syntropy {

struct PlacedNode {
  std::string zone;  // empty: only its host counts
  std::string host;
  std::optional<size_t> shard = {};  // unset: it has no place
  bool is_primary = false;
};

/// Places the nodes that have no place. A shard gets no more than `max_nodes`, so some may be left.
void place_nodes(size_t shards, size_t max_nodes, std::vector<PlacedNode>* nodes);

/// The slots of that shard in a new cluster. `shards` is at most kSlotCount.
SlotRange even_share(size_t shard, size_t shards);

}  // namespace syntropy

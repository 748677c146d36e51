// The way back for a site of one node that an older version has run. That version dropped the site's
// tombstones when it started. Two things remain of that:
//
//   1. The trees count rows that are gone, so no comparison ends. check_deletions() rebuilds these slots.
//   2. A peer still has keys that were deleted here. This site takes the older ones for purged, and
//      would differ from the peer for good. So it takes them back until it has compared with each peer.
//
//   meta record      value
//   site/deletions   state:u8    a DeletionState; kUnchecked if the record is missing
//
// Errors are the engine's, or kCorruption for an ill-formed record.
//
// Thread safety: any thread that may wait for the disk.
#pragma once

#include <cstdint>

#include "server/cluster/trees/row_trees.h"
#include "server/sites/site_report.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"

namespace syntropy {

/// check_deletions() ends kUnchecked. The owner stores kKept once has_compared_with_all() holds.
enum class DeletionState : uint8_t {
  kUnchecked = 0,
  kMaybeLost = 1,  // the trees show no loss, but they may have been rebuilt since
  kLost = 2,
  kKept = 3,
};

/// Whether a comparison takes back keys that are older than the watermark.
constexpr bool takes_keys_back(DeletionState state) {
  return state == DeletionState::kMaybeLost || state == DeletionState::kLost;
}

Result<DeletionState> read_deletion_state(Engine& engine);
/// Ok: the state is durable.
Status write_deletion_state(Engine& engine, DeletionState state);

/// Call it at the start of a site of one node, before its links. It reads all rows if the state is
/// kUnchecked. Returns the state that is stored then.
Result<DeletionState> check_deletions(RowTrees& trees);

/// Whether the site has compared, since its start, with each peer that shares keys with it.
bool has_compared_with_all(const SiteReport& report);

}  // namespace syntropy

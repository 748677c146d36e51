// What the marks of its lineages (membership/shard/lineage_mark.h) say about a log.
//
// Thread safety: pure functions.
#pragma once

#include <optional>

#include "membership/shard/lineage_mark.h"
#include "storage/log/lineage.h"

namespace syntropy {

/// RowSender::parted_at of a node that has this history's log up to `common`.
inline HlcStamp stamp_of_parting(const History& history, uint64_t common) {
  for (const Lineage& lineage : history) {
    const HlcStamp stamp = marked_number(lineage.id, kMergingLineageMark);
    if (lineage.start == common && stamp != 0) return stamp;
  }
  return 0;
}

/// RowSender::restarted_at of a node with this history. `common` as in FollowPlan. Without it, the
/// primary may have had all lineages but the last one, and have dropped its history.
inline HlcStamp stamp_of_restart(const History& history, std::optional<uint64_t> common) {
  for (const Lineage& lineage : history) {
    const HlcStamp stamp = marked_number(lineage.id, kRestartLineageMark);
    if (stamp != 0 && (common ? lineage.start >= *common : lineage == history.back())) return stamp;
  }
  return 0;
}

/// Of the last lineage whose start the log has reached.
inline Term term_of(const LogPosition& position) {
  Term term = 0;
  for (const Lineage& lineage : position.history) {
    if (lineage.start <= position.offset) term = term_of(lineage.id);
  }
  return term;
}

}  // namespace syntropy

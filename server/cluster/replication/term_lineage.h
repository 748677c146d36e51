// What the marks of its lineages (membership/shard/lineage_mark.h) say about a log.
//
// Thread safety: pure functions.
#pragma once

#include "membership/shard/lineage_mark.h"
#include "storage/engine/lineage.h"

namespace syntropy {

/// Of the last lineage whose start the log has reached.
inline Term term_of(const LogPosition& position) {
  Term term = 0;
  for (const Lineage& lineage : position.history) {
    if (lineage.start <= position.offset) term = term_of(lineage.id);
  }
  return term;
}

}  // namespace syntropy

// What all comparisons of a store's rows share, whether they store rows at once or stage them.
//
// Thread safety: as the arguments.
#pragma once

#include <string_view>

#include "merkle/reconciler.h"
#include "server/cluster/replication/row_sessions.h"
#include "storage/base/status.h"
#include "storage/keyspace/commit/row_changes.h"

namespace syntropy {

/// Takes the reconciler's next requests, and reports how far it has come. Errors are the reconciler's, or
/// kCorruption if it has ended without a proof.
Result<RowStep> step_of(Reconciler& reconciler);

/// Whether this store has a flush that `theirs` (StoreMarks::flushes) lacks. What a flush has killed may be
/// gone from the disk, so a flush can't be undone. kCorruption: `theirs` is no log record.
Result<bool> has_later_flush(const RowCoverage& coverage, std::string_view theirs);

}  // namespace syntropy

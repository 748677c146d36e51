// What all comparisons of a store's rows share, whether they store rows at once or stage them.
//
// Thread safety: as the arguments.
#pragma once

#include <string>
#include <string_view>

#include "merkle/reconciler.h"
#include "server/cluster/replication/row_sessions.h"
#include "storage/base/status.h"
#include "storage/keyspace/commit/row_changes.h"

namespace syntropy {

/// Takes the reconciler's next requests, and reports how far it has come. Errors are the reconciler's, or
/// kCorruption if it has ended without a proof.
Result<RowStep> step_of(Reconciler& reconciler);

/// A log record of the flush stamps, as StoreMarks::flushes; empty when there are none. Errors as
/// LogRecordBuilder::take().
Result<std::string> flushes_of(const RowCoverage& coverage);

/// Whether `flushes` have one that `others` lack. Both are as flushes_of() gives them. kCorruption: they aren't.
Result<bool> has_later_flush(std::string_view flushes, std::string_view others);

}  // namespace syntropy

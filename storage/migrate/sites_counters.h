// The counters that linked sites wrote before they had histories (storage/row/sites/history.h).
//
// Each entry of such a counter has `since`, the stamp of its first increment (storage/row/counter.h). The entry
// outlasts a SET or a deletion that is older than that. Nothing writes these counters, and a site's next write
// to one gives it a history. But a site that was stopped during a cut may hold some that its peers have yet to
// merge. The functions here keep those increments from being lost, or from being reported as lost.
//
// All rows are checked.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <optional>

#include "storage/row/row.h"
#include "storage/row/version.h"

namespace syntropy {

/// Whether `row` is such a counter, and its last increment stays after a merge with a row of that version.
bool last_increment_outlasts(const RowView& row, Version version);

/// The version of the deletion that the passed expiry of `expired` stands for. `expiry_version` is that of the
/// expiry. A site merges this deletion first, so that the expiry doesn't take the later increments of `counter`
/// with it. Unset: `counter` is no such counter, has no such increments, or has replaced the expiry.
std::optional<Version> expiry_outlasted_by_counter(const RowView& expired, Version expiry_version,
                                                   const RowView& counter, uint64_t now_ms);

}  // namespace syntropy

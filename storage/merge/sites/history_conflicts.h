// What a primary finds out before it merges two rows with histories (storage/row/sites/history.h): what
// becomes of their expiries, and which of their writes were made apart.
//
// All rows are checked.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "storage/row/row.h"
#include "storage/row/sites/history.h"

namespace syntropy {

/// The encoded row to merge first, so that the merge ends with what resolve_expiries() says
/// (storage/row/sites/expiry_state.h). Unset: it does so anyway.
std::optional<std::string> resolve_value_expiry(const ValueHistory& own, const ValueHistory& late,
                                                uint64_t now_ms);
/// The same for two collections of one kind.
std::optional<std::string> resolve_collection_expiry(const RowView& own, const RowView& late,
                                                     uint64_t now_ms);

/// The two sides' assignments, or deletions of a key, as rows without histories. They point where the
/// histories do. Unset: one side has none, or has seen the other's, or the two are meant to be compared.
std::optional<std::pair<RowView, RowView>> conflicting_assignments(const ValueHistory& own,
                                                                   const ValueHistory& late);

/// Whether `counted` has increments that `other` hasn't seen, and that count for nothing after the merge,
/// because the value is then no number.
bool loses_increments(const ValueHistory& counted, const ValueHistory& other);

}  // namespace syntropy

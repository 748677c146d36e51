// Copy versions: how a store takes a row of another history that is too old for it.
//
// A flush, a purge or a dead row may stand above the version of a row that a repair brings. The row
// then gets a new stamp, so that the store and other sites accept it. It keeps its old stamp in the
// place of the writer, so that a later repair doesn't take the copy for a newer write.
//
//   copy version := stamp: a new one, whose counter is FFFE
//                   writer: the bits 10110, a bit that is 0 if the original's writer is 0, and the
//                           original stamp in 58 bits
//
// Check: the copy at millisecond 2 of stamp 9 is 00000000 0002FFFE, B4000000 00000009.
//
// Only repairs look for the original. To all other code a copy version is an ordinary version.
//
// Thread safety: pure functions.
#pragma once

#include <string>

#include "storage/base/hlc.h"
#include "storage/row/row.h"

namespace syntropy {

/// The writer of an original that is known only by a copy.
inline constexpr WriterId kUnknownWriter = 1;

/// The least stamp above `floor` that a copy version may have.
HlcStamp copy_stamp_above(HlcStamp floor);
/// `stamp` is from copy_stamp_above(), and is above `original`.
Version copy_version(HlcStamp stamp, Version original);
bool is_copy_version(Version version);
/// The original of a copy version. Any other version is returned as it is.
Version original_version(Version version);

/// The checked row, encoded, with original_version() of each version in it. Of a collection, only the
/// row's own version is changed: the result serves for comparing, and must not be stored.
std::string with_original_versions(const RowView& row);
/// The checked row, encoded, with a copy version for each version in it. It is no collection.
std::string with_copy_versions(const RowView& row, HlcStamp stamp);
/// The checked row, encoded, with another version of its own. It is no collection.
std::string with_version(const RowView& row, Version version);

}  // namespace syntropy

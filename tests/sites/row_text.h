// Rows and stamps as texts, for the traces and violations of the simulation.
//
// Thread safety: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "storage/base/hlc.h"

namespace syntropy::testing {

/// Milliseconds of the network's time, and the stamp's counter.
std::string shown_stamp(HlcStamp stamp);
/// One line. The row is well-formed.
std::string shown_row(std::string_view row_key, std::string_view value);

}  // namespace syntropy::testing

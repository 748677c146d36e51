// How far a primary of versions 1.x had reported expired keys to its feeds. Each member of those versions drained the
// expiry index by itself. So the first primary after the upgrade may still have keys to drain that have their entries.
//
// The row 00 "feed/x" (storage/row/feeds/feed_rows.h) has the ExpiryWatermark of that primary.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/hlc.h"

namespace syntropy {

class TickRows;

/// The key of that row, in kLibraryDb.
const std::string& old_expiry_report_key();

/// Whether the feeds have the expiry of the row with that stamp. Errors of reading go to `rows`.
bool is_in_old_expiry_report(TickRows& rows, uint64_t expires_at_ms, std::string_view row_key,
                             HlcStamp stamp);

}  // namespace syntropy

// How a node announces the format level that it reads, and how the others judge its record.
//
//   software := version "+formats." level          Check: "0.1.0+formats.2"
//
// The level is part of EntryKey::kSoftware, because every version writes that entry when it starts.
// So a node that goes back to an older version takes its announcement back. An entry of its own
// would stay, because nodes keep the keys that they don't know.
//
// Two releases announce nothing. The later one reads kAllTypes, and is the first that writes
// EntryKey::kClock. So a member without an announcement reads kAllTypes if its clock entry is newer
// than its software entry. Otherwise it reads kStrings.
//
// Thread safety: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "membership/base/entry.h"
#include "storage/base/format_level.h"

namespace syntropy {

/// The text for MembershipOptions::software. A version that is too long for it is cut.
std::string announce_formats(std::string_view version, FormatLevel level);

/// Nothing if the member announces no level.
std::optional<FormatLevel> announced_formats(const MemberRecord& member);

/// Whether gossip has yet to bring the entries that the member wrote at its start.
bool is_version_awaited(const MemberRecord& member);

/// What the member has announced, or else what the rule above says.
FormatLevel formats_read_by(const MemberRecord& member);

}  // namespace syntropy

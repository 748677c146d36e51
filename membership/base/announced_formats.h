// How a node announces the format level that it reads, so that a later version can tell when all
// members read a newer one.
//
//   software := version "+formats." level          Check: "2.0.0+formats.10"
//
// The level is part of EntryKey::kSoftware, because every version writes that entry when it starts.
//
// Thread safety: a pure function.
#pragma once

#include <string>
#include <string_view>

#include "membership/base/facts.h"
#include "storage/base/format_level.h"

namespace syntropy {

/// The text for SoftwareFact. A version that is too long for it is cut.
inline std::string announce_formats(std::string_view version) {
  const std::string mark = "+formats." + std::to_string(static_cast<uint32_t>(kFormatLevel));
  return std::string(version.substr(0, kMaxSoftwareBytes - mark.size())) + mark;
}

}  // namespace syntropy

// The last stamp that a row, a flush or a purge may bear. Clocks don't get there, so above whatever
// is stored there is room for the next write; what comes from another node with a later one is
// refused.
//
// Thread safety: constants.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/hlc.h"
#include "storage/base/status.h"

namespace syntropy {

/// The end of the year 9999.
inline constexpr HlcStamp kLastStamp = hlc_stamp(253'402'300'799'999, UINT16_MAX);

inline Status stamp_too_late(std::string_view what) {
  return Status::corruption(std::string(what) + ": the stamp is no time, but after the year 9999");
}

/// kCorruption for a later stamp; `what` bears it.
inline Status check_stamp(HlcStamp stamp, std::string_view what) {
  return stamp <= kLastStamp ? Status() : stamp_too_late(what);
}

}  // namespace syntropy

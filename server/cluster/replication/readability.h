// Readability: what a read at a replica would see. A replica acknowledges a write before it replays it, so a read may
// have to wait (server/cluster/shipping/replay_schedule.h).
//
// Thread safety: a value.
#pragma once

#include <cstdint>

namespace syntropy {

enum class Readability : uint8_t {
  kCurrent,      // only committed writes, and all that the replica had acknowledged
  kBehind,       // only committed writes, but not all of those
  kUncommitted,  // writes that may be taken back, or a part of a snapshot
};

}  // namespace syntropy

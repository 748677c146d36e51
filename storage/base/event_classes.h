// The classes of keyspace events, with their letters in Redis' option notify-keyspace-events.
#pragma once

#include <cstdint>

namespace syntropy {

enum EventClass : uint32_t {
  kGenericEvent = 1u << 0,        // g
  kStringEvent = 1u << 1,         // $
  kListEvent = 1u << 2,           // l
  kSetEvent = 1u << 3,            // s
  kHashEvent = 1u << 4,           // h
  kSortedSetEvent = 1u << 5,      // z
  kExpiredEvent = 1u << 6,        // x
  kEvictedEvent = 1u << 7,        // e
  kStreamEvent = 1u << 8,         // t
  kModuleEvent = 1u << 9,         // d
  kUsualEvents = (1u << 10) - 1,  // A
  kNewKeyEvent = 1u << 10,        // n
  kKeyspaceChannels = 1u << 11,   // K
  kKeyeventChannels = 1u << 12,   // E
  kKeyMissEvent = 1u << 13,       // m
};

/// The letter of each bit.
inline constexpr char kEventLetters[] = "g$lshzxetdnKEm";

}  // namespace syntropy

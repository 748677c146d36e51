// GuestChannel: the way to a client of another member of the replica set
// (server/dispatch/relay_message.h).
//
// Thread safety: a value.
#pragma once

#include <cstdint>

namespace syntropy {

struct GuestChannel {
  uint64_t link = 0;  // 0: the client is no guest
  uint16_t lane = 0;
  uint64_t channel = 0;
  /// The open requests may run only in a tick of this term, and get receipts. 0: they may run anywhere.
  uint64_t term = 0;
};

}  // namespace syntropy

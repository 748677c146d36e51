// RelayOutcome: what has become of a client that waited for the next primary of its replica set
// (server/dispatch/resumption.h).
//
// Thread safety: a value.
#pragma once

#include <cstdint>

namespace syntropy {

enum class RelayOutcome : uint8_t {
  // It goes on.
  kAnswered,  // with the replies of a receipt
  kRepeated,  // its open requests run at the next primary
  kMoved,     // it had no open request, and keeps its watched keys or subscriptions
  // Its connection is closed.
  kNoSuccessor,    // no other primary has taken over in time
  kIndirect,       // the new primary is not the direct successor of the former one
  kReportLost,     // the last messages of the former primary are lost
  kNotRepeatable,  // its requests or subscriptions can't go on at the new primary
};

}  // namespace syntropy

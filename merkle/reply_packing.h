// Compresses the replies of a session (reconcile_message.h) for the network.
//
//   packed := 00 reply:rest
//           | 02 reply_bytes:varint lz4:rest     if that is shorter
//
// Thread safety: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "storage/base/status.h"

namespace syntropy {

/// A reply that is short, has more than 2 GiB or doesn't shrink is not compressed.
std::string pack_reply(const std::string& reply);

/// kCorruption: the bytes are no packed reply. Takes at most 255 times their size in memory.
Result<std::string> unpack_reply(std::string_view packed);

}  // namespace syntropy

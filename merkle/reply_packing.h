// Compresses the replies of a session (reconcile_message.h) for the network.
//
//   packed := 00 reply:rest
//           | 01 reply_bytes:varint lzf:rest     if that is shorter
//           | 02 reply_bytes:varint lz4:rest     the same
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/status.h"

namespace syntropy {

/// The numbers are on the wire. The reader of kLz4 needs FormatLevel::kPatches.
enum class ReplyPacking : uint8_t { kNone = 0, kLzf = 1, kLz4 = 2 };

/// A reply that is short, has more than 2 GiB or doesn't shrink is packed as kNone.
std::string pack_reply(const std::string& reply, ReplyPacking packing);

/// kCorruption: the bytes are no packed reply. Takes at most 255 times their size in memory.
Result<std::string> unpack_reply(std::string_view packed);

}  // namespace syntropy

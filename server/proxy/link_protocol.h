// What a node's proxy and the owner of a slot say to each other on a link, beyond the clients'
// requests and their replies.
//
//   checkpoint   request: SYNTROPY-CHECKPOINT token      reply: +token
//   refusal      an error behind kRefusalMark
//
// A checkpoint shows that every request before it got exactly one reply. It is no command, so no
// right, pause or long script changes its reply.
//
// From the first checkpoint on, the owner marks the errors with which it refuses a request itself.
// Nothing of such a request was done. The mark is a RESP3 attribute, also in RESP2. No command and no
// script can write an attribute, so no client can forge the mark.
//
// Thread safety: constants.
#pragma once

#include <string_view>

namespace syntropy {

inline constexpr std::string_view kCheckpoint = "SYNTROPY-CHECKPOINT";
inline constexpr std::string_view kRefusalMark = "|1\r\n+refused\r\n#t\r\n";

}  // namespace syntropy

// The first words of the errors that the node itself makes. A script can reply with any other word, and that
// word is a user's text.
//
// Thread safety: a pure function.
#pragma once

#include <algorithm>
#include <array>
#include <string_view>

namespace syntropy {

constexpr bool is_own_error_code(std::string_view word) {
  constexpr auto kCodes = std::to_array<std::string_view>(
      {"ASK",          "BUSY",      "BUSYGROUP", "BUSYKEY",    "CLUSTERDOWN", "CROSSSLOT",
       "DENIED",       "ERR",       "EXECABORT", "INVALIDOBJ", "IOERR",       "LOADING",
       "MASTERDOWN",   "MISCONF",   "MOVED",     "NOAUTH",     "NOGOODSLAVE", "NOGROUP",
       "NOMASTERLINK", "NOPERM",    "NOPROTO",   "NOQUORUM",   "NOREPLICAS",  "NOSCRIPT",
       "NOTBUSY",      "OOM",       "READONLY",  "REDIRECT",   "TRYAGAIN",    "UNBLOCKED",
       "UNKILLABLE",   "WRONGPASS", "WRONGTYPE"});
  return std::ranges::contains(kCodes, word);
}

}  // namespace syntropy

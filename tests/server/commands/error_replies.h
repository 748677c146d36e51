// Errors that several tests expect, as they are sent.
#pragma once

#include <string_view>

namespace syntropy {

inline constexpr std::string_view kSyntax = "-ERR syntax error\r\n";
inline constexpr std::string_view kBadOffset =
    "-ERR bit offset is not an integer or out of range\r\n";
inline constexpr std::string_view kWrongKind =
    "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n";
inline constexpr std::string_view kNotAnInteger =
    "-ERR value is not an integer or out of range\r\n";

}  // namespace syntropy

// A moment, as it is written for people.
//
// Thread safety: a pure function.
#pragma once

#include <array>
#include <cstdint>
#include <ctime>
#include <string>

namespace syntropy {

/// Unix time as "2026-01-31 23:59:59.250 UTC".
inline std::string moment_text(uint64_t time_ms) {
  const auto seconds = static_cast<std::time_t>(time_ms / 1000);
  std::tm date{};
  ::gmtime_r(&seconds, &date);
  std::array<char, 40> text{};
  const size_t size = std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M:%S.", &date);
  return std::string(text.data(), size) + std::to_string(1000 + time_ms % 1000).substr(1) + " UTC";
}

}  // namespace syntropy

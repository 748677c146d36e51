// How figures are written for people.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <string>

namespace syntropy {

/// 1234567 as "1,234,567".
std::string with_separators(uint64_t value);
/// 1536 as "1.5 KiB".
std::string bytes_text(uint64_t bytes);
/// 93784 as "1d 2h 3m"; below a minute "42s".
std::string duration_text(uint64_t seconds);
/// Unix time as "2026-01-31 23:59:59 UTC".
std::string time_text(uint64_t unix_s);

}  // namespace syntropy

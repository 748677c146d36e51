// Decimals: exact numbers as text. Their sums don't depend on the order of the terms, so sites that add up
// the same increments show the same digits.
//
//   decimal := '-'? digit+ ('.' digit+)?
//
// A result has no zero that could be left out, and is never "-0".
//
// Thread safety: pure functions.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace syntropy {

/// INCRBYFLOAT reads and writes no longer text.
inline constexpr size_t kMaxDecimalBytes = 5120;

/// Whether the text has that grammar, and at most `max_bytes`.
bool is_decimal(std::string_view text, size_t max_bytes = kMaxDecimalBytes);

// The arguments are decimals of any length.
std::string add_decimals(std::string_view a, std::string_view b);
std::string subtract_decimals(std::string_view a, std::string_view b);

/// The shortest decimal that reads as this number. Unset: the number is not finite.
std::optional<std::string> decimal_of(double number);
/// The nearest double, which may be infinite.
double nearest_double(std::string_view decimal);

}  // namespace syntropy

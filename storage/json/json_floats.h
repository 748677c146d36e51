// Arrays of short floats. Redis 8.8 keeps an array of numbers in one of four binary formats, and prints each item
// with the fewest digits that give the item back in that format. A document here has the numbers that Redis
// prints: a 32-bit 0.1 is 0.1, and not 0.10000000149011612.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>

#include "storage/json/json_value.h"

namespace syntropy {

/// IEEE 754 binary16, bfloat16, binary32 and binary64.
enum class FloatFormat : uint8_t { kHalf, kBrainFloat, kFloat, kDouble };

/// The number that Redis prints for `item`, which the format holds exactly.
double shortest_decimal(double item, FloatFormat format);

/// Rounds the numbers with which the arrays in `value` begin, as the option FPHA of JSON.SET does. False: a number
/// is too large for the format, and `value` is partly changed.
bool round_arrays(FloatFormat format, JsonValue* value);

}  // namespace syntropy

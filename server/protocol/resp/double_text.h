// Floating-point numbers as text, the way Redis writes scores.
//
//   kRedis74   the fewest digits that give the same number back: 3.3, 1e+21, 1.2345e-5
//   kRedis70   17 significant digits, as "%.17g": 3.2999999999999998
//
// Both write inf, -inf and nan.
//
// Thread safety: pure functions of their arguments and the dialect (dialect.h).
#pragma once

#include <array>
#include <string_view>

namespace syntropy {

using DoubleText = std::array<char, 32>;

/// The result may point into `text`.
std::string_view format_double(double value, DoubleText* text);

}  // namespace syntropy

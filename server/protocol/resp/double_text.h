// Floating-point numbers as text, the way Redis writes scores.
//
// It has the fewest digits that give the same number back (3.3, 1e+21, 1.2345e-5), or is inf, -inf or nan.
//
// Thread safety: pure functions.
#pragma once

#include <array>
#include <string_view>

namespace syntropy {

using DoubleText = std::array<char, 32>;

/// The result may point into `text`.
std::string_view format_double(double value, DoubleText* text);

}  // namespace syntropy

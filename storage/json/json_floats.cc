#include "storage/json/json_floats.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

namespace syntropy {
namespace {

struct FloatLayout {
  int fraction_bits;
  int max_exponent;  // the least one of a normal number is 1 - max_exponent
};

FloatLayout layout_of(FloatFormat format) {
  switch (format) {
    case FloatFormat::kHalf:
      return {10, 15};
    case FloatFormat::kBrainFloat:
      return {7, 127};
    case FloatFormat::kFloat:
      return {23, 127};
    case FloatFormat::kDouble:
      break;
  }
  return {52, 1023};
}

// To the nearest number of the format, and at a tie to the even one. Infinite: the number is too large.
double round_to_format(double number, FloatFormat format) {
  if (number == 0) return number;
  const auto [fraction_bits, max_exponent] = layout_of(format);
  const int last_bit = std::max(std::ilogb(number), 1 - max_exponent) - fraction_bits;
  const double rounded = std::ldexp(std::nearbyint(std::ldexp(number, -last_bit)), last_bit);
  return rounded != 0 && std::ilogb(rounded) > max_exponent ? INFINITY : rounded;
}

double shortest_of_float(double item) {
  std::array<char, 32> text;
  const char* const end = std::to_chars(text.data(), text.data() + text.size(),
                                        static_cast<float>(item), std::chars_format::scientific)
                              .ptr;
  std::from_chars(text.data(), end, item);
  return item;
}

// Redis leaves a whole number as it is, and rounds a decimal tie away from zero.
double shortest_of_16_bits(double item, FloatFormat format) {
  if (item == std::trunc(item)) return item;
  constexpr int kMaxDigits = 5;
  const double first_place = std::floor(std::log10(std::abs(item)));
  for (int digits = 1; digits <= kMaxDigits; ++digits) {
    const double scale = std::pow(10.0, digits - 1 - first_place);
    const double decimal = std::round(item * scale) / scale;
    if (round_to_format(decimal, format) == item) return decimal;
  }
  return item;
}

}  // namespace

double shortest_decimal(double item, FloatFormat format) {
  if (!std::isfinite(item)) return item;
  switch (format) {
    case FloatFormat::kHalf:
    case FloatFormat::kBrainFloat:
      return shortest_of_16_bits(item, format);
    case FloatFormat::kFloat:
      return shortest_of_float(item);
    case FloatFormat::kDouble:
      break;
  }
  return item;
}

bool round_arrays(FloatFormat format, JsonValue* value) {
  if (auto* const array = value->as<JsonArray>()) {
    const auto numbers_end = std::ranges::find_if_not(*array, &JsonValue::is_number);
    // At the first item of another type, Redis turns the numbers before it into doubles, with all their digits.
    const bool keeps_format = numbers_end == array->end();
    for (auto item = array->begin(); item != numbers_end; ++item) {
      const double rounded = round_to_format(static_cast<double>(json_number(*item)), format);
      if (!std::isfinite(rounded)) return false;
      item->content = keeps_format ? shortest_decimal(rounded, format) : rounded;
    }
  }
  bool all_fit = true;
  for_each_child(*value,
                 [&](JsonValue& child) { all_fit = all_fit && round_arrays(format, &child); });
  return all_fit;
}

}  // namespace syntropy

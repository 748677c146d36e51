#include "server/protocol/resp/double_text.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>

namespace syntropy {
namespace {

// The number is digits times ten to the power of `exponent`, with the point behind the first digit.
struct Decimal {
  std::array<char, 17> digits{};
  int count = 0;
  int exponent = 0;
};

// `value` is finite and above 0.
Decimal shortest_decimal(double value) {
  DoubleText text;
  const char* const end =
      std::to_chars(text.begin(), text.end(), value, std::chars_format::scientific).ptr;
  Decimal decimal;
  const char* at = text.data();
  for (; *at != 'e'; ++at) {
    if (*at != '.') decimal.digits[static_cast<size_t>(decimal.count++)] = *at;
  }
  std::from_chars(at + (at[1] == '+' ? 2 : 1), end, decimal.exponent);
  return decimal;
}

// Returns the end. The limits between the plain and the scientific form are those of Redis.
char* write_decimal(const Decimal& decimal, char* to) {
  const auto& [digits, count, exponent] = decimal;
  const int zeros = exponent + 1 - count;  // behind the digits; negative: digits behind the point
  if (zeros >= 0 && zeros < 8)
    return std::fill_n(std::copy_n(digits.begin(), count, to), zeros, '0');
  const bool is_plain = zeros < 0 && (zeros > -7 || std::abs(exponent) < 4);
  const int whole = is_plain ? std::max(exponent + 1, 0) : 1;  // digits before the point
  to = whole == 0 ? std::fill_n(to, 1, '0') : std::copy_n(digits.begin(), whole, to);
  if (count > whole) *to++ = '.';
  if (whole == 0) to = std::fill_n(to, -exponent - 1, '0');
  to = std::copy_n(digits.begin() + whole, count - whole, to);
  if (is_plain) return to;
  *to++ = 'e';
  *to++ = exponent < 0 ? '-' : '+';
  return std::to_chars(to, to + 3, std::abs(exponent)).ptr;
}

}  // namespace

std::string_view format_double(double value, DoubleText* text) {
  if (std::isnan(value)) return "nan";
  if (std::isinf(value)) return value > 0 ? "inf" : "-inf";
  if (value == 0) return std::signbit(value) ? "-0" : "0";
  char* const begin = text->data();
  char* const end = begin + text->size();
  const double size = std::abs(value);
  if (size <= 0x1p62 && value == std::trunc(value))
    return {begin, std::to_chars(begin, end, static_cast<int64_t>(value)).ptr};
  *begin = '-';
  return {begin, write_decimal(shortest_decimal(size), begin + (value < 0 ? 1 : 0))};
}

}  // namespace syntropy

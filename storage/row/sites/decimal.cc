#include "storage/row/sites/decimal.h"

#include <algorithm>
#include <array>
#include <boost/multiprecision/cpp_int.hpp>
#include <charconv>
#include <cmath>
#include <cstdint>

namespace syntropy {
namespace {

using BigInteger = boost::multiprecision::number<boost::multiprecision::cpp_int_backend<>,
                                                 boost::multiprecision::et_off>;

bool are_digits(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c >= '0' && c <= '9'; });
}

size_t places_of(std::string_view decimal) {
  const size_t point = decimal.find('.');
  return point == std::string_view::npos ? 0 : decimal.size() - point - 1;
}

// The decimal times 10 to the power of `places`, which is at least places_of() it.
BigInteger scaled(std::string_view decimal, size_t places) {
  BigInteger number = 0;
  for (const char c : decimal) {
    if (c != '-' && c != '.') number = number * 10 + (c - '0');
  }
  for (size_t place = places_of(decimal); place < places; ++place) number *= 10;
  return decimal.starts_with('-') ? -number : number;
}

std::string unscaled(const BigInteger& number, size_t places) {
  std::string text = BigInteger(abs(number)).str();
  if (places != 0) {
    text.insert(0, places + 1 - std::min(text.size(), places + 1), '0');
    text.insert(text.size() - places, 1, '.');
    text.erase(text.find_last_not_of('0') + 1);
    if (text.ends_with('.')) text.pop_back();
  }
  return number < 0 ? '-' + text : text;
}

// Unset: it has a fraction, or a sum of two such numbers might not fit.
std::optional<int64_t> small_integer(std::string_view decimal) {
  constexpr size_t kMaxBytes = 18;
  if (decimal.size() > kMaxBytes) return std::nullopt;
  int64_t number = 0;
  const char* const end = decimal.data() + decimal.size();
  return std::from_chars(decimal.data(), end, number).ptr == end ? std::optional(number)
                                                                 : std::nullopt;
}

std::string combine(std::string_view a, int sign_of_b, std::string_view b) {
  const std::optional<int64_t> left = small_integer(a);
  const std::optional<int64_t> right = small_integer(b);
  if (left && right) return std::to_string(*left + sign_of_b * *right);
  const size_t places = std::max(places_of(a), places_of(b));
  return unscaled(scaled(a, places) + sign_of_b * scaled(b, places), places);
}

}  // namespace

bool is_decimal(std::string_view text, size_t max_bytes) {
  if (text.size() > max_bytes) return false;
  if (text.starts_with('-')) text.remove_prefix(1);
  if (!are_digits(text.substr(0, 1))) return false;
  const size_t point = text.find('.');
  return are_digits(text.substr(0, point)) &&
         (point == std::string_view::npos || are_digits(text.substr(point + 1)));
}

std::string add_decimals(std::string_view a, std::string_view b) { return combine(a, 1, b); }

std::string subtract_decimals(std::string_view a, std::string_view b) { return combine(a, -1, b); }

std::optional<std::string> decimal_of(double number) {
  if (!std::isfinite(number)) return std::nullopt;
  constexpr size_t kMaxBytes = 400;  // the smallest double has 324 places
  std::array<char, kMaxBytes> text{};
  return std::string(text.data(),
                     std::to_chars(text.begin(), text.end(), number, std::chars_format::fixed).ptr);
}

double nearest_double(std::string_view decimal) {
  double number = 0;
  const std::errc error = std::from_chars(decimal.begin(), decimal.end(), number).ec;
  if (error == std::errc()) return number;
  const bool is_tiny = decimal.starts_with("0.") || decimal.starts_with("-0.");
  if (is_tiny) return 0;
  return decimal.starts_with('-') ? -HUGE_VAL : HUGE_VAL;
}

}  // namespace syntropy

// ASCII case, hexadecimal digits and integers in text. No locale is involved.
//
// Thread safety: pure functions.
#pragma once

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <string_view>

namespace syntropy {

constexpr char to_lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c; }
constexpr char to_upper(char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c & ~0x20) : c; }

inline std::string to_lower(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = to_lower(c);
  return lower;
}

inline std::string to_upper(std::string_view text) {
  std::string upper(text);
  for (char& c : upper) c = to_upper(c);
  return upper;
}

constexpr bool equals_ignoring_case(std::string_view a, std::string_view b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](char x, char y) { return to_lower(x) == to_lower(y); });
}

inline constexpr std::string_view kHexDigits = "0123456789abcdef";

/// The value of a hexadecimal digit in either case, or -1 for any other character.
constexpr int hex_digit_value(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  return to_lower(c) >= 'a' && to_lower(c) <= 'f' ? to_lower(c) - 'a' + 10 : -1;
}

/// Two digits in lower case for each element of `bytes`, a range of char or uint8_t.
template <class Bytes>
std::string to_hex(const Bytes& bytes) {
  std::string text;
  for (const auto byte : bytes) {
    text += kHexDigits[static_cast<unsigned char>(byte) >> 4];
    text += kHexDigits[static_cast<unsigned char>(byte) & 15];
  }
  return text;
}

/// Reads the integer that all of `text` is. False if it has anything else, such as '+' or a blank, or
/// if the integer doesn't fit. Leading zeros are allowed.
template <class Integer>
bool parse_number(std::string_view text, Integer* number, int base = 10) {
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, *number, base);
  return error == std::errc() && stop == end;
}

/// That integer, or nullopt.
template <class Integer>
std::optional<Integer> parse_number(std::string_view text, int base = 10) {
  Integer number = 0;
  return parse_number(text, &number, base) ? std::optional(number) : std::nullopt;
}

/// The decimal integer with which `text` begins. 0 if there is none, or if it doesn't fit.
template <class Integer>
Integer leading_number(std::string_view text) {
  Integer number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

}  // namespace syntropy

#include "storage/json/json_printer.h"

#include <algorithm>
#include <array>
#include <cassert>
#include <charconv>
#include <cmath>
#include <utility>

namespace syntropy {
namespace {

template <class Number, class... Format>
void append_json_digits(std::string* out, Number number, Format... format) {
  std::array<char, 32> digits;
  const std::to_chars_result printed =
      std::to_chars(digits.data(), digits.data() + digits.size(), number, format...);
  assert(printed.ec == std::errc());
  out->append(digits.data(), printed.ptr);
}

void append_json_double(std::string* out, double number) {
  const size_t begin = out->size();
  if (number == 0 || (std::abs(number) >= 1e-5 && std::abs(number) < 1e16)) {
    append_json_digits(out, number, std::chars_format::fixed);
    if (out->find('.', begin) == std::string::npos) out->append(".0");
    return;
  }
  append_json_digits(out, number, std::chars_format::scientific);
  // "e+21" becomes "e21", and "e-07" becomes "e-7".
  const size_t sign = out->find('e', begin) + 1;
  if ((*out)[sign + 1] == '0') out->erase(sign + 1, 1);
  if ((*out)[sign] == '+') out->erase(sign, 1);
}

bool needs_json_escape(char c) { return static_cast<uint8_t>(c) < ' ' || c == '"' || c == '\\'; }

void append_json_escape(std::string* out, char c) {
  constexpr std::string_view kNamed = "\"\\\b\f\n\r\t";
  constexpr std::string_view kNames = "\"\\bfnrt";
  constexpr std::string_view kHexDigits = "0123456789abcdef";
  out->push_back('\\');
  if (const size_t named = kNamed.find(c); named != std::string_view::npos)
    return out->push_back(kNames[named]);
  out->append("u00").append({kHexDigits[c >> 4], kHexDigits[c & 15]});
}

}  // namespace

// Pays for what was appended so far, and for `bytes` that are about to follow.
bool JsonPrinter::afford(size_t bytes) {
  const size_t size = out_.size() + bytes;
  const size_t unpaid = size > paid_bytes_ ? size - std::exchange(paid_bytes_, size) : 0;
  // While a string grows, it holds its text twice.
  return budget_.take_pass(unpaid) && budget_.take_bytes(2 * unpaid);
}

void JsonPrinter::append(std::string_view text) {
  if (!text.empty() && afford(text.size())) out_.append(text);
}

void JsonPrinter::print(const JsonValue& value) {
  if (!afford(0)) return;
  switch (value.type()) {
    case JsonType::kNone:
      assert(false && "an absent value has no text");
      break;
    case JsonType::kNull:
      out_.append("null");
      break;
    case JsonType::kBoolean:
      out_.append(*value.as<bool>() ? "true" : "false");
      break;
    case JsonType::kInteger:
      return append_json_digits(&out_, *value.as<int64_t>());
    case JsonType::kUnsigned:
      return append_json_digits(&out_, *value.as<uint64_t>());
    case JsonType::kDouble:
      return append_json_double(&out_, *value.as<double>());
    case JsonType::kString:
      return print_string(*value.as<std::string>());
    case JsonType::kArray:
      open('[');
      for (const JsonValue& item : *value.as<JsonArray>()) {
        if (budget_.is_exceeded()) break;
        begin_item();
        print(item);
      }
      return close(']');
    case JsonType::kObject:
      open('{');
      for (const JsonMember& member : *value.as<JsonObject>()) {
        if (budget_.is_exceeded()) break;
        begin_member(member.name);
        print(member.value);
      }
      return close('}');
  }
}

void JsonPrinter::open(char bracket) {
  out_.push_back(bracket);
  ++level_;
  is_empty_ = true;
}

void JsonPrinter::begin_item() {
  if (!is_empty_) out_.push_back(',');
  is_empty_ = false;
  break_line();
}

void JsonPrinter::begin_member(std::string_view name) {
  begin_item();
  print_string(name);
  out_.push_back(':');
  append(style_.space);
}

void JsonPrinter::close(char bracket) {
  assert(level_ > 0);
  --level_;
  if (!is_empty_) break_line();
  out_.push_back(bracket);
  is_empty_ = false;
}

void JsonPrinter::print_string(std::string_view text) {
  out_.push_back('"');
  while (!budget_.is_exceeded()) {
    const auto plain =
        static_cast<size_t>(std::ranges::find_if(text, needs_json_escape) - text.begin());
    if (!afford(plain)) return;
    out_.append(text.substr(0, plain));
    if (plain == text.size()) break;
    append_json_escape(&out_, text[plain]);
    text.remove_prefix(plain + 1);
  }
  out_.push_back('"');
}

void JsonPrinter::break_line() {
  append(style_.newline);
  if (style_.indent.empty() || !afford(level_ * style_.indent.size())) return;
  for (size_t i = 0; i < level_; ++i) out_.append(style_.indent);
}

std::string json_text(const JsonValue& value) {
  std::string text;
  JsonPrinter(&text).print(value);
  return text;
}

}  // namespace syntropy

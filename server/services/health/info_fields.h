// Reads the text of INFO.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace syntropy {

using InfoFields = std::map<std::string, std::string, std::less<>>;

/// The fields by name. Headings, empty lines and lines without ':' are left out.
InfoFields parse_info(std::string_view text);
/// The parts of a value such as "keys=3,expires=1".
InfoFields parse_info_parts(std::string_view value);

/// Empty if the field is missing.
std::string field_text(const InfoFields& fields, std::string_view name);
/// 0 if the field is missing or is not a number.
int64_t field_number(const InfoFields& fields, std::string_view name);

}  // namespace syntropy

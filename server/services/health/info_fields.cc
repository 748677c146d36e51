#include "server/services/health/info_fields.h"

#include <algorithm>

#include "storage/base/text.h"

namespace syntropy {
namespace {

InfoFields parse_pairs(std::string_view text, char between, char within) {
  InfoFields fields;
  while (!text.empty()) {
    const size_t end = std::min(text.find(between), text.size());
    std::string_view pair = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    if (pair.ends_with('\r')) pair.remove_suffix(1);
    const size_t at = pair.find(within);
    if (pair.starts_with('#') || at == pair.npos) continue;
    fields.emplace(pair.substr(0, at), pair.substr(at + 1));
  }
  return fields;
}

}  // namespace

InfoFields parse_info(std::string_view text) { return parse_pairs(text, '\n', ':'); }
InfoFields parse_info_parts(std::string_view value) { return parse_pairs(value, ',', '='); }

std::string field_text(const InfoFields& fields, std::string_view name) {
  const auto found = fields.find(name);
  return found == fields.end() ? std::string() : found->second;
}

int64_t field_number(const InfoFields& fields, std::string_view name) {
  return leading_number<int64_t>(field_text(fields, name));
}

}  // namespace syntropy

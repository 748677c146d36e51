#include "tools/cli/compare/explain/explanation_format.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "storage/base/moment.h"
#include "tools/cli/compare/comparison_report.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

struct StepNames {
  std::string_view json;
  std::string_view text;
};

StepNames names_of_step(RepairStep step) {
  switch (step) {
    case RepairStep::kNone:
      break;
    case RepairStep::kCopyToA:
      return {"copy_to_a", "copies it to A"};
    case RepairStep::kCopyToB:
      return {"copy_to_b", "copies it to B"};
    case RepairStep::kMerge:
      return {"merge", "merges both"};
    case RepairStep::kDeleteAtA:
      return {"delete_at_a", "deletes it at A"};
    case RepairStep::kDeleteAtB:
      return {"delete_at_b", "deletes it at B"};
  }
  return {"none", "leaves it"};
}

// "a", "b", or empty if that isn't known.
std::string_view newer_side(const SideValue& a, const SideValue& b) {
  if (a.written_ms == 0 || b.written_ms == 0 || a.written_ms == b.written_ms) return {};
  return a.written_ms > b.written_ms ? "a" : "b";
}

std::string side_line(const SideValue& value, const std::string& type, bool is_newer) {
  if (value.state == SideValue::State::kAbsent) return "absent";
  std::string line = !value.is_live() ? "deleted" : bare_text(type);
  if (value.is_live() && (!value.text.empty() || type == "string"))
    line += (line.empty() ? "" : " ") + quoted_key(value.text);
  if (line.empty()) line = "present";
  if (value.expires_at_ms != 0) line += ", expires " + moment_text(value.expires_at_ms);
  if (value.written_ms != 0)
    line += (value.is_live() ? ", written " : " ") + moment_text(value.written_ms);
  if (value.writer != 0) line += fmt::format(" by {:016x}", value.writer);
  return is_newer ? line + " (newer)" : line;
}

nlohmann::json side_json(const SideValue& value) {
  constexpr const char* kStates[] = {"absent", "deleted", "live"};
  nlohmann::json json = {{"state", kStates[static_cast<size_t>(value.state)]}};
  if (value.is_live()) json["value"] = quoted_key(value.text);
  if (value.expires_at_ms != 0) json["expires_at_ms"] = value.expires_at_ms;
  if (value.written_ms != 0) json["written_ms"] = value.written_ms;
  if (value.writer != 0) json["writer"] = fmt::format("{:016x}", value.writer);
  return json;
}

void add_type(const SideValue& value, const std::string& type, nlohmann::json* side) {
  if (!value.is_live()) return;
  (*side)["type"] = type;
  if (value.text.empty() && type != "string") side->erase("value");
}

nlohmann::json pair_json(const SideValue& a, const SideValue& b, RepairStep step) {
  nlohmann::json json = {
      {"a", side_json(a)}, {"b", side_json(b)}, {"repair", names_of_step(step).json}};
  if (!newer_side(a, b).empty()) json["newer"] = newer_side(a, b);
  return json;
}

}  // namespace

std::vector<std::string> explanation_lines(const KeyExplanation& explanation) {
  const std::string_view newer = newer_side(explanation.a, explanation.b);
  std::vector<std::string> lines = {
      "A  " + side_line(explanation.a, explanation.type_a, newer == "a"),
      "B  " + side_line(explanation.b, explanation.type_b, newer == "b"),
      fmt::format("repair {}", names_of_step(explanation.step).text)};
  if (explanation.is_too_large) lines.emplace_back("it is too large to list its elements");
  const uint64_t count = explanation.only_in_a + explanation.only_in_b + explanation.different;
  if (count == 0) return lines;
  lines.push_back(fmt::format(
      "elements: {} only in A, {} only in B, {} different", with_separators(explanation.only_in_a),
      with_separators(explanation.only_in_b), with_separators(explanation.different)));
  for (const auto& [name, a, b, step] : explanation.elements) {
    lines.push_back(fmt::format("  {}: repair {}", quoted_key(name), names_of_step(step).text));
    lines.push_back("    A  " + side_line(a, {}, newer_side(a, b) == "a"));
    lines.push_back("    B  " + side_line(b, {}, newer_side(a, b) == "b"));
  }
  if (count > explanation.elements.size())
    lines.push_back(
        fmt::format("  and {} more", with_separators(count - explanation.elements.size())));
  return lines;
}

nlohmann::json explanation_json(const KeyExplanation& explanation) {
  nlohmann::json json = pair_json(explanation.a, explanation.b, explanation.step);
  add_type(explanation.a, explanation.type_a, &json["a"]);
  add_type(explanation.b, explanation.type_b, &json["b"]);
  nlohmann::json first = nlohmann::json::array();
  for (const auto& [name, a, b, step] : explanation.elements) {
    first.push_back(pair_json(a, b, step));
    first.back()["name"] = quoted_key(name);
  }
  json["elements"] = {{"only_in_a", explanation.only_in_a},
                      {"only_in_b", explanation.only_in_b},
                      {"different", explanation.different},
                      {"too_large", explanation.is_too_large},
                      {"first", first}};
  return json;
}

}  // namespace syntropy

#include "storage/json/json_pattern.h"

#include <re2/re2.h>

#include <algorithm>
#include <charconv>

namespace syntropy {
namespace {

// In RFC 9485, a "." outside of a class matches neither of the two line breaks. RE2's matches a CR.
std::string without_line_breaks_in_dots(std::string_view text) {
  std::string translated;
  bool is_in_class = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '\\') {
      translated.append(text.substr(i++, 2));
    } else if (c == '.' && !is_in_class) {
      translated.append(R"([^\n\r])");
    } else {
      is_in_class = c == '[' || (is_in_class && c != ']');
      translated.push_back(c);
    }
  }
  return translated;
}

std::unique_ptr<RE2> compile_pattern(JsonFilter::Kind kind, const std::string& text) {
  RE2::Options options(RE2::Quiet);
  options.set_max_mem(JsonPattern::kMaxBytes);
  options.set_never_capture(true);
  return std::make_unique<RE2>(
      kind == JsonFilter::Kind::kMatches ? text : without_line_breaks_in_dots(text), options);
}

// For \pL, and for each range or negation that ignores case, RE2 may go through hundreds of Unicode's ranges.
uint64_t count_wide_classes(std::string_view text) {
  const bool may_ignore_case = text.contains("(?");
  uint64_t count = 0;
  char before = 0;
  for (const char c : text) {
    if ((before == '\\' && (c == 'p' || c == 'P')) || (may_ignore_case && c == '-')) ++count;
    before = c;
  }
  return count;
}

// The bytes of the pattern, and the copies into which RE2 expands each repetition such as {1,1000}. It makes
// them before it finds that the program is too large.
uint64_t count_expanded_parts(std::string_view text) {
  constexpr uint64_t kMaxRepetitions = 1000;  // RE2 refuses more
  uint64_t parts = text.size();
  for (size_t end = text.find('}'); end != std::string_view::npos; end = text.find('}', end + 1)) {
    const std::string_view before = text.substr(0, end - (end > 0 && text[end - 1] == ',' ? 1 : 0));
    const std::string_view digits = before.substr(before.find_last_not_of("0123456789") + 1);
    uint64_t repetitions = 0;
    std::from_chars(digits.begin(), digits.end(), repetitions);
    parts += std::min(repetitions, kMaxRepetitions);
  }
  return parts;
}

}  // namespace

JsonPattern::JsonPattern(JsonFilter::Kind kind, const std::string& text)
    : kind_(kind), text_(text), compiled_(compile_pattern(kind, text)) {}

JsonPattern::~JsonPattern() = default;

uint64_t JsonPattern::parse_steps(std::string_view text) {
  constexpr uint64_t kStepsPerPart = 32;
  constexpr uint64_t kStepsPerWideClass = 16384;
  return (kStepsPerPart * count_expanded_parts(text)) +
         (kStepsPerWideClass * count_wide_classes(text));
}

uint64_t JsonPattern::parse_bytes(std::string_view text) {
  constexpr uint64_t kBytesPerPart = 256;
  constexpr uint64_t kBytesPerWideClass = 16384;
  return (kBytesPerPart * count_expanded_parts(text)) +
         (kBytesPerWideClass * count_wide_classes(text));
}

bool JsonPattern::is_valid() const { return compiled_->ok(); }

Status JsonPattern::status() const {
  if (is_valid()) return {};
  return Status::invalid_argument("invalid regular expression: " + compiled_->error());
}

uint64_t JsonPattern::compile_steps() const {
  constexpr uint64_t kStepsPerInstruction = 32;
  constexpr uint64_t kBytesPerInstruction = 8;
  const bool has_filled_memory = compiled_->error_code() == RE2::ErrorPatternTooLarge;
  const uint64_t instructions = has_filled_memory
                                    ? kMaxBytes / kBytesPerInstruction
                                    : static_cast<uint64_t>(std::max(compiled_->ProgramSize(), 0));
  return kStepsPerInstruction * instructions;
}

uint64_t JsonPattern::match_steps(std::string_view subject) const {
  constexpr uint64_t kInstructionsPerStep = 4;
  return (subject.size() + 1) * static_cast<uint64_t>(compiled_->ProgramSize()) /
         kInstructionsPerStep;
}

bool JsonPattern::matches(const std::string& subject) const {
  return kind_ == JsonFilter::Kind::kMatchFunction ? RE2::FullMatch(subject, *compiled_)
                                                   : RE2::PartialMatch(subject, *compiled_);
}

}  // namespace syntropy

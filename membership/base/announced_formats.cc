#include "membership/base/announced_formats.h"

#include <cstdint>

#include "membership/base/facts.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

constexpr std::string_view kFormatsMark = "+formats.";

}  // namespace

std::string announce_formats(std::string_view version, FormatLevel level) {
  const std::string mark = std::string(kFormatsMark) + std::to_string(static_cast<uint32_t>(level));
  return std::string(version.substr(0, kMaxSoftwareBytes - mark.size())) + mark;
}

std::optional<FormatLevel> announced_formats(const MemberRecord& member) {
  const Result<SoftwareFact> software =
      decode_fact<SoftwareFact>(member.value(EntryKey::kSoftware));
  if (!software.ok()) return std::nullopt;
  const std::string& text = software->version;
  const size_t mark = text.rfind(kFormatsMark);
  if (mark == std::string::npos) return std::nullopt;
  const auto level = leading_number<uint32_t>(text.substr(mark + kFormatsMark.size()));
  return level == 0 ? std::nullopt : std::optional(static_cast<FormatLevel>(level));
}

bool is_version_awaited(const MemberRecord& member) {
  return member.find(EntryKey::kSoftware) == nullptr && member.find(EntryKey::kRole) == nullptr;
}

FormatLevel formats_read_by(const MemberRecord& member) {
  if (const std::optional<FormatLevel> level = announced_formats(member)) return *level;
  const Entry* const software = member.find(EntryKey::kSoftware);
  const Entry* const clock = member.find(EntryKey::kClock);
  const bool writes_clock =
      software != nullptr && clock != nullptr && clock->version > software->version;
  return writes_clock ? FormatLevel::kAllTypes : FormatLevel::kStrings;
}

}  // namespace syntropy

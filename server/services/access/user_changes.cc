#include "server/services/access/user_changes.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>

namespace syntropy {

Result<UserChanges> UserChanges::parse(std::string_view text) {
  UserChanges changes;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    const size_t name = line.find(' ') + 1;
    const size_t rules = line.find(' ', name) + 1;
    int64_t stamp = -1;
    std::from_chars(line.data(), line.data() + name, stamp);
    if (line.size() == text.size() || stamp < 0 || rules <= name + 1)
      return Status::corruption("a change of a user is ill-formed");
    changes.by_name.emplace(line.substr(name, rules - name - 1),
                            Change{static_cast<uint64_t>(stamp), std::string(line.substr(rules))});
    text.remove_prefix(line.size() + 1);
  }
  return changes;
}

std::vector<std::string> UserChanges::pieces() const {
  constexpr size_t kPieceBytes = size_t{256} << 10;
  std::vector<std::string> pieces;
  for (const auto& [name, change] : by_name) {
    if (pieces.empty() || pieces.back().size() > kPieceBytes) pieces.emplace_back();
    pieces.back() += fmt::format("{} {} {}\n", change.stamp, name, change.rules);
  }
  return pieces;
}

std::string UserChanges::text() const { return fmt::format("{}", fmt::join(pieces(), "")); }

UserChanges::Change UserChanges::next(const std::string& name, std::string rules,
                                      uint64_t now_ms) const {
  const auto known = by_name.find(name);
  return {known == by_name.end() ? now_ms : std::max(now_ms, known->second.stamp + 1),
          std::move(rules)};
}

UserChanges UserChanges::merge(const UserChanges& other) {
  UserChanges won;
  for (const auto& [name, change] : other.by_name) {
    if (Change& known = by_name[name]; known < change) known = won.by_name[name] = change;
  }
  return won;
}

}  // namespace syntropy

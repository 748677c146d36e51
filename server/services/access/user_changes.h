// UserChanges: the last change of each user in a cluster. The greater stamp wins, then the greater text.
// Deletions are kept, so that no file and no old node brings a user back.
//
//   changes := (stamp SP name SP rules LF)*       stamp: decimal Unix ms; no rules: deleted
//
// Thread safety: a value. It does no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

struct UserChanges {
  struct Change {
    uint64_t stamp = 0;
    std::string rules;  // User::text()
    auto operator<=>(const Change&) const = default;
  };

  /// kCorruption if the text isn't of the form above.
  static Result<UserChanges> parse(std::string_view text);
  /// Whole lines, in pieces that fit into a message of the bus. None if there is no change.
  std::vector<std::string> pieces() const;
  std::string text() const;

  /// A change that wins over the known one, even if the clock is behind.
  Change next(const std::string& name, std::string rules, uint64_t now_ms) const;
  /// Returns those that have won.
  UserChanges merge(const UserChanges& other);

  std::map<std::string, Change, std::less<>> by_name;
};

}  // namespace syntropy

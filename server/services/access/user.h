// User: passwords and selectors. A request is allowed if one selector allows all of it.
//
// Invariant: applying text() to a new user gives the same user.
//
// Thread safety: a value. A published user is never changed.
#pragma once

#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/services/access/selector.h"

namespace syntropy {

inline constexpr std::string_view kDefaultUser = "default";

/// Begins what a member of a set passes on in place of a password. The SHA-256 follows, in hex digits.
inline constexpr std::string_view kRelayedHashPrefix = "\xff#";

class User {
 public:
  static constexpr size_t kMostBytes =
      60'000;  // of name and rules: they fit into a line of the configuration

  /// A longer password is wrong without being hashed, which would hold up an I/O thread.
  static constexpr size_t kMaxPasswordBytes = size_t{1} << 20;

  /// It is off, and may do nothing. `all_channels`: acl-pubsub-default.
  explicit User(std::string_view name, bool all_channels = false)
      : name_(name), selectors_{Selector(all_channels)} {}
  /// "default" before any rule: it needs no password and may do everything.
  static User open_default();

  /// This user after the rules. kInvalidArgument has the text of ACL SETUSER's error.
  Result<User> with(std::span<const std::string_view> rules, const CommandCatalog& catalog,
                    bool all_channels = false) const;
  /// As `requirepass`: the only password. Empty: none is needed.
  void require(std::string_view password);
  /// As require(), with the password's SHA-256 in hex digits.
  void require_hash(std::string hash);

  bool accepts(std::string_view password) const {
    return is_on_ && (needs_no_password_ || has_password(password));
  }
  /// As accepts(), by the password's SHA-256 in hex digits. No client may log in by that.
  bool accepts_hash(std::string_view hash) const {
    return is_on_ && (needs_no_password_ || has_hash(hash));
  }
  bool has_password(std::string_view password) const;
  /// Of several denials, that of the selector that came furthest.
  Denial check(const AccessRequest& request) const;
  bool allows_channel(std::string_view name, bool is_pattern) const;
  bool allows_everything() const { return allows_everything_; }
  /// Whether a selector has `db=` or `resetdbs`.
  bool limits_databases() const { return limits_databases_; }
  bool needs_no_password() const { return needs_no_password_; }
  bool is_on() const { return is_on_; }
  bool is_open() const { return is_on_ && needs_no_password_; }

  const std::string& name() const { return name_; }
  std::vector<std::string_view> flags() const;
  /// SHA-256, in hex digits.
  const std::vector<std::string>& password_hashes() const { return hashes_; }
  /// The first one holds the rules outside of parentheses.
  const std::vector<Selector>& selectors() const { return selectors_; }
  /// The rules without flags and passwords.
  std::string rights_text() const;
  std::string text() const;

 private:
  Status apply(std::string_view rule, const CommandCatalog& catalog, bool all_channels);
  Status apply_to_passwords(std::string_view rule);
  bool has_hash(std::string_view given) const;

  std::string name_;
  bool is_on_ = false;
  bool needs_no_password_ = false;
  bool allows_everything_ = false;
  bool limits_databases_ = false;
  std::string payload_flag_;  // only shown: RESTORE checks every payload
  std::vector<std::string> hashes_;
  std::vector<Selector> selectors_;
};

using UserPtr = std::shared_ptr<const User>;
using Users = std::map<std::string, UserPtr, std::less<>>;

std::string sha256_hex(std::string_view text);

}  // namespace syntropy

#include "server/services/access/user.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>

#include "rpc/crypto.h"
#include "server/config/values.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

Status too_long() {
  return Status::invalid_argument(
      fmt::format("The name and rules of a user may have at most {} bytes", User::kMostBytes));
}

}  // namespace

std::string sha256_hex(std::string_view text) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  ::SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  return to_hex(digest);
}

User User::open_default() {
  return *User(kDefaultUser).with(split_words("on nopass ~* &* +@all"), {});
}

Result<User> User::with(std::span<const std::string_view> rules, const CommandCatalog& catalog,
                        bool all_channels) const {
  if (name_.empty() || !is_one_word(name_))
    return Status::invalid_argument("Usernames can't contain spaces or null characters");
  size_t bytes = 0;
  for (const std::string_view rule : rules) bytes += rule.size() + 1;
  if (bytes > kMostBytes) return too_long();
  User user = *this;
  for (size_t i = 0; i < rules.size(); ++i) {
    std::string rule(rules[i]);
    for (const size_t first = i; rule.starts_with('(') && !rule.ends_with(')');
         rule.append(" ").append(rules[i])) {
      if (++i == rules.size())
        return Status::invalid_argument(
            fmt::format("Unmatched parenthesis in acl selector starting at '{}'.", rules[first]));
    }
    if (const Status applied = user.apply(rule, catalog, all_channels); !applied.ok()) {
      return Status::invalid_argument(
          fmt::format("Error in ACL SETUSER modifier '{}': {}", rule, applied.message()));
    }
  }
  for (Selector& selector : user.selectors_) selector.join_repeated_rules();
  if (name_.size() + user.text().size() > kMostBytes) return too_long();
  user.limits_databases_ = std::ranges::any_of(user.selectors_, &Selector::limits_databases);
  user.allows_everything_ = user.selectors_.front().allows_everything();
  return user;
}

Status User::apply(std::string_view rule, const CommandCatalog& catalog, bool all_channels) {
  if (rule.empty()) return {};
  if (rule.find_first_of("><#!") == 0) return apply_to_passwords(rule);
  const std::string word = to_lower(rule);
  if (word == "on" || word == "off") {
    is_on_ = word == "on";
  } else if (word == "nopass" || word == "resetpass") {
    needs_no_password_ = word == "nopass";
    hashes_.clear();
  } else if (word == "sanitize-payload" || word == "skip-sanitize-payload") {
    payload_flag_ = word;
  } else if (word == "reset") {
    *this = User(name_, all_channels);
    payload_flag_ = "sanitize-payload";
  } else if (word == "clearselectors") {
    selectors_.resize(1);
  } else if (rule.starts_with('(')) {
    Selector& added = selectors_.emplace_back(all_channels);
    for (const std::string_view inner : split_words(rule.substr(1, rule.size() - 2))) {
      // In a file, the selector would end there.
      if (inner.ends_with(')')) return Status::invalid_argument("Syntax error");
      if (const Status applied = added.apply(inner, catalog); !applied.ok()) return applied;
    }
  } else {
    return selectors_.front().apply(rule, catalog);
  }
  return {};
}

Status User::apply_to_passwords(std::string_view rule) {
  const std::string hash =
      rule[0] == '>' || rule[0] == '<' ? sha256_hex(rule.substr(1)) : std::string(rule.substr(1));
  if (hash.size() != size_t{2} * SHA256_DIGEST_LENGTH ||
      hash.find_first_not_of(kHexDigits) != hash.npos) {
    return Status::invalid_argument(
        "The password hash must be exactly 64 characters and contain only lowercase hexadecimal "
        "characters");
  }
  if (rule[0] == '>' || rule[0] == '#') {
    // Each hash is compared with all others, so the limit can't wait for the last rule.
    if (hashes_.size() * hash.size() > kMostBytes) return too_long();
    if (std::ranges::count(hashes_, hash) == 0) hashes_.push_back(hash);
    needs_no_password_ = false;
  } else if (std::erase(hashes_, hash) == 0) {
    return Status::invalid_argument(
        "The password you are trying to remove from the user does not exist");
  }
  return {};
}

void User::require(std::string_view password) {
  needs_no_password_ = password.empty();
  hashes_.clear();
  if (!password.empty()) hashes_.push_back(sha256_hex(password));
}

void User::require_hash(std::string hash) {
  needs_no_password_ = false;
  hashes_ = {std::move(hash)};
}

bool User::has_password(std::string_view password) const {
  return password.size() <= kMaxPasswordBytes && has_hash(sha256_hex(password));
}

bool User::has_hash(std::string_view given) const {
  return std::ranges::any_of(
      hashes_, [&](const std::string& hash) { return equal_in_constant_time(hash, given); });
}

Denial User::check(const AccessRequest& request) const {
  Denial furthest;
  for (const Selector& selector : selectors_) {
    const Denial denial = selector.check(request);
    if (!denial) return denial;
    furthest = std::max(furthest, denial);
  }
  return furthest;
}

bool User::allows_channel(std::string_view name, bool is_pattern) const {
  return std::ranges::any_of(selectors_, [&](const Selector& selector) {
    return selector.allows_channel(name, is_pattern);
  });
}

std::vector<std::string_view> User::flags() const {
  std::vector<std::string_view> flags = {is_on_ ? "on" : "off"};
  if (needs_no_password_) flags.emplace_back("nopass");
  if (!payload_flag_.empty()) flags.emplace_back(payload_flag_);
  return flags;
}

std::string User::rights_text() const {
  std::string text = selectors_.front().text();
  for (const Selector& selector : std::span(selectors_).subspan(1))
    text.append(" (").append(selector.text()).append(")");
  return text;
}

std::string User::text() const {
  std::string text = fmt::format("{} ", fmt::join(flags(), " "));
  for (const std::string& hash : hashes_) text.append("#").append(hash).append(" ");
  return text + rights_text();
}

}  // namespace syntropy

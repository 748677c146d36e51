#include "server/services/access/user_files.h"

#include <fmt/format.h>

#include <algorithm>

#include "server/config/load.h"
#include "server/config/paths.h"
#include "server/config/text_file.h"
#include "server/config/values.h"

namespace syntropy {
namespace {

// `words`: the name, then rules.
Status define_user(std::span<const std::string_view> words, const CommandCatalog& catalog,
                   bool all_channels, Users* users) {
  Result<User> user = User(words[0], all_channels).with(words.subspan(1), catalog, all_channels);
  if (!user.ok()) return user.status();
  if (users->emplace(words[0], std::make_shared<User>(std::move(*user))).second) return {};
  return Status::invalid_argument(fmt::format("Duplicate user '{}' found", words[0]));
}

Status read_acl_file(const std::string& path, const SecurityConfig& security,
                     const CommandCatalog& catalog, Users* users) {
  const Result<std::string> bytes = read_config_file(path);
  const Result<std::string> text = bytes.ok() ? decode_text(*bytes) : bytes.status();
  if (!text.ok())
    return Status::invalid_argument(
        fmt::format("Error loading ACLs, opening file '{}': {}", path, text.status().message()));
  LineReader lines(*text);
  for (TextLine line; lines.next(&line);) {
    if (line.text.find('\0') != line.text.npos) {
      return Status::invalid_argument(
          fmt::format("{}:{}: the line holds a NUL byte", path, line.number));
    }
    const std::vector<std::string_view> words = split_words(line.text);
    if (words.empty() || words[0].starts_with('#')) continue;
    const Status defined =
        words.size() < 2 || words[0] != "user"
            ? Status::invalid_argument("should start with user keyword followed by the username")
            : define_user(std::span(words).subspan(1), catalog, security.acl_all_channels, users);
    if (!defined.ok())
      return Status::invalid_argument(
          fmt::format("{}:{}: {}", path, line.number, defined.message()));
  }
  return {};
}

// Redis 6.0 wrote such a line, and knew no rules for channels. Earlier releases gave it all channels.
bool is_default_of_redis_6(const std::vector<std::string>& words) {
  return words.size() > 2 && words[0] == kDefaultUser && words[words.size() - 2] == "~*" &&
         words.back() == "+@all" && std::ranges::none_of(words, [](const std::string& word) {
           return word.starts_with('&') || equals_ignoring_case(word, "allchannels") ||
                  equals_ignoring_case(word, "resetchannels");
         });
}

}  // namespace

bool has_default_without_channels(const SecurityConfig& security) {
  return !security.acl_all_channels && std::ranges::any_of(security.users, is_default_of_redis_6);
}

std::string default_rules_as_once_read(const Config& config, const CommandCatalog& catalog) {
  if (!has_default_without_channels(config.security)) return {};
  Config earlier = config;
  earlier.security.acl_all_channels = true;
  const Result<Users> users = read_users(earlier, catalog);
  return users.ok() ? users->find(kDefaultUser)->second->text() : std::string();
}

Result<Users> read_users(const Config& config, const CommandCatalog& catalog) {
  const SecurityConfig& security = config.security;
  Users users;
  if (!security.acl_file.empty()) {
    const std::string path = locate_file(config, security.acl_file);
    if (const Status read = read_acl_file(path, security, catalog, &users); !read.ok()) return read;
  }
  for (const std::vector<std::string>& line : security.users) {
    const std::vector<std::string_view> words(line.begin(), line.end());
    const Status defined = define_user(words, catalog, security.acl_all_channels, &users);
    if (!defined.ok())
      return Status::invalid_argument(
          fmt::format("user {}: {}", shown(words[0]), defined.message()));
  }
  UserPtr& defined = users[std::string(kDefaultUser)];
  User user = defined ? *defined : User::open_default();
  const bool keeps_own = security.acl_file.empty() ? user.has_password(security.require_pass)
                                                   : !user.needs_no_password();
  if (!security.require_pass.empty() && !keeps_own) user.require(security.require_pass);
  defined = std::make_shared<User>(std::move(user));
  return users;
}

std::string user_line(const User& user) {
  return fmt::format("user {} {}", user.name(), user.text());
}

void express_users(const Users& users, SecurityConfig* security) {
  if (!users.find(kDefaultUser)->second->has_password(security->require_pass)) {
    security->require_pass.clear();
    security->require_pass_file.clear();
  }
  User implied = User::open_default();
  implied.require(security->require_pass);
  security->users.clear();
  for (const auto& [name, user] : users) {
    const std::string line = user_line(*user);
    if (line == user_line(implied)) continue;
    const std::vector<std::string_view> words = split_words(line);
    security->users.emplace_back(words.begin() + 1, words.end());
  }
}

}  // namespace syntropy

#include "server/services/settings/setting_rules.h"

#include <algorithm>
#include <set>

#include "server/config/load.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

bool is_user(std::string_view key) { return key.starts_with(kUserKeyPrefix); }

std::string value_in(const SettingValues& values, std::string_view key) {
  const auto found = values.find(key);
  return found != values.end() ? found->second : "";
}

// A password's hash is the digest of that password already.
std::string digest_of(std::string_view value) {
  return value.starts_with(kPasswordHashPrefix)
             ? std::string(value.substr(kPasswordHashPrefix.size()))
             : sha256_hex(value);
}

// Whether this value lets a client in without a password.
bool is_open(std::string_view key, std::string_view value) {
  if (!is_user(key)) return value.empty() && key == kPasswordKey;
  const std::vector<std::string_view> rules = split_words(value);
  return std::ranges::count(rules, "on") != 0 && std::ranges::count(rules, "nopass") != 0;
}

// The keys on which both the table and the files have a say. A founded table has one on every user.
std::set<std::string> contested_keys(const SettingTable& in_force, const SettingValues& files) {
  std::set<std::string> keys;
  for (const auto& [key, setting] : in_force.by_key) {
    if (is_user(key) || files.contains(key)) keys.insert(key);
  }
  for (const auto& [key, value] : files) {
    if (is_user(key) && in_force.is_founded()) keys.insert(key);
  }
  return keys;
}

Setting setting_in(const SettingTable& in_force, std::string_view key) {
  const Setting* const found = in_force.find(key);
  return found != nullptr ? *found : Setting{kFoundingStamp, "", /*is_from_file=*/true};
}

// Null for a deleted user.
UserPtr parse_user(const std::string& name, std::string_view rules, const CommandCatalog& catalog) {
  if (rules.empty()) return nullptr;
  const Result<User> user = User(name).with(split_words(rules), catalog);
  if (user.ok()) return std::make_shared<const User>(*user);
  logger().warn("user {} is off on this node: {}", shown(name), shown(user.status().message()));
  return std::make_shared<const User>(name);
}

}  // namespace

std::string user_key(std::string_view name) { return std::string(kUserKeyPrefix).append(name); }

std::string option_key(const Option& option) { return std::string(kOptionKeyPrefix) + option.name; }

const Option* option_of_key(std::string_view key) {
  if (!key.starts_with(kOptionKeyPrefix)) return nullptr;
  const Option* const option = find_option(key.substr(kOptionKeyPrefix.size()));
  return option != nullptr && option->scope != OptionScope::kNode ? option : nullptr;
}

SettingValues values_of(const Users& users) {
  SettingValues values;
  for (const auto& [name, user] : users) values[user_key(name)] = user ? user->text() : "";
  return values;
}

SettingValues values_of(const Config& config) {
  SettingValues values;
  for (const Option& option : all_options()) {
    if (option.scope != OptionScope::kNode) values[option_key(option)] = option.get(config);
  }
  values[std::string(kPasswordKey)] = password_setting(config.security.require_pass);
  return values;
}

SettingValues digests_of(const SettingValues& values) {
  SettingValues digests;
  for (const auto& [key, value] : values) digests[key] = digest_of(value);
  return digests;
}

SettingTable settings_in_force(SettingTable table, bool has_set_name) {
  if (has_set_name) return table;
  std::erase_if(table.by_key, [](const auto& one) { return one.second.stamp == kFoundingStamp; });
  return table;
}

SettingTable founding_settings(const SettingValues& files) {
  SettingTable table;
  table.by_key.emplace(kFoundedKey, Setting{kFoundingStamp});
  for (const auto& [key, value] : files) {
    const Option* const option = option_of_key(key);
    if (option == nullptr || option->scope == OptionScope::kSet)
      table.by_key[key] = {kFoundingStamp, value, /*is_from_file=*/true};
  }
  return table;
}

SettingTable edited_settings(const SettingTable& in_force, const SettingValues& last_digests,
                             const SettingValues& files, uint64_t now_ms) {
  SettingTable edits;
  for (const std::string& key : contested_keys(in_force, files)) {
    const std::string value = value_in(files, key);
    const std::string present = setting_in(in_force, key).value;
    const auto last = last_digests.find(key);
    // An option that the last version didn't share has no earlier value to differ from.
    const bool is_edited = last != last_digests.end() ? last->second != digest_of(value)
                                                      : is_user(key) && !value.empty();
    // A node that is started without its password by mistake must stay closed, and so must its set.
    const bool removes_password = !present.empty() && !is_open(key, present) && is_open(key, value);
    if (is_edited && value != present && !removes_password)
      edits.by_key[key] = {in_force.next_stamp(key, now_ms), value, /*is_from_file=*/true};
  }
  return edits;
}

SettingTable kept_passwords(const SettingTable& in_force, const SettingValues& files,
                            uint64_t now_ms) {
  SettingTable kept;
  if (!in_force.is_founded()) return kept;
  for (const auto& [key, value] : files) {
    const Setting* const present = in_force.find(key);
    if (present != nullptr && present->is_from_file && is_open(key, present->value) &&
        !is_open(key, value)) {
      kept.by_key[key] = {in_force.next_stamp(key, now_ms), value, /*is_from_file=*/true};
    }
  }
  return kept;
}

std::vector<std::string> overruled_keys(const SettingTable& in_force, const SettingValues& files) {
  std::vector<std::string> keys;
  if (!in_force.is_founded()) return keys;
  for (const std::string& key : contested_keys(in_force, files)) {
    const Setting present = setting_in(in_force, key);
    if (present.is_from_file && present.value != value_in(files, key)) keys.push_back(key);
  }
  return keys;
}

Users changed_users(const SettingTable& in_force, const Users& present,
                    const CommandCatalog& catalog) {
  Users changed;
  for (const auto& [name, user] : present) {
    if (in_force.is_founded() && !in_force.find(user_key(name))) changed[name] = nullptr;
  }
  for (const auto& [key, setting] : in_force.by_key) {
    if (!is_user(key)) continue;
    const std::string name = key.substr(kUserKeyPrefix.size());
    const auto user = present.find(name);
    if (setting.value != (user != present.end() ? user->second->text() : ""))
      changed[name] = parse_user(name, setting.value, catalog);
  }
  return changed;
}

std::vector<ConfigStore::Pair> changed_options(const SettingTable& in_force,
                                               const Config& present) {
  std::vector<ConfigStore::Pair> pairs;
  for (const auto& [key, setting] : in_force.by_key) {
    const Option* const option = key != kPasswordKey ? option_of_key(key) : nullptr;
    if (option != nullptr && option->changeable && option->get(present) != setting.value)
      pairs.emplace_back(option->name, setting.value);
  }
  return pairs;
}

Users with_users(Users users, const Users& changed) {
  for (const auto& [name, user] : changed) {
    if (user) {
      users[name] = user;
    } else if (name != kDefaultUser) {
      users.erase(name);
    }
  }
  return users;
}

Config with_options(Config config, const std::vector<ConfigStore::Pair>& pairs) {
  for (const auto& [name, value] : pairs) {
    const Option* const option = find_option(name);
    if (option == nullptr || option->file_only) continue;
    if (option->adds_up) static_cast<void>(option->set(config, {""}).ok());
    static_cast<void>(set_from_string(*option, config, value).ok());
  }
  return config;
}

Users with_requirepass(Users users, std::string_view password) {
  UserPtr& user = users.at(std::string(kDefaultUser));
  if (password.empty() || !user->needs_no_password()) return users;
  User closed = *user;
  closed.require_hash(digest_of(password));
  user = std::make_shared<const User>(std::move(closed));
  return users;
}

bool has_lost_login(const User* before, const User* now) {
  if (before == nullptr || !before->is_on()) return false;
  if (now == nullptr || !now->is_on()) return true;
  if (now->needs_no_password()) return false;
  const auto is_gone = [now](const std::string& hash) {
    return std::ranges::count(now->password_hashes(), hash) == 0;
  };
  return before->needs_no_password() || std::ranges::any_of(before->password_hashes(), is_gone);
}

}  // namespace syntropy

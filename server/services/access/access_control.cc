#include "server/services/access/access_control.h"

#include <fmt/format.h>

#include <utility>

#include "server/config/config_store.h"
#include "server/config/paths.h"
#include "server/config/rewrite.h"
#include "server/services/access/user_files.h"

namespace syntropy {
namespace {

Status no_acl_file() {
  return Status::invalid_argument(
      "This Redis instance is not configured to use an ACL file. You may want to specify users via "
      "the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis "
      "configuration file set) in order to store users in the Redis configuration.");
}

UserPtr user_in(const Users& users, std::string_view name) {
  const auto found = users.find(name);
  return found == users.end() ? nullptr : found->second;
}

}  // namespace

AccessControl::AccessControl(ConfigStore& config) : config_(config) {
  users_.emplace(kDefaultUser, std::make_shared<User>(User::open_default()));
}

Status AccessControl::open(CommandCatalog catalog) {
  catalog_ = std::move(catalog);
  const Result<Users> configured = read_users(*config_.current(), catalog_);
  if (configured.ok()) install(*configured);
  return configured.status();
}

std::unique_lock<std::mutex> AccessControl::enter() {
  std::unique_lock lock(mutex_);
  const auto config = config_.current();
  if (required_ == config->security.require_pass) return lock;
  required_ = config->security.require_pass;
  const auto user = std::make_shared<User>(*user_in(users_, kDefaultUser));
  user->require(required_);
  users_[user->name()] = user;
  ++generation_;
  return lock;
}

void AccessControl::install(const Users& changed) {
  const auto lock = enter();
  for (const auto& [name, user] : changed) {
    if (user) {
      users_[name] = user;
    } else if (name != kDefaultUser) {
      users_.erase(name);
    }
  }
  ++generation_;
}

UserPtr AccessControl::find(std::string_view name) {
  const auto lock = enter();
  return user_in(users_, name);
}

Users AccessControl::users() {
  const auto lock = enter();
  return users_;
}

Result<Users> AccessControl::plan_set_user(std::string_view name,
                                           std::span<const std::string_view> rules) {
  const bool all_channels = config_.current()->security.acl_all_channels;
  const UserPtr present = find(name);
  Result<User> user =
      (present ? *present : User(name, all_channels)).with(rules, catalog_, all_channels);
  if (!user.ok()) return user.status();
  return Users{{std::string(name), std::make_shared<User>(std::move(*user))}};
}

Result<Users> AccessControl::plan_delete_users(std::span<const std::string_view> names) {
  const auto lock = enter();
  Users deleted;
  for (const std::string_view name : names) {
    if (name == kDefaultUser)
      return Status::invalid_argument("The 'default' user cannot be removed");
    if (users_.contains(name)) deleted.emplace(name, nullptr);
  }
  return deleted;
}

Result<Users> AccessControl::read_file() {
  Config config = *config_.current();
  if (config.security.acl_file.empty()) return no_acl_file();
  config.security.require_pass.clear();
  return read_users(config, catalog_);
}

Users AccessControl::plan_replace_users(Users changed) {
  const auto lock = enter();
  for (const auto& [name, user] : users_) changed.emplace(name, nullptr);
  return changed;
}

Result<Users> AccessControl::save_file() {
  const auto lock = enter();
  const auto config = config_.current();
  const std::string file = locate_file(*config, config->security.acl_file);
  if (file.empty()) return no_acl_file();
  std::string text;
  for (const auto& [name, user] : users_) text += user_line(*user) + '\n';
  const Status saved = replace_file(file, text);
  if (!saved.ok()) return Status(saved.code(), fmt::format("{}: {}", file, saved.message()));
  return users_;
}

Result<AccessControl::Rewritten> AccessControl::rewrite_config() {
  Rewritten written;
  // Not under the lock: CONFIG SET holds the store's while it waits for the listener, which asks for users.
  if (config_.current()->security.acl_file.empty()) written.users = users();
  const Status rewritten = config_.rewrite([&](Config& config) {
    if (written.users) express_users(*written.users, &config.security);
    written.config = config;
  });
  if (!rewritten.ok()) return rewritten;
  return written;
}

}  // namespace syntropy

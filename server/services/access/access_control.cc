#include "server/services/access/access_control.h"

#include <spdlog/spdlog.h>

#include "server/config/config_store.h"
#include "server/config/load.h"
#include "server/config/paths.h"
#include "server/config/rewrite.h"
#include "server/services/access/user_files.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

constexpr std::string_view kChangesFile = "user-changes";
// The users of the configuration when it was last read or written. It shows what an operator has edited since.
constexpr std::string_view kConfiguredFile = "users-configured";

Status no_acl_file() {
  return Status::invalid_argument(
      "This Redis instance is not configured to use an ACL file. You may want to specify users via "
      "the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis "
      "configuration file set) in order to store users in the Redis configuration.");
}

Status naming(const std::string& path, const Status& status) {
  return status.ok() ? status
                     : Status(status.code(), fmt::format("{}: {}", path, status.message()));
}

Result<UserChanges> read_changes(const std::string& path) {
  const Result<std::string> text = read_config_file(path);
  if (text.status().is(StatusCode::kNotFound)) return UserChanges();
  Result<UserChanges> changes = text.ok() ? UserChanges::parse(*text) : text.status();
  if (!changes.ok()) return naming(path, changes.status());
  return changes;
}

Status store_changes(const std::string& path, const UserChanges& changes) {
  return naming(path, replace_file(path, changes.text()));
}

UserPtr user_in(const Users& users, std::string_view name) {
  const auto found = users.find(name);
  return found == users.end() ? nullptr : found->second;
}

std::string rules_of(const UserPtr& user) { return user ? user->text() : ""; }

}  // namespace

Status check_user_changes(const std::string& dir) {
  for (const std::string_view file : {kChangesFile, kConfiguredFile}) {
    const Result<UserChanges> changes = read_changes(fmt::format("{}/{}", dir, file));
    if (!changes.ok()) return changes.status();
  }
  return {};
}

AccessControl::AccessControl(ConfigStore& config, Clock& clock) : config_(config), clock_(clock) {
  users_.emplace(kDefaultUser, std::make_shared<User>(User::open_default()));
}

std::string AccessControl::path(std::string_view file) const {
  return fmt::format("{}/{}", config_.current()->storage.dir, file);
}

Status AccessControl::open(CommandCatalog catalog, std::function<void(std::string)> broadcast) {
  const auto lock = enter();
  catalog_ = std::move(catalog);
  broadcast_ = std::move(broadcast);
  const Result<Users> configured = read_users(*config_.current(), catalog_);
  if (!configured.ok()) return configured.status();
  install(*configured);
  return broadcast_ ? restore() : Status();
}

Status AccessControl::share(std::function<void(std::string)> broadcast) {
  const auto lock = enter();
  broadcast_ = std::move(broadcast);
  const Result<Users> configured = read_users(*config_.current(), catalog_);
  if (!configured.ok()) return configured.status();
  Users changed = users_;
  for (const auto& [name, user] : *configured) changed.emplace(name, nullptr);
  std::erase_if(changed, [&](const auto& entry) {
    return rules_of(entry.second) == rules_of(user_in(*configured, entry.first));
  });
  const Status committed = commit(changed);
  return committed.ok() ? note_configured(*configured) : committed;
}

// A stored change wins over the configuration, unless that user was edited there since.
Status AccessControl::restore() {
  const Result<UserChanges> stored = read_changes(path(kChangesFile));
  Result<UserChanges> earlier = read_changes(path(kConfiguredFile));
  if (!stored.ok()) return stored.status();
  if (!earlier.ok()) return earlier.status();
  const Users configured = users_;
  changes_ = *stored;
  install(changes_);
  earlier->by_name.emplace(kDefaultUser, UserChanges::Change{0, User::open_default().text()});
  // An upgrade is no edit, and must not undo a stored password.
  if (std::string& noted = earlier->by_name[std::string(kDefaultUser)].rules;
      !noted.empty() && noted == default_rules_as_once_read(*config_.current(), catalog_))
    noted = rules_of(user_in(configured, kDefaultUser));
  Users edited;
  for (const auto& [name, change] : changes_.by_name) {
    const UserPtr user = user_in(configured, name);
    if (rules_of(user) != earlier->by_name[name].rules && rules_of(user) != change.rules)
      edited[name] = user;
  }
  const Status committed = commit(edited);
  return committed.ok() ? note_configured(configured) : committed;
}

Status AccessControl::note_configured(const Users& configured) {
  if (!broadcast_) return {};
  UserChanges noted;
  for (const auto& [name, user] : configured) {
    if (name != kDefaultUser || user->text() != User::open_default().text())
      noted.by_name[name].rules = user->text();
  }
  // Mostly nothing is written, so a node starts on a full disk too.
  const Result<UserChanges> earlier = read_changes(path(kConfiguredFile));
  return earlier.ok() && earlier->by_name == noted.by_name
             ? Status()
             : store_changes(path(kConfiguredFile), noted);
}

std::unique_lock<std::mutex> AccessControl::enter() {
  std::unique_lock lock(mutex_);
  const auto config = config_.current();
  if (required_ == config->security.require_pass) return lock;
  required_ = config->security.require_pass;
  const auto user = std::make_shared<User>(*user_in(users_, kDefaultUser));
  user->require(required_);
  const Users changed = {{user->name(), user}};
  install(changed);
  // The option belongs to one node, until ACL has made the user the cluster's.
  const Status shared = changes_.by_name.contains(kDefaultUser) ? commit(changed) : Status();
  if (!shared.ok())
    spdlog::warn("'requirepass' has changed on this node only: {}", shared.message());
  return lock;
}

void AccessControl::install(const Users& changed) {
  for (const auto& [name, user] : changed) {
    if (user) {
      users_[name] = user;
    } else if (name != kDefaultUser) {
      users_.erase(name);
    }
  }
  ++generation_;
}

void AccessControl::install(const UserChanges& changes) {
  for (const auto& [name, change] : changes.by_name) {
    const Result<User> user = User(name).with(split_words(change.rules), catalog_);
    if (!user.ok())
      spdlog::warn("user {} is off on this node: {}", shown(name), shown(user.status().message()));
    install(Users{{name, change.rules.empty()
                             ? nullptr
                             : std::make_shared<User>(user.ok() ? *user : User(name))}});
  }
}

Status AccessControl::commit(const Users& changed) {
  if (broadcast_ && !changed.empty()) {
    UserChanges made;
    for (const auto& [name, user] : changed)
      made.by_name[name] = changes_.next(name, rules_of(user), clock_.wall_ms());
    UserChanges all = changes_;
    all.merge(made);
    if (all.text().size() > std::max(kMostChangeBytes, changes_.text().size())) {
      return Status::invalid_argument(fmt::format(
          "The changed users of a cluster may have at most {} bytes", kMostChangeBytes));
    }
    if (const Status stored = store_changes(path(kChangesFile), all); !stored.ok()) return stored;
    changes_ = std::move(all);
    for (const std::string& piece : made.pieces()) broadcast_('!' + piece);
  }
  install(changed);
  return {};
}

UserPtr AccessControl::find(std::string_view name) {
  const auto lock = enter();
  return user_in(users_, name);
}

Users AccessControl::users() {
  const auto lock = enter();
  return users_;
}

Status AccessControl::set_user(std::string_view name, std::span<const std::string_view> rules) {
  const auto lock = enter();
  const bool all_channels = config_.current()->security.acl_all_channels;
  const UserPtr present = user_in(users_, name);
  Result<User> user =
      (present ? *present : User(name, all_channels)).with(rules, catalog_, all_channels);
  if (!user.ok()) return user.status();
  return commit({{std::string(name), std::make_shared<User>(std::move(*user))}});
}

Result<size_t> AccessControl::delete_users(std::span<const std::string_view> names) {
  const auto lock = enter();
  Users deleted;
  for (const std::string_view name : names) {
    if (name == kDefaultUser)
      return Status::invalid_argument("The 'default' user cannot be removed");
    if (users_.contains(name)) deleted.emplace(name, nullptr);
  }
  if (const Status committed = commit(deleted); !committed.ok()) return committed;
  return deleted.size();
}

Status AccessControl::load_file() {
  const auto lock = enter();
  const auto config = config_.current();
  if (config->security.acl_file.empty()) return no_acl_file();
  const Result<Users> configured = read_users(*config, catalog_);
  if (!configured.ok()) return configured.status();
  Users changed = *configured;
  for (const auto& [name, user] : users_) changed.emplace(name, nullptr);
  const Status committed = commit(changed);
  return committed.ok() ? note_configured(*configured) : committed;
}

Status AccessControl::save_file() {
  const auto lock = enter();
  const auto config = config_.current();
  const std::string file = locate_file(*config, config->security.acl_file);
  if (file.empty()) return no_acl_file();
  std::string text;
  for (const auto& [name, user] : users_) text += user_line(*user) + '\n';
  const Status saved = naming(file, replace_file(file, text));
  return saved.ok() ? note_configured(users_) : saved;
}

Status AccessControl::rewrite_config() {
  if (!config_.current()->security.acl_file.empty()) return config_.rewrite();
  // Not under the lock: CONFIG SET holds the store's while it waits for the listener, which asks for users.
  const Users written = users();
  const Status rewritten =
      config_.rewrite([&](Config& config) { express_users(written, &config.security); });
  const auto lock = enter();
  return rewritten.ok() ? note_configured(written) : rewritten;
}

std::string AccessControl::probe() {
  const auto lock = enter();
  if (!is_stored_) is_stored_ = store_changes(path(kChangesFile), changes_).ok();
  return changes_.by_name.empty() ? "" : '?' + sha256_hex(changes_.text());
}

Result<std::vector<std::string>> AccessControl::hear(std::string_view message) {
  if (message.find_first_of("!?=") != 0)
    return Status::corruption("a message about users is of no known kind");
  const auto lock = enter();
  std::vector<std::string> answers;
  if (message[0] == '!') {
    const Result<UserChanges> theirs = UserChanges::parse(message.substr(1));
    if (!theirs.ok()) return theirs.status();
    const UserChanges won = changes_.merge(*theirs);
    install(won);
    if (!won.by_name.empty()) is_stored_ = false;  // the bus must not wait for the disk
  } else if (const std::string digest = sha256_hex(changes_.text()); digest != message.substr(1)) {
    for (const std::string& piece : changes_.pieces()) answers.push_back('!' + piece);
    if (message[0] == '?') answers.push_back('=' + digest);
  }
  return answers;
}

}  // namespace syntropy

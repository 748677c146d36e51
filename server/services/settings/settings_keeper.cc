#include "server/services/settings/settings_keeper.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <cassert>

#include "rpc/node_login.h"
#include "server/config/load.h"
#include "server/services/access/user_files.h"
#include "server/services/clients/client.h"
#include "server/system/logger.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

SettingValues all_values(const Config& config, const Users& users) {
  SettingValues values = values_of(config);
  values.merge(values_of(users));
  return values;
}

void replace_values(std::string_view prefix, const SettingValues& values, SettingValues* in) {
  std::erase_if(*in, [prefix](const auto& one) { return one.first.starts_with(prefix); });
  in->insert(values.begin(), values.end());
}

const User* user_in(const Users& users, std::string_view name) {
  const auto found = users.find(name);
  return found != users.end() ? found->second.get() : nullptr;
}

bool is_requirepass(const ConfigStore::Pair& pair) {
  return find_option(pair.first) == option_of_key(kPasswordKey);
}

// The reader of a log must be able to tell why the node doesn't go by its options.
void log_overridden(const SettingValues& files, const SettingValues& holding,
                    const std::string& dir) {
  constexpr size_t kMaxNamed = 20;
  std::vector<std::string> keys;
  for (const auto& [key, value] : files) {
    const auto found = holding.find(key);
    if (found == holding.end() || found->second != value) keys.push_back(shown(key));
  }
  if (keys.empty()) return;
  const bool has_more = keys.size() > kMaxNamed;
  if (has_more) keys.resize(kMaxNamed);
  logger().info("these settings are not as in this node's files, but as {}/settings has them: {}{}",
                dir, fmt::join(keys, ", "), has_more ? " and more" : "");
}

}  // namespace

void SettingsKeeper::open(const StartSettings& start, Await await, Guard guard) {
  const std::lock_guard lock(mutex_);
  const auto config = config_.current();
  log_overridden(all_values(*config, access_.users()), all_values(start.config, start.users),
                 config->storage.dir);
  await_ = std::move(await);
  guard_ = std::move(guard);
  opened_ms_ = clock_.wall_ms();
  files_ = start.files;
  file_digests_ = start.stored.file_digests;
  own_ = start.stored.own;
  file_password_ = password_setting(config->security.require_pass);
  is_own_part_stored_ = start.is_stored;
  has_peers_ = config->cluster.has_peers();
  needs_majority_ = config->cluster.is_set();
  has_set_name_ = config->shares_options();
  table_.note_stored(table_.merge(start.on_disk));
  table_.merge(start.stored.table);
  apply_users(own_);
  (void)apply_options(own_);  // it logs what it refuses
  is_open_ = true;
  apply();
}

// set_options() holds mutex_.
void SettingsKeeper::share(const Config& config) {
  assert(!has_peers_ && config.cluster.is_set());
  files_ = all_values(config, access_.users());
  files_[std::string(kPasswordKey)] = password();
  needs_majority_ = has_set_name_ = has_peers_ = true;
}

// --- commands ------------------------------------------------------------------------------------

bool SettingsKeeper::is_lasting(std::span<const std::string_view> names) {
  return std::ranges::any_of(names, [](std::string_view name) {
    const Option* const option = find_option(name);
    return option != nullptr &&
           (option->scope != OptionScope::kNode || option->name == "replica-set");
  });
}

Status SettingsKeeper::run_change(const std::function<Status(bool is_alone)>& make) {
  const bool needs_majority = needs_majority_;
  const SettingsOutcome met =
      needs_majority ? await_(SettingsGoal::kCaughtUp) : SettingsOutcome::kAlone;
  {
    const std::lock_guard lock(mutex_);
    if (is_due()) apply();
    const bool is_founded = table_.state().is_founded;
    // The client that asks may have come in only because this member didn't know the set's passwords.
    if (!closing_clients_.empty() || (met == SettingsOutcome::kNoMajority && !is_founded))
      return Status::io_error("this member has yet to get the settings of its set: try again");
    const Status made =
        make(!has_peers_ || (needs_majority && !is_founded && met == SettingsOutcome::kAlone));
    if (is_open_) apply();
    if (!made.ok() || !needs_majority) return made;
  }
  if (await_(SettingsGoal::kStored) != SettingsOutcome::kNoMajority) return {};
  return Status::unavailable(
      "no majority of the set has stored the change. It holds at this member, and reaches the "
      "others when they are back");
}

// A node that its peers have brought into such a state must take the commands that lead out of it.
Status SettingsKeeper::check_guard(const Config& config, const Users& users) {
  const Status next = guard_ ? guard_(config, users) : Status();
  return next.ok() || !guard_(*config_.current(), access_.users()).ok() ? Status() : next;
}

SettingTable SettingsKeeper::as_changes(const SettingTable& table, const SettingValues& values) {
  SettingTable changes;
  for (const auto& [key, value] : values)
    changes.by_key[key] = {table.next_stamp(key, clock_.wall_ms()), value};
  return changes;
}

void SettingsKeeper::count_as_files(const SettingValues& values) {
  for (const auto& [key, value] : values) files_[key] = value;
  std::erase_if(files_, [](const auto& one) {
    return one.first.starts_with(kUserKeyPrefix) && one.second.empty();
  });
}

Status SettingsKeeper::record(const SettingValues& values, bool is_own) {
  if (!is_open_ || values.empty()) return {};
  const SettingTable changes = as_changes(is_own ? own_ : table_.snapshot().first, values);
  const Status stored = is_own ? store({}, changes) : store(changes, {});
  if (!stored.ok()) return stored;
  if (is_own) {
    count_as_files(values);
  } else {
    table_.publish(changes);
  }
  return {};
}

Result<SettingValues> SettingsKeeper::change_options(const std::vector<ConfigStore::Pair>& pairs) {
  const Config next = with_options(*config_.current(), pairs);
  Users changed;
  // The user must get the password also if the option has that value already.
  if (std::ranges::any_of(pairs, is_requirepass)) {
    const auto user = std::make_shared<User>(*access_.default_user());
    user->require(next.security.require_pass);
    changed[user->name()] = user;
  }
  Status set = check_guard(next, with_users(access_.users(), changed));
  if (set.ok()) set = config_.set(pairs);
  if (!set.ok()) return Status::invalid_argument(std::string(set.message()));
  if (!changed.empty()) access_.install(changed);
  SettingValues values = values_of(changed);
  const SettingValues options = values_of(*config_.current());
  for (const auto& [name, value] : pairs) {
    if (const auto option = options.find(option_key(*find_option(name))); option != options.end())
      values.insert(*option);
  }
  return values;
}

Status SettingsKeeper::set_options(std::vector<ConfigStore::Pair> pairs) {
  // A program that writes back what CONFIG GET has shown must not make the hash the password.
  const std::string shown = shown_password();
  if (shown.starts_with('#') && shown != config_.current()->security.require_pass) {
    std::erase_if(pairs,
                  [&](const auto& pair) { return is_requirepass(pair) && pair.second == shown; });
  }
  std::vector<std::string_view> names;
  names.reserve(pairs.size());
  for (const auto& [name, value] : pairs) names.emplace_back(name);
  if (!is_lasting(names)) return config_.set(pairs);
  return run_change([&](bool is_alone) -> Status {
    const Result<SettingValues> values = change_options(pairs);
    if (!values.ok() || !is_open_) return values.status();
    // In a plain cluster, an option belongs to one node until the table has it.
    const SettingTable table = table_.snapshot().first;
    const SettingTable in_force = settings_in_force(table, has_set_name_);
    SettingValues own;
    SettingValues shared;
    for (const auto& value : *values) {
      const bool is_shared = !is_alone && (has_set_name_ || in_force.find(value.first) != nullptr);
      (is_shared ? shared : own).insert(value);
    }
    // The option may be what mends a full disk, so it stays also if it can't be stored. tend() tries again.
    if (own_.merge(as_changes(own_, own))) is_own_part_stored_ = false;
    count_as_files(own);
    const SettingTable changes = as_changes(table, shared);
    const Status stored = store(changes, {});
    table_.publish(changes);
    if (stored.ok()) return stored;
    return Status::unavailable(
        fmt::format("the change holds, but this node can't store it yet: {}", stored.message()));
  });
}

Status SettingsKeeper::change_users(const std::function<Result<Users>()>& plan) {
  return run_change([&](bool is_alone) -> Status {
    const Result<Users> changed = plan();
    if (!changed.ok()) return changed.status();
    Status done = check_guard(*config_.current(), with_users(access_.users(), *changed));
    if (done.ok()) done = record(values_of(*changed), is_alone);
    if (done.ok()) access_.install(*changed);
    return done;
  });
}

Status SettingsKeeper::load_users() {
  Users loaded;
  const Status changed = change_users([&]() -> Result<Users> {
    const Result<Users> read = access_.read_file();
    if (!read.ok()) return read.status();
    loaded = *read;
    return access_.plan_replace_users(with_requirepass(loaded, password()));
  });
  if (!loaded.empty() && (changed.ok() || changed.is(StatusCode::kUnavailable)))
    note_acl_file(loaded);
  return changed;
}

Status SettingsKeeper::save_users() {
  const Result<Users> saved = access_.save_file();
  if (saved.ok()) note_acl_file(*saved);
  return saved.status();
}

void SettingsKeeper::note_acl_file(const Users& users) {
  const std::lock_guard lock(mutex_);
  note_files(kUserKeyPrefix, values_of(with_requirepass(users, file_password_)));
  if (is_open_) apply();
}

Status SettingsKeeper::rewrite_config() {
  const Result<AccessControl::Rewritten> written = access_.rewrite_config();
  if (!written.ok()) return written.status();
  const std::lock_guard lock(mutex_);
  const std::string held = password();
  const std::string in_file = password_setting(written->config.security.require_pass);
  const bool has_new_password = std::exchange(file_password_, in_file) != in_file;
  note_files(kOptionKeyPrefix, values_of(written->config));
  files_[std::string(kPasswordKey)] = held;  // also if the file has it only in a `user` line
  if (const std::optional<Users>& users = written->users) {
    note_files(kUserKeyPrefix, values_of(*users));
  } else if (const Result<Users> read = access_.read_file(); has_new_password && read.ok()) {
    // The next start gives "default" that password, and must not take this for an edit.
    const std::string key = user_key(kDefaultUser);
    file_digests_[key] = digests_of(values_of(with_requirepass(*read, in_file))).at(key);
  }
  if (is_open_) apply();
  return {};
}

void SettingsKeeper::note_files(std::string_view prefix, const SettingValues& values) {
  replace_values(prefix, values, &files_);
  replace_values(prefix, digests_of(values), &file_digests_);
  is_own_part_stored_ = false;
}

// --- what the table says -------------------------------------------------------------------------

Status SettingsKeeper::store(const SettingTable& more, const SettingTable& more_own) {
  auto [table, version] = table_.snapshot();
  SettingTable own = own_;
  const size_t bytes_before = table.encode().size();
  const bool has_more = table.merge(more);
  own.merge(more_own);
  // No peer can bring an own user back, so its deletion has to stay only while the files have that user.
  std::erase_if(own.by_key, [this](const auto& one) {
    return one.first.starts_with(kUserKeyPrefix) && one.second.value.empty() &&
           !file_digests_.contains(one.first);
  });
  if (table.encode().size() > std::max(kMaxTableBytes, bytes_before)) {
    return Status::invalid_argument(
        fmt::format("The changed users of a cluster may have at most {} bytes", kMaxTableBytes));
  }
  const Status stored = store_settings(config_.current()->storage.dir, {table, file_digests_, own});
  if (!stored.ok()) return stored;
  own_ = std::move(own);
  is_own_part_stored_ = true;
  if (has_more && table_.merge(more) == version + 1) ++version;  // else more has come meanwhile
  table_.note_stored(version);
  return {};
}

bool SettingsKeeper::is_due() const {
  const SharedSettings::State state = table_.state();
  return is_open_ && (!state.is_applied || !state.is_stored || state.wants_founding || must_retry_);
}

void SettingsKeeper::tend() {
  if (!is_due()) return;
  const std::lock_guard lock(mutex_);
  apply();
}

void SettingsKeeper::store_last() {
  const std::lock_guard lock(mutex_);
  if (is_open_) store_if_due();
}

void SettingsKeeper::store_if_due() {
  const Status stored = table_.state().is_stored && is_own_part_stored_ ? Status() : store({}, {});
  if (std::exchange(last_failure_, stored.message()) != stored.message() && !stored.ok())
    logger().warn("the settings can't be stored yet: {}", stored.message());
}

void SettingsKeeper::apply() {
  if (table_.state().wants_founding) table_.merge(founding_settings(files_));
  SettingTable in_force;
  uint64_t version = 0;
  // A user without a password must not hold here even for a moment, if this node's files have one.
  for (bool has_kept = true; has_kept;) {
    std::tie(in_force, version) = table_.snapshot();
    in_force = settings_in_force(std::move(in_force), has_set_name_);
    const SettingTable kept = kept_passwords(in_force, files_, clock_.wall_ms());
    has_kept = !kept.by_key.empty();
    if (has_kept) table_.merge(kept);
  }
  apply_users(in_force);
  std::vector<std::string> differing = apply_options(in_force);
  const bool has_refused = !differing.empty();
  review_node_login(in_force);
  std::erase_if(closing_clients_, [this](uint64_t id) { return clients_.find(id) == nullptr; });
  if (closing_clients_.empty()) table_.note_applied(version);
  for (const std::string& key : overruled_keys(in_force, files_)) {
    if (std::ranges::count(differing, key) == 0) differing.push_back(key);
  }
  {
    const std::lock_guard lock(shown_mutex_);
    differing_keys_ = std::move(differing);
    const Setting* const shared = in_force.find(kPasswordKey);
    password_ = shared != nullptr ? shared->value : files_[std::string(kPasswordKey)];
  }
  store_if_due();
  must_retry_ = has_refused || !is_own_part_stored_ || !closing_clients_.empty();
}

void SettingsKeeper::apply_users(const SettingTable& in_force) {
  const Users present = access_.users();
  const Users changed = changed_users(in_force, present, access_.catalog());
  if (changed.empty()) return;
  access_.install(changed);
  for (const auto& [name, user] : changed) {
    if (!needs_majority_ || !has_lost_login(user_in(present, name), user.get())) continue;
    const Setting* const setting = in_force.find(user_key(name));
    close_logins(name, setting != nullptr ? setting->stamp : kFoundingStamp);
  }
}

// As in Redis, a client that has logged in before a change stays. One that has come after the change was
// let in only because this member had missed it.
void SettingsKeeper::close_logins(const std::string& user, uint64_t changed_at_ms) {
  constexpr uint64_t kUsualDelayMs = 1000;  // of a change, with the difference of two clocks
  const uint64_t now_ms = clock_.wall_ms();
  const bool was_down = changed_at_ms < opened_ms_;
  const uint64_t missed_ms = now_ms - std::min(now_ms, changed_at_ms + kUsualDelayMs);
  const uint64_t monotonic_ms = clock_.monotonic_us() / 1000;
  for (const std::shared_ptr<Client>& client : clients_.all()) {
    const bool is_late = was_down || client->connected_ms + missed_ms > monotonic_ms + 1;
    if (!is_late || client->is_program || !client->request_close) continue;
    if (client->shared.copy_user() != user) continue;
    closing_clients_.insert(client->id);
    client->request_close();
  }
}

// Returns the keys of the options that this node refuses.
std::vector<std::string> SettingsKeeper::apply_options(const SettingTable& in_force) {
  const std::vector<ConfigStore::Pair> pairs = changed_options(in_force, *config_.current());
  // Together if possible, because a new limit under an old policy could evict keys.
  if (pairs.empty() || config_.set(pairs).ok()) return {};
  std::vector<std::string> refused;
  for (const ConfigStore::Pair& pair : pairs) {
    const Status set = config_.set({pair});
    if (set.ok()) continue;
    refused.push_back(option_key(*find_option(pair.first)));
    if (std::ranges::count(differing_keys(), refused.back()) == 0)
      logger().warn("this node can't take a stored or shared option: {}", set.message());
  }
  return refused;
}

// The hash alone must open no node, because backups and ACL LIST show it. So the nodes share a random key,
// which only the bus carries. With the hashes in the secret, a new password also ends the former login.
void SettingsKeeper::review_node_login(const SettingTable& in_force) {
  constexpr size_t kLoginKeyDigits = 64;
  const UserPtr user = access_.default_user();
  std::string secret;
  if (has_peers_ && config_.current()->cluster.secret.empty() && !user->needs_no_password()) {
    // A member that has yet to meet its set will get the set's key.
    const bool is_settled = !needs_majority_ || in_force.is_founded();
    if (const Setting* const key = in_force.find(kLoginKey)) {
      secret = fmt::format("{} {}", key->value, fmt::join(user->password_hashes(), " "));
    } else if (is_settled) {
      table_.merge(
          as_changes(in_force, {{std::string(kLoginKey), secure_random_hex(kLoginKeyDigits)}}));
    }
  }
  if (std::exchange(login_secret_, secret) == secret) return;
  auto login = secret.empty() ? nullptr : std::make_shared<NodeLogin>(ClusterKey::derive(secret));
  const std::lock_guard lock(shown_mutex_);
  node_login_ = std::move(login);
}

std::shared_ptr<const NodeLogin> SettingsKeeper::node_login() const {
  const std::lock_guard lock(shown_mutex_);
  return node_login_;
}

std::string SettingsKeeper::password() const {
  if (!is_open_) return password_setting(config_.current()->security.require_pass);
  const std::lock_guard lock(shown_mutex_);
  return password_;
}

std::string SettingsKeeper::shown_password() const {
  const std::string held = password();
  if (held.empty()) return {};
  const std::string option = config_.current()->security.require_pass;
  return password_setting(option) == held ? option : "#" + held.substr(kPasswordHashPrefix.size());
}

std::vector<std::string> SettingsKeeper::differing_keys() const {
  const std::lock_guard lock(shown_mutex_);
  return differing_keys_;
}

}  // namespace syntropy

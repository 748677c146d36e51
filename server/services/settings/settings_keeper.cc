#include "server/services/settings/settings_keeper.h"

#include <algorithm>
#include <cassert>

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

// Null for a deleted user.
UserPtr parse_user(const std::string& name, std::string_view rules, const CommandCatalog& catalog) {
  if (rules.empty()) return nullptr;
  const Result<User> user = User(name).with(split_words(rules), catalog);
  if (user.ok()) return std::make_shared<const User>(*user);
  logger().warn("user {} is off on this node: {}", shown(name), shown(user.status().message()));
  return std::make_shared<const User>(name);
}

}  // namespace

Status SettingsKeeper::open(Await await) {
  const std::lock_guard lock(mutex_);
  const auto config = config_.current();
  await_ = std::move(await);
  opened_ms_ = clock_.wall_ms();
  files_ = all_values(*config, access_.users());
  file_digests_ = digests_of(files_);
  if (!config->cluster.has_peers()) return {};
  const Result<StoredSettings> stored = load_settings(config->storage.dir);
  if (!stored.ok()) return stored.status();
  is_set_ = config->cluster.is_set();
  has_set_name_ = config->shares_options();
  table_.note_stored(table_.merge(stored->table));
  SettingValues last_digests = stored->file_digests;
  // An older version read more into that line. The upgrade is no edit, and must not undo a password.
  const std::string default_key = user_key(kDefaultUser);
  if (last_digests[default_key] ==
      sha256_hex(default_rules_as_once_read(*config, access_.catalog())))
    last_digests[default_key] = file_digests_[default_key];
  table_.merge(edited_settings(settings_in_force(stored->table, has_set_name_), last_digests,
                               files_, opened_ms_));
  are_digests_stored_ = file_digests_ == stored->file_digests;
  has_table_ = true;
  apply();
  return {};
}

// ConfigStore's lock is held. That is safe, because nobody who has mutex_ asks for it without a table.
void SettingsKeeper::share(const Config& config) {
  const std::lock_guard lock(mutex_);
  assert(!has_table_ && config.cluster.is_set());
  files_ = all_values(config, access_.users());
  are_digests_stored_ = false;
  is_set_ = has_set_name_ = true;
  has_table_ = true;
}

// --- commands ------------------------------------------------------------------------------------

bool SettingsKeeper::is_shared(std::span<const std::string_view> names) const {
  return has_table_ && std::ranges::any_of(names, [](std::string_view name) {
           const Option* const option = find_option(name);
           return option != nullptr && option->scope != OptionScope::kNode;
         });
}

Status SettingsKeeper::run_change(const std::function<Status(bool is_alone)>& make) {
  const bool is_set = is_set_;
  const SettingsOutcome met = is_set ? await_(SettingsGoal::kCaughtUp) : SettingsOutcome::kAlone;
  {
    const std::lock_guard lock(mutex_);
    if (is_due()) apply();
    const bool is_founded = table_.state().is_founded;
    // The client that asks may have come in only because this member didn't know the set's passwords.
    if (!closing_clients_.empty() || (met == SettingsOutcome::kNoMajority && !is_founded))
      return Status::io_error("this member has yet to get the settings of its set: try again");
    const Status made =
        make(!has_table_ || (is_set && !is_founded && met == SettingsOutcome::kAlone));
    if (has_table_) apply();
    if (!made.ok() || !is_set) return made;
  }
  // A set that merges takes changes on each side of a partition, as it takes writes.
  if (await_(SettingsGoal::kStored) != SettingsOutcome::kNoMajority ||
      !config_.current()->cluster.strict) {
    return {};
  }
  return Status::unavailable(
      "no majority of the set has stored the change. It holds at this member, and reaches the "
      "others when they are back");
}

SettingTable SettingsKeeper::as_changes(const SettingValues& values) {
  const SettingTable table = table_.snapshot().first;
  SettingTable changes;
  for (const auto& [key, value] : values)
    changes.by_key[key] = {table.next_stamp(key, clock_.wall_ms()), value};
  return changes;
}

Status SettingsKeeper::record(const SettingValues& values, bool is_alone) {
  if (is_alone) {
    for (const auto& [key, value] : values) files_[key] = value;
    std::erase_if(files_, [](const auto& one) {
      return one.first.starts_with(kUserKeyPrefix) && one.second.empty();
    });
    return {};
  }
  if (values.empty()) return {};
  const SettingTable changes = as_changes(values);
  if (const Status stored = store(changes); !stored.ok()) return stored;
  table_.publish(changes);
  return {};
}

Status SettingsKeeper::set_options(const std::vector<ConfigStore::Pair>& pairs) {
  std::vector<std::string_view> names;
  names.reserve(pairs.size());
  for (const auto& [name, value] : pairs) names.emplace_back(name);
  if (!is_shared(names)) return config_.set(pairs);
  return run_change([&](bool is_alone) {
    if (const Status set = config_.set(pairs); !set.ok())
      return Status::invalid_argument(std::string(set.message()));
    SettingValues values;
    for (const std::string_view name : names) {
      const Option& option = *find_option(name);
      if (option.scope != OptionScope::kNode)
        values[option_key(option)] = option.get(*config_.current());
      if (option.name == "requirepass")
        values[user_key(kDefaultUser)] = access_.default_user()->text();
    }
    // In a plain cluster, an option belongs to one node until the table has it.
    const SettingTable in_force = settings_in_force(table_.snapshot().first, has_set_name_);
    std::erase_if(values,
                  [&](const auto& one) { return !has_set_name_ && !in_force.find(one.first); });
    const Status recorded = record(values, is_alone);
    if (recorded.ok()) return recorded;
    // The option may be what mends a full disk, so it stays, and tend() stores it later.
    table_.publish(as_changes(values));
    return Status::unavailable(
        fmt::format("the change holds, but this node can't store it yet: {}", recorded.message()));
  });
}

Status SettingsKeeper::change_users(const std::function<Result<Users>()>& plan) {
  return run_change([&](bool is_alone) {
    const Result<Users> changed = plan();
    const Status recorded = changed.ok() ? record(values_of(*changed), is_alone) : changed.status();
    if (recorded.ok()) access_.install(*changed);
    return recorded;
  });
}

Status SettingsKeeper::load_users() {
  Users loaded;
  Status changed = change_users([&] {
    Result<Users> planned = access_.plan_load();
    if (planned.ok()) loaded = *planned;
    return planned;
  });
  std::erase_if(loaded, [](const auto& one) { return one.second == nullptr; });
  if (changed.ok() || changed.is(StatusCode::kUnavailable))
    note_files(kUserKeyPrefix, values_of(loaded));
  return changed;
}

Status SettingsKeeper::save_users() {
  const Result<Users> saved = access_.save_file();
  if (saved.ok()) note_files(kUserKeyPrefix, values_of(*saved));
  return saved.status();
}

Status SettingsKeeper::rewrite_config() {
  const Result<AccessControl::Rewritten> written = access_.rewrite_config();
  if (!written.ok()) return written.status();
  note_files(kOptionKeyPrefix, values_of(written->config));
  if (const std::optional<Users>& users = written->users)
    note_files(kUserKeyPrefix, values_of(*users));
  return {};
}

void SettingsKeeper::note_files(std::string_view prefix, const SettingValues& values) {
  const std::lock_guard lock(mutex_);
  replace_values(prefix, values, &files_);
  replace_values(prefix, digests_of(values), &file_digests_);
  are_digests_stored_ = false;
  if (has_table_) apply();
}

// --- what the table says -------------------------------------------------------------------------

Status SettingsKeeper::store(const SettingTable& more) {
  auto [table, version] = table_.snapshot();
  const size_t bytes_before = table.encode().size();
  const bool has_more = table.merge(more);
  if (table.encode().size() > std::max(kMaxTableBytes, bytes_before)) {
    return Status::invalid_argument(
        fmt::format("The changed users of a cluster may have at most {} bytes", kMaxTableBytes));
  }
  const Status stored = store_settings(config_.current()->storage.dir, {table, file_digests_});
  if (!stored.ok()) return stored;
  are_digests_stored_ = true;
  if (has_more && table_.merge(more) == version + 1) ++version;  // else more has come meanwhile
  table_.note_stored(version);
  return {};
}

bool SettingsKeeper::is_due() const {
  const SharedSettings::State state = table_.state();
  return has_table_ &&
         (!state.is_applied || !state.is_stored || state.wants_founding || must_retry_);
}

void SettingsKeeper::tend() {
  if (!is_due()) return;
  const std::lock_guard lock(mutex_);
  apply();
}

void SettingsKeeper::store_last() {
  const std::lock_guard lock(mutex_);
  if (has_table_) store_if_due();
}

void SettingsKeeper::store_if_due() {
  const Status stored = table_.state().is_stored && are_digests_stored_ ? Status() : store({});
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
  std::erase_if(closing_clients_, [this](uint64_t id) { return clients_.find(id) == nullptr; });
  if (closing_clients_.empty()) table_.note_applied(version);
  for (const std::string& key : overruled_keys(in_force, files_)) {
    if (std::ranges::count(differing, key) == 0) differing.push_back(key);
  }
  {
    const std::lock_guard lock(differing_mutex_);
    differing_keys_ = std::move(differing);
  }
  store_if_due();
  must_retry_ = has_refused || !are_digests_stored_ || !closing_clients_.empty();
}

void SettingsKeeper::apply_users(const SettingTable& in_force) {
  const Users present = access_.users();
  Users changed;
  for (const auto& [name, user] : present) {
    if (in_force.is_founded() && !in_force.find(user_key(name))) changed[name] = nullptr;
  }
  for (const auto& [key, setting] : in_force.by_key) {
    if (!key.starts_with(kUserKeyPrefix)) continue;
    const std::string name = key.substr(kUserKeyPrefix.size());
    const User* const user = user_in(present, name);
    if (setting.value != (user != nullptr ? user->text() : ""))
      changed[name] = parse_user(name, setting.value, access_.catalog());
  }
  if (changed.empty()) return;
  access_.install(changed);
  for (const auto& [name, user] : changed) {
    if (!is_set_ || !has_lost_login(user_in(present, name), user.get())) continue;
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
  const auto config = config_.current();
  std::vector<ConfigStore::Pair> pairs;
  for (const auto& [key, setting] : in_force.by_key) {
    const Option* const option = option_of_key(key);
    if (option == nullptr || !option->changeable || option->get(*config) == setting.value) continue;
    // The table has the user "default" as well, and perhaps a later change of it.
    if (option->name == "requirepass") access_.ignore_requirepass(setting.value);
    pairs.emplace_back(option->name, setting.value);
  }
  // Together if possible, because a new limit under an old policy could evict keys.
  if (pairs.empty() || config_.set(pairs).ok()) return {};
  std::vector<std::string> refused;
  for (const ConfigStore::Pair& pair : pairs) {
    const Status set = config_.set({pair});
    if (set.ok()) continue;
    refused.push_back(option_key(*find_option(pair.first)));
    if (std::ranges::count(differing_keys(), refused.back()) == 0)
      logger().warn("this node can't take an option of its set: {}", set.message());
  }
  return refused;
}

std::vector<std::string> SettingsKeeper::differing_keys() const {
  const std::lock_guard lock(differing_mutex_);
  return differing_keys_;
}

}  // namespace syntropy

// The rules that decide between a SettingTable and the files of a node. "Files" includes flags.
//
//   1. The first primary of a replica set *founds* the table with its files. The files of other members
//      then count for nothing, and a member reports where its own differ.
//   2. A later change wins, whether a command has made it or an *edit*: a difference between a node's
//      files at this start and at its last one.
//   3. No file removes a password that the table has. If the table has a user from a file that needs
//      none, a member whose files protect that user replaces it.
//
// A cluster that has grown from a set keeps that founding. In any other cluster, each node goes by its
// own files, and by the changes. So does a node without peers.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/cluster/settings/setting_table.h"
#include "server/config/config_store.h"
#include "server/config/options.h"
#include "server/services/access/user.h"

namespace syntropy {

/// Setting::value by key. A user that is absent doesn't exist.
using SettingValues = std::map<std::string, std::string, std::less<>>;

std::string user_key(std::string_view name);
std::string option_key(const Option& option);
/// Null if the key names a user, or an option that this version doesn't share.
const Option* option_of_key(std::string_view key);

/// A null user has an empty value.
SettingValues values_of(const Users& users);
/// Of each option whose scope isn't the node. Of `requirepass`, only the hash.
SettingValues values_of(const Config& config);
/// The SHA-256 of each value, which shows an edit and keeps no password.
SettingValues digests_of(const SettingValues& values);

/// The settings that hold at a node with or without the option `replica-set`. If they are founded, they
/// name all users.
SettingTable settings_in_force(SettingTable table, bool has_set_name);

/// Rule 1.
SettingTable founding_settings(const SettingValues& files);
/// Rule 2: the changes that the edits make. `last_digests` is digests_of() the files at the last start.
SettingTable edited_settings(const SettingTable& in_force, const SettingValues& last_digests,
                             const SettingValues& files, uint64_t now_ms);
/// Rule 3: the changes that keep this node's passwords.
SettingTable kept_passwords(const SettingTable& in_force, const SettingValues& files,
                            uint64_t now_ms);
/// The keys in which the node's files differ from the files that have won.
std::vector<std::string> overruled_keys(const SettingTable& in_force, const SettingValues& files);

/// The users that differ from `present` under these settings. A null user is deleted.
Users changed_users(const SettingTable& in_force, const Users& present,
                    const CommandCatalog& catalog);
/// The changeable options that differ from `present` under these settings. `requirepass` is never among
/// them: the user "default" has its hash.
std::vector<ConfigStore::Pair> changed_options(const SettingTable& in_force, const Config& present);
/// What changed_users() or a plan of AccessControl makes of these users.
Users with_users(Users users, const Users& changed);
/// What CONFIG SET would make of these options. A pair that it would refuse is left out.
Config with_options(Config config, const std::vector<ConfigStore::Pair>& pairs);
/// If these users leave "default" without a password, it gets the one of `password`, a value of kPasswordKey.
Users with_requirepass(Users users, std::string_view password);

/// Whether some login that the user accepted before is refused now. Null: there is no such user.
bool has_lost_login(const User* before, const User* now);

}  // namespace syntropy

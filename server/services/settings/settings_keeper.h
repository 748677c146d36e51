// SettingsKeeper: keeps a node's options and users as its settings say (start_settings.h), and stores the
// changes of commands. A change that the node shares goes into its SettingTable. Any other is its own:
// all changes of a node without peers, and the options of a node in a cluster that was made by hand.
//
// In a replica set, a command takes three steps:
//
//   1. The member catches up with a majority, so that the change builds on all acknowledged ones.
//   2. The member makes the change, and stores it.
//   3. The member waits until a majority has stored it (server/cluster/settings/settings_exchange.h).
//
// Invariants
//   1. After open(), a command's change of a user is on disk before it takes effect.
//   2. In a replica set, the table counts as applied only when the clients are gone that have logged in
//      with a password which another member had removed before.
//   3. No password is stored or shared, only its hash.
//
// Thread safety: any thread, after open(). A command may wait for a disk and for other members.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "server/cluster/settings/settings_exchange.h"
#include "server/config/config_store.h"
#include "server/services/access/access_control.h"
#include "server/services/settings/start_settings.h"

namespace syntropy {

class ClientRegistry;
class Clock;
class NodeLogin;

class SettingsKeeper {
 public:
  static constexpr size_t kMaxTableBytes = size_t{2} << 20;

  /// Blocks until the exchange with the other members has an outcome.
  using Await = std::function<SettingsOutcome(SettingsGoal)>;
  /// An error says why the node must not run with these options and users.
  using Guard = std::function<Status(const Config&, const Users&)>;

  /// All outlive this.
  SettingsKeeper(ConfigStore& config, AccessControl& access, ClientRegistry& clients, Clock& clock)
      : config_(config), access_(access), clients_(clients), clock_(clock) {}

  /// After AccessControl::open(). Applies and stores the settings. A command whose result `guard` refuses
  /// fails. Until open(), commands only take effect.
  void open(const StartSettings& start, Await await, Guard guard);
  /// A standalone node has become a member with these options. Its users and options count as its files.
  /// Only a listener of the ConfigStore calls this, during set_options().
  void share(const Config& config);
  SharedSettings& table() { return table_; }

  // The commands. An error has the text of the reply, without "ERR". With kUnavailable, the change holds
  // at this node, but is not known to last. After any other error, nothing has changed.

  /// Whether set_options() of these names may wait for a disk or for other members.
  static bool is_lasting(std::span<const std::string_view> names);
  Status set_options(std::vector<ConfigStore::Pair> pairs);
  /// `plan` returns the users to install, as the functions of AccessControl do.
  Status change_users(const std::function<Result<Users>()>& plan);
  Status load_users();
  Status save_users();
  Status rewrite_config();

  /// Whether tend() has work. Ask after each change of table().state(), and often, because what has failed
  /// is tried again.
  bool is_due() const;
  /// Applies and stores what other nodes have sent.
  void tend();
  /// When the node stops: only stores it.
  void store_last();
  /// The keys in which this member's files differ from its set's, or that it can't apply.
  std::vector<std::string> differing_keys() const;

  /// `requirepass` for CONFIG GET. If this node knows only the hash, that is "#" and the hash. Setting that
  /// text changes nothing.
  std::string shown_password() const;
  /// How nodes without a `cluster-secret` log in at each other. Null if they need no login, or share no key.
  std::shared_ptr<const NodeLogin> node_login() const;
  /// Whether the bus is closed to other machines, because a password has arrived that nothing guards there.
  bool is_bus_confined() const { return is_bus_confined_; }
  /// Returns whether that is a change.
  bool note_bus_confined(bool is_confined) {
    return is_bus_confined_.exchange(is_confined) != is_confined;
  }

 private:
  /// The three steps. `make` runs under the lock. Its argument is true if this member has yet to meet its
  /// set, or has no peers, so that the change is its own.
  Status run_change(const std::function<Status(bool is_alone)>& make);
  Status check_guard(const Config& config, const Users& users);
  /// Returns the values of the options, with the user "default" if they change that.
  Result<SettingValues> change_options(const std::vector<ConfigStore::Pair>& pairs);
  SettingTable as_changes(const SettingTable& table, const SettingValues& values);
  void count_as_files(const SettingValues& values);
  /// Ok: the values are stored. After an error nothing has changed.
  Status record(const SettingValues& values, bool is_own);
  /// The node has read or written these values, which are all that its files have under the prefix.
  void note_files(std::string_view prefix, const SettingValues& values);
  /// The node has read or written `aclfile`, which has these users. It takes mutex_.
  void note_acl_file(const Users& users);
  /// Stores the settings with these changes of the table and of own_, and then makes the changes.
  Status store(const SettingTable& more, const SettingTable& more_own);
  void store_if_due();
  void apply();
  void apply_users(const SettingTable& in_force);
  std::vector<std::string> apply_options(const SettingTable& in_force);
  void review_node_login(const SettingTable& in_force);
  /// The value of kPasswordKey that holds.
  std::string password() const;
  void close_logins(const std::string& user, uint64_t changed_at_ms);

  ConfigStore& config_;
  AccessControl& access_;
  ClientRegistry& clients_;
  Clock& clock_;
  SharedSettings table_;
  Await await_;
  Guard guard_;
  std::atomic<bool> is_open_{false};
  std::atomic<bool> has_peers_{false};
  std::atomic<bool> is_bus_confined_{false};
  std::atomic<bool> needs_majority_{false};  // for each change, as in a replica set
  std::atomic<bool> has_set_name_{false};    // Config::shares_options()
  std::atomic<bool> must_retry_{false};      // an option was refused, or the file is behind
  uint64_t opened_ms_ = 0;                   // Unix time

  std::mutex mutex_;  // guards the following; it is taken before the locks of config_ and access_
  SettingValues files_;         // what this node would have without the table
  SettingValues file_digests_;  // as in StoredSettings
  SettingTable own_;            // as in StoredSettings
  std::string
      file_password_;  // the value of kPasswordKey that the next start will read in the files
  bool is_own_part_stored_ = true;  // file_digests_ and own_
  std::string login_secret_;        // from which node_login_ was derived
  std::set<uint64_t> closing_clients_;
  std::string last_failure_;  // that was logged

  mutable std::mutex shown_mutex_;  // guards the following, and is never held for long
  std::vector<std::string> differing_keys_;
  std::string password_;  // of kPasswordKey, after open()
  std::shared_ptr<const NodeLogin> node_login_;
};

}  // namespace syntropy

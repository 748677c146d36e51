// SettingsKeeper: keeps a node's options and users as its SettingTable says, and puts the changes of
// commands into that table. A standalone node has no table, so its commands only take effect.
//
// In a replica set, a command takes three steps:
//
//   1. The member catches up with a majority, so that the change builds on all acknowledged ones.
//   2. The member makes the change, and stores it.
//   3. The member waits until a majority has stored it (server/cluster/settings/settings_exchange.h).
//
// Invariants
//   1. With a table, a command's change of a user is on disk before it takes effect.
//   2. In a replica set, the table counts as applied only when the clients are gone that have logged in
//      with a password which another member had removed before.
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
#include "server/services/settings/settings_file.h"

namespace syntropy {

class ClientRegistry;
class Clock;

class SettingsKeeper {
 public:
  static constexpr size_t kMaxTableBytes = size_t{2} << 20;

  /// Blocks until the exchange with the other members has an outcome.
  using Await = std::function<SettingsOutcome(SettingsGoal)>;

  /// All outlive this.
  SettingsKeeper(ConfigStore& config, AccessControl& access, ClientRegistry& clients, Clock& clock)
      : config_(config), access_(access), clients_(clients), clock_(clock) {}

  /// After AccessControl::open(). If the node has peers, applies what it has stored, and what was edited
  /// in its files since. An error names the file.
  Status open(Await await);
  /// A standalone node has become a member with these options. Its users and options count as its files.
  void share(const Config& config);
  SharedSettings& table() { return table_; }

  // The commands. An error has the text of the reply, without "ERR". With kUnavailable, the change holds
  // at this node, but is not known to last. After any other error, nothing has changed.

  /// Whether set_options() of these names may wait for other members.
  bool is_shared(std::span<const std::string_view> names) const;
  Status set_options(const std::vector<ConfigStore::Pair>& pairs);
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

 private:
  /// The three steps. `make` runs under the lock. Its argument is true if this member has yet to meet its
  /// set, so that the change counts only as one of its files.
  Status run_change(const std::function<Status(bool is_alone)>& make);
  Status record(const SettingValues& values, bool is_alone);
  SettingTable as_changes(const SettingValues& values);
  /// The node has read or written these values, which are all that its files have under the prefix.
  void note_files(std::string_view prefix, const SettingValues& values);
  Status store(const SettingTable& more);
  void store_if_due();
  void apply();
  void apply_users(const SettingTable& in_force);
  std::vector<std::string> apply_options(const SettingTable& in_force);
  void close_logins(const std::string& user, uint64_t changed_at_ms);

  ConfigStore& config_;
  AccessControl& access_;
  ClientRegistry& clients_;
  Clock& clock_;
  SharedSettings table_;
  Await await_;
  std::atomic<bool> has_table_{false};
  std::atomic<bool> is_set_{false};
  std::atomic<bool> has_set_name_{false};  // Config::shares_options()
  std::atomic<bool> must_retry_{false};    // an option was refused, or the digests aren't stored
  uint64_t opened_ms_ = 0;                 // Unix time

  std::mutex mutex_;  // guards the following; it is taken before the locks of config_ and access_
  SettingValues files_;         // what this node would have without the table
  SettingValues file_digests_;  // as in StoredSettings
  bool are_digests_stored_ = true;
  std::set<uint64_t> closing_clients_;
  std::string last_failure_;  // that was logged

  mutable std::mutex differing_mutex_;  // guards the following, and is never held for long
  std::vector<std::string> differing_keys_;
};

}  // namespace syntropy

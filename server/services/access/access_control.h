// AccessControl: the users of a node.
//
// They begin as the configuration defines them (user_files.h). A command first *plans* its change. Then
// server/services/settings/settings_keeper.h shares the change with other nodes, and installs it.
//
// Invariant: "default" exists.
//
// Thread safety: any thread, after open().
#pragma once

#include <atomic>
#include <mutex>
#include <optional>

#include "server/config/config.h"
#include "server/services/access/denial_log.h"
#include "server/services/access/user.h"

namespace syntropy {

class ConfigStore;

class AccessControl {
 public:
  /// What CONFIG REWRITE has written.
  struct Rewritten {
    Config config;
    std::optional<Users> users;  // unset: they are in `aclfile`
  };

  /// `config` outlives this. Until open(), there is only "default".
  explicit AccessControl(ConfigStore& config);
  /// Reads the files; errors name them.
  Status open(CommandCatalog catalog);

  /// Grows when the rights of a user change. Cheap enough for each command.
  uint64_t generation() const { return generation_.load(std::memory_order_acquire); }
  /// Null if there is no such user.
  UserPtr find(std::string_view name);
  UserPtr default_user() { return find(kDefaultUser); }
  Users users();
  const CommandCatalog& catalog() const { return catalog_; }
  DenialLog& denials() { return denials_; }

  // The users that ACL SETUSER, DELUSER and LOAD change. A null user is deleted. An error has the text
  // of the command's reply.
  Result<Users> plan_set_user(std::string_view name, std::span<const std::string_view> rules);
  Result<Users> plan_delete_users(std::span<const std::string_view> names);
  Users plan_replace_users(Users changed);
  void install(const Users& changed);

  /// The users of `aclfile` as they stand there, without `requirepass`. The result has "default".
  Result<Users> read_file();
  /// ACL SAVE. Returns the users that it has written.
  Result<Users> save_file();
  /// CONFIG REWRITE, with the users unless they are in `aclfile`.
  Result<Rewritten> rewrite_config();

 private:
  /// Locks, and applies `requirepass` if that has changed.
  std::unique_lock<std::mutex> enter();

  ConfigStore& config_;
  CommandCatalog catalog_;
  DenialLog denials_;
  std::atomic<uint64_t> generation_{1};
  std::mutex mutex_;  // guards what follows
  Users users_;
  std::string required_;  // the `requirepass` that was seen last
};

}  // namespace syntropy

// AccessControl: the users of a node.
//
// They begin as the configuration defines them (user_files.h). In a cluster, each later change is stored in
// <dir>/user-changes and sent to all nodes. Nodes also compare digests, and so repair what they have missed:
//
//   message := "!" changes / "?" digest / "=" digest       changes: user_changes.h; digest: their SHA-256
//
// A node whose digest differs answers with all its changes, and answers "?" with "=" as well.
//
// Invariants
//   1. "default" exists.
//   2. In a cluster, a change by a command is on disk before it takes effect.
//
// Thread safety: any thread, after open().
#pragma once

#include <atomic>
#include <functional>
#include <mutex>

#include "server/services/access/denial_log.h"
#include "server/services/access/user.h"
#include "server/services/access/user_changes.h"

namespace syntropy {

class Clock;
class ConfigStore;

class AccessControl {
 public:
  static constexpr size_t kMostChangeBytes = size_t{2} << 20;  // of all changes in a cluster

  /// Both outlive this. Until open(), there is only "default".
  AccessControl(ConfigStore& config, Clock& clock);
  /// Reads the files; errors name them. `broadcast` sends a message to all nodes. It is empty outside of a cluster.
  Status open(CommandCatalog catalog, std::function<void(std::string)> broadcast);
  /// A standalone node has become a member. The users that differ from its files become changes.
  Status share(std::function<void(std::string)> broadcast);

  /// Grows when the rights of a user change. Cheap enough for each command.
  uint64_t generation() const { return generation_.load(std::memory_order_acquire); }
  /// Null if there is no such user.
  UserPtr find(std::string_view name);
  UserPtr default_user() { return find(kDefaultUser); }
  Users users();
  const CommandCatalog& catalog() const { return catalog_; }
  DenialLog& denials() { return denials_; }

  // These change all or nothing. An error has the text of the command's reply.
  Status set_user(std::string_view name, std::span<const std::string_view> rules);
  /// Returns how many there were.
  Result<size_t> delete_users(std::span<const std::string_view> names);
  Status load_file();
  Status save_file();
  /// CONFIG REWRITE, with the users unless they are in `aclfile`.
  Status rewrite_config();

  /// Call it every second. Stores what was heard, and returns the message that starts a comparison; empty while no user has been changed.
  std::string probe();
  /// Returns the answers to another node's message. kCorruption if it is ill-formed.
  Result<std::vector<std::string>> hear(std::string_view message);

 private:
  /// Locks, and applies `requirepass` if that has changed.
  std::unique_lock<std::mutex> enter();
  /// A null user is deleted.
  Status commit(const Users& changed);
  void install(const Users& changed);
  void install(const UserChanges& changes);
  Status restore();
  Status note_configured(const Users& configured);
  std::string path(std::string_view file) const;

  ConfigStore& config_;
  Clock& clock_;
  CommandCatalog catalog_;
  DenialLog denials_;
  std::atomic<uint64_t> generation_{1};
  std::mutex mutex_;  // guards what follows
  std::function<void(std::string)> broadcast_;
  Users users_;
  std::string required_;  // the `requirepass` that was applied last
  UserChanges changes_;
  bool is_stored_ = true;  // changes_
};

}  // namespace syntropy

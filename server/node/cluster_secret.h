// ClusterSecret: the secret by which a node knows the other nodes, and its change while they run.
//
// The secret is the option `cluster-secret`, or else the content of <dir>/cluster-secret. A change has
// two steps, each at every node:
//
//   1. rotate(): the node accepts and proves both secrets (rpc/handshake.h).
//   2. finish(): the node asks each member to prove the new secret, and then drops the old one.
//
// A node can't edit its own options. So both steps are noted in <dir>/cluster-secret-changes, and a
// start looks up there what has become of the secret that it was given:
//
//   changes := (digest SP ("rotating" / "replaced") SP secret LF)*       digest: of the former secret's key
//
// Invariants
//   1. A step is on disk before it takes effect.
//   2. No restart brings back a secret that finish() has dropped.
//
// Thread safety: any thread but the cluster's loop and the I/O threads. Changes take turns.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "rpc/bus.h"
#include "rpc/node_login.h"
#include "server/config/config.h"

namespace syntropy {

class ClientRegistry;
class Cluster;

class ClusterSecret {
 public:
  /// The parts of a running node that use the secret.
  struct Parts {
    Cluster& cluster;
    Bus& bus;
    ClientRegistry& clients;
  };

  /// Only reads. An error names the file.
  static Result<std::unique_ptr<ClusterSecret>> open(const Config& config);

  void put_keys(BusOptions* bus) const;
  /// Null if the node has no secret.
  std::shared_ptr<const NodeLogin> make_login() const;
  /// Logs what the operator has yet to do about a change.
  void log_open_steps() const;

  // The forms of CLUSTER SECRET. An error has the text of the reply, and means that nothing has changed.

  /// Empty if there is none. During a change, it is the old one. kInvalidArgument if it is an option.
  Result<std::string> shown() const;
  /// On a node that knows no others. Empty removes the secret.
  Status set(std::string_view secret, const Parts& parts);
  /// White space around `text` is ignored, here and in finish(). Both may be repeated.
  Status rotate(std::string_view text, const Parts& parts);
  /// Keeps only the secret `text`; the old one cancels the change. Closes the connections of all nodes
  /// but the members that have proved it. Unless `is_forced`, all members must prove it.
  Status finish(std::string_view text, bool is_forced, const Parts& parts);

 private:
  struct Secret {
    std::string text;
    ClusterKey key;
  };
  struct Change {
    bool is_finished = false;
    std::string secret;
  };
  using Changes = std::map<std::string, Change>;  // by digest

  ClusterSecret(std::string dir, bool is_option) : dir_(std::move(dir)), is_option_(is_option) {}

  Status read_changes();
  Status store_changes(Changes changes);
  Status store_own(std::string_view secret) const;
  Changes changes_after_keeping(const Secret& kept) const;
  void use_keys(const Parts& parts) const;

  const std::string dir_;
  const bool is_option_;
  mutable std::mutex mutex_;  // guards what follows
  Secret current_;
  Secret next_;  // empty unless a change is under way
  Changes changes_;
  bool was_given_old_secret_ = false;  // at the start
};

}  // namespace syntropy

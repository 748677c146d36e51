// Seeding: runs a node's Formation (membership/formation/formation.h) on the bus, and reports its problems.
//
// Thread safety: the cluster's loop; problems() from any thread.
#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "membership/formation/formation.h"
#include "rpc/transport.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

class Seeding {
 public:
  /// The references outlive this.
  Seeding(Transport& transport, const Keyspace& keyspace, Random& random)
      : transport_(transport), keyspace_(keyspace), random_(random) {}

  /// Before any other call, and again when the node has another Membership.
  void begin(Membership& membership, const FormationOptions& options);
  Formation& formation() { return *formation_; }

  /// Of kDeclarationType. kCorruption: it is ill-formed.
  Status on_message(const Remote& from, std::string_view payload);
  /// Returns whether the dial was one to a seed.
  bool on_unreachable(const Peer& peer, Unreachable kind, const Status& why);
  /// May be called before the Formation's deadline. The transport's alarm must be set afterwards.
  void tick(TimeMs now);

  std::vector<FormationProblem> problems() const;

 private:
  void look_up(const std::string& host, TimeMs now);
  void send();
  void publish_problems();

  Transport& transport_;
  const Keyspace& keyspace_;
  Random& random_;
  const Membership* membership_ = nullptr;
  std::optional<Formation> formation_;
  mutable std::mutex mutex_;  // guards problems_
  std::vector<FormationProblem> problems_;
};

}  // namespace syntropy

// Succession: a primary asks one of its replicas for a manual failover (membership/election/election.h).
// It does so for FAILOVER, before it stops, and when its disk is full (disk_watch.h).
//
//   message := what:u8         0 begin; 1 begin, and don't wait for the primary; 2 give up
//
// Thread safety: the cluster's loop; is_under_way() from any thread.
#pragma once

#include <atomic>
#include <string_view>

#include "membership/membership.h"
#include "rpc/transport.h"
#include "storage/base/status.h"

namespace syntropy {

struct HandOverRequest {
  NodeId to = {};            // no node: the best replica
  TimeMs timeout_ms = 5000;  // then the primary gives up
  bool forces = false;       // after the timeout, the replica goes on without the primary
};

/// The replica that is in sync and should be promoted first, or `wanted` if that is in sync. One whose
/// disk is down to its reserve comes last. No node: there is none.
NodeId best_successor(const Membership& membership, const LogProgress& progress,
                      const NodeId& wanted = {});

class Succession {
 public:
  explicit Succession(Transport& transport) : transport_(transport) {}

  /// kUnavailable: no such replica is in sync and may be promoted. kAlreadyExists: one is under way.
  Status begin(const Membership& membership, const LogProgress& progress,
               const HandOverRequest& request);
  /// False if none is under way.
  bool abort(const Membership& membership);
  bool is_under_way() const { return is_under_way_.load(); }

  /// Of kSuccessionType. kCorruption: it is ill-formed.
  Status on_message(Membership& membership, const NodeId& from, std::string_view payload);
  /// After each event of the loop.
  void review(const Membership& membership, const LogProgress& progress);

 private:
  enum class Word : uint8_t { kBegin, kForce, kGiveUp };

  void send(const Membership& membership, Word word);

  Transport& transport_;
  std::atomic<bool> is_under_way_{false};
  HandOverRequest request_;
  TimeMs give_up_at_ = 0;
  TimeMs repeat_at_ = 0;
};

}  // namespace syntropy

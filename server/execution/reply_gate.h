// ReplyGate: the one rule for when the replies of a tick may leave.
//
// A gate stands for the replies of one commit that wait for the same copies (copies.h).
//
//                  copied()               synced()
//   kAwaitsCopies ---------> kAwaitsSync ---------> kOpen
//         |                       |
//         v                       v
//     kNotCopied              kNotStored
//
// A gate skips the waits that its commit doesn't need. The cluster's loop counts acknowledgements
// and watches the time and the node's role (server/cluster/replication/ack_tracker.h). The gate is
// told the result.
//
// Invariants
//   1. A gate opens for a write only when the write is as durable as `appendfsync` demands, and on
//      as many nodes as the client demands.
//   2. A tick without writes also waits for the copies and the sync of what it has read. But its gate
//      opens if that sync fails: reads go on when the disk has failed.
//   3. A gate that has opened or failed stays so.
//
// I/O threads, workers, MIGRATE, REPLICAOF, the embedded node and the simulation all use it.
//
// Thread safety: a value. No I/O, no clock.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "server/cluster/replication/commit_point.h"
#include "storage/base/status.h"
#include "storage/engine/durability.h"

namespace syntropy {

/// How the commit of a tick has ended.
struct [[nodiscard]] Commit {
  Status status;                // an error: the tick's writes are not stored, or may not be
  bool applied = false;         // the tick took effect, even if `status` is an error
  bool wrote = false;           // it took effect and changed something
  Durability::Point point = 0;  // the sync that its replies wait for; 0: none
  bool saw_expiry = false;      // Tick::bury_expired_keys(): another tick may have replaced the key
};

class ReplyGate {
 public:
  enum class State : uint8_t {
    kAwaitsCopies,  // until copied()
    kAwaitsSync,    // until synced()
    kOpen,          // the replies may leave
    // In the following states, each reply that depends on the tick's writes becomes error().
    kNotApplied,  // nothing of the tick took effect, so its requests may be sent again
    kNotStored,   // the writes can be read, but may not survive a restart
    kNotCopied,   // what was written or read may not survive a failover
  };

  /// Outside of a cluster there are no copies to wait for.
  explicit ReplyGate(const Commit& commit, const Copies& copies = {});

  State state() const { return state_; }
  bool is_waiting() const { return state_ == State::kAwaitsCopies || state_ == State::kAwaitsSync; }
  bool is_open() const { return state_ == State::kOpen; }
  const Copies& copies() const { return copies_; }
  Durability::Point sync_point() const { return sync_point_; }

  /// In kAwaitsCopies. Ok: the log is committed as copies() says.
  void copied(const Status& result);
  /// In kAwaitsSync. Ok: everything up to sync_point() is durable.
  void synced(const Status& result);

  /// Of a gate that no longer waits: ok, the error of the commit or the sync, or kUnavailable with
  /// the message "NOREPLICAS ...".
  const Status& status() const;
  /// Of a gate that has failed: the error reply, without its '-'.
  std::string error() const;

 private:
  void await_sync_or_open();
  void fail(State state, Status why);

  State state_ = State::kAwaitsCopies;
  Copies copies_;
  bool wrote_;
  Durability::Point sync_point_;
  Status status_;
};

/// What a gate can wait for. Each function calls `done` once, on any thread.
struct GateWaits {
  using Done = std::function<void(const Status&)>;

  std::function<void(const Copies&, Done done)> copies;
  std::function<void(Durability::Point, Done done)> sync;
};

/// Starts the waits of `gate`, one after the other, and calls `done` when it has opened or failed.
/// That is on the thread that ends the last wait, or at once if the gate doesn't wait.
void await_gate(const ReplyGate& gate, const GateWaits& waits,
                std::function<void(const ReplyGate&)> done);

/// The error reply for a failed commit or sync. kUnavailable is a commit that was refused.
std::string disk_error(const Status& why);

}  // namespace syntropy

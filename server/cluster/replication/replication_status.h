// ReplicationStatus: what ROLE and INFO replication tell of the sessions.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "membership/base/node_id.h"

namespace syntropy {

struct ReplicationStatus {
  /// A replica, as its primary sees it.
  struct Replica {
    enum class State : uint8_t { kWaiting, kSyncing, kOnline };

    NodeId id;
    std::string host;  // how clients reach it
    uint16_t port = 0;
    State state = State::kWaiting;
    uint64_t offset = 0;  // acknowledged
    uint64_t lag_ms = 0;  // since its last acknowledgement
    /// Since it was last found to hold the same rows; UINT64_MAX: not yet, since it connected.
    uint64_t equal_ms = UINT64_MAX;
    /// It is online, and has acknowledged all that the log had when it connected.
    bool caught_up = false;
    uint64_t synced = 0;  // as far as a WAITAOF has found out
  };
  /// A replica's side of the stream from its primary.
  struct Link {
    enum class State : uint8_t { kConnect, kConnecting, kSyncing, kConnected };

    std::string host;  // the primary's, as clients reach it
    uint16_t port = 0;
    State state = State::kConnect;
    uint64_t idle_ms = 0;      // since something came from it
    uint64_t down_ms = 0;      // since it was kConnected last
    uint64_t synced_rows = 0;  // kSyncing: received so far
    std::string refusal = {};  // why the primary doesn't serve this node; empty: it does
  };

  std::vector<Replica> replicas;  // connected ones, in the order in which they came
  Link primary;                   // meaningless on a primary
  bool failing_over = false;      // CLUSTER FAILOVER is under way
  uint64_t term = 0;              // the round of the shard's term; 0: there is none
  // Of a primary.
  uint64_t committed = 0;  // a majority of its shard has the log up to here
  // Since the start.
  uint64_t full_syncs = 0;      // as primary
  uint64_t purged_rows = 0;     // dead ones, removed for good
  uint64_t held_bytes = 0;      // Purger::held_bytes()
  uint64_t mended_rows = 0;     // in which replicas differed that follow by the log alone
  uint64_t missed_patches = 0;  // as replica: it lacked their bases
  uint64_t partial_syncs = 0;
  uint64_t partial_refusals = 0;  // asked to go on where the backlog doesn't reach
  uint64_t input_bytes = 0;       // of replication streams
  uint64_t output_bytes = 0;
};

}  // namespace syntropy
